#include "server/lease/lessor.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <optional>

#include "server/auth/credentials.h"
#include "server/calls/service_fixture_test.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

using std::chrono::minutes;

constexpr std::int64_t kLease = 7;
constexpr std::int64_t kHalfAnHour = 1800;

// Three members with lessors for the same store. One member at a time is the leader.
class LessorTest : public testing::Test {
 protected:
  struct Member {
    Member(Backend& backend, Duration checkpoint_interval)
        : lessor(loop, backend, {.checkpoint_interval = checkpoint_interval}) {}
    SteppedEnv env;
    env::Executor loop{env, "loop"};
    Lessor lessor;
  };

  void begin(Duration checkpoint_interval) {
    for (auto& member : members) {
      member = std::make_unique<Member>(backend, checkpoint_interval);
    }
    backend.tell([this](const kv::AppliedBatch& applied) {
      for (auto& member : members) {
        member->lessor.applied(applied);
      }
    });
    lead(0);
    grant(kLease, kHalfAnHour);
  }
  void grant(std::int64_t id, std::int64_t seconds) {
    backend.propose(
        {server_caller(), kv::LeaseGrantRequest{id, seconds}},
        [](const rpc::Status& status, const kv::StoreOutcome&) { EXPECT_TRUE(status.ok()); });
  }
  void lead(std::size_t next) {
    term = Term{term.value() + 1};
    for (std::size_t i = 0; i < members.size(); ++i) {
      members[i]->lessor.leads(i == next, term);
    }
    leader = next;
  }
  void pass(Duration time) {
    for (auto& member : members) {
      member->env.pass(time);
      member->env.turn();
    }
  }
  std::int64_t left() {
    std::int64_t seconds = -1;
    members[leader]->lessor.query(kLease, [&](auto time) { seconds = time.value().left; });
    return seconds;
  }
  std::int64_t renewed() {
    std::int64_t seconds = -1;
    members[leader]->lessor.renew(kLease, [&](auto time) { seconds = time.value().left; });
    return seconds;
  }

  MemoryBackend backend;
  std::array<std::unique_ptr<Member>, 3> members;
  std::size_t leader = 0;
  Term term;
};

TEST_F(LessorTest, WithCheckpointsTheRemainingTtlSurvivesThreeLeaderChanges) {
  begin(minutes{5});
  for (const std::size_t next : {1, 2, 0}) {
    pass(minutes{6});
    lead(next);
  }
  EXPECT_EQ(left(), kHalfAnHour - 18 * 60);
}

TEST_F(LessorTest, WithoutCheckpointsEachNewLeaderExtendsTheFullTtl) {
  begin(Duration{0});
  for (const std::size_t next : {1, 2, 0}) {
    pass(minutes{6});
    lead(next);
    EXPECT_EQ(left(), kHalfAnHour);
  }
}

TEST_F(LessorTest, ARenewalSurvivesALeaderChangeDespiteAnOlderCheckpoint) {
  begin(minutes{5});
  pass(minutes{6});
  EXPECT_EQ(renewed(), kHalfAnHour);
  lead(1);
  EXPECT_EQ(left(), kHalfAnHour);
}

TEST_F(LessorTest, NoCheckpointIsWrittenWhileARenewalRemovesTheOldOne) {
  begin(minutes{5});
  pass(minutes{6});
  backend.hold();
  members[leader]->env.pass(minutes{6});
  std::optional<LeaseTtl> reported;
  members[leader]->lessor.renew(kLease, [&](auto time) { reported = time; });
  members[leader]->env.turn();
  backend.let_go();
  ASSERT_TRUE(reported.has_value());
  EXPECT_EQ(reported->left, kHalfAnHour);
  lead(1);
  EXPECT_EQ(left(), kHalfAnHour);
}

TEST_F(LessorTest, AFormerLeaderDoesNotUseItsLostCheckpointWhenItLeadsAgain) {
  begin(minutes{5});
  backend.hold();
  pass(minutes{6});
  backend.let_go(fault::kNoLeader);
  lead(1);
  EXPECT_EQ(renewed(), kHalfAnHour);
  lead(0);
  EXPECT_EQ(left(), kHalfAnHour);
}

TEST_F(LessorTest, ARenewalAlsoRemovesACheckpointThatIsNotAppliedYet) {
  begin(minutes{5});
  backend.hold();
  pass(minutes{6});
  std::optional<LeaseTtl> reported;
  members[leader]->lessor.renew(kLease, [&](auto time) { reported = time; });
  EXPECT_FALSE(reported.has_value());
  backend.let_go();
  EXPECT_TRUE(reported.has_value());
  lead(1);
  EXPECT_EQ(left(), kHalfAnHour);
}

// The revocation may fail, so the leader must not yet tell the client that the lease has ended.
TEST_F(LessorTest, ARenewalIsAnsweredWhenTheOutcomeOfTheRevocationIsKnown) {
  begin(Duration{0});
  for (const bool fails : {true, false}) {
    backend.hold();
    pass(minutes{31});
    std::optional<LeaseTtl> reported;
    members[leader]->lessor.renew(kLease, [&](auto time) { reported = time; });
    EXPECT_FALSE(reported.has_value());
    backend.let_go(fails ? std::optional{fault::kNoLeader} : std::nullopt);
    ASSERT_TRUE(reported.has_value());
    EXPECT_EQ(reported->left, fails ? kHalfAnHour : 0);
  }
}

// The revocation may still be applied. If a client learned now that its lease is alive, it could
// lose the lease a moment later.
TEST_F(LessorTest, ARenewalWaitsWhileTheOutcomeOfARevocationIsUnknown) {
  begin(Duration{0});
  backend.hold();
  pass(minutes{31});
  std::optional<LeaseTtl> reported;
  members[leader]->lessor.renew(kLease, [&](auto time) { reported = time; });
  backend.let_go(fault::kTimedOut);
  EXPECT_FALSE(reported.has_value());
  backend.hold();
  pass(minutes{1});
  backend.let_go(fault::kTooManyRequests);
  EXPECT_FALSE(reported.has_value()) << "the first may still be in the log";
  backend.propose({server_caller(), kv::LeaseRevokeRequest{kLease}},
                  [](const rpc::Status&, const kv::StoreOutcome&) {});
  ASSERT_TRUE(reported.has_value());
  EXPECT_EQ(reported->left, 0);
}

TEST_F(LessorTest, AFailedRevocationIsRepeatedSoonEvenIfAnotherLeaseLastsLonger) {
  begin(Duration{0});
  grant(kLease + 1, 2 * kHalfAnHour);
  backend.be_busy();
  pass(minutes{31});
  SteppedEnv& env = members[leader]->env;
  EXPECT_LT(env.alarm(), env.now() + minutes{1});
}

// The outcome arrives seconds later, when this member is the leader again.
TEST_F(LessorTest, TheOutcomeOfARevocationFromAnEarlierTermIsIgnored) {
  begin(Duration{0});
  backend.hold();
  pass(minutes{31});
  lead(1);
  lead(0);
  backend.let_go(fault::kTimedOut);
  EXPECT_EQ(renewed(), kHalfAnHour);
}

TEST_F(LessorTest, ALeaderMeasuresLeasesEvenIfItsStoreIsOpenedLater) {
  begin(Duration{0});
  members[leader]->lessor.begin(Lessor::all_of(backend.store().leases()));
  EXPECT_EQ(left(), kHalfAnHour);
}

TEST_F(LessorTest, ANewLeaderWithABusyStoreMeasuresLeasesLater) {
  begin(Duration{0});
  backend.be_busy();
  lead(1);
  pass(minutes{1});
  backend.recover();
  pass(minutes{1});
  EXPECT_EQ(left(), kHalfAnHour);
}

TEST_F(LessorTest, ALeaseThatIsRenewedOftenNeedsNoCheckpoints) {
  begin(minutes{5});
  const int before = backend.proposals();
  for (int i = 0; i < 10; ++i) {
    pass(minutes{4});
    EXPECT_EQ(renewed(), kHalfAnHour);
  }
  EXPECT_EQ(backend.proposals(), before);
}

TEST_F(LessorTest, ManyExpiredLeasesAreRevokedInSmallSteps) {
  begin(Duration{0});
  for (int id = 100; id < 400; ++id) {
    grant(id, 10);
  }
  pass(minutes{1});
  for (const std::size_t remaining : {201, 101, 1}) {
    EXPECT_EQ(backend.store().leases().all().size(), remaining);
    pass(std::chrono::milliseconds{20});
  }
}

TEST_F(LessorTest, LeasesWithManyKeysAreRevokedOneAtATime) {
  begin(Duration{0});
  grant(kLease + 1, kHalfAnHour);
  for (int i = 0; i < 400; ++i) {
    const std::string key = std::to_string(i);
    kv::PutRequest put;
    put.key = key;
    put.lease = kLease + i % 2;
    backend.propose({{}, put}, [](const rpc::Status&, const kv::StoreOutcome&) {});
  }
  for (const std::size_t remaining : {1, 0}) {
    pass(minutes{31});
    EXPECT_EQ(backend.store().leases().all().size(), remaining);
  }
}

TEST_F(LessorTest, ALeaseThatANewLeaderHasNotScannedYetHasItsFullTtl) {
  begin(Duration{0});
  for (int id = -2000; id < 0; ++id) {
    grant(id, kHalfAnHour);
  }
  pass(minutes{29});
  lead(1);
  lead(0);
  EXPECT_EQ(left(), kHalfAnHour);
  for (int i = 0; i < 10; ++i) {
    pass(minutes{2});
  }
  EXPECT_EQ(backend.store().leases().all().size(), 2001U);
  for (int i = 0; i < 40; ++i) {
    pass(minutes{2});
  }
  EXPECT_EQ(backend.store().leases().all().size(), 0U);
}

TEST_F(LessorTest, ManyLeasesGetTheirCheckpointsInSmallSteps) {
  begin(minutes{5});
  for (int id = -1200; id < 0; ++id) {
    grant(id, kHalfAnHour);
  }
  const kv::Leases& leases = backend.store().leases();
  const auto has_checkpoint = [&](std::int64_t id) { return leases.find(id)->remaining_ttl > 0; };
  for (const int expected : {500, 1000, 1201}) {
    pass(minutes{6});
    EXPECT_EQ(std::ranges::count_if(leases.all(), has_checkpoint), expected);
  }
}

}  // namespace
}  // namespace quorate::server
