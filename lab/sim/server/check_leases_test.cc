// Tests the checker of leases with correct and incorrect histories.
#include "lab/sim/server/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

namespace quorate::storesim {
namespace {

constexpr std::int64_t kSecond = 1'000'000;

using Kind = LeaseEvent::Kind;

// In these tests, lease 7 is granted at 1 s, for 2 s, and one key is attached to it.
class LeasesTest : public testing::Test {
 protected:
  LeasesTest() { event(Kind::kGrant, 1.0, 1.1, 2); }
  static Instant at(double seconds) {
    return instant(static_cast<std::int64_t>(seconds * static_cast<double>(kSecond)));
  }
  void event(Kind kind, double call, double back, std::int64_t ttl = 0) {
    events.push_back({kind, 7, ttl, at(call), back > 0 ? at(back) : kNever});
  }
  void end(std::int64_t revision, double seen) {
    EXPECT_EQ(ledger.note(revision, {{true, {"x", {}, 0, revision, 0, 0}}}, at(seen), "n1"), "");
    ends[revision] = 7;
  }
  [[nodiscard]] std::string check(LeaseRules rules = {}) const {
    return check_leases(events, history, ledger, ends, rules);
  }

  std::vector<LeaseEvent> events;
  std::vector<Operation> history;
  Ledger ledger;
  std::map<std::int64_t, std::int64_t> ends;
};

TEST_F(LeasesTest, ALeaseMayEndWhenItsTtlIsOver) {
  end(2, 3.0);
  EXPECT_EQ(check(), "");
}

TEST_F(LeasesTest, ALeaseThatEndsEarlyIsFound) {
  end(2, 2.9);
  EXPECT_THAT(check(), testing::HasSubstr("ended early"));
}

TEST_F(LeasesTest, ALeaseMayEndEarlierByThePermittedClockDrift) {
  end(2, 2.9999);
  EXPECT_NE(check(), "");
  EXPECT_EQ(check({100}), "");
}

TEST_F(LeasesTest, ALeaseThatWasRenewedMustNotEndEarly) {
  event(Kind::kKeepAlive, 2.0, 2.1, 2);
  end(2, 3.5);
  EXPECT_THAT(check(), testing::HasSubstr("kept alive"));
}

TEST_F(LeasesTest, ARevocationMayEndALeaseEarly) {
  event(Kind::kRevoke, 1.5, 0);
  end(2, 1.6);
  EXPECT_EQ(check(), "");
}

TEST_F(LeasesTest, ALaterRevocationDoesNotExplainAnEarlyEnd) {
  event(Kind::kRevoke, 1.7, 1.8);
  end(2, 1.6);
  EXPECT_THAT(check(), testing::HasSubstr("ended early"));
}

TEST_F(LeasesTest, ALeaseThatExistsMustNotBeReportedAsMissing) {
  event(Kind::kNotFound, 1.5, 1.6);
  EXPECT_THAT(check(), testing::HasSubstr("not found"));
}

TEST_F(LeasesTest, AnExpiredLeaseMayBeReportedAsMissing) {
  event(Kind::kNotFound, 2.9, 3.0);
  EXPECT_EQ(check(), "");
}

TEST_F(LeasesTest, AnExpiredLeaseMustNotReappear) {
  end(2, 3.0);
  event(Kind::kKeepAlive, 3.1, 3.2, 2);
  EXPECT_THAT(check(), testing::HasSubstr("had ended"));
}

TEST_F(LeasesTest, ARevokedLeaseMustNotReappear) {
  event(Kind::kRevoke, 1.5, 1.6);
  event(Kind::kKeepAlive, 1.7, 1.8, 2);
  EXPECT_THAT(check(), testing::HasSubstr("had ended"));
}

TEST_F(LeasesTest, ALeaseMustNotEndTwice) {
  end(2, 3.0);
  end(3, 3.1);
  EXPECT_THAT(check(), testing::HasSubstr("ended twice"));
}

TEST_F(LeasesTest, AKeyMustNotBeAttachedToALeaseThatHasEnded) {
  end(2, 3.0);
  Operation attach;
  attach.request.then.resize(1);
  attach.request.then[0].kind = Step::Kind::kPut;
  attach.request.then[0].lease = 7;
  attach.result.revision = 3;
  attach.back = at(4);
  history.push_back(attach);
  EXPECT_THAT(check(), testing::HasSubstr("and then"));
}

}  // namespace
}  // namespace quorate::storesim
