#include "server/store/rocks/checkpointer.h"

#include <rocksdb/utilities/checkpoint.h>

#include <chrono>
#include <limits>
#include <memory>

namespace quorate::kv {
namespace {

constexpr std::chrono::milliseconds kFlushCheckInterval{20};
// With this limit for the size of its write-ahead log, RocksDB does not flush for a checkpoint.
constexpr std::uint64_t kWithoutFlush = std::numeric_limits<std::uint64_t>::max();

}  // namespace

std::shared_future<rocksdb::Status> Checkpointer::begin(
    rocksdb::DB& database, const std::vector<rocksdb::ColumnFamilyHandle*>& families,
    const std::string& folder) {
  wait();
  rocksdb::FlushOptions options;
  options.wait = false;
  options.allow_write_stall = true;
  rocksdb::Status status = database.Flush(options, families);
  if (status.IsTryAgain()) {  // RocksDB has stopped all writes, so waiting delays none of them
    options.wait = true;
    status = database.Flush(options, families);
  }
  const std::uint64_t switches = switches_.load();
  const MutexLock lock{mutex_};
  last_ = std::async(std::launch::async, [this, &database, folder, status, switches] {
    if (!status.ok()) {
      return status;
    }
    return finish(database, folder, switches);
  });
  return last_;
}

void Checkpointer::wait() {
  std::shared_future<rocksdb::Status> last;
  {
    const MutexLock lock{mutex_};
    last = last_;
  }
  if (last.valid()) {
    last.wait();
  }
}

rocksdb::Status Checkpointer::finish(rocksdb::DB& database, const std::string& folder,
                                     std::uint64_t switches) {
  rocksdb::Status status = wait_for_flush(database);
  rocksdb::Checkpoint* made = nullptr;
  if (status.ok()) {
    status = rocksdb::Checkpoint::Create(&database, &made);
  }
  const std::unique_ptr<rocksdb::Checkpoint> owned{made};
  if (status.ok()) {
    status = owned->CreateCheckpoint(folder, kWithoutFlush);
  }
  // The database can only estimate when a write buffer becomes full.
  if (status.ok() && switches_.load() != switches) {
    return rocksdb::Status::TryAgain("later writes were flushed in the meantime");
  }
  return status;
}

rocksdb::Status Checkpointer::wait_for_flush(rocksdb::DB& database) {
  while (true) {
    std::uint64_t unflushed = 0;
    if (!database.GetAggregatedIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable,
                                           &unflushed)) {
      return rocksdb::Status::NotSupported("RocksDB does not report its write buffers");
    }
    if (unflushed == 0) {
      return {};
    }
    if (stop_token_.stop_requested()) {
      return rocksdb::Status::Aborted("the process is ending");
    }
    MutexLock lock{mutex_};
    if (!flush_error_.ok()) {
      return flush_error_;
    }
    lock.wait_for(flushed_, kFlushCheckInterval);
  }
}

void Checkpointer::OnMemTableSealed(const rocksdb::MemTableInfo& /*table*/) { ++switches_; }

void Checkpointer::OnFlushCompleted(rocksdb::DB* /*database*/,
                                    const rocksdb::FlushJobInfo& /*flush*/) {
  flushed_.notify_all();
}

void Checkpointer::OnBackgroundError(rocksdb::BackgroundErrorReason /*reason*/,
                                     rocksdb::Status* error) {
  if (!error->ok()) {
    const MutexLock lock{mutex_};
    flush_error_ = *error;
  }
}

}  // namespace quorate::kv
