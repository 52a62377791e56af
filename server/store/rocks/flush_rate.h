// FlushRate: controls how fast RocksDB writes its files.
//
// The Raft log syncs to the same disk, and every put waits for such a sync. So RocksDB writes a
// full buffer slowly and in small pieces. It writes at full speed only while other operations wait
// for RocksDB, or may soon have to. If compactions fall behind, the rate rises gradually, long
// before RocksDB would delay writes.
#pragma once

#include <rocksdb/listener.h>
#include <rocksdb/rate_limiter.h>

#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "env/mutex.h"

namespace quorate::kv {

class FlushRate final : public rocksdb::EventListener {
 public:
  static constexpr std::int64_t kSlow = std::int64_t{32} << 20U;  // bytes per second
  static constexpr std::int64_t kFullSpeed = std::int64_t{4} << 30U;
  static constexpr std::int64_t kDebtSeconds = 60;

  FlushRate();

  // Returns the limiter with which RocksDB must limit its writes.
  [[nodiscard]] const std::shared_ptr<rocksdb::RateLimiter>& limiter() const { return limiter_; }

  // RocksDB writes at full speed while an object of this class exists.
  class FullSpeed {
   public:
    explicit FullSpeed(FlushRate& rate) : flush_rate_(rate) { flush_rate_.add_waiting(1); }
    FullSpeed(const FullSpeed&) = delete;
    FullSpeed& operator=(const FullSpeed&) = delete;
    ~FullSpeed() { flush_rate_.add_waiting(-1); }

   private:
    FlushRate& flush_rate_;
  };

  // Raises the speed if a buffer becomes full while the previous one is still being written,
  // because puts may soon have to wait.
  void OnMemTableSealed(const rocksdb::MemTableInfo& table) override;
  void OnFlushBegin(rocksdb::DB* database, const rocksdb::FlushJobInfo& flush) override;
  void OnFlushCompleted(rocksdb::DB* database, const rocksdb::FlushJobInfo& flush) override;
  // Raises the speed while RocksDB delays writes, for example because compactions are behind.
  void OnStallConditionsChanged(const rocksdb::WriteStallInfo& stall) override;
  void OnCompactionCompleted(rocksdb::DB* database,
                             const rocksdb::CompactionJobInfo& compaction) override;
  // Sets how many bytes RocksDB's compactions still have to write. The rate suffices to write them
  // within kDebtSeconds.
  void set_debt(std::int64_t bytes);

 private:
  void add_waiting(int more);
  void adjust() QUORATE_REQUIRES(mutex_);

  const std::shared_ptr<rocksdb::RateLimiter> limiter_;
  Mutex mutex_;
  bool flushing_ QUORATE_GUARDED_BY(mutex_) = false;
  std::int64_t debt_ QUORATE_GUARDED_BY(mutex_) = 0;
  // Each of these is a reason to write at full speed.
  int waiting_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool behind_ QUORATE_GUARDED_BY(mutex_) = false;
  std::set<std::string> stalled_ QUORATE_GUARDED_BY(mutex_);  // names of column families
};

}  // namespace quorate::kv
