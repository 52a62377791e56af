#include "server/tools/backup/recorder.h"

#include <algorithm>
#include <csignal>
#include <utility>

#include <fmt/format.h>

#include "server/proto/lease.pb.h"
#include "server/proto/watch.pb.h"
#include "server/tools/backup/sample.h"

namespace quorate::backup {
namespace {

namespace pb = etcdserverpb;
using namespace std::chrono_literals;
using EventKind = client::CallEvent::CallEventKind;
using Verdict = Continuity::Verdict;

constexpr Duration kFlushInterval = 100ms;
constexpr Duration kProbeInterval = 500ms;
constexpr Duration kStatusInterval = 5s;
constexpr Duration kMaxRetryPause = 2min;
// etcd scans the whole backlog of a watch for each 1,000 revisions that it sends, and blocks its
// writes meanwhile. Above this backlog, a snapshot disturbs it less.
constexpr std::int64_t kMaxEtcdBacklog = 20'000;
// The recorder leaves a member whose watch is silent this long, although the cluster has changed.
constexpr Duration kMaxWatchSilence = 1min;
// If the clock is set back further, a new history begins, because times would become ambiguous.
constexpr Duration kMaxClockStep = 1min;
constexpr Duration kMaxFileAge = 1h;
constexpr std::size_t kMaxBlockBytes = std::size_t{2} << 20U;
constexpr std::uint64_t kMaxFileBytes = std::uint64_t{64} << 20U;

// Returns whether the changes after the last snapshot would make a restore slow.
bool has_many_changes(const Interval& interval) {
  constexpr std::uint64_t kMinBytes = std::uint64_t{256} << 20U;
  const SnapshotFile& snapshot = interval.snapshots.back();
  std::uint64_t bytes = 0;
  for (auto file = interval.changes.rbegin();
       file != interval.changes.rend() && file->last > snapshot.revision; ++file) {
    bytes += file->bytes;
  }
  return bytes > std::max(4 * snapshot.bytes, kMinBytes);
}

History without_files(const History& history) {
  return {history.name, history.path, history.began};
}

void log_gap(server::Logger& log, std::int64_t after, std::int64_t before,
             const std::string& reason) {
  log.warn("the backup has a gap",
           {{"after-revision", after}, {"before-revision", before}, {"reason", reason}});
}

}  // namespace

// The state of one watch.
struct Recorder::Session {
  Connection& connection;
  Watch& watch;
  const History history;  // without its files
  const std::uint64_t cluster_id;
  std::unique_ptr<ChangeLog> changes;
  std::int64_t copied_until = 0;  // a snapshot has supplied the changes up to this revision
  Instant last_progress = {};
  Instant next_flush = {};
  Instant next_probe = {};
  Instant next_status = {};
  Instant finish_file_at = Instant::max();
  ClusterStatus status = {};
  std::unique_ptr<SnapshotJob> job = {};
  bool is_writable = true;  // false if the collected changes must not be written
};

Recorder::Recorder(ctl::Context& context, RecorderOptions options,
                   std::shared_ptr<client::CallEventQueue> queue, server::Logger& log)
    : context_(context),
      env_(context.env()),
      options_(std::move(options)),
      queue_(std::move(queue)),
      log_(log) {
  status_.complete_until = now_rounded_down(env_);
}

Result<void> Recorder::lock_folder() {
  QUORATE_RETURN_IF_ERROR(env_.files().make_directory(options_.folder));
  auto lock = env_.files().lock(env::join(options_.folder, "lock"));
  if (!lock && lock.error().code == ErrorCode::kInvalid) {
    return invalid(fmt::format(
        "another recorder is writing to {}; stop it, or use another directory", options_.folder));
  }
  QUORATE_RETURN_IF_ERROR(lock);
  lock_ = std::move(*lock);
  return {};
}

void Recorder::run() {
  const std::vector<std::string> endpoints = context_.endpoints();

  Result<void> recovered = recover_folder();
  if (const History* history = current_history()) {
    status_.complete_until = history->intervals.back().to;
    status_.revision = history->intervals.back().last_revision;
    const SnapshotFile& snapshot = history->snapshots.back();
    if (const auto checked = expand_snapshot(env_.files(), snapshot, nullptr, {}); !checked) {
      log_.warn("the last snapshot is unreadable, so a new one will be taken",
                {{"error", checked.error().message}});
      unreadable_snapshot_ = snapshot.path;
      last_snapshot_.reset();
    }
  }
  for (std::size_t next = 0; !is_stopping_;) {
    const std::string& endpoint = endpoints[next % endpoints.size()];
    has_answered_ = false;
    const Result<void> followed = recovered.and_then([&] { return follow(endpoint); });
    // The open file is finished at once, so that a copy of the folder gets the last changes of a
    // lost cluster.
    if (std::exchange(has_written_, false) || !recovered) {
      recovered = recover_folder();
    } else if (env_.now() >= next_expiry_) {
      recovered = expire_files();
    }
    if (!followed && !is_stopping_) {
      if (reported_errors_.insert(endpoint + followed.error().message).second) {
        log_.warn("backup interrupted; will resume",
                  {{"endpoint", endpoint}, {"error", followed.error().message}});
      }
      ++next;
      // A member that has answered may still be working on the request that has failed.
      wait_until(env_.now() + (has_answered_ ? retry_pause_ : kFirstRetryPause));
      if (has_answered_) {
        retry_pause_ = std::min(2 * retry_pause_, kMaxRetryPause);
      }
    }
  }
  log_.info("the backup has stopped", {{"revision", status_.revision.load()}});
}

// ---- Connecting

// Records changes until a signal or a failure. Also returns if it must wait for a snapshot.
Result<void> Recorder::follow(const std::string& endpoint) {
  auto connection = Connection::open(context_, {endpoint});
  QUORATE_RETURN_IF_ERROR(connection);
  const auto probe = connection->probe();
  QUORATE_RETURN_IF_ERROR(probe);
  has_answered_ = true;
  const History* history = current_history();
  const std::int64_t recorded = history == nullptr ? 0 : history->highest_revision;
  if (history != nullptr && unwatchable_revision_ != recorded + 1 &&
      (probe->revision - recorded <= kMaxEtcdBacklog || !connection->is_etcd())) {
    const auto watch = start_watch(*connection, recorded);
    QUORATE_RETURN_IF_ERROR(watch);
    recordingpb::Sample sample;
    const auto continuity = compare(*connection, sample);
    QUORATE_RETURN_IF_ERROR(continuity);
    if (continuity->verdict == Verdict::kContinues) {
      Session session{*connection, **watch, without_files(*history), sample.cluster_id(),
                      std::make_unique<ChangeLog>(env_.files(), *history, sample)};
      return record(session);
    }
  }
  if (env_.now() < next_snapshot_allowed_) {
    wait_until(std::min<Instant>(next_snapshot_allowed_, env_.now() + kStatusInterval));
    return {};
  }
  return follow_from_snapshot(*connection, probe->revision);
}

// Watches from the cluster's current `revision`, and takes everything before it from a snapshot.
Result<void> Recorder::follow_from_snapshot(Connection& connection, std::int64_t revision) {
  const auto watch = start_watch(connection, revision);
  QUORATE_RETURN_IF_ERROR(watch);
  recordingpb::Sample sample;
  const auto continuity = compare(connection, sample);
  QUORATE_RETURN_IF_ERROR(continuity);
  std::optional<Reached> recorded;
  if (continuity->verdict != Verdict::kReplaced) {
    recorded = {current_history()->highest_revision, status_.complete_until};
  } else if (current_history() == nullptr) {
    // The mistake may have happened already, so the backup begins with the cluster's oldest state.
    recorded = {0, kUnknownTime};
  }
  const auto job = start_snapshot(connection, recorded);
  QUORATE_RETURN_IF_ERROR(job);
  while (!(*job)->is_done()) {
    QUORATE_RETURN_IF_ERROR(postpone_messages(**watch, 10ms));
  }
  // If the connection was lost, the watch and the snapshot may come from different clusters.
  (*watch)->discard_if_ended();
  auto snapshot = end_snapshot(**job);
  QUORATE_RETURN_IF_ERROR(snapshot);

  const bool continues = continuity->verdict == Verdict::kContinues;
  const Result<History> history =
      continues ? Result<History>{*current_history()} : begin_interval(*snapshot, *continuity);
  QUORATE_RETURN_IF_ERROR(history);
  if (!continues) {
    sample = snapshot->header.sample();
  }
  Session session{connection, **watch, without_files(*history), sample.cluster_id(),
                  std::make_unique<ChangeLog>(env_.files(), *history, sample)};
  has_written_ = true;
  QUORATE_RETURN_IF_ERROR(use_snapshot(session, std::move(*snapshot)));
  return record(session);
}

// Waits for the member's first answer, so that a later comparison is about the cluster that sends
// the events. If the watch stays silent, probe() notices it.
Result<std::unique_ptr<Watch>> Recorder::start_watch(Connection& connection, std::int64_t after) {
  while (next_event(0s)) {  // those of an earlier watch
  }
  auto watch =
      std::make_unique<Watch>(connection.client(), queue_, after, env_.files(), options_.folder);
  QUORATE_RETURN_IF_ERROR(postpone_messages(*watch, context_.command_timeout()));
  return watch;
}

// Finds out whether the cluster continues the current history, and sets `sample` if it does.
Result<Continuity> Recorder::compare(Connection& connection, recordingpb::Sample& sample) {
  const History* history = current_history();
  if (history == nullptr) {
    return Continuity{Verdict::kReplaced};
  }
  if (const Time end = history->intervals.back().to; end > now_rounded_up(env_) + kMaxClockStep) {
    return Continuity{Verdict::kReplaced,
                      fmt::format("only the recorder's clock was set back from {}", describe(end))};
  }
  auto last = read_last_sample(env_.files(), *history);
  if (!last && last.error().code == ErrorCode::kCorrupt) {
    return Continuity{Verdict::kUnknown, last.error().message};
  }
  QUORATE_RETURN_IF_ERROR(last);
  sample = std::move(*last);
  return check_continuity(connection, sample);
}

// Publishes the snapshot with which a gap ends, or a new history begins. Returns its history.
Result<History> Recorder::begin_interval(TakenSnapshot& snapshot, const Continuity& continuity) {
  const History* history = current_history();
  std::string reason = continuity.reason;
  if (continuity.verdict == Verdict::kUnknown) {
    const std::int64_t recorded = history->highest_revision;
    const recordingpb::Sample& sample = snapshot.header.sample();
    const bool has_same_id =
        !last_snapshot_ || last_snapshot_->sample().cluster_id() == sample.cluster_id();
    if (snapshot.raised_to > recorded) {
      reason = fmt::format("a restore has raised its revision to {}", snapshot.raised_to);
    } else if (has_same_id && sample.revision() > recorded) {
      log_gap(log_, recorded, sample.revision(), reason);
      History continued = *history;
      QUORATE_RETURN_IF_ERROR(publish(snapshot, continued));
      return continued;
    }
  }
  if (history != nullptr) {
    log_.warn("the cluster was restored or replaced, so a new history begins",
              {{"reason", reason}});
  }
  // The names keep the order of the histories, even if the clock was set back.
  Time began = time_of(snapshot.header.time());
  if (!histories_.empty()) {
    began = std::max(began, histories_.back().began + 1ms);
  }
  History created = history_at(options_.folder, began);
  QUORATE_RETURN_IF_ERROR(env_.files().make_directory(created.path));
  QUORATE_RETURN_IF_ERROR(env_.files().sync_directory(options_.folder));
  leases_without_ttl_.clear();
  unwatchable_revision_ = 0;
  QUORATE_RETURN_IF_ERROR(publish(snapshot, created));
  return created;
}

// ---- Recording

Result<void> Recorder::record(Session& session) {
  log_.info("recording changes", {{"endpoint", session.connection.endpoints()[0]},
                                  {"history", session.history.name},
                                  {"after-revision", session.changes->revision()}});
  has_written_ = true;
  session.last_progress = env_.now();
  Result<void> recorded = record_until_failure(session);
  // The cluster may be lost, so the changes that have already arrived are saved in any case.
  if (session.is_writable && !session.changes->is_inside_revision()) {
    while (session.changes->collected_bytes() < kMaxFileBytes &&
           receive_next(session, 0s).value_or(false)) {
    }
    leases_without_ttl_.merge(session.changes->take_new_leases());
    if (session.is_writable && session.changes->flush()) {
      status_.revision = session.changes->written().revision;
    }
  }
  return recorded;
}

Result<void> Recorder::record_until_failure(Session& session) {
  while (!is_stopping_) {
    QUORATE_RETURN_IF_ERROR(
        receive_next(session, std::max(session.next_flush - env_.now(), Duration{0})));
    if (env_.now() < session.next_flush && session.changes->collected_bytes() < kMaxBlockBytes) {
      continue;
    }
    session.next_flush = env_.now() + kFlushInterval;
    QUORATE_RETURN_IF_ERROR(write_changes(session));
    QUORATE_RETURN_IF_ERROR(finish_file_if_due(session));
    if (env_.now() >= session.next_probe) {
      QUORATE_RETURN_IF_ERROR(probe(session));
      reported_errors_.clear();
    }
    QUORATE_RETURN_IF_ERROR(advance_snapshot(session));
    if (env_.now() >= next_expiry_) {
      QUORATE_RETURN_IF_ERROR(expire_files());
    }
  }
  return write_changes(session);
}

// Returns false if no message has arrived within the timeout.
Result<bool> Recorder::receive_next(Session& session, Duration timeout) {
  if (session.watch.has_postponed()) {
    QUORATE_RETURN_IF_ERROR(postpone_messages(session.watch, 0s));
    const auto message = session.watch.take_postponed();
    QUORATE_RETURN_IF_ERROR(message);
    QUORATE_RETURN_IF_ERROR(receive(session, *message));
    return true;
  }
  auto event = next_event(timeout);
  if (event) {
    QUORATE_RETURN_IF_ERROR(receive(session, {std::move(*event), now_rounded_up(env_)}));
  }
  return event.has_value();
}

Result<void> Recorder::receive(Session& session, const WatchMessage& message) {
  const client::CallEvent& event = message.event;
  if (event.kind == EventKind::kEnded) {
    if (event.status.code == rpc::Code::kResourceExhausted) {
      unwatchable_revision_ = session.changes->revision() + 1;
    }
    return invalid("the watch has ended: " + event.status.message);
  }
  pb::WatchResponse response;
  if (!response.ParseFromString(event.bytes)) {
    return invalid("a response of the watch cannot be read");
  }
  if (response.compact_revision() != 0) {
    return invalid("a compaction has overtaken the watch");
  }
  if (response.canceled()) {
    if (response.cancel_reason().contains("--max-response-bytes")) {
      unwatchable_revision_ = session.changes->revision() + 1;
    }
    return invalid("the member has cancelled the watch: " + response.cancel_reason());
  }
  session.last_progress = env_.now();
  for (mvccpb::Event& each : *response.mutable_events()) {
    if (each.kv().mod_revision() > session.copied_until) {
      QUORATE_RETURN_IF_ERROR(add_event(session, std::move(each), message.time));
    }
  }
  session.changes->end_revision();
  return {};
}

// Waits up to the timeout for a message, and postpones all that have arrived. Fails after a signal.
Result<void> Recorder::postpone_messages(Watch& watch, Duration timeout) {
  for (auto event = next_event(timeout); event; event = next_event(0s)) {
    QUORATE_RETURN_IF_ERROR(watch.postpone({std::move(*event), now_rounded_up(env_)}));
  }
  if (is_stopping_) {
    return invalid("the recorder is stopping");
  }
  return {};
}

// Splits a huge response or revision into several blocks.
Result<void> Recorder::add_event(Session& session, mvccpb::Event event, Time time,
                                 bool precedes_recording) {
  if (session.changes->collected_bytes() >= kMaxFileBytes) {
    QUORATE_RETURN_IF_ERROR(write_changes(session));
  }
  return session.changes->add(std::move(event), time, precedes_recording);
}

// Asks for the TTLs of the new leases, and writes them with the collected changes.
Result<void> Recorder::write_changes(Session& session) {
  leases_without_ttl_.merge(session.changes->take_new_leases());
  std::vector<pb::LeaseTimeToLiveRequest> requests;
  for (const std::int64_t lease : leases_without_ttl_) {
    requests.emplace_back().set_id(lease);
  }
  const auto leases = session.connection.call_all<pb::LeaseTimeToLiveResponse>(
      "/etcdserverpb.Lease/LeaseTimeToLive", requests);
  QUORATE_RETURN_IF_ERROR(leases);
  for (const pb::LeaseTimeToLiveResponse& lease : *leases) {
    if (lease.grantedttl() > 0) {
      session.changes->add_lease(lease.id(), lease.grantedttl());
    }
  }
  leases_without_ttl_.clear();

  if (auto flushed = session.changes->flush(); !flushed) {
    session.is_writable = false;
    return flushed;
  }
  const Reached& written = session.changes->written();
  status_.revision = written.revision;
  if (written.complete_until != Time{}) {
    status_.complete_until = written.complete_until;
  }
  return {};
}

Result<void> Recorder::probe(Session& session) {
  const bool is_first = session.next_probe == Instant{};
  session.next_probe = env_.now() + kProbeInterval;
  if (!is_first && !session.changes->is_behind()) {
    session.last_progress = env_.now();
    retry_pause_ = kFirstRetryPause;
  } else if (env_.now() > session.last_progress + kMaxWatchSilence) {
    unwatchable_revision_ = session.changes->revision() + 1;
    return invalid("the watch is silent, although the cluster has changed");
  }
  const auto probe = session.connection.probe();
  QUORATE_RETURN_IF_ERROR(probe);
  // A proxy can keep the watch open while the cluster behind it is replaced.
  if (probe->cluster_id != session.cluster_id || probe->revision < session.changes->revision()) {
    session.is_writable = false;
    return invalid("another cluster responds at the endpoint");
  }
  if (probe->sent_at + kMaxClockStep < session.changes->written().complete_until) {
    return invalid("the recorder's clock was set back");
  }
  if (probe->revision - session.changes->revision() > kMaxEtcdBacklog &&
      !session.watch.has_postponed() && session.connection.is_etcd()) {
    return invalid("the watch has fallen too far behind");
  }
  session.changes->add_probe(probe->revision, probe->sent_at);
  return {};
}

Result<void> Recorder::finish_file_if_due(Session& session) {
  const ChangesFile* file = session.changes->open_file();
  if (file == nullptr) {
    return {};
  }
  const Instant now = env_.now();
  session.finish_file_at =
      std::min(session.finish_file_at,
               now + (file->last < file->first ? kMaxFileAge : options_.file_interval));
  if (session.changes->is_inside_revision() ||
      (now < session.finish_file_at && file->bytes < kMaxFileBytes)) {
    return {};
  }
  return finish_file(session);
}

Result<void> Recorder::finish_file(Session& session) {
  session.finish_file_at = Instant::max();
  auto finished = session.changes->finish_file();
  session.is_writable = finished.has_value();
  QUORATE_RETURN_IF_ERROR(finished);
  const auto history = std::ranges::find(histories_, session.history.name, &History::name);
  if (*finished && history != histories_.end()) {
    add_file(*history, **finished);
    status_.folder_bytes += (*finished)->bytes;
  }
  return {};
}

// ---- Snapshots

// Starts a snapshot if one is due, and saves it when it is done. A failed snapshot does not
// interrupt the recording.
Result<void> Recorder::advance_snapshot(Session& session) {
  if (session.job && session.job->is_done()) {
    if (auto taken = end_snapshot(*std::exchange(session.job, nullptr))) {
      QUORATE_RETURN_IF_ERROR(use_snapshot(session, std::move(*taken)));
      session.next_status = {};
    }
  }
  if (env_.now() >= session.next_status) {
    session.next_status = env_.now() + kStatusInterval;
    const auto status = read_status(session.connection);
    QUORATE_RETURN_IF_ERROR(status);
    session.status = *status;
    session.changes->set_raft_index(status->applied_index);
  }
  if (!session.job && env_.now() >= next_snapshot_allowed_ && lacks_snapshot(session.status)) {
    auto job = start_snapshot(session.connection,
                              Reached{session.changes->revision(), status_.complete_until});
    QUORATE_RETURN_IF_ERROR(job);
    session.job = std::move(*job);
  }
  return {};
}

// Returns whether the folder needs a new snapshot.
bool Recorder::lacks_snapshot(const ClusterStatus& cluster) const {
  const History* history = current_history();
  if (!last_snapshot_ || history == nullptr) {
    return true;
  }
  const Interval& interval = history->intervals.back();
  const bool lacks_a_file = interval.last_revision < history->highest_revision;
  const bool has_other_users = cluster.auth_enabled != last_snapshot_->auth_enabled() ||
                               cluster.auth_revision != last_snapshot_->auth_revision();
  const auto age = std::chrono::abs(now_rounded_up(env_) - time_of(last_snapshot_->time()));
  return lacks_a_file || has_other_users || age >= options_.snapshot_interval ||
         has_many_changes(interval);
}

Result<std::unique_ptr<SnapshotJob>> Recorder::start_snapshot(Connection& connection,
                                                              std::optional<Reached> recorded) {
  const auto status = read_status(connection);
  QUORATE_RETURN_IF_ERROR(status);
  const auto probe = connection.probe();
  QUORATE_RETURN_IF_ERROR(probe);
  log_.info("taking a snapshot", {{"revision", probe->revision}});
  snapshot_started_ = env_.now();
  // The job ends without a result if the connection fails. This pause applies then.
  next_snapshot_allowed_ = snapshot_started_ + snapshot_retry_pause_;
  snapshot_retry_pause_ = std::min<Duration>(2 * snapshot_retry_pause_, 10min);
  return std::make_unique<SnapshotJob>(env_, connection.client(), options_.folder, *probe, *status,
                                       recorded);
}

Result<TakenSnapshot> Recorder::end_snapshot(SnapshotJob& job) {
  auto taken = job.take_result();
  status_.is_snapshot_failing = !taken;
  if (!taken) {
    log_.warn("snapshot failed; will retry", {{"error", taken.error().message}});
    next_snapshot_allowed_ = env_.now() + snapshot_retry_pause_;
    return taken;
  }
  // Snapshots occupy the member for at most a third of the time.
  next_snapshot_allowed_ = env_.now() + 2 * (env_.now() - snapshot_started_);
  snapshot_retry_pause_ = kFirstRetryPause;
  return taken;
}

// Copies the changes that the watch has not delivered, and keeps the snapshot if the folder needs
// it.
Result<void> Recorder::use_snapshot(Session& session, TakenSnapshot snapshot) {
  const recordingpb::SnapshotHeader& header = snapshot.header;
  if (session.changes->revision() < snapshot.content.metadata().compacted) {
    log_gap(log_, session.changes->revision(), header.sample().revision(),
            "a compaction has overtaken the recorder");
    QUORATE_RETURN_IF_ERROR(finish_file(session));
    QUORATE_RETURN_IF_ERROR(publish(snapshot, session.history));
    session.changes = std::make_unique<ChangeLog>(env_.files(), session.history, header.sample());
  }
  if (session.changes->revision() < snapshot.last.revision) {
    QUORATE_RETURN_IF_ERROR(copy_changes(session, snapshot));
  }
  session.copied_until = snapshot.last.revision;
  QUORATE_RETURN_IF_ERROR(write_changes(session));
  QUORATE_RETURN_IF_ERROR(finish_file(session));
  if (snapshot.file && lacks_snapshot({.auth_enabled = header.auth_enabled(),
                                       .auth_revision = header.auth_revision()})) {
    return publish(snapshot, session.history);
  }
  return {};
}

Result<void> Recorder::copy_changes(Session& session, const TakenSnapshot& snapshot) {
  ChangeLog& changes = *session.changes;
  const std::int64_t after = changes.revision();
  log_.info("copying missed changes from the snapshot",
            {{"after-revision", after}, {"last-revision", snapshot.last.revision}});
  if (!changes.is_behind()) {
    changes.add_probe(snapshot.last.revision, snapshot.last.complete_until);
  }
  const auto copy = [&](const server::EtcdRecord& record) -> Result<void> {
    QUORATE_RETURN_IF_ERROR(postpone_messages(session.watch, 0s));
    const std::int64_t revision = record.change.revision.main;
    if (revision <= after) {
      return {};
    }
    if (revision > changes.revision() + 1) {
      changes.end_revision();
    }
    if (!changes.is_inside_revision() && changes.collected_bytes() >= kMaxBlockBytes) {
      QUORATE_RETURN_IF_ERROR(write_changes(session));
      QUORATE_RETURN_IF_ERROR(finish_file_if_due(session));
    }
    return add_event(session, event_of(record.change), time_of(snapshot.header.time()),
                     time_of(snapshot.header.complete_until()) == kUnknownTime);
  };
  QUORATE_RETURN_IF_ERROR(snapshot.content.scan({}, copy));
  changes.end_revision();
  session.last_progress = env_.now();
  return {};
}

Result<void> Recorder::publish(TakenSnapshot& snapshot, const History& history) {
  const std::string path = env::join(history.path, snapshot_name(snapshot.header));
  const std::unique_ptr<TemporaryFile> file = std::move(snapshot.file);
  QUORATE_RETURN_IF_ERROR(file->publish(path));
  log_.info("saved a snapshot", {{"file", path},
                                 {"revision", snapshot.header.sample().revision()},
                                 {"bytes", file->bytes()}});
  QUORATE_RETURN_IF_ERROR(read_finished_files());
  return expire_files();
}

// ---- The folder

// Removes what a failure or a crash has left, and reads the folder.
Result<void> Recorder::recover_folder() {
  env::Files& files = env_.files();
  if (!files.exists(env::join(options_.folder, "lock"))) {
    QUORATE_RETURN_IF_ERROR(lock_folder());
  }
  QUORATE_RETURN_IF_ERROR(remove_unfinished_snapshot(files, options_.folder));
  auto histories = read_folder(files, options_.folder, OpenFiles::kRead, histories_);
  QUORATE_RETURN_IF_ERROR(histories);
  for (const History& history : *histories) {
    for (const ChangesFile& file : history.changes) {
      if (!file.damage.empty()) {
        log_.warn("truncated the damaged end of an open file",
                  {{"file", file.path}, {"last-revision", file.last}, {"error", file.damage}});
      }
      if (is_open(file)) {
        QUORATE_RETURN_IF_ERROR(finish_open_file(files, file));
      }
    }
  }
  histories_ = std::move(*histories);  // for the sizes of the files
  QUORATE_RETURN_IF_ERROR(read_finished_files());
  return expire_files();
}

// The recorder knows what it has written, so it lists the folder again only if files are deleted.
Result<void> Recorder::expire_files() {
  next_expiry_ = env_.now() + std::min<Duration>(options_.file_interval, 1min);
  const auto was_deleted = [this](const History& history) {
    return !history.snapshots.empty() && !env_.files().exists(history.snapshots.back().path);
  };
  if (std::ranges::any_of(histories_, was_deleted)) {
    QUORATE_RETURN_IF_ERROR(read_finished_files());
  }
  const Time cutoff = std::chrono::floor<Time::duration>(env_.wall_clock() - options_.retention);
  std::size_t count = 0;
  for (const History& history : histories_) {
    for (const std::string& path : expired_files(history, cutoff)) {
      QUORATE_RETURN_IF_ERROR(env_.files().remove(path));
      ++count;
    }
  }
  if (count == 0) {
    return {};
  }
  log_.info("deleted expired files", {{"files", count}});
  return read_finished_files();
}

Result<void> Recorder::read_finished_files() {
  auto histories = read_folder(env_.files(), options_.folder, OpenFiles::kIgnored, histories_);
  QUORATE_RETURN_IF_ERROR(histories);
  histories_ = std::move(*histories);
  last_snapshot_.reset();
  const History* current = current_history();
  if (current == nullptr) {
    return {};
  }
  auto header = read_snapshot_header(env_.files(), current->snapshots.back());
  if (header && current->snapshots.back().path != unreadable_snapshot_) {
    last_snapshot_ = std::move(*header);
  }
  std::uint64_t bytes = 0;
  for (const History& history : histories_) {
    for (const SnapshotFile& file : history.snapshots) {
      bytes += file.bytes;
    }
    for (const ChangesFile& file : history.changes) {
      bytes += file.bytes;
    }
    if (history.intervals.size() > 1) {
      status_.last_gap = history.intervals.back().from;
    }
    if (&history != current && !history.intervals.empty()) {
      status_.last_new_history = current->began;
    }
  }
  status_.folder_bytes = bytes;
  status_.last_snapshot = current->snapshots.back().time;
  return {};
}

// Returns the newest history that has a snapshot, or null.
const History* Recorder::current_history() const {
  const auto found = std::find_if(histories_.rbegin(), histories_.rend(),
                                  [](const History& each) { return !each.intervals.empty(); });
  return found == histories_.rend() ? nullptr : &*found;
}

std::optional<client::CallEvent> Recorder::next_event(Duration timeout) {
  auto event = queue_->next(timeout);
  if (event && event->kind == EventKind::kWakeUp) {
    is_stopping_ = is_stopping_ || event->value != SIGCHLD;
    return std::nullopt;
  }
  return event;
}

// Discards the events of calls meanwhile. Returns early after a signal.
void Recorder::wait_until(Instant time) {
  while (!is_stopping_ && env_.now() < time) {
    next_event(time - env_.now());
  }
}

}  // namespace quorate::backup
