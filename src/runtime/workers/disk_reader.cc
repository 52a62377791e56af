#include "runtime/workers/disk_reader.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/overloaded.h"
#include "base/vector_reuse.h"

namespace quorate {
namespace {

// The largest piece of a snapshot. It is large enough to be efficient, and small enough not to
// delay other messages for long.
constexpr std::uint64_t kMaxPieceBytes = 1U << 20U;
// If a peer requests no piece for this time after the offer of a snapshot, the offer was lost or
// the peer has failed.
constexpr Duration kOfferTimeout = std::chrono::seconds{2};
// If the connection breaks during a transfer, the transfer can still continue for
// kStalledTransferTimeout. Until then, this node offers the snapshot again every
// kOfferIntervalWhileAway.
constexpr Duration kStalledTransferTimeout = std::chrono::seconds{60};
constexpr Duration kOfferIntervalWhileAway = std::chrono::milliseconds{200};
// While a peer verifies a snapshot that it has received completely, it sends regular reports. If no
// report arrives for this time, the transfer has failed.
constexpr Duration kInstallTimeout = std::chrono::seconds{10};
// The time that a transfer has waited for the disk or for its peer counts towards its later pauses,
// up to this limit. So a transfer that is slow anyway does not become even slower.
constexpr Duration kMaxPauseCredit = std::chrono::seconds{1};
// The pause before the next attempt to restart a repaired replica.
constexpr Duration kRestartInterval = std::chrono::milliseconds{500};
// After this many failed reads, a snapshot counts as corrupt.
constexpr int kMaxReadFailures = 3;
// After this many failed reads of an entry that the applier needs, the replica stops. The core
// requests the entry four times a second, so this takes 15 seconds.
constexpr int kMaxApplierFailures = 60;
// A leader tries to transfer its leadership after every fourth of these failures, once a second.
constexpr int kFailuresBeforeHandover = 4;
// The pause before the next attempt to prepare a segment of the log, after the disk was full.
constexpr Duration kFullDiskRetry = std::chrono::seconds{1};
// Snapshots are verified once a day, and at most 10 MB per second.
constexpr Duration kBetweenPieces = std::chrono::milliseconds{100};
constexpr Duration kBetweenInspections = std::chrono::hours{24};

}  // namespace

DiskReader::DiskReader(env::Env& env, wal::Wal& wal, wal::SnapshotStore& snapshots,
                       DriverMailbox& driver, RuntimeObserver* observer)
    : env_(env),
      wal_(wal),
      snapshots_(snapshots),
      driver_(driver),
      observer_(observer),
      restarter_(env, "restart", 1) {
  actor_ = env.start_long_actor("reader", [this] { work(); });
}

void DiskReader::work() {
  mailbox_.take(tasks_);
  for (DiskReaderTask& task : tasks_) {
    if (const NodeId peer = receiver_of(task); peer != kNoNode) {
      PausedReads& reads = paused_reads_[peer];
      reads.tasks.push_back(std::move(task));
      continue_transfer(reads);
    } else {
      handle(task);
    }
  }
  recycle(tasks_);
  const Instant next =
      std::min({continue_transfers(), check_transfers(), restart_replicas(), inspect()});
  if (const auto removed = snapshots_.finish_removals(); !removed) {
    log_note(observer_, "an old snapshot could not be deleted, and is kept until the next start",
             {{"error", removed.error().message}});
  }
  actor_->alarm(next);
}

void DiskReader::handle(DiskReaderTask& task) {
  std::visit(Overloaded{[&](ReadEntries& it) { on_read_entries(task, it); },
                        [&](OfferSnapshot& it) { on_offer_snapshot(task, it); },
                        [&](SendSnapshotPiece& it) { on_send_snapshot_piece(task, it); },
                        [&](SendLostEntry& it) { on_send_lost_entry(task, it); },
                        [&](OfferNewestSnapshot& it) { on_offer_newest_snapshot(task, it); },
                        [&](MaintainLog& it) { on_maintain_log(task, it); },
                        [&](RestartReplica& it) { on_restart_replica(task, it); },
                        [&](VerifySnapshots& it) { on_verify_snapshots(task, it); },
                        [&](ReleaseMemory& it) { on_release_memory(task, it); }},
             task.what);
}

// Returns the peer for which the task reads entries or a piece of a snapshot, or kNoNode.
NodeId DiskReader::receiver_of(const DiskReaderTask& task) const {
  if (const auto* piece = std::get_if<SendSnapshotPiece>(&task.what)) {
    return piece->to;
  }
  const auto* entries = std::get_if<ReadEntries>(&task.what);
  if (entries == nullptr || entries->read.reader == wal_.directory().identity().node) {
    return kNoNode;
  }
  return entries->read.reader;
}

// Handles a task that has a receiver. Returns the number of bytes that count for the next pause.
std::uint64_t DiskReader::read_for_peer(DiskReaderTask& task) {
  if (auto* piece = std::get_if<SendSnapshotPiece>(&task.what)) {
    on_send_snapshot_piece(task, *piece);
    return std::min(piece->want.size, kMaxPieceBytes);
  }
  return on_read_entries(task, std::get<ReadEntries>(task.what));
}

// Handles the reads for one peer until the next pause. Returns the end of this pause, or kNever if
// no read waits. Each peer has its own pauses, because each one must outrun the growth of the log.
Instant DiskReader::continue_transfer(PausedReads& reads) {
  while (!reads.tasks.empty()) {
    const Instant now = env_.now();
    if (now < reads.next) {
      return reads.next;
    }
    const std::uint64_t bytes = read_for_peer(reads.tasks.front());
    reads.tasks.pop_front();
    const Duration pause =
        observer_ != nullptr ? observer_->pause_after_transfer(bytes) : Duration{0};
    reads.next = std::max(reads.next, now - kMaxPauseCredit) + pause;
  }
  return kNever;
}

Instant DiskReader::continue_transfers() {
  Instant next = kNever;
  for (auto& [peer, reads] : paused_reads_) {
    next = std::min(next, continue_transfer(reads));
  }
  return next;
}

// Restarts the repaired replicas. Returns the time at which this function must run again.
Instant DiskReader::restart_replicas() {
  const Instant now = env_.now();
  Instant next = kNever;
  for (auto at = restarting_.begin(); at != restarting_.end();) {
    if (at->second > now) {
      next = std::min(next, at->second);
      ++at;
      continue;
    }
    restarter_.run([this, group = at->first] {
      if (!restart_(group)) {
        put({group, RestartReplica{env_.now() + kRestartInterval}});
      }
    });
    at = restarting_.erase(at);
  }
  return next;
}

Instant DiskReader::check_transfers() {
  std::vector<NodeId> away;
  interrupted_.take(away);
  for (auto& [to, transfer] : transfers_) {
    transfer.interrupted |= std::ranges::contains(away, to.second);
  }
  const Instant now = env_.now();
  Instant next = kNever;
  for (auto at = transfers_.begin(); at != transfers_.end();) {
    auto& [to, transfer] = *at;
    const bool under_way = transfer.install && transfer.begun && !transfer.whole;
    const Duration timeout = transfer.whole ? kInstallTimeout : kOfferTimeout;
    const Instant deadline =
        transfer.last_activity + (under_way ? kStalledTransferTimeout : timeout);
    if (deadline <= now || (transfer.interrupted && !under_way)) {
      if (under_way) {
        log_progress(observer_, to.first, "stopped sending a snapshot",
                     {{"peer", to.second}, {"error", "the peer requests no more pieces"}});
      }
      driver_.post(CoreEvent{to.first, SnapshotFailed{to.second}});
      at = transfers_.erase(at);
      continue;
    }
    next = std::min(next, deadline);
    if (under_way) {
      const Duration pause = transfer.interrupted ? kOfferIntervalWhileAway : kOfferTimeout;
      if (std::max(transfer.last_activity, transfer.offered) + pause <= now) {
        transfer.offered = now;
        send_offer(to.first, transfer, *transfer.install);
      }
      next = std::min(next, std::max(transfer.last_activity, transfer.offered) + pause);
    }
    ++at;
  }
  return next;
}

// Returns the size of the entries that it has read.
std::uint64_t DiskReader::on_read_entries(const DiskReaderTask& task, ReadEntries& read) {
  const LoadEntries& wanted = read.read;
  auto found = wal_.read(task.group, wanted.first, wanted.last, wanted.max_bytes);
  EntriesLoaded answer{wanted.reader, wanted.first, std::vector<Entry>{}};
  std::uint64_t bytes = 0;
  if (!found) {
    answer.entries = found.error();
  } else if (found->entries.empty()) {
    answer.entries = corrupt("entry " + std::to_string(wanted.first.value()) + " is corrupt");
    driver_.post(CorruptEntryFound{*found->lost});
  } else {
    for (const Entry& entry : found->entries) {
      bytes += entry.cost();
    }
    answer.entries = std::move(found->entries);
  }
  const bool for_peer = receiver_of(task) != kNoNode;
  if (for_peer && !answer.entries && answer.entries.error().code == ErrorCode::kCorrupt) {
    log_note(observer_, task.group, "a peer gets a snapshot instead of a corrupt entry",
             {{"peer", wanted.reader}, {"error", answer.entries.error().message}});
    driver_.post(RequestSnapshotTask{task.group, [](const Outcome&) {}});
  } else if (!for_peer && !answer.entries && answer.entries.error().code == ErrorCode::kCorrupt) {
    on_applier_entry_lost(task, wanted.first, answer.entries.error(), found.has_value());
  }
  driver_.post(CoreEvent{task.group, std::move(answer)});
  return bytes;
}

// Counts the failed reads of an entry that the applier needs. After kMaxApplierFailures, reports
// that the state machine has failed. If `may_be_fetched`, the position of the entry is known, so
// other members may still send the entry.
void DiskReader::on_applier_entry_lost(const DiskReaderTask& task, Index first, const Error& error,
                                       bool may_be_fetched) {
  ReadFailures& failures = applier_failures_[task.group];
  if (failures.last.index != first) {
    failures = {{first, Term{}}, 0};
  }
  if (++failures.count % kMaxApplierFailures == 0) {
    const std::string why = "it needs an entry that the log has lost: " + error.message +
                            "; restart this node to fetch a snapshot from another member";
    driver_.post(
        MachineFailed{task.group, why, may_be_fetched ? std::optional{first} : std::nullopt});
  } else if (failures.count % kFailuresBeforeHandover == 0) {
    driver_.post(ApplierBlocked{task.group});
  }
}

// ---- Snapshots

// Opens a snapshot to send it. If it was found corrupt before, verifies it completely first.
Result<wal::OutgoingSnapshot> DiskReader::open(const SnapshotName& snapshot) {
  if (const auto known = std::ranges::find(corrupt_snapshots_, snapshot);
      known != corrupt_snapshots_.end()) {
    if (auto verified = snapshots_.verify(snapshot.group, snapshot.last); !verified) {
      report_corrupt(snapshot, verified.error());
      return verified.error();
    }
    corrupt_snapshots_.erase(known);
  }
  auto files = snapshots_.send(snapshot.group, snapshot.last);
  if (!files) {
    report_corrupt(snapshot, files.error());
  }
  return files;
}

// Returns whether a read error counts as corruption. A single error may be temporary, so only
// kMaxReadFailures errors for the same snapshot count.
bool DiskReader::counts_as_corrupt(const SnapshotName& snapshot, const Error& error) {
  if (error.code != ErrorCode::kIo) {
    return false;
  }
  ReadFailures& failures = failures_[snapshot.group];
  if (failures.last != snapshot.last) {
    failures = {snapshot.last, 0};
  }
  if (++failures.count == kMaxReadFailures) {
    log_note(observer_, snapshot.group,
             "reading a snapshot has failed repeatedly, so it counts as corrupt",
             {{"snapshot", describe(snapshot.last)}, {"error", error.message}});
  }
  return failures.count >= kMaxReadFailures;
}

// Reports a snapshot that is corrupt or missing. The applier then takes a new snapshot, unless it
// already has a newer one.
void DiskReader::report_corrupt(const SnapshotName& snapshot, const Error& error) {
  if (error.code != ErrorCode::kCorrupt && error.code != ErrorCode::kNotFound &&
      !counts_as_corrupt(snapshot, error)) {
    return;
  }
  if (!std::ranges::contains(corrupt_snapshots_, snapshot)) {
    std::erase_if(corrupt_snapshots_, [&](const auto& old) { return old.group == snapshot.group; });
    corrupt_snapshots_.push_back(snapshot);
  }
  driver_.post(CorruptSnapshotFound{snapshot});
}

// Sends the list of the snapshot's files and the leader's InstallSnapshot message to a peer. The
// peer passes the message to its core when it has all files.
void DiskReader::offer(const DiskReaderTask& task, Message install, wal::OutgoingSnapshot files) {
  const Instant now = env_.now();
  SnapshotTransfer& transfer = transfers_[{task.group, install.to}];
  transfer = {.last_activity = now, .files = std::move(files), .offered = now};
  send_offer(task.group, transfer, install);
  if (install.term != Term{}) {  // without a term, the peer itself repeats its request
    transfer.install = std::move(install);
  }
}

void DiskReader::send_offer(GroupId group, const SnapshotTransfer& transfer,
                            const Message& install) {
  const Bytes manifest = Bytes::copy_of(transfer.files->manifest().encode());
  driver_.post(
      SendToPeer{install.to, Channel::kBulk, encode(SnapshotOffer{group, install, manifest})});
}

void DiskReader::on_offer_snapshot(const DiskReaderTask& task, OfferSnapshot& offer) {
  const NodeId to = offer.install.to;
  const auto& install = std::get<InstallSnapshot>(offer.install.body);
  auto files = open({task.group, install.snapshot.last});
  if (!files) {
    driver_.post(CoreEvent{task.group, SnapshotFailed{to}});
    return;
  }
  this->offer(task, std::move(offer.install), std::move(*files));
}

// Offers the newest snapshot to a replica under repair. The message has no term, because it does
// not come from a leader. If no snapshot covers `offer.reaching`, this node takes one, and offers
// it when the replica repeats its request.
void DiskReader::on_offer_newest_snapshot(const DiskReaderTask& task, OfferNewestSnapshot& offer) {
  // A newer snapshot does not replace a running transfer. Otherwise, a slow one might never end.
  const auto under_way = transfers_.find({task.group, offer.to});
  if (under_way != transfers_.end() && under_way->second.begun && under_way->second.files &&
      under_way->second.files->manifest().meta.last.index >= offer.reaching) {
    return;
  }
  const auto there = snapshots_.list(task.group);
  if (!there) {
    return;
  }
  if (there->empty() || there->back().index < offer.reaching) {
    driver_.post(RequestSnapshotTask{task.group, [](const Outcome&) {}, offer.reaching});
    return;
  }
  auto files = open({task.group, there->back()});
  if (!files) {
    return;
  }
  Message install;
  install.from = wal_.directory().identity().node;
  install.to = offer.to;
  install.body.emplace<InstallSnapshot>().snapshot = files->manifest().meta;
  this->offer(task, std::move(install), std::move(*files));
}

void DiskReader::on_send_snapshot_piece(const DiskReaderTask& task, SendSnapshotPiece& piece) {
  const SnapshotPieceRequest& want = piece.want;
  SnapshotTransfer& transfer = transfers_[{task.group, piece.to}];
  const bool was_before = transfer.install && transfer.files &&
                          want.snapshot.last.index < transfer.files->manifest().meta.last.index;
  if (was_before) {
    return;  // an old request: this node has already offered a newer snapshot
  }
  if (!transfer.begun && want.size > 0) {
    report_event(observer_,
                 {.message = "sending a snapshot",
                  .fields = {{"peer", piece.to}, {"snapshot", describe(want.snapshot.last)}},
                  .group = task.group,
                  .topic = RuntimeEvent::Topic::kSnapshotSent});
  }
  transfer.last_activity = env_.now();
  transfer.begun = true;
  transfer.interrupted = false;
  const bool is_same = transfer.files && transfer.files->manifest().meta.last == want.snapshot.last;
  if (want.size == 0) {
    transfer.whole = transfer.whole || is_same;
    if (is_same) {
      log_progress(observer_, task.group, "sent a snapshot",
                   {{"peer", piece.to}, {"snapshot", describe(want.snapshot.last)}});
      transfer.files.reset();  // closes the files, so that the snapshot can be deleted
    }
    return;
  }
  transfer.whole = false;
  Result<std::string> bytes = Error{ErrorCode::kNotFound, "the snapshot was deleted"};
  if (!is_same) {
    // The peer continues the transfer of another snapshot than the one that was offered last.
    auto files = snapshots_.send(task.group, want.snapshot.last);
    transfer.files = files ? std::optional{std::move(*files)} : std::nullopt;
    transfer.install.reset();  // the message belongs to another snapshot
  }
  if (transfer.files) {
    bytes = transfer.files->read(want.file, want.offset, std::min(want.size, kMaxPieceBytes));
    transfer.last_activity = env_.now();  // a slow read does not count as silence of the peer
  }
  if (bytes) {
    driver_.post(SendToPeer{piece.to, Channel::kBulk,
                            encode(SnapshotPiece{want.snapshot, want.file, want.offset,
                                                 Bytes::copy_of(bytes.value())})});
    return;
  }
  if (transfer.files) {
    report_corrupt(want.snapshot, bytes.error());
  }
  log_progress(observer_, task.group, "stopped sending a snapshot",
               {{"peer", piece.to}, {"error", bytes.error().message}});
  transfers_.erase({task.group, piece.to});
  driver_.post(SendToPeer{piece.to, Channel::kBulk, encode(SnapshotGone{want.snapshot})});
  driver_.post(CoreEvent{task.group, SnapshotFailed{piece.to}});
}

void DiskReader::on_verify_snapshots(const DiskReaderTask& /*task*/, VerifySnapshots& /*inspect*/) {
  inspection_.next = env_.now();
}

// Verifies the next piece of a snapshot if it is due. Returns when this function must run again.
Instant DiskReader::inspect() {
  if (env_.now() < inspection_.next) {
    return inspection_.next;
  }
  if (inspection_.files) {
    verify_piece();
  } else if (!inspection_.left.empty()) {
    const SnapshotName next = inspection_.left.front();
    inspection_.left.pop_front();
    auto files = snapshots_.send(next.group, next.last);
    if (files) {
      inspection_.remaining_files = files->manifest().files.size();
      inspection_.files = std::move(*files);
      inspection_.file = 0;
      inspection_.offset = 0;
    } else if (files.error().code != ErrorCode::kNotFound) {
      report_corrupt(next, files.error());
    }
  } else {
    find_snapshots();
  }
  const bool busy = inspection_.files || !inspection_.left.empty();
  inspection_.next = env_.now() + (busy ? kBetweenPieces : kBetweenInspections);
  return inspection_.next;
}

void DiskReader::find_snapshots() {
  const auto groups = snapshots_.groups();
  for (std::size_t i = 0; groups && i < groups->size(); ++i) {
    const auto there = snapshots_.list(groups.value()[i]);
    if (there && !there->empty()) {
      inspection_.left.push_back({groups.value()[i], there->back()});
    }
  }
}

void DiskReader::verify_piece() {
  const wal::Manifest& manifest = inspection_.files->manifest();
  if (inspection_.file == manifest.files.size() || inspection_.remaining_files == 0) {
    inspection_.files.reset();
    return;
  }
  const auto read = inspection_.files->read(inspection_.file, inspection_.offset, kMaxPieceBytes);
  if (!read) {
    const SnapshotName name{manifest.group, manifest.meta.last};
    report_corrupt(name, read.error());
    inspection_.files.reset();
    return;
  }
  inspection_.offset += read->size();
  if (inspection_.offset >= manifest.files[inspection_.file].size) {
    continue_in_newest_snapshot();
  }
}

// Moves the verification to the next file, in the order of the names. A large snapshot takes an
// hour, and cannot be deleted while it is open. So the verification changes to a newer one.
void DiskReader::continue_in_newest_snapshot() {
  const wal::Manifest& manifest = inspection_.files->manifest();
  const std::string verified = manifest.files[inspection_.file].name;
  const auto there = snapshots_.list(manifest.group);
  if (there && !there->empty() && there->back() != manifest.meta.last) {
    if (auto newest = snapshots_.send(manifest.group, there->back())) {
      inspection_.files = std::move(*newest);
    }
  }
  const auto& files = inspection_.files->manifest().files;
  const auto next = std::ranges::upper_bound(files, verified, {}, &wal::ManifestFile::name);
  inspection_.file = static_cast<std::size_t>(next - files.begin());
  inspection_.offset = 0;
  --inspection_.remaining_files;
}

// ---- Entries

void DiskReader::on_send_lost_entry(const DiskReaderTask& task, SendLostEntry& entry) {
  const Index index = entry.request.position.index;
  auto found = wal_.read(task.group, index, index, 1);
  const bool here = found && !found->entries.empty() &&
                    found->entries.front().position() == entry.request.position;
  if (here) {
    driver_.post(SendToPeer{entry.to, Channel::kBulk,
                            encode(EntryFound{task.group, std::move(found->entries.front())})});
  } else {
    driver_.post(AnswerMissingEntry{entry.to, entry.request.term,
                                    why_missing(task.group, entry.request.position)});
  }
}

// Returns why this log cannot provide an entry that another replica has lost. `kLacking` means that
// the log lacks the entry, and ends in the term `last_term`. Because of this answer, the other
// replica may delete the entry. So both facts must be true at the same moment, and look_up() reads
// them together.
EntryMissing DiskReader::why_missing(GroupId group, const LogPosition& requested) const {
  // The reason remains kNotNow if this log has lost the entry, too, or does not know the group.
  EntryMissing missing{group, requested, EntryMissing::Why::kNotNow};
  const auto found = wal_.look_up(group, requested.index);
  if (found && requested.index <= found->base.index) {
    missing.why = EntryMissing::Why::kCompacted;
  } else if (found && found->term != requested.term) {
    missing.why = EntryMissing::Why::kLacking;
    missing.last_term = found->last.term;
  }
  return missing;
}

void DiskReader::on_restart_replica(const DiskReaderTask& task, RestartReplica& restart) {
  restarting_[task.group] = restart.at;
}

void DiskReader::on_maintain_log(const DiskReaderTask& /*task*/, MaintainLog& /*maintain*/) {
  if (env_.now() < next_maintenance_ && !wal_.has_retired_segments()) {
    return;
  }
  next_maintenance_ = {};
  const auto maintained = wal_.maintain();
  if (!maintained && maintained.error().code == ErrorCode::kExhausted) {
    // Only the log writer reports a full disk to the user.
    driver_.post(DiskSpaceNeeded{});
    next_maintenance_ = env_.now() + kFullDiskRetry;
  } else if (!maintained) {
    log_note(observer_, "the maintenance of the log has failed",
             {{"error", maintained.error().message}});
  }
}

void DiskReader::on_release_memory(const DiskReaderTask& /*task*/, ReleaseMemory& /*release*/) {
  env_.release_memory();
}

}  // namespace quorate
