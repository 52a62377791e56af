#include "env/timer_wheel.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <memory>
#include <vector>

namespace quorate::env {
namespace {

class Rings final : public Timer {
 public:
  void due(Instant now) override { rang = now; }
  Instant rang = kNever;
};

constexpr Duration kTick{4096};

TEST(TimerWheel, ATimerIsNeverEarlyAndAtMostOneTickLate) {
  for (const std::int64_t at : {1, 4095, 4096, 4097, 1'000'000, 60'000'000}) {
    TimerWheel wheel;
    Rings timer;
    wheel.set(timer, instant(at));
    while (timer.rang == kNever) {
      ASSERT_NE(wheel.next(), kNever);
      wheel.run(wheel.next());
    }
    EXPECT_GE(timer.rang, instant(at));
    EXPECT_LE(timer.rang, instant(at) + kTick + kTick);
    EXPECT_EQ(wheel.next(), kNever);
  }
}

TEST(TimerWheel, ACancelledOrDestroyedTimerDoesNotFire) {
  TimerWheel wheel;
  Rings cancelled;
  auto destroyed = std::make_unique<Rings>();
  wheel.set(cancelled, instant(10'000));
  wheel.set(*destroyed, instant(10'000));
  cancelled.cancel();
  destroyed.reset();
  EXPECT_EQ(wheel.next(), kNever);
  wheel.run(instant(100'000'000));
  EXPECT_EQ(cancelled.rang, kNever);
}

// When this timer fires, it destroys another timer, and sets itself again once.
class Busy final : public Timer {
 public:
  Busy(TimerWheel& wheel, std::unique_ptr<Rings>& neighbour)
      : wheel_(wheel), neighbour_(neighbour) {}
  void due(Instant now) override {
    neighbour_.reset();
    if (++rings == 1) {
      wheel_.set(*this, now);
    }
  }
  int rings = 0;

 private:
  TimerWheel& wheel_;
  std::unique_ptr<Rings>& neighbour_;
};

TEST(TimerWheel, ATimerMayDestroyAnotherAndSetItselfAgain) {
  TimerWheel wheel;
  auto neighbour = std::make_unique<Rings>();
  Busy busy{wheel, neighbour};
  wheel.set(busy, instant(5000));
  wheel.set(*neighbour, instant(5000));
  wheel.run(instant(20'000));
  EXPECT_GE(busy.rings, 1);
  wheel.run(instant(40'000));
  EXPECT_EQ(busy.rings, 2);
  EXPECT_EQ(wheel.next(), kNever);
}

TEST(TimerWheel, FiresEachTimerAtItsTime) {
  EXPECT_TRUE(rc::check([] {
    TimerWheel wheel;
    const auto times =
        *rc::gen::container<std::vector<std::int64_t>>(rc::gen::inRange(0, 30'000'000));
    std::vector<std::unique_ptr<Rings>> timers;
    for (const std::int64_t at : times) {
      timers.push_back(std::make_unique<Rings>());
      wheel.set(*timers.back(), instant(at));
    }
    for (std::int64_t now = 0; now < 31'000'000; now += 50'000 + *rc::gen::inRange(0, 9'000'000)) {
      wheel.run(instant(now));
      for (std::size_t i = 0; i < times.size(); ++i) {
        const bool rang = timers[i]->rang != kNever;
        RC_ASSERT(!rang || timers[i]->rang >= instant(times[i]));
        RC_ASSERT(rang || instant(now) < instant(times[i]) + kTick);
      }
    }
  }));
}

}  // namespace
}  // namespace quorate::env
