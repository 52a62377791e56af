// ShutdownGate: protects an object that threads may use while another thread destroys it.
//
//     const ShutdownGate::Pass pass{gate};
//     if (pass) ...
//
// Entering the gate never blocks. So if a thread of a node calls the node during its shutdown, the
// node refuses the call, and there is no deadlock.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "env/notification.h"

namespace quorate {

class ShutdownGate {
 public:
  explicit ShutdownGate(env::Env& env) : emptied_(env.make_notification()) {}
  ShutdownGate(const ShutdownGate&) = delete;
  ShutdownGate& operator=(const ShutdownGate&) = delete;

  // Enters the gate in its constructor, and leaves it in its destructor. Converts to false if the
  // gate was closed.
  class Pass {
   public:
    explicit Pass(ShutdownGate& gate) : gate_(gate), in_(gate.enter()) {}
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;
    ~Pass() { gate_.leave(); }
    explicit operator bool() const { return in_; }

   private:
    ShutdownGate& gate_;
    bool in_;
  };

  // Closes the gate, and waits until all threads have left it.
  void close() {
    if (state_.fetch_or(kClosed) >= kInside) {
      emptied_->wait();
    }
  }

 private:
  // Returns false if the gate is closed. ~Pass() calls leave() in this case, too.
  [[nodiscard]] bool enter() { return (state_.fetch_add(kInside) & kClosed) == 0; }
  void leave() {
    if (state_.fetch_sub(kInside) == (kInside | kClosed)) {
      emptied_->notify();
    }
  }

  static constexpr std::uint64_t kClosed = 1;
  static constexpr std::uint64_t kInside = 2;
  std::atomic<std::uint64_t> state_{0};
  const std::shared_ptr<env::Notification> emptied_;
};

}  // namespace quorate
