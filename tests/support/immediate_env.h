// An environment for tests. Its actors run as soon as they are woken.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/assert.h"
#include "env/env.h"

namespace quorate::server {

class ImmediateActor final : public env::Actor {
 public:
  explicit ImmediateActor(Work work) : work_(std::move(work)) {}
  // Runs the work at once. If the work is running, runs it again afterwards.
  void wake() override {
    is_woken_ = true;
    if (!std::exchange(is_running_, true)) {
      while (std::exchange(is_woken_, false)) {
        work_();
      }
      is_running_ = false;
    }
  }
  void end(const Work& last) override {
    if (last) {
      last();
    }
  }
  void alarm(Instant /*at*/) override {}
  std::unique_ptr<env::Stream> connect(const env::Address& /*to*/) override { return nullptr; }
  Result<std::unique_ptr<env::Listener>> listen(const env::Address& /*at*/,
                                                Accept /*accept*/) override {
    return invalid("there is no network here");
  }

 private:
  Work work_;
  bool is_woken_ = false;
  bool is_running_ = false;
};

class ImmediateEnv final : public env::Env {
 public:
  env::Files& files() override { QUORATE_ASSERT(false, "there are no files here"); }
  [[nodiscard]] Instant now() override { return instant(1); }
  [[nodiscard]] std::uint64_t random() override { return 4; }
  std::unique_ptr<env::Actor> start_actor(const std::string& /*name*/,
                                          env::Actor::Work work) override {
    return std::make_unique<ImmediateActor>(std::move(work));
  }
};

}  // namespace quorate::server
