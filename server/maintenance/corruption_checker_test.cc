#include "server/maintenance/corruption_checker.h"

#include <gmock/gmock.h>

#include "server/auth/credentials.h"
#include "server/calls/service_fixture_test.h"
#include "server/store/store_hash.h"
#include "tests/support/immediate_env.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

using std::chrono::hours;
using testing::ElementsAre;
using testing::IsEmpty;

// Another member, which has its own store.
constexpr NodeId kOther{8};

class CorruptionCheckerTest : public ServiceTest {
 protected:
  CorruptionCheckerTest() {
    backend.configuration().voters.push_back(kOther);
    handle_hash_requests(backend.others(), other, other_worker);
  }
  static void apply(MemoryBackend& member, kv::Request request) {
    member.propose({server_caller(), std::move(request)},
                   [](const rpc::Status& status, const kv::StoreOutcome& /*outcome*/) {
                     EXPECT_TRUE(status.ok()) << status.message;
                   });
  }
  static void put(MemoryBackend& member, std::string_view value) {
    apply(member, kv::PutRequest{.key = "key", .value = value});
  }
  std::vector<NodeId> accused_after_an_hour() {
    env.turn();
    env.pass(hours{1} + std::chrono::seconds{1});
    env.turn();
    env.turn();
    return std::exchange(reported, {});
  }

  MemoryBackend other;
  ImmediateEnv at_once;
  env::Worker worker{at_once};
  env::Worker other_worker{at_once};
  SteppedEnv env;
  env::Executor loop{env, "loop"};
  std::vector<NodeId> reported;
  CorruptionChecker checker{loop, backend, worker, hours{1}, [this](const KeyComparison& result) {
                              EXPECT_NE(result.hashes.at(kOther).hash,
                                        result.hashes.at(backend.self()).hash);
                              reported.push_back(kOther);
                            }};
};

TEST_F(CorruptionCheckerTest, DifferentKeysAreReported) {
  put(backend, "v");
  put(other, "v");
  EXPECT_THAT(accused_after_an_hour(), IsEmpty());
  put(backend, "v");
  put(other, "w");
  EXPECT_THAT(accused_after_an_hour(), ElementsAre(kOther));
}

TEST_F(CorruptionCheckerTest, AMemberThatHasCompactedIsNotReported) {
  for (int i = 0; i < 2; ++i) {
    put(backend, "v");
    put(other, "v");
  }
  apply(other, kv::CompactRequest{3});
  EXPECT_THAT(accused_after_an_hour(), IsEmpty());
}

// Each member first applies all committed commands, so it cannot lag.
TEST_F(CorruptionCheckerTest, AMemberThatLacksTheNewestRevisionIsReported) {
  put(backend, "v");
  EXPECT_THAT(accused_after_an_hour(), ElementsAre(kOther));
}

TEST_F(CorruptionCheckerTest, AMemberThatIsAheadOfTheLeaderHasOtherKeys) {
  const auto differs = [this] {
    bool differs = false;
    compare_with_members(backend, worker, [&differs](const KeyComparison& result) {
      differs = result.has_difference;
    });
    return differs;
  };
  put(backend, "v");
  EXPECT_TRUE(differs());
  put(other, "v");
  EXPECT_FALSE(differs());
  put(other, "w");
  EXPECT_FALSE(differs());
}

TEST_F(CorruptionCheckerTest, AMemberMayStartIfOneOfTwoOthersHasTheSameKeys) {
  backend.configuration().voters.push_back(NodeId{99});
  put(backend, "v");
  put(other, "w");
  std::vector<std::function<void(const std::optional<KeyHash>&)>> answers;
  backend.others().handle<KeyHashRequest>(
      [&](NodeId, const KeyHashRequest&, const auto& respond) { answers.push_back(respond); });
  std::vector<KeyComparison> results;
  compare_with_members(backend, worker,
                       [&](const KeyComparison& result) { results.push_back(result); });
  ASSERT_EQ(answers.size(), 2U);
  const auto hash_of = [](MemoryBackend& member) {
    const auto view = member.store().view().value();
    return KeyHash{view.revision, view.compacted, kv::hash_at(view, view.revision).value()};
  };
  answers[0](hash_of(other));
  EXPECT_THAT(results, IsEmpty());
  answers[1](hash_of(backend));
  ASSERT_EQ(results.size(), 1U);
  EXPECT_TRUE(results[0].has_difference);
  EXPECT_EQ(results[0].verdict, Verdict::kEqual);
}

TEST_F(CorruptionCheckerTest, NoComparisonStartsWhileOneIsRunning) {
  std::vector<std::function<void(const std::optional<KeyHash>&)>> unanswered;
  backend.others().handle<KeyHashRequest>(
      [&](NodeId, const KeyHashRequest&, const auto& respond) { unanswered.push_back(respond); });
  accused_after_an_hour();
  accused_after_an_hour();
  EXPECT_EQ(unanswered.size(), 1U);
  unanswered.clear();
  accused_after_an_hour();
  EXPECT_EQ(unanswered.size(), 1U);
}

TEST_F(CorruptionCheckerTest, OnlyTheLeaderComparesKeys) {
  put(backend, "v");
  put(other, "w");
  backend.fail_with(fault::kNoLeader);
  EXPECT_THAT(accused_after_an_hour(), IsEmpty());
}

}  // namespace
}  // namespace quorate::server
