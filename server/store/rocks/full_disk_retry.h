// FullDiskRetry: makes writes wait while the disk is full.
//
// While the disk is full, RocksDB refuses writes. It recovers some seconds after there is space
// again.
#pragma once

#include <rocksdb/listener.h>
#include <rocksdb/status.h>

#include <condition_variable>
#include <functional>
#include <stop_token>
#include <utility>

#include "env/mutex.h"

namespace quorate::kv {

class FullDiskRetry final : public rocksdb::EventListener {
 public:
  using OnStateChange = std::function<void(bool full)>;

  // Calls `on_change`, on any thread, when the disk becomes full, when there is space again, and
  // when the database is closed. All waiting ends when a stop is requested through `stop_token`.
  explicit FullDiskRetry(std::stop_token stop_token, OnStateChange on_change = {})
      : stop_token_(std::move(stop_token)), on_change_(std::move(on_change)) {}
  FullDiskRetry(const FullDiskRetry&) = delete;
  FullDiskRetry& operator=(const FullDiskRetry&) = delete;
  ~FullDiskRetry() override;

  // Calls `act`. If the disk is full, waits until there is space and calls it again.
  rocksdb::Status run(const std::function<rocksdb::Status()>& act);

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override;
  void OnErrorRecoveryCompleted(rocksdb::Status error) override;

 private:
  int recoveries();
  bool pause();  // returns false if the process is ending
  bool wait(int before);
  void set_full(bool full);

  const std::stop_token stop_token_;
  const OnStateChange on_change_;
  Mutex mutex_;
  std::condition_variable_any changed_;
  bool is_full_ QUORATE_GUARDED_BY(mutex_) = false;
  int recoveries_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate::kv
