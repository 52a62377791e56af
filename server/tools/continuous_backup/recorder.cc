#include "server/tools/continuous_backup/recorder.h"

#include <algorithm>
#include <csignal>
#include <tuple>

#include <absl/cleanup/cleanup.h>
#include <fmt/format.h>

#include "server/proto/lease.pb.h"

namespace quorate::backup {
namespace {

namespace pb = etcdserverpb;
using namespace std::chrono_literals;
using EventKind = client::CallEvent::CallEventKind;
using Verdict = Continuity::Verdict;

constexpr Duration kFlushInterval = 100ms;
constexpr Duration kProbeInterval = 500ms;
constexpr Duration kStatusInterval = 5s;
constexpr Duration kRetryPause = 500ms;
// The recorder leaves a member whose watch is silent this long, although the cluster has changed.
constexpr Duration kMaxWatchSilence = 1min;
// If the clock is set back further, a new history begins, because times would become ambiguous.
constexpr Duration kMaxClockStep = 1min;
constexpr Duration kMaxFileAge = 1h;
constexpr std::size_t kMaxBlockBytes = std::size_t{2} << 20U;
constexpr std::uint64_t kMaxFileBytes = std::uint64_t{64} << 20U;

client::CallRequest watch_request(std::int64_t after) {
  pb::WatchRequest request;
  pb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(std::string(1, '\0'));
  create.set_range_end(std::string(1, '\0'));
  create.set_start_revision(after + 1);
  create.set_fragment(true);
  client::CallRequest call;
  call.path = "/etcdserverpb.Watch/Watch";
  call.message = request.SerializeAsString();
  call.is_stream = true;
  call.needs_leader = true;
  return call;
}

// Returns whether the changes after the last snapshot would make a restore slow.
bool has_many_changes(const Interval& interval) {
  constexpr std::uint64_t kMinBytes = std::uint64_t{256} << 20U;
  const SnapshotFile& snapshot = interval.snapshots.back();
  std::uint64_t bytes = 0;
  for (const ChangesFile& file : interval.changes) {
    bytes += file.last > snapshot.revision ? file.bytes : 0;
  }
  return bytes > std::max(4 * snapshot.bytes, kMinBytes);
}

}  // namespace

// The state of one watch.
struct Recorder::Session {
  Connection& connection;
  const History history;
  const std::uint64_t cluster_id;
  ChangeLog changes;
  Instant last_progress;
  Instant next_flush = {};
  Instant next_probe = {};
  Instant next_status = {};
  Instant finish_file_at = Instant::max();
  ClusterStatus status = {};
  std::unique_ptr<SnapshotJob> job = {};
  std::optional<TakenSnapshot> snapshot = {};  // waits until the changes have reached its revision
  bool is_writable = true;                     // false if the collected changes must not be written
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
    return invalid(fmt::format("another recorder writes to {}; stop it, or use another folder",
                               options_.folder));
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
    const Result<void> followed = recovered.and_then([&] { return follow(endpoint); });
    // The open file is finished at once, so that a copy of the folder gets the last changes of a
    // lost cluster.
    if (std::exchange(has_written_, false) || !recovered || env_.now() >= next_expiry_) {
      recovered = recover_folder();
    }
    if (!followed && !is_stopping_) {
      if (reported_errors_.insert(endpoint + followed.error().message).second) {
        log_.warn("the backup is interrupted, and will be resumed",
                  {{"endpoint", endpoint}, {"error", followed.error().message}});
      }
      ++next;
      wait_until(env_.now() + kRetryPause);
    }
  }
  log_.info("the backup has stopped", {{"revision", status_.revision.load()}});
}

// ---- Connecting

// Returns without an error after a signal, and after the first snapshot of an interval.
Result<void> Recorder::follow(const std::string& endpoint) {
  auto connection = Connection::open(context_, {endpoint});
  QUORATE_RETURN_IF_ERROR(connection);
  QUORATE_RETURN_IF_ERROR(connection->probe());
  const History* history = current_history();
  if (history == nullptr) {
    return begin_interval(*connection, {});
  }
  const auto continuity = resume(*connection, endpoint, *history);
  QUORATE_RETURN_IF_ERROR(continuity);
  if (continuity->verdict == Verdict::kContinues) {
    return {};
  }
  return begin_interval(*connection, *continuity);
}

// Records changes until a signal or a failure, if the cluster continues the history.
Result<Continuity> Recorder::resume(Connection& connection, const std::string& endpoint,
                                    const History& history) {
  if (const Time end = history.intervals.back().to; end > now_rounded_up(env_) + kMaxClockStep) {
    return Continuity{Verdict::kReplaced,
                      fmt::format("only the recorder's clock was set back from {}", describe(end))};
  }
  auto sample = read_last_sample(env_.files(), history);
  if (!sample && sample.error().code == ErrorCode::kCorrupt) {
    return Continuity{Verdict::kUnknown, sample.error().message};
  }
  QUORATE_RETURN_IF_ERROR(sample);

  // The comparison follows the start of the watch. So it is about the cluster that sends the
  // events.
  while (next_event(0s)) {  // those of an earlier connection
  }
  const client::CallId watch = connection.client().begin(watch_request(sample->revision()), queue_);
  const absl::Cleanup cancel = [&] { connection.client().cancel(watch); };
  const auto created = next_event(context_.command_timeout());
  if (!created) {
    return invalid("the member has not answered the watch");
  }
  auto continuity = check_continuity(connection, *sample);
  if (!continuity || continuity->verdict != Verdict::kContinues) {
    return continuity;
  }
  if (unwatchable_revision_ == sample->revision() + 1) {
    return Continuity{Verdict::kUnknown, fmt::format("revision {} exceeds --max-response-bytes",
                                                     unwatchable_revision_)};
  }

  Session session{connection, history, sample->cluster_id(),
                  ChangeLog{env_.files(), history, *sample}, env_.now()};
  QUORATE_RETURN_IF_ERROR(receive(session, *created));
  log_.info(
      "recording changes",
      {{"endpoint", endpoint}, {"history", history.name}, {"after-revision", sample->revision()}});
  has_written_ = true;
  const Result<void> recorded = record(session);
  // The cluster may be lost, so the changes that have already arrived are saved in any case.
  if (session.is_writable) {
    std::optional<client::CallEvent> event = next_event(0s);
    while (event && receive(session, *event) && session.changes.collected_bytes() < kMaxFileBytes) {
      event = next_event(0s);
    }
    leases_without_ttl_.merge(session.changes.take_new_leases());
    if (session.changes.flush()) {
      status_.revision = session.changes.written().revision;
    }
  }
  QUORATE_RETURN_IF_ERROR(recorded);
  return continuity;
}

// Takes the snapshot with which a new history begins, or with which a gap ends.
Result<void> Recorder::begin_interval(Connection& connection, const Continuity& continuity) {
  if (env_.now() < next_snapshot_allowed_) {
    wait_until(std::min<Instant>(next_snapshot_allowed_, env_.now() + kStatusInterval));
    return {};
  }
  const auto job = start_snapshot(connection);
  QUORATE_RETURN_IF_ERROR(job);
  while (!(*job)->is_done() && !is_stopping_) {
    wait_until(env_.now() + 10ms);
  }
  if (is_stopping_) {
    return {};
  }
  auto snapshot = end_snapshot(**job);
  QUORATE_RETURN_IF_ERROR(snapshot);

  const History* history = current_history();
  std::string reason = continuity.reason;
  if (continuity.verdict == Verdict::kUnknown) {
    const std::int64_t recorded = history->highest_revision();
    const recordingpb::Sample& sample = snapshot->header.sample();
    const bool has_same_id =
        !last_snapshot_ || last_snapshot_->sample().cluster_id() == sample.cluster_id();
    if (snapshot->raised_to > recorded) {
      reason = fmt::format("a restore has raised its revision to {}", snapshot->raised_to);
    } else if (has_same_id && sample.revision() > recorded) {
      log_.warn("the backup has a gap", {{"after-revision", recorded},
                                         {"before-revision", sample.revision()},
                                         {"reason", reason}});
      return publish(*snapshot, *history);
    }
  }
  if (history != nullptr) {
    log_.warn("the cluster was restored or replaced, so a new history begins",
              {{"reason", reason}});
  }
  // The names keep the order of the histories, even if the clock was set back.
  Time began = time_of(snapshot->header.time());
  if (!histories_.empty()) {
    began = std::max(began, histories_.back().began + 1ms);
  }
  const History created = history_at(options_.folder, began);
  QUORATE_RETURN_IF_ERROR(env_.files().make_directory(created.path));
  QUORATE_RETURN_IF_ERROR(env_.files().sync_directory(options_.folder));
  leases_without_ttl_.clear();
  unwatchable_revision_ = 0;
  return publish(*snapshot, created);
}

// ---- Recording

Result<void> Recorder::record(Session& session) {
  while (!is_stopping_) {
    if (const auto event = next_event(std::max(session.next_flush - env_.now(), Duration{0}))) {
      QUORATE_RETURN_IF_ERROR(receive(session, *event));
    }
    if (env_.now() < session.next_flush && session.changes.collected_bytes() < kMaxBlockBytes) {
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

Result<void> Recorder::receive(Session& session, const client::CallEvent& event) {
  if (event.kind == EventKind::kEnded) {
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
    if (response.cancel_reason().find("--max-response-bytes") != std::string::npos) {
      unwatchable_revision_ = session.changes.revision() + 1;
    }
    return invalid("the member has cancelled the watch: " + response.cancel_reason());
  }
  session.last_progress = env_.now();
  return session.changes.add(response, now_rounded_up(env_));
}

// Asks for the TTLs of the new leases, and writes them with the collected changes.
Result<void> Recorder::write_changes(Session& session) {
  leases_without_ttl_.merge(session.changes.take_new_leases());
  std::vector<pb::LeaseTimeToLiveRequest> requests;
  for (const std::int64_t lease : leases_without_ttl_) {
    requests.emplace_back().set_id(lease);
  }
  const auto leases = session.connection.call_all<pb::LeaseTimeToLiveResponse>(
      "/etcdserverpb.Lease/LeaseTimeToLive", requests);
  QUORATE_RETURN_IF_ERROR(leases);
  for (const pb::LeaseTimeToLiveResponse& lease : *leases) {
    if (lease.grantedttl() > 0) {
      session.changes.add_lease(lease.id(), lease.grantedttl());
    }
  }
  leases_without_ttl_.clear();

  if (auto flushed = session.changes.flush(); !flushed) {
    session.is_writable = false;
    return flushed;
  }
  const Reached& written = session.changes.written();
  status_.revision = written.revision;
  if (written.complete_until != Time{}) {
    status_.complete_until = written.complete_until;
  }
  return {};
}

Result<void> Recorder::probe(Session& session) {
  session.next_probe = env_.now() + kProbeInterval;
  if (!session.changes.is_behind()) {
    session.last_progress = env_.now();
  } else if (env_.now() > session.last_progress + kMaxWatchSilence) {
    return invalid("the watch is silent, although the cluster has changed");
  }
  const auto probe = session.connection.probe();
  QUORATE_RETURN_IF_ERROR(probe);
  // A proxy can keep the watch open while the cluster behind it is replaced.
  if (probe->cluster_id != session.cluster_id || probe->revision < session.changes.revision()) {
    session.is_writable = false;
    return invalid("another cluster answers at the endpoint");
  }
  if (probe->sent_at + kMaxClockStep < session.changes.written().complete_until) {
    return invalid("the recorder's clock was set back");
  }
  session.changes.add_probe(probe->revision, probe->sent_at);
  return {};
}

Result<void> Recorder::finish_file_if_due(Session& session) {
  const ChangesFile* file = session.changes.open_file();
  if (file == nullptr) {
    return {};
  }
  const Instant now = env_.now();
  session.finish_file_at =
      std::min(session.finish_file_at,
               now + (file->last < file->first ? kMaxFileAge : options_.file_interval));
  if (session.changes.is_inside_revision() ||
      (now < session.finish_file_at && file->bytes < kMaxFileBytes)) {
    return {};
  }
  return finish_file(session);
}

Result<void> Recorder::finish_file(Session& session) {
  session.finish_file_at = Instant::max();
  auto finished = session.changes.finish_file();
  session.is_writable = finished.has_value();
  return finished;
}

// ---- Snapshots

// Starts a snapshot if one is due, and publishes it when it is done. A failed snapshot does not
// interrupt the recording.
Result<void> Recorder::advance_snapshot(Session& session) {
  if (session.job && session.job->is_done()) {
    if (auto taken = end_snapshot(*session.job)) {
      session.snapshot = std::move(*taken);
    }
    session.job.reset();
  }
  // The files have no gap before the snapshot, because they reach its revision first.
  if (session.snapshot && !session.changes.is_inside_revision() &&
      session.changes.revision() >= session.snapshot->header.sample().revision()) {
    QUORATE_RETURN_IF_ERROR(finish_file(session));
    QUORATE_RETURN_IF_ERROR(publish(*session.snapshot, session.history));
    session.snapshot.reset();
    session.next_status = {};
  }
  if (env_.now() >= session.next_status) {
    session.next_status = env_.now() + kStatusInterval;
    const auto status = read_status(session.connection);
    QUORATE_RETURN_IF_ERROR(status);
    session.status = *status;
    session.changes.set_raft_index(status->applied_index);
  }
  if (!session.job && !session.snapshot && is_snapshot_due(session.status)) {
    auto job = start_snapshot(session.connection);
    QUORATE_RETURN_IF_ERROR(job);
    session.job = std::move(*job);
  }
  return {};
}

bool Recorder::is_snapshot_due(const ClusterStatus& cluster) const {
  if (env_.now() < next_snapshot_allowed_) {
    return false;
  }
  const History* history = current_history();
  if (!last_snapshot_ || history == nullptr) {
    return true;
  }
  const Interval& interval = history->intervals.back();
  const bool lacks_a_file = interval.last_revision < history->highest_revision();
  const bool has_other_users = cluster.auth_enabled != last_snapshot_->auth_enabled() ||
                               cluster.auth_revision != last_snapshot_->auth_revision();
  const auto age = std::chrono::abs(now_rounded_up(env_) - time_of(last_snapshot_->time()));
  return lacks_a_file || has_other_users || age >= options_.snapshot_interval ||
         has_many_changes(interval);
}

Result<std::unique_ptr<SnapshotJob>> Recorder::start_snapshot(Connection& connection) {
  const auto status = read_status(connection);
  QUORATE_RETURN_IF_ERROR(status);
  const auto probe = connection.probe();
  QUORATE_RETURN_IF_ERROR(probe);
  log_.info("taking a snapshot", {{"revision", probe->revision}});
  snapshot_started_ = env_.now();
  // The job ends without a result if the connection fails. This pause applies then.
  next_snapshot_allowed_ = snapshot_started_ + snapshot_retry_pause_;
  snapshot_retry_pause_ = std::min<Duration>(2 * snapshot_retry_pause_, 10min);
  return std::make_unique<SnapshotJob>(env_, connection.client(), options_.folder, *probe, *status);
}

Result<TakenSnapshot> Recorder::end_snapshot(SnapshotJob& job) {
  auto taken = job.take_result();
  status_.is_snapshot_failing = !taken;
  if (!taken) {
    log_.warn("the snapshot has failed, and will be repeated", {{"error", taken.error().message}});
    next_snapshot_allowed_ = env_.now() + snapshot_retry_pause_;
  }
  return taken;
}

Result<void> Recorder::publish(TakenSnapshot& snapshot, const History& history) {
  const std::string path = env::join(history.path, snapshot_name(snapshot.header));
  QUORATE_RETURN_IF_ERROR(snapshot.file->publish(path));
  log_.info("saved a snapshot", {{"file", path},
                                 {"revision", snapshot.header.sample().revision()},
                                 {"bytes", snapshot.file->bytes()}});
  // Snapshots occupy the member for at most a third of the time.
  next_snapshot_allowed_ = env_.now() + 2 * (env_.now() - snapshot_started_);
  snapshot_retry_pause_ = kFirstSnapshotRetryPause;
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
  const auto histories = read_folder(files, options_.folder);
  QUORATE_RETURN_IF_ERROR(histories);
  for (const History& history : *histories) {
    for (const ChangesFile& file : history.changes) {
      if (!file.damage.empty()) {
        log_.warn("the damaged end of an open file is removed",
                  {{"file", file.path}, {"last-revision", file.last}, {"error", file.damage}});
      }
      if (is_open(file)) {
        QUORATE_RETURN_IF_ERROR(finish_open_file(files, file));
      }
    }
  }
  return expire_files();
}

Result<void> Recorder::expire_files() {
  next_expiry_ = env_.now() + std::min<Duration>(options_.file_interval, 1min);
  QUORATE_RETURN_IF_ERROR(read_finished_files());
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
  auto histories = read_folder(env_.files(), options_.folder, OpenFiles::kIgnored);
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
