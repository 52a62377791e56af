// Recorder: the program behind `quorate backup run` (adr/0035-continuous-backup.md).
//
//     connect -> compare -> watch from the last recorded revision -----------> record changes, and
//                   |                                                            take snapshots
//                   +-----> watch from now, take a snapshot, and copy the -----> beside them
//                           missed changes from its history
//
// The second path begins a history, ends a gap, and replaces a watch that would cost etcd too much.
// After every failure, the recorder begins again at `connect`, with the next endpoint. It then
// reads its position from the folder, exactly as after a crash.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/logging/logger.h"
#include "server/tools/backup/change_log.h"
#include "server/tools/backup/continuity.h"
#include "server/tools/backup/snapshot_job.h"
#include "server/tools/backup/watch.h"

namespace quorate::backup {

struct RecorderOptions {
  std::string folder;
  Duration retention{};
  Duration snapshot_interval{};
  Duration file_interval{};  // a file is finished this long after its first change
};

// The values of the metrics. Any thread may read them.
struct RecorderStatus {
  std::atomic<Time> complete_until;
  std::atomic<std::int64_t> revision;
  std::atomic<Time> last_snapshot;
  std::atomic<bool> is_snapshot_failing;
  std::atomic<Time> last_new_history;
  std::atomic<Time> last_gap;
  std::atomic<std::uint64_t> folder_bytes;
};

class Recorder {
 public:
  // `queue` receives the signals that end run().
  Recorder(ctl::Context& context, RecorderOptions options,
           std::shared_ptr<client::CallEventQueue> queue, server::Logger& log);

  // Creates and locks the folder. Fails if another recorder uses it.
  Result<void> lock_folder();
  void run();
  [[nodiscard]] const RecorderStatus& status() const { return status_; }

 private:
  struct Session;
  static constexpr Duration kFirstRetryPause = std::chrono::milliseconds{500};

  // ---- Connecting
  Result<void> follow(const std::string& endpoint);
  Result<void> follow_from_snapshot(Connection& connection, std::int64_t revision);
  Result<std::unique_ptr<Watch>> start_watch(Connection& connection, std::int64_t after);
  Result<Continuity> compare(Connection& connection, recordingpb::Sample& sample);
  Result<History> begin_interval(TakenSnapshot& snapshot, const Continuity& continuity);

  // ---- Recording
  Result<void> record(Session& session);
  Result<void> record_until_failure(Session& session);
  Result<bool> receive_next(Session& session, Duration timeout);
  Result<void> receive(Session& session, const WatchMessage& message);
  Result<void> postpone_messages(Watch& watch, Duration timeout);
  Result<void> add_event(Session& session, mvccpb::Event event, Time time,
                         bool precedes_recording = false);
  Result<void> write_changes(Session& session);
  Result<void> probe(Session& session);
  Result<void> finish_file_if_due(Session& session);
  Result<void> finish_file(Session& session);

  // ---- Snapshots
  Result<void> advance_snapshot(Session& session);
  [[nodiscard]] bool lacks_snapshot(const ClusterStatus& cluster) const;
  Result<std::unique_ptr<SnapshotJob>> start_snapshot(Connection& connection,
                                                      std::optional<Reached> recorded);
  Result<TakenSnapshot> end_snapshot(SnapshotJob& job);
  Result<void> use_snapshot(Session& session, TakenSnapshot snapshot);
  Result<void> copy_changes(Session& session, const TakenSnapshot& snapshot);
  Result<void> publish(TakenSnapshot& snapshot, const History& history);

  // ---- The folder
  Result<void> recover_folder();
  Result<void> expire_files();
  Result<void> read_finished_files();
  [[nodiscard]] const History* current_history() const;

  // Returns the next event of a call, or nullopt after the timeout or a signal.
  std::optional<client::CallEvent> next_event(Duration timeout);
  void wait_until(Instant time);

  ctl::Context& context_;
  env::Env& env_;
  const RecorderOptions options_;
  const std::shared_ptr<client::CallEventQueue> queue_;
  server::Logger& log_;
  RecorderStatus status_;
  std::unique_ptr<env::FileLock> lock_;
  bool is_stopping_ = false;

  std::vector<History> histories_;  // without the open file
  bool has_written_ = false;        // a file may be open
  Instant next_expiry_;
  std::optional<recordingpb::SnapshotHeader> last_snapshot_;  // nullopt if it is unreadable
  std::string unreadable_snapshot_;                           // its path
  Instant snapshot_started_;
  Instant next_snapshot_allowed_;
  Duration snapshot_retry_pause_ = kFirstRetryPause;
  Duration retry_pause_ = kFirstRetryPause;
  bool has_answered_ = false;              // the member of the current attempt was reached
  std::int64_t unwatchable_revision_ = 0;  // a watch has failed to deliver it
  std::set<std::int64_t> leases_without_ttl_;
  std::set<std::string> reported_errors_;  // since the last recording began
};

}  // namespace quorate::backup
