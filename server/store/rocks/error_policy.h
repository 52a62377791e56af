// ErrorPolicy: decides what RocksDB does when the disk is full or a table is damaged.
//
// RocksDB's own recovery from errors is never used. In version 7.8 it can hang, and it can flush
// only some of the column families (ADR 29). Instead:
//
//   - A flush or a change of the manifest waits inside the file system until the disk has room. To
//     RocksDB, a full disk is only a slow one.
//   - A compaction that does not fit, or that reads a damaged table, fails without any effect.
//   - After every other error, RocksDB refuses all writes.
#pragma once

#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <set>
#include <stop_token>
#include <string>

#include <absl/functional/function_ref.h>
#include "env/mutex.h"

namespace quorate::kv {

class ErrorPolicy final : public rocksdb::EventListener {
 public:
  // Any thread may call these functions.
  struct Callbacks {
    // Reports that writes begin to wait for room, or no longer wait.
    std::function<void(bool full)> on_disk_full;
    // Reports that a compaction has read a damaged table.
    std::function<void(const rocksdb::Status&)> on_damage;
  };

  // `folder` is that of the database. After a stop is requested through `stop_token`, a full disk
  // is an error like any other.
  ErrorPolicy(std::string folder, rocksdb::Env& base, std::stop_token stop_token,
              Callbacks callbacks);
  ~ErrorPolicy() override;

  // Returns the environment that the database must use.
  [[nodiscard]] rocksdb::Env* env() const { return env_.get(); }
  // Lets writes wait from now on. Before, they fail, so that a start on a full disk does not hang.
  void begin_waiting() { waits_ = true; }
  // Returns true once after a compaction has read a damaged table.
  bool take_damaged_compaction() {
    return has_damaged_compaction_ && has_damaged_compaction_.exchange(false);
  }

  void OnCompactionBegin(rocksdb::DB* database,
                         const rocksdb::CompactionJobInfo& compaction) override;
  void OnCompactionCompleted(rocksdb::DB* database,
                             const rocksdb::CompactionJobInfo& compaction) override;
  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& table) override;
  void OnStallConditionsChanged(const rocksdb::WriteStallInfo& stall) override;
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override;
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason reason, rocksdb::Status error,
                            bool* recovers) override;

 private:
  class WaitingFile;
  class WaitingFileSystem;

  // Repeats `write` while it fails because the disk is full.
  rocksdb::IOStatus wait_for_room(absl::FunctionRef<rocksdb::IOStatus()> write);
  void report_disk() QUORATE_REQUIRES(mutex_);

  const std::string folder_;
  const std::stop_token stop_token_;
  const Callbacks callbacks_;
  const std::unique_ptr<rocksdb::Env> env_;
  std::atomic<bool> waits_ = false;
  std::atomic<bool> has_damaged_compaction_ = false;
  Mutex mutex_;
  std::condition_variable_any pause_;
  int waiting_writes_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool is_reported_full_ QUORATE_GUARDED_BY(mutex_) = false;
  // The column families whose last compaction did not fit, and those that have stopped the writes.
  std::set<std::string> without_room_ QUORATE_GUARDED_BY(mutex_);
  std::set<std::string> stopped_ QUORATE_GUARDED_BY(mutex_);
  // The running compaction. There is only one at a time.
  std::string compaction_output_ QUORATE_GUARDED_BY(mutex_);
  bool postpones_compaction_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::kv
