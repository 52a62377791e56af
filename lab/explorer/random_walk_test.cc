#include "lab/explorer/random_walk.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace quorate::sim {
namespace {

Walk walk(std::uint64_t seed) {
  WalkOptions options;
  options.seed = seed;
  return walk_randomly(options);
}

TEST(RandomWalk, TheSameSeedTakesTheSameSteps) {
  EXPECT_EQ(walk(1).fingerprint, walk(1).fingerprint);
  EXPECT_NE(walk(1).fingerprint, walk(2).fingerprint);
}

}  // namespace
}  // namespace quorate::sim
