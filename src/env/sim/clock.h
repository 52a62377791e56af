// Clock: the clock of one simulated machine. It can differ from the simulated time, run too fast or
// too slow, and jump forward. It never goes back.
#pragma once

#include <cstdint>

#include "base/assert.h"
#include "base/time.h"

namespace quorate::simenv {

class Clock {
 public:
  [[nodiscard]] Instant read(Instant world) const {
    const std::int64_t passed = (world - since_).count();
    return base_ + Duration{passed + passed * ppm_ / 1'000'000};
  }
  // Returns the simulated time at which this clock shows `reading`, or kNever if this is more than
  // a year away. The result is in the past if the clock has already shown this time.
  [[nodiscard]] Instant when(Instant reading) const {
    if (reading > base_ + kFar) {
      return kNever;
    }
    const std::int64_t left = (reading - base_).count();
    Instant at = since_ + Duration{left - left * ppm_ / (1'000'000 + ppm_)};
    while (read(at) < reading) {
      at += Duration{1};
    }
    return at;
  }

  void jump(Instant world, Duration ahead) {
    QUORATE_ASSERT(ahead >= Duration{0});
    base_ = read(world) + ahead;
    since_ = world;
  }
  // Makes the clock run `ppm` millionths too fast from now on, or too slow if `ppm` is negative.
  void drift(Instant world, std::int64_t ppm) {
    QUORATE_ASSERT(ppm > -500'000 && ppm < 500'000);
    jump(world, Duration{0});
    ppm_ = ppm;
  }

 private:
  static constexpr Duration kFar{std::int64_t{1} << 45U};

  Instant base_;   // the clock's reading at `since_`
  Instant since_;  // a simulated time
  std::int64_t ppm_ = 0;
};

}  // namespace quorate::simenv
