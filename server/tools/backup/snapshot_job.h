// SnapshotJob: downloads, checks and compresses a snapshot in its own thread, so that the recorder
// can continue to record changes.
#pragma once

#include <atomic>
#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <string>

#include "server/etcd_snapshot/snapshot_reader.h"
#include "server/tools/backup/continuity.h"
#include "server/tools/backup/snapshot_file.h"

namespace quorate::backup {

// A complete snapshot that is not yet part of a history.
struct TakenSnapshot {
  recordingpb::SnapshotHeader header;
  std::unique_ptr<TemporaryFile> file;  // compressed; null after it was published
  // The content has all changes after its compacted revision, up to `last.revision`.
  server::SnapshotReader content;
  Reached last;
  std::int64_t raised_to = 0;  // the revision to which a restore has raised the cluster, or 0
};

class SnapshotJob {
 public:
  // `recorded` is the end of the history that the snapshot may continue. If the member has
  // compacted later revisions, the header describes the compacted revision, so that the gap ends
  // there. Requires: the member of `client` has just answered `probe` and `status`.
  SnapshotJob(env::Env& env, client::ClusterClient& client, std::string folder, const Probe& probe,
              const ClusterStatus& status, std::optional<Reached> recorded);
  // Cancels the job, and waits for its thread.
  ~SnapshotJob() { cancelled_ = true; }
  SnapshotJob(const SnapshotJob&) = delete;
  SnapshotJob& operator=(const SnapshotJob&) = delete;

  [[nodiscard]] bool is_done() const {
    return result_.wait_for(Duration{0}) == std::future_status::ready;
  }
  // Requires: is_done(), and this is the first call.
  Result<TakenSnapshot> take_result() { return result_.get(); }

 private:
  Result<TakenSnapshot> run(const Probe& probe, const ClusterStatus& status);
  Result<Time> download(TemporaryFile& to);
  Result<void> examine(TakenSnapshot& taken);

  env::Env& env_;
  client::ClusterClient& client_;
  const std::string folder_;
  const std::optional<Reached> recorded_;
  std::atomic<bool> cancelled_ = false;
  std::future<Result<TakenSnapshot>> result_;  // declared last, because it waits for the thread
};

// Deletes the temporary files that a killed job has left.
Result<void> remove_unfinished_snapshot(env::Files& files, const std::string& folder);

}  // namespace quorate::backup
