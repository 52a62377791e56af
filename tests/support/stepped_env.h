// An environment in which the test advances the clock, and runs the actors. turn() runs the actor
// that was started last. The earlier ones, such as those of a pool, run only in run_helpers().
#pragma once

#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "env/env.h"

namespace quorate::server {

class SteppedEnv final : public env::Env {
 public:
  env::Files& files() override { throw std::logic_error("there are no files"); }
  [[nodiscard]] Instant now() override { return now_ += clock_step_; }
  [[nodiscard]] std::uint64_t random() override { return 4; }
  std::unique_ptr<env::Actor> start_actor(const std::string& /*name*/,
                                          env::Actor::Work work) override {
    actors_.push_back(std::make_shared<ActorState>(ActorState{std::move(work)}));
    return std::make_unique<SteppedActor>(actors_.back(), wakes_, alarm_);
  }
  void turn() { actors_.back()->work(); }
  // Runs the other actors that were woken, until none is left. Returns the number of these calls.
  int run_helpers() {
    int calls = 0;
    for (std::size_t i = 0; i + 1 < actors_.size(); ++i) {
      for (; std::exchange(actors_[i]->is_woken, false); ++calls) {
        actors_[i]->work();
      }
    }
    return calls;
  }
  void pass(Duration time) { now_ += time; }
  // From now on, each reading of the clock advances it by `step`.
  void set_clock_step(Duration step) { clock_step_ = step; }
  // Returns how often the actor was woken.
  [[nodiscard]] int wakes() const { return wakes_; }
  // Returns the time at which the actor must run next, at the latest.
  [[nodiscard]] Instant alarm() const { return alarm_; }

 private:
  struct ActorState {
    env::Actor::Work work;
    bool is_woken = false;
  };
  struct SteppedActor final : env::Actor {
    SteppedActor(std::shared_ptr<ActorState> state, int& wakes, Instant& next)
        : state(std::move(state)), wakes(wakes), next(next) {}
    void wake() override {
      state->is_woken = true;
      ++wakes;
    }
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
    std::shared_ptr<ActorState> state;
    int& wakes;
    Instant& next;
  };
  int wakes_ = 0;
  Instant alarm_ = kNever;
  std::vector<std::shared_ptr<ActorState>> actors_;
  Duration clock_step_{0};
  Instant now_ = instant(1);
};

}  // namespace quorate::server
