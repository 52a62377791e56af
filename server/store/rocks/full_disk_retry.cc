#include "server/store/rocks/full_disk_retry.h"

#include <chrono>

namespace quorate::kv {
namespace {

constexpr std::chrono::milliseconds kPause{10};

}  // namespace

// If a database is closed while its disk is full, RocksDB does not report when there is space
// again. So the destructor reports that the disk is no longer full. It reports nothing if the
// process is ending, because the disk may still be full.
FullDiskRetry::~FullDiskRetry() {
  if (!stop_token_.stop_requested()) {
    set_full(false);
  }
}

rocksdb::Status FullDiskRetry::run(const std::function<rocksdb::Status()>& act) {
  while (true) {
    const int before = recoveries();
    rocksdb::Status status = act();
    // RocksDB returns Incomplete if a write needs a flush while a compaction waits for space. This
    // does not count as a full disk, so the write is repeated after a pause.
    if (status.IsIncomplete() ? !pause() : !status.IsNoSpace() || !wait(before)) {
      return status;
    }
  }
}

int FullDiskRetry::recoveries() {
  const MutexLock lock{mutex_};
  return recoveries_;
}

bool FullDiskRetry::pause() {
  MutexLock lock{mutex_};
  changed_.wait_for(lock, stop_token_, kPause, [] { return false; });
  return !stop_token_.stop_requested();
}

// Waits until the disk is no longer full. Returns true if the caller should repeat its write,
// because the disk was full meanwhile. `before` is the result of recoveries() before the first
// attempt.
bool FullDiskRetry::wait(int before) {
  MutexLock lock{mutex_};
  const bool was_full = is_full_ || recoveries_ > before;
  return changed_.wait(lock, stop_token_, [this]() QUORATE_REQUIRES(mutex_) {
    return !is_full_;
  }) && was_full;
}

// Ignores compactions that do not fit on the disk: RocksDB postpones them and accepts writes.
void FullDiskRetry::OnBackgroundError(rocksdb::BackgroundErrorReason reason,
                                      rocksdb::Status* error) {
  if (error->IsNoSpace() && reason == rocksdb::BackgroundErrorReason::kCompaction) {
    return;
  }
  set_full(error->IsNoSpace() && error->severity() < rocksdb::Status::kFatalError);
}

void FullDiskRetry::OnErrorRecoveryCompleted(rocksdb::Status /*error*/) { set_full(false); }

void FullDiskRetry::set_full(bool full) {
  bool changes = false;
  {
    const MutexLock lock{mutex_};
    changes = is_full_ != full;
    recoveries_ += is_full_ && !full ? 1 : 0;
    is_full_ = full;
    changed_.notify_all();
  }
  if (changes && on_change_) {
    on_change_(full);
  }
}

}  // namespace quorate::kv
