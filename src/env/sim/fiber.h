// Fiber: runs a function on its own stack, so that the function can pause and continue later. The
// threads of simulated machines run on fibers. So one thread can wait for its simulated disk while
// others continue.
//
// All fibers share one real thread. resume() returns when the function pauses or ends. So the
// function must not pause while it holds a std::mutex.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

namespace quorate::simenv {

class Fiber {
 public:
  Fiber();
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;
  // Requires: idle(), because the objects on the stack of a paused function are never destroyed.
  ~Fiber();

  // Sets the function, which begins with the next resume(). It must not throw.
  void start(std::function<void()> body);
  // Runs the function until it pauses or ends. The caller can be another fiber.
  void resume();
  // Pauses the function, so that resume() returns. Must be called by the function itself.
  void pause();
  [[nodiscard]] bool idle() const { return !body_; }

 private:
  struct Implementation;
  void run();
  static void enter(unsigned high, unsigned low);

  std::function<void()> body_;
  std::unique_ptr<Implementation> implementation_;
};

}  // namespace quorate::simenv
