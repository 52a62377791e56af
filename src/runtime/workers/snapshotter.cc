#include "runtime/workers/snapshotter.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "base/overloaded.h"
#include "base/vector_reuse.h"
#include "quorate/raft/options.h"
#include "runtime/common/user_callback.h"

namespace quorate {
namespace {

constexpr std::uint64_t kPieceBytes = 256U << 10U;
// The limit of the outstanding requests of all transfers together. It allows 200 MB/s at a round
// trip of 30 ms, and the pieces fit into the sender's queue (TransportOptions::queue).
constexpr std::uint64_t kMaxRequestedPieces = 24;
// With a low bandwidth limit, the pieces become smaller, so that this many fit into a second.
// Otherwise, the long pauses between them would look like a stalled transfer.
constexpr std::uint64_t kMinPiecesPerSecond = 20;
// If no piece arrives for kPieceTimeout, this node requests the missing pieces again. If none
// arrives for kTransferTimeout, it ends the transfer, and the sender's core starts another one.
constexpr Duration kPieceTimeout = std::chrono::seconds{1};
constexpr Duration kTransferTimeout = std::chrono::seconds{60};
// A replica under repair ignores offers of other snapshots if it has received a piece within this
// time. On a slow connection, a piece takes seconds.
constexpr Duration kRecentPiece = std::chrono::seconds{10};
// The interval at which the sender is notified that the received snapshot is still being verified.
constexpr Duration kProgressInterval = std::chrono::milliseconds{500};
// The number of snapshots and hashes that can be written or verified at the same time.
constexpr std::size_t kMaxSnapshotJobs = 4;

// Adds a task to those that wait for a job. Keeps only the last offer of each peer, because peers
// repeat their offers, and each one can cause the verification of a whole snapshot.
void hold_task(std::vector<SnapshotterTask>& held, SnapshotterTask task) {
  if (const auto* offered = std::get_if<SnapshotOffered>(&task.what)) {
    std::erase_if(held, [&](const SnapshotterTask& each) {
      const auto* earlier = std::get_if<SnapshotOffered>(&each.what);
      return earlier != nullptr && earlier->from == offered->from;
    });
  }
  held.push_back(std::move(task));
}

}  // namespace

Snapshotter::Snapshotter(env::Env& env, wal::SnapshotStore& snapshots,
                         std::uint64_t bytes_per_second, DriverMailbox& driver,
                         RuntimeObserver* observer)
    : env_(env),
      snapshots_(snapshots),
      bytes_per_second_(bytes_per_second),
      driver_(driver),
      observer_(observer),
      pool_(env, "snapshot", kMaxSnapshotJobs) {
  actor_ = env_.start_long_actor("snapshot", [this] { work(); });
}

void Snapshotter::work() {
  std::vector<std::function<void()>> ended_jobs;
  ended_jobs_.take(ended_jobs);
  for (const auto& resume : ended_jobs) {
    resume();
  }
  mailbox_.take(tasks_);
  for (SnapshotterTask& task : tasks_) {
    handle(task);
  }
  recycle(tasks_);
  repeat_requests();
}

void Snapshotter::handle(SnapshotterTask& task) {
  const GroupId group = task.group;
  if (snapshots_.is_ending()) {
    return;
  }
  if (const auto held = held_.find(group); held != held_.end()) {
    hold_task(held->second, std::move(task));
    return;
  }
  const auto finish_snapshot = [&](CompleteSnapshot& it) {
    run_in_pool(group,
                [this, group, it = std::move(it)]() mutable { on_complete_snapshot(group, it); });
  };
  const auto finish_hash = [&](CompleteHash& it) {
    run_in_pool(group,
                [this, group, it = std::move(it)]() mutable { on_complete_hash(group, it); });
  };
  std::visit(Overloaded{finish_snapshot, finish_hash,
                        [&](SnapshotOffered& it) { on_snapshot_offered(task, it); },
                        [&](SnapshotPieceReceived& it) { on_snapshot_piece_received(task, it); },
                        [&](OfferedSnapshotGone& it) { on_offered_snapshot_gone(task, it); },
                        [&](CallFunction& it) { it.function(); },
                        [&](RemoveGroupTask& it) { on_remove_group(task, it); },
                        [&](DeleteOlderSnapshots& it) { on_delete_older_snapshots(task, it); }},
             task.what);
}

// Runs `job` on another actor. Afterwards, the snapshotter calls `then`, if it is set, and handles
// the tasks of the group that have arrived meanwhile. Requires: `job` does not use `transfers_`.
void Snapshotter::run_in_pool(GroupId group, ActorPool::Job job, std::function<void()> then) {
  const bool is_only_job = held_.try_emplace(group).second;
  QUORATE_ASSERT(is_only_job);
  const auto resume = [this, group, then = std::move(then)] {
    auto held = held_.extract(group);
    if (then) {
      then();
    }
    for (SnapshotterTask& task : held.mapped()) {
      handle(task);
    }
  };
  pool_.run([this, job = std::move(job), resume]() mutable {
    if (!snapshots_.is_ending()) {
      std::exchange(job, nullptr)();  // its captures must not outlive the removal of the group
      ended_jobs_.put(resume, *actor_);
    }
  });
}

// ---- Snapshots of this node

void Snapshotter::on_complete_snapshot(GroupId group, CompleteSnapshot& complete) {
  if (!complete.without_links) {
    snapshots_.link_newest(group, complete.snapshot.last);
  }
  Result<void> made = call_user_code("finishing the snapshot", complete.finish);
  if (made) {
    if (const auto sealed = snapshots_.seal(group, complete.snapshot); !sealed) {
      made = sealed.error();
    }
  }
  if (!made && snapshots_.is_ending()) {
    return;  // the next start deletes the unfinished files
  }
  if (!made) {
    snapshots_.discard(group, complete.snapshot.last);
    log_note(observer_, group, "no snapshot could be taken",
             {{"snapshot", describe(complete.snapshot.last)}, {"error", made.error().message}});
  }
  SnapshotEnded ended;
  if (made) {
    ended.made = std::move(complete.snapshot);
  } else {
    ended.why = made.error().message;
  }
  complete.finish = nullptr;  // its captures may need the state machine, which can end from now on
  to_applier_({group, std::move(ended)});
}

void Snapshotter::on_complete_hash(GroupId group, CompleteHash& computing) {
  auto hash = call_user_code("hash()", [&] { return Result<std::uint64_t>{computing.finish()}; });
  computing.finish = nullptr;  // see on_complete_snapshot()
  to_applier_({group, HashEnded{computing.applied, computing.begun, std::move(hash)}});
}

void Snapshotter::on_delete_older_snapshots(const SnapshotterTask& task,
                                            DeleteOlderSnapshots& keep) {
  auto there = snapshots_.list(task.group);
  Result<void> done;
  if (!there) {
    done = there.error();
  }
  for (std::size_t i = 0; done && i < there->size(); ++i) {
    if (there.value()[i].index < keep.last.index) {
      done = snapshots_.remove(task.group, there.value()[i]);
    }
  }
  if (done && !transfers_.contains(task.group)) {
    done = snapshots_.remove_unfinished(task.group);
  }
  if (!done) {
    log_note(observer_, task.group, "older snapshots could not be deleted",
             {{"error", done.error().message}});
  }
}

// Deletes the snapshots of a removed group, and their folder. The next start deletes what remains
// because the node stops, or because a snapshot is still being copied.
void Snapshotter::on_remove_group(const SnapshotterTask& task, RemoveGroupTask& remove) {
  transfers_.erase(task.group);
  DeleteOlderSnapshots all{{Index{raft::kEndOfCounts}, Term{}}};
  on_delete_older_snapshots(task, all);
  if (const auto left = snapshots_.list(task.group); left && left->empty()) {
    static_cast<void>(snapshots_.remove_group(task.group));
  }
  remove.done(done_at({}));
}

// ---- Snapshots of other nodes

// Returns whether the current transfer continues in spite of a new offer. A replica under repair
// continues if a piece has arrived recently. Other replicas continue if the new offer comes from an
// older leader, or is for the same snapshot.
bool Snapshotter::must_continue(IncomingTransfer& transfer, SnapshotOffered& offered) {
  Message& install = offered.offer.install;
  if (install.term == Term{}) {
    return env_.now() < transfer.last_activity + kRecentPiece;
  }
  if (install.term < transfer.install.term) {
    return true;
  }
  const bool same = offered.from == transfer.from &&
                    offered.offer.manifest.text() == transfer.files.manifest().encode();
  if (same) {
    transfer.install = std::move(install);
  }
  return same;
}

void Snapshotter::on_snapshot_offered(const SnapshotterTask& task, SnapshotOffered& offered) {
  const auto under_way = transfers_.find(task.group);
  if (under_way != transfers_.end() && must_continue(under_way->second, offered)) {
    return;
  }
  const GroupId group = task.group;
  const LogPosition last = std::get<InstallSnapshot>(offered.offer.install.body).snapshot.last;
  if (!snapshots_.manifest(group, last)) {
    begin_transfer(group, offered);
    return;
  }
  // The snapshot exists already, so it is fetched only if it is corrupt.
  const auto is_intact = std::make_shared<bool>(false);
  run_in_pool(
      group,
      [this, group, last, is_intact] { *is_intact = snapshots_.verify(group, last).has_value(); },
      [this, group, last, is_intact, offered = std::move(offered)]() mutable {
        if (!*is_intact) {
          begin_transfer(group, offered);
          return;
        }
        report_all_received(offered.from, {group, last});
        driver_.post(CoreEvent{group, Received{std::move(offered.offer.install)}});
      });
}

void Snapshotter::begin_transfer(GroupId group, SnapshotOffered& offered) {
  const auto& install = std::get<InstallSnapshot>(offered.offer.install.body);
  const LogPosition last = install.snapshot.last;
  auto files = open(group, install.snapshot, offered.offer.manifest);
  if (!files) {
    report_failure("rejected an offered snapshot", {group, last}, offered.from, files.error());
    return;
  }
  std::uint64_t bytes = 0;
  for (const wal::ManifestFile& file : files->manifest().files) {
    bytes += file.size;
  }
  log_progress(observer_, group, "receiving a snapshot",
               {{"peer", offered.from}, {"snapshot", describe(last)}, {"bytes", bytes}});
  const Instant now = env_.now();
  transfers_.erase(group);
  IncomingTransfer transfer{offered.from, std::move(offered.offer.install), std::move(*files), now,
                            now};
  request_missing_pieces(group, transfers_.emplace(group, std::move(transfer)).first->second);
}

// Prepares the transfer of an offered snapshot. Refuses the manifest of another snapshot.
Result<wal::IncomingSnapshot> Snapshotter::open(GroupId group, const SnapshotMeta& wanted,
                                                const Bytes& text) {
  auto manifest = wal::Manifest::decode(text.text());
  QUORATE_RETURN_IF_ERROR(manifest);
  if (manifest->group != group || manifest->meta != wanted) {
    return invalid("the files belong to another snapshot");
  }
  if (is_witness_) {
    manifest->files.clear();
  }
  return snapshots_.receive(manifest.value());
}

void Snapshotter::on_snapshot_piece_received(const SnapshotterTask& task,
                                             SnapshotPieceReceived& received) {
  const auto at = transfers_.find(task.group);
  if (at == transfers_.end()) {
    return;
  }
  IncomingTransfer& transfer = at->second;
  const auto& install = std::get<InstallSnapshot>(transfer.install.body);
  if (received.from != transfer.from || received.piece.snapshot.last != install.snapshot.last) {
    return;
  }
  transfer.last_activity = env_.now();  // a repeated piece also proves that the connection works
  if (received.piece.file >= transfer.files.manifest().files.size() ||
      received.piece.offset != transfer.files.received(received.piece.file)) {
    return;  // the piece was requested twice
  }
  const auto written =
      transfer.files.write(received.piece.file, received.piece.offset, received.piece.bytes.text());
  if (!written) {
    report_failure("a piece of a snapshot cannot be written", {task.group, install.snapshot.last},
                   transfer.from, written.error());
    transfers_.erase(at);
    return;
  }
  transfer.under_way -= std::min<std::uint64_t>(transfer.under_way, 1);
  const std::uint64_t share = std::max<std::uint64_t>(kMaxRequestedPieces / transfers_.size(), 1);
  transfer.window = std::min(transfer.window + 1, share);
  request_pieces(task.group, transfer);
}

void Snapshotter::on_offered_snapshot_gone(const SnapshotterTask& task, OfferedSnapshotGone& gone) {
  const auto at = transfers_.find(task.group);
  if (at != transfers_.end() && at->second.from == gone.from &&
      at->second.files.manifest().meta.last == gone.snapshot.last) {
    transfers_.erase(at);  // the peer will offer a newer snapshot
  }
}

void Snapshotter::request_pieces(GroupId group, IncomingTransfer& transfer) {
  if (transfer.files.complete()) {
    complete_transfer(group, transfer);
    return;
  }
  const auto& install = std::get<InstallSnapshot>(transfer.install.body);
  const auto& files = transfer.files.manifest().files;
  const std::uint64_t limited_piece =
      bytes_per_second_ == 0 ? kPieceBytes : bytes_per_second_ / kMinPiecesPerSecond + 1;
  while (transfer.under_way < transfer.window && transfer.file < files.size()) {
    // Skips pieces that have arrived after an earlier request.
    transfer.offset = std::max(transfer.offset, transfer.files.received(transfer.file));
    const std::uint64_t left = files[transfer.file].size - transfer.offset;
    if (left == 0) {
      ++transfer.file;
      transfer.offset = 0;
      continue;
    }
    const std::uint64_t size = std::min({kPieceBytes, limited_piece, left});
    if (!reserve_bandwidth(transfer, size)) {
      return;
    }
    const SnapshotPieceRequest want{
        {group, install.snapshot.last}, transfer.file, transfer.offset, size};
    driver_.post(SendToPeer{transfer.from, Channel::kBulk, encode(want)});
    transfer.offset += size;
    ++transfer.under_way;
  }
}

// Returns whether the bandwidth limit lets the transfer request `bytes` now. If not, reserves a
// later time for the transfer, so that the transfers of several groups take turns.
bool Snapshotter::reserve_bandwidth(IncomingTransfer& transfer, std::uint64_t bytes) {
  if (bytes_per_second_ == 0) {
    return true;
  }
  const Instant now = env_.now();
  if (transfer.reserved == kNever) {
    transfer.reserved = std::max(now, reserved_until_);
    reserved_until_ =
        transfer.reserved + Duration{bytes * Duration::period::den / bytes_per_second_};
  }
  if (now < transfer.reserved) {
    return false;
  }
  transfer.reserved = kNever;
  return true;
}

// Requests everything again from the first missing piece. Begins with one request at a time, in
// case the connection is slow.
void Snapshotter::request_missing_pieces(GroupId group, IncomingTransfer& transfer) {
  transfer.window = 1;
  transfer.under_way = 0;
  transfer.file = 0;
  transfer.offset = 0;
  request_pieces(group, transfer);
}

void Snapshotter::report_all_received(NodeId from, const SnapshotName& snapshot) {
  driver_.post(
      SendToPeer{from, Channel::kBulk, encode(SnapshotPieceRequest{.snapshot = snapshot})});
}

void Snapshotter::complete_transfer(GroupId group, IncomingTransfer& transfer) {
  const auto complete = std::make_shared<IncomingTransfer>(std::move(transfer));
  transfers_.erase(group);
  run_in_pool(group, [this, group, complete] { seal_transfer(group, *complete); });
}

// Verifies a received snapshot, makes it durable, and passes it to the core.
void Snapshotter::seal_transfer(GroupId group, IncomingTransfer& transfer) {
  const auto& install = std::get<InstallSnapshot>(transfer.install.body);
  Instant reported_at = Instant::min();
  const auto report_progress = [&] {
    if (reported_at + kProgressInterval <= env_.now()) {
      reported_at = env_.now();
      report_all_received(transfer.from, {group, install.snapshot.last});
    }
  };
  report_progress();
  if (const auto sealed = snapshots_.seal(std::move(transfer.files), report_progress); sealed) {
    log_progress(observer_, group, "received a snapshot",
                 {{"peer", transfer.from}, {"snapshot", describe(install.snapshot.last)}});
    driver_.post(CoreEvent{group, Received{std::move(transfer.install)}});
  } else if (!snapshots_.is_ending()) {
    report_failure("rejected a received snapshot", {group, install.snapshot.last}, transfer.from,
                   sealed.error());
  }
}

void Snapshotter::report_failure(RuntimeEvent::Constant message, const SnapshotName& snapshot,
                                 NodeId from, const Error& why) {
  log_note(observer_, snapshot.group, message,
           {{"peer", from}, {"snapshot", describe(snapshot.last)}, {"error", why.message}});
  if (why.code == ErrorCode::kExhausted) {
    driver_.post(NoSpaceForSnapshot{snapshot.group, snapshot.last.index, why.message});
  }
}

void Snapshotter::repeat_requests() {
  const Instant now = env_.now();
  Instant next = kNever;
  for (auto at = transfers_.begin(); at != transfers_.end();) {
    const auto here = at++;  // the transfer may end below
    auto& [group, transfer] = *here;
    if (held_.contains(group)) {
      continue;  // the requested pieces may be among the held tasks
    }
    if (transfer.last_activity + kTransferTimeout <= now) {
      log_note(observer_, group, "snapshot transfer timed out", {{"peer", transfer.from}});
      transfers_.erase(here);
      continue;
    }
    if (transfer.reserved <= now) {
      transfer.requested_at = now;
      request_pieces(group, transfer);
    }
    const bool late =
        std::max(transfer.last_activity, transfer.requested_at) + kPieceTimeout <= now;
    if (late) {
      transfer.requested_at = now;
    }
    next = std::min(next, std::max(transfer.last_activity, transfer.requested_at) + kPieceTimeout);
    if (late) {
      // This does not erase the transfer from `transfers_`, because pieces are still missing.
      request_missing_pieces(group, transfer);
    }
    next = std::min(next, transfer.reserved > now ? transfer.reserved : kNever);
  }
  actor_->alarm(next);
}

}  // namespace quorate
