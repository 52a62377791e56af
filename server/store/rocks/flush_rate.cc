#include "server/store/rocks/flush_rate.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>

#include "env/mutex.h"

namespace quorate::kv {
namespace {

// RocksDB writes its files in this many pieces per second. A sync of the Raft log waits for at most
// one piece.
constexpr std::int64_t kPiecesPerSecond = 100;
constexpr std::chrono::milliseconds kMinWait{1};
constexpr int kMaxYields = 100;

// A rate limiter with a monotonic clock. RocksDB's own limiter uses the system time: if that is set
// back by hours, it blocks for hours.
class MonotonicLimiter final : public rocksdb::RateLimiter {
 public:
  using rocksdb::RateLimiter::Request;

  explicit MonotonicLimiter(std::int64_t rate) : rate_(rate) {}

  // Wakes up all waiting requests, so that the new rate applies to them.
  void SetBytesPerSecond(std::int64_t rate) override {
    const MutexLock lock{mutex_};
    if (rate != rate_) {
      rate_ = rate;
      next_ = {};
      changed_.notify_all();
    }
  }
  // Waits until `bytes` may be written. Compactions let waiting flushes go first, but not forever.
  void Request(std::int64_t bytes, rocksdb::Env::IOPriority priority,
               rocksdb::Statistics* /*statistics*/) override {
    MutexLock lock{mutex_};
    const bool is_flush = priority != rocksdb::Env::IO_LOW;
    flushes_ += is_flush ? 1 : 0;
    for (int yields = 0;;) {
      const auto early = next_ - now();
      const bool should_yield = !is_flush && flushes_ > 0 && yields < kMaxYields;
      if (early.count() <= 0 && !should_yield) {
        break;
      }
      yields += early.count() <= 0 ? 1 : 0;
      lock.wait_for(changed_, std::max<std::chrono::nanoseconds>(early, kMinWait));
    }
    flushes_ -= is_flush ? 1 : 0;
    next_ = now() + std::chrono::microseconds{bytes * 1'000'000 / rate_};
  }
  [[nodiscard]] std::int64_t GetBytesPerSecond() const override {
    const MutexLock lock{mutex_};
    return rate_;
  }
  [[nodiscard]] std::int64_t GetSingleBurstBytes() const override {
    return GetBytesPerSecond() / kPiecesPerSecond;
  }
  // The base class requires this function and GetTotalRequests(), but their results are not used.
  [[nodiscard]] std::int64_t GetTotalBytesThrough(
      rocksdb::Env::IOPriority /*priority*/) const override {
    return 0;
  }
  [[nodiscard]] std::int64_t GetTotalRequests(
      rocksdb::Env::IOPriority /*priority*/) const override {
    return 0;
  }

 private:
  // Returns the time since an arbitrary start.
  static std::chrono::nanoseconds now() {
    return std::chrono::nanoseconds{rocksdb::Env::Default()->NowNanos()};
  }

  mutable Mutex mutex_;
  std::condition_variable changed_;
  std::int64_t rate_ QUORATE_GUARDED_BY(mutex_);
  int flushes_ QUORATE_GUARDED_BY(mutex_) = 0;                  // number of waiting flushes
  std::chrono::nanoseconds next_ QUORATE_GUARDED_BY(mutex_){};  // time of the next permitted write
};

}  // namespace

FlushRate::FlushRate() : limiter_(std::make_shared<MonotonicLimiter>(kSlow)) {}

void FlushRate::OnMemTableSealed(const rocksdb::MemTableInfo& /*table*/) {
  const MutexLock lock{mutex_};
  behind_ = flushing_;
  adjust();
}

void FlushRate::OnFlushBegin(rocksdb::DB* /*database*/, const rocksdb::FlushJobInfo& /*flush*/) {
  const MutexLock lock{mutex_};
  flushing_ = true;
  adjust();
}

void FlushRate::OnFlushCompleted(rocksdb::DB* /*database*/,
                                 const rocksdb::FlushJobInfo& /*flush*/) {
  const MutexLock lock{mutex_};
  flushing_ = false;
  behind_ = false;
  adjust();
}

void FlushRate::OnStallConditionsChanged(const rocksdb::WriteStallInfo& stall) {
  const MutexLock lock{mutex_};
  if (stall.condition.cur == rocksdb::WriteStallCondition::kNormal) {
    stalled_.erase(stall.cf_name);
  } else {
    stalled_.insert(stall.cf_name);
  }
  adjust();
}

void FlushRate::OnCompactionCompleted(rocksdb::DB* database,
                                      const rocksdb::CompactionJobInfo& /*compaction*/) {
  std::uint64_t bytes = 0;
  database->GetAggregatedIntProperty(rocksdb::DB::Properties::kEstimatePendingCompactionBytes,
                                     &bytes);
  set_debt(static_cast<std::int64_t>(bytes));
}

void FlushRate::set_debt(std::int64_t bytes) {
  const MutexLock lock{mutex_};
  debt_ = bytes;
  adjust();
}

void FlushRate::add_waiting(int more) {
  const MutexLock lock{mutex_};
  waiting_ += more;
  adjust();
}

void FlushRate::adjust() {
  const bool is_urgent = waiting_ > 0 || behind_ || !stalled_.empty();
  limiter_->SetBytesPerSecond(is_urgent ? kFullSpeed : kSlow + debt_ / kDebtSeconds);
}

}  // namespace quorate::kv
