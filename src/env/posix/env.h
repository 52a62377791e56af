// PosixEnv: the files, clock, network and threads of this machine. Thread-safe.
#pragma once

#include <memory>
#include <string>

#include "env/actor.h"
#include "env/env.h"
#include "env/posix/event_loop.h"
#include "env/posix/files.h"

namespace quorate::env {

class PosixEnv final : public Env {
 public:
  Files& files() override { return files_; }
  // Returns the microseconds since the machine was started (CLOCK_BOOTTIME).
  [[nodiscard]] Instant now() override;
  [[nodiscard]] Timestamp wall_clock() override;
  // Returns a number from the kernel's random generator.
  [[nodiscard]] std::uint64_t random() override;
  std::unique_ptr<Actor> start_actor(const std::string& name, Actor::Work work) override;
  [[nodiscard]] bool is_on_loop() override { return loop_->is_on_loop_thread(); }
  std::unique_ptr<Actor> start_blocking_actor(const std::string& name, Actor::Work work) override;
  std::unique_ptr<Actor> start_long_actor(const std::string& name, Actor::Work work) override;
  [[nodiscard]] Result<void> can_listen(const Address& at) override;
  void release_memory() override;

 private:
  PosixFiles files_;
  const std::shared_ptr<EventLoop> loop_ = std::make_shared<EventLoop>();
};

// Starts an actor of PosixEnv. The threads of `loop` run it.
std::unique_ptr<Actor> start_posix_actor(std::shared_ptr<EventLoop> loop, const std::string& name,
                                         EventLoop::ActorKind kind, Actor::Work work);

}  // namespace quorate::env
