#include "env/notification.h"

#include <condition_variable>

#include "env/mutex.h"

namespace quorate::env {
namespace {

class ThreadNotification final : public Notification {
 public:
  void notify() override {
    const MutexLock lock{mutex_};
    is_notified_ = true;
    changed_.notify_all();
  }
  void wait() override {
    MutexLock lock{mutex_};
    while (!is_notified_) {
      lock.wait(changed_);
    }
  }

 private:
  Mutex mutex_;
  std::condition_variable changed_;
  bool is_notified_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace

std::shared_ptr<Notification> Env::make_notification() {
  return std::make_shared<ThreadNotification>();
}

}  // namespace quorate::env
