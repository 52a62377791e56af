#include "lab/live/network_faults.h"

#include <gtest/gtest.h>

namespace quorate::lab {
namespace {

constexpr int kMany = 10'000;

TEST(NetworkFaults, TwoPeersCommunicateOnlyIfBothAreConnected) {
  NetworkFaults network{2, 1};
  EXPECT_FALSE(network.of_request(0, 1, 1).arrives);
  network.connect(0, true);
  EXPECT_FALSE(network.of_answer(1, 0, 1).arrives);
  network.connect(1, true);
  EXPECT_TRUE(network.of_request(0, 1, 1).arrives);
  EXPECT_TRUE(network.of_answer(1, 0, 1).arrives);
  network.connect(0, false);
  EXPECT_FALSE(network.of_answer(0, 1, 1).arrives);
}

TEST(NetworkFaults, AnUnreliableNetworkLosesATenthAndDelaysRequests) {
  NetworkFaults network{2, 1};
  network.connect(0, true);
  network.connect(1, true);
  network.set_reliable(false);
  int lost = 0;
  Duration longest{};
  for (int i = 0; i < kMany; ++i) {
    const NetworkFaults::Fate fate = network.of_request(0, 1, 1);
    lost += fate.arrives ? 0 : 1;
    longest = std::max(longest, fate.after);
    EXPECT_EQ(network.of_answer(1, 0, 1).after, Duration{});
  }
  EXPECT_NEAR(lost, kMany / 10, kMany / 50);
  EXPECT_EQ(longest, std::chrono::milliseconds{26});
}

TEST(NetworkFaults, LongReorderingDelaysTwoOfThreeAnswers) {
  NetworkFaults network{2, 1};
  network.connect(0, true);
  network.connect(1, true);
  network.set_long_reordering(true);
  int held = 0;
  for (int i = 0; i < kMany; ++i) {
    const Duration after = network.of_answer(0, 1, 1).after;
    held += after > Duration{} ? 1 : 0;
    EXPECT_TRUE(after == Duration{} || after >= std::chrono::milliseconds{200});
    EXPECT_LE(after, std::chrono::milliseconds{2200});
    EXPECT_EQ(network.of_request(1, 0, 1).after, Duration{});
  }
  EXPECT_NEAR(held, kMany * 2 / 3, kMany / 50);
}

TEST(NetworkFaults, CountsAllRequestsAndTheBytesOfAnswersThatArrive) {
  NetworkFaults network{2, 1};
  network.of_request(0, 1, 5);
  network.of_answer(1, 0, 7);
  EXPECT_EQ(network.counts().requests, 1U);
  EXPECT_EQ(network.counts().bytes, 5U);
  network.connect(0, true);
  network.connect(1, true);
  network.of_answer(1, 0, 7);
  EXPECT_EQ(network.counts().bytes, 12U);
}

}  // namespace
}  // namespace quorate::lab
