// The AutoCompactor proposes compactions of old revisions. The CompactionCleaner deletes the data
// that a compaction has made unnecessary. The Defragmenter returns the disk space to the file
// system.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>

#include "env/env.h"
#include "env/executor.h"
#include "env/worker.h"
#include "server/api/settings.h"
#include "server/cluster/backend.h"

namespace quorate::server {

// Decides when to compact, and up to which revision, as etcd does. If revisions are kept for a
// period, it compacts once in each period, but at least once an hour. If a number of revisions is
// kept, it compacts at each call of add_revision().
class AutoCompactionSchedule {
 public:
  explicit AutoCompactionSchedule(const Retention& kept) : retention_(kept) {}

  // Returns the time at which the caller must pass the newest revision to add_revision(), or kNever
  // if nothing is ever compacted.
  [[nodiscard]] Instant next(Instant now) const;
  std::optional<std::int64_t> add_revision(Instant now, std::int64_t revision);
  // Records a finished compaction. Until this call, add_revision() repeats the same revision.
  void done(Instant now, std::int64_t revision);

 private:
  struct RecordedRevision {
    Instant at;
    std::int64_t revision = 0;
  };
  [[nodiscard]] Duration interval() const;
  std::int64_t newest_to_compact(Instant now, std::int64_t revision);

  Retention retention_;
  // Sorted by time. The first is the newest that is at least one period old, if there is one.
  std::deque<RecordedRevision> revisions_;
  std::int64_t compacted_ = 0;
  std::optional<Instant> compacted_at_;
};

// AutoCompactor: compacts old revisions automatically (--auto-compaction-*). Every member records
// the revisions, and the leader proposes the compaction. So a new leader continues without a gap.
class AutoCompactor {
 public:
  // Requires: `loop` and `backend` outlive this object.
  AutoCompactor(env::Executor& loop, Backend& backend, const Retention& kept);

 private:
  void check(Instant now);
  void add_revision(std::int64_t revision);

  env::Executor& loop_;
  Backend& backend_;
  AutoCompactionSchedule schedule_;
  env::CallbackTimer next_;
};

// CompactionCleaner: deletes the data that a compaction has made unnecessary
// (server/store/compaction_cleanup.h), in small steps. The store also deletes some of this data
// whenever it applies a command, but it may receive few commands.
class CompactionCleaner {
 public:
  // Requires: `loop` and `backend` outlive this object.
  CompactionCleaner(env::Executor& loop, Backend& backend, const CleanupLimits& limits = {});

 private:
  void clean_step(Instant now);

  env::Executor& loop_;
  Backend& backend_;
  const CleanupLimits limits_;
  env::CallbackTimer next_;
};

// Defragmenter: returns the space of compacted data to the file system. First the store deletes
// this data, a little between every two batches. Then a worker rewrites the files. Finally a new
// snapshot replaces the last one, which still contains the old files.
class Defragmenter {
 public:
  using StatusCallback = std::function<void(const rpc::Status& status)>;

  // Requires: `env` and `backend` outlive this object.
  Defragmenter(env::Env& env, Backend& backend, const CleanupLimits& limits = {})
      : backend_(backend), limits_(limits), worker_(env) {}

  // Runs a defragmentation, and then calls `done`. Thread-safe.
  void run(StatusCallback done);
  // Returns the number of running defragmentations.
  [[nodiscard]] int running() const { return running_.load(std::memory_order_relaxed); }
  [[nodiscard]] const CleanupLimits& limits() const { return limits_; }
  // Cancels the running defragmentations.
  void end_actor() {
    cancelled_.store(true);
    worker_.end_actor();
  }

 private:
  void clean(StatusCallback done);

  Backend& backend_;
  const CleanupLimits limits_;
  std::atomic<int> running_{0};
  std::atomic<bool> cancelled_{false};
  env::Worker worker_;
};

}  // namespace quorate::server
