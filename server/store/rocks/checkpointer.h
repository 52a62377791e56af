// Checkpointer: creates a checkpoint of RocksDB while writes continue.
//
// A checkpoint must contain exactly the writes before begin(). So begin() switches to new write
// buffers. A thread waits until the old ones are flushed, and links the files. The new buffers must
// not be flushed before this, so the database calls wait() before they can become full.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <future>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "env/mutex.h"

namespace quorate::kv {

class Checkpointer final : public rocksdb::EventListener {
 public:
  // A checkpoint that waits for its flush fails when a stop is requested through `stop_token`.
  explicit Checkpointer(std::stop_token stop_token) : stop_token_(std::move(stop_token)) {}

  // Begins a checkpoint in `folder`, and returns its future result. Requires: the folder does not
  // exist, no thread writes during this call, and wait() is called before the database is closed.
  std::shared_future<rocksdb::Status> begin(
      rocksdb::DB& database, const std::vector<rocksdb::ColumnFamilyHandle*>& families,
      const std::string& folder);
  // Waits until the last checkpoint is complete or has failed. Any thread may call it.
  void wait();

  void OnMemTableSealed(const rocksdb::MemTableInfo& table) override;
  void OnFlushCompleted(rocksdb::DB* database, const rocksdb::FlushJobInfo& flush) override;
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override;

 private:
  rocksdb::Status wait_for_flush(rocksdb::DB& database);
  rocksdb::Status finish(rocksdb::DB& database, const std::string& folder, std::uint64_t switches);

  const std::stop_token stop_token_;
  std::atomic<std::uint64_t> switches_{0};  // how many write buffers were replaced by new ones
  Mutex mutex_;
  std::condition_variable flushed_;
  rocksdb::Status flush_error_ QUORATE_GUARDED_BY(mutex_);  // why RocksDB does not flush
  std::shared_future<rocksdb::Status> last_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::kv
