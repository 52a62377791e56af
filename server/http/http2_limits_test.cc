#include "server/http/http2_session.h"

#include <gtest/gtest.h>

namespace quorate::http {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Instant kStart = instant(1'000'000);

TEST(PingPolicy, PingsAtTheMinimumIntervalAreAlwaysAllowed) {
  PingPolicy policy{seconds{5}};
  for (int i = 0; i < 1000; ++i) {
    EXPECT_TRUE(policy.ping(kStart + i * seconds{5}, true));
  }
}

TEST(PingPolicy, TheThirdPingThatIsTooSoonIsRefused) {
  PingPolicy policy{seconds{5}};
  EXPECT_TRUE(policy.ping(kStart, true));
  EXPECT_TRUE(policy.ping(kStart + milliseconds{4999}, true));
  EXPECT_TRUE(policy.ping(kStart + milliseconds{9998}, true));
  EXPECT_FALSE(policy.ping(kStart + milliseconds{14'997}, true));
}

TEST(PingPolicy, AClientThatReceivesDataMayPingOften) {
  PingPolicy policy{seconds{5}};
  for (int i = 0; i < 1000; ++i) {
    policy.served();
    EXPECT_TRUE(policy.ping(kStart + i * milliseconds{1}, true));
  }
}

TEST(PingPolicy, WithoutAStreamOnlyThreePingsAreAllowed) {
  PingPolicy policy{seconds{5}};
  int allowed = 0;
  while (policy.ping(kStart + allowed * seconds{10}, false)) {
    ++allowed;
  }
  EXPECT_EQ(allowed, 3);
}

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Instant kFirst = instant(1'000'000);

int allowed_at(ResetPolicy& policy, Instant now) {
  int allowed = 0;
  while (policy.reset(now)) {
    ++allowed;
  }
  return allowed;
}

TEST(ResetPolicy, ABurstIsAllowedAndOneMoreResetIsRefused) {
  ResetPolicy policy{50, 10};
  EXPECT_EQ(allowed_at(policy, kFirst), 50);
}

TEST(ResetPolicy, ResetsAtTheGivenRateAreAlwaysAllowed) {
  ResetPolicy policy{50, 10};
  for (int i = 0; i < 1000; ++i) {
    ASSERT_TRUE(policy.reset(kFirst + i * milliseconds{100}));
  }
  EXPECT_EQ(allowed_at(policy, kFirst + seconds{1000}), 50) << "a pause gives no more than that";
}

}  // namespace
}  // namespace quorate::http
