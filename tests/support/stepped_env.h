// An environment with one actor. The test advances the clock, and runs the actor with turn().
#pragma once

#include <memory>
#include <stdexcept>
#include <string>
#include <utility>

#include "env/env.h"

namespace quorate::server {

class SteppedEnv final : public env::Env {
 public:
  env::Files& files() override { throw std::logic_error("there are no files"); }
  [[nodiscard]] Instant now() override { return now_ += clock_step_; }
  [[nodiscard]] std::uint64_t random() override { return 4; }
  std::unique_ptr<env::Actor> start_actor(const std::string& /*name*/,
                                          env::Actor::Work work) override {
    work_ = std::move(work);
    return std::make_unique<SteppedActor>(wakes_, alarm_);
  }
  void turn() { work_(); }
  void pass(Duration time) { now_ += time; }
  // From now on, each reading of the clock advances it by `step`.
  void set_clock_step(Duration step) { clock_step_ = step; }
  // Returns how often the actor was woken.
  [[nodiscard]] int wakes() const { return wakes_; }
  // Returns the time at which the actor must run next, at the latest.
  [[nodiscard]] Instant alarm() const { return alarm_; }

 private:
  struct SteppedActor final : env::Actor {
    SteppedActor(int& wakes, Instant& next) : wakes(wakes), next(next) {}
    void wake() override { ++wakes; }
    void end(const Work& last) override {
      if (last) {
        last();
      }
    }
    void alarm(Instant at) override { next = at; }
    std::unique_ptr<env::Stream> connect(const env::Address& /*to*/) override { return nullptr; }
    Result<std::unique_ptr<env::Listener>> listen(const env::Address& /*at*/,
                                                  Accept /*accept*/) override {
      return invalid("there is no network");
    }
    int& wakes;
    Instant& next;
  };
  int wakes_ = 0;
  Instant alarm_ = kNever;
  env::Actor::Work work_;
  Duration clock_step_{0};
  Instant now_ = instant(1);
};

}  // namespace quorate::server
