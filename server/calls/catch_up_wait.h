// CatchUpWait: delays calls until this member has applied its log after a start, so that they do
// not see an old revision. The member waits only once, and only for a few seconds, because these
// calls must also work without a leader (ADR 22).
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "env/executor.h"
#include "server/cluster/backend.h"

namespace quorate::server {

class CatchUpWait {
 public:
  // This time is enough for an election, and shorter than the timeout of etcdctl.
  static constexpr Duration kLimit = std::chrono::seconds{3};

  CatchUpWait(env::Executor& loop, Backend& backend) : loop_(loop), backend_(backend) {}

  // Calls `proceed` when the member has caught up, or at most kLimit after the first call of this
  // function. Requires: the caller is on the event loop.
  void then(std::function<void()> proceed) {
    if (is_over_ || backend_.has_caught_up()) {
      proceed();
      return;
    }
    waiting_.push_back(std::move(proceed));
    if (waiting_.size() == 1) {
      loop_.set(timer_, loop_.now() + kLimit);
      backend_.read_and_continue(
          Freshness::kLocal, [this](const rpc::Status&, kv::Store*) { return [this] { end(); }; });
    }
  }

 private:
  void end() {
    is_over_ = true;
    timer_.cancel();
    for (const auto& proceed : std::exchange(waiting_, {})) {
      proceed();
    }
  }

  env::Executor& loop_;
  Backend& backend_;
  bool is_over_ = false;
  std::vector<std::function<void()>> waiting_;
  env::CallbackTimer timer_{[this](Instant) { end(); }};
};

}  // namespace quorate::server
