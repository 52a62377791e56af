#include "server/monitoring/console.h"

#include <gmock/gmock.h>

#include <string>
#include <vector>

#include "server/calls/service_fixture_test.h"
#include "server/services/services.h"
#include "tests/support/immediate_env.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

using quoratepb::LeaderChange;

TEST(ConsoleQuantile, InterpolatesWithinABucket) {
  Histogram durations{std::chrono::seconds{1}, 3};
  EXPECT_EQ(quantile_of(durations, 0.5), 0);
  for (const int seconds : {1, 3, 3, 100}) {
    durations.add(std::chrono::seconds{seconds});
  }
  EXPECT_EQ(quantile_of(durations, 0.25), 1);
  EXPECT_EQ(quantile_of(durations, 0.5), 3);
  EXPECT_EQ(quantile_of(durations, 0.99), 4);  // the highest bound
}

TEST(LeaderHistory, ACampaignWithoutAPreVoteIsAHandover) {
  LeaderHistory history;
  EXPECT_EQ(history.reason_of_campaign(false), LeaderChange::STARTED);
  history.add(Term{1}, NodeId{2}, LeaderChange::UNKNOWN, instant(1));
  history.on_state_change(Term{1}, StateChange::kBecamePreCandidate);
  history.on_state_change(Term{2}, StateChange::kBecameCandidate);
  EXPECT_EQ(history.reason_of_campaign(true), LeaderChange::SILENT);
  EXPECT_EQ(history.reason_of_campaign(false), LeaderChange::DISCONNECTED);
  history.on_state_change(Term{2}, StateChange::kBecameFollower);
  history.on_state_change(Term{3}, StateChange::kBecameCandidate);
  EXPECT_EQ(history.reason_of_campaign(true), LeaderChange::HANDED_OVER);
}

TEST(LeaderHistory, TheReasonOfThePreviousLeaderReplacesThatOfTheNewOne) {
  LeaderHistory previous;
  previous.add(Term{1}, NodeId{1}, LeaderChange::STARTED, instant(1'000'000));
  previous.on_state_change(Term{1}, StateChange::kSteppedDownSlow);
  LeaderHistory next;  // its clock differs
  next.add(Term{2}, NodeId{2}, LeaderChange::HANDED_OVER, instant(90'000'000));
  next.merge(previous.report(instant(8'000'000)), instant(92'000'000));

  const auto changes = next.explained(instant(93'000'000));
  ASSERT_EQ(changes.size(), 2);
  EXPECT_EQ(changes[0].age(), 8);
  EXPECT_EQ(changes[0].reason(), LeaderChange::STARTED);
  EXPECT_EQ(changes[1].age(), 3);
  EXPECT_EQ(changes[1].reason(), LeaderChange::SLOW);
}

class ConsoleTest : public ServiceTest {
 protected:
  ConsoleTest() {
    console.add_to(router, worker);
    console.start();
    env.turn();
  }

  quoratepb::OverviewResponse overview(std::uint32_t max_age) {
    quoratepb::OverviewRequest request;
    request.set_max_age(max_age);
    TestCall call{""};
    const auto handler = router.find("/quoratepb.Console/Overview")->begin(call);
    handler->on_message(rpc::encode(request).text());
    for (int turn = 0; turn < 10 && !call.is_finished(); ++turn) {
      env.turn();
    }
    return call.answered<quoratepb::OverviewResponse>().response;
  }
  std::vector<quoratepb::Problem::Kind> problems() {
    const auto response = overview(0);
    std::vector<quoratepb::Problem::Kind> kinds;
    for (const quoratepb::Problem& problem : response.problems()) {
      kinds.push_back(problem.kind());
    }
    return kinds;
  }
  quoratepb::KeyHistoryResponse history_of(const std::string& key, std::int64_t before = 0) {
    quoratepb::KeyHistoryRequest request;
    request.set_key(key);
    request.set_before(before);
    return call<quoratepb::KeyHistoryResponse>("/quoratepb.Console/KeyHistory", request).response;
  }

  ImmediateEnv at_once;
  env::Worker worker{at_once};
  SteppedEnv env;
  env::Executor loop{env, "loop"};
  Console console{loop, context, worker, {"the page", "1.2.3"}};
};

TEST_F(ConsoleTest, AMemberKeepsOneSampleForEveryTenSecondsOfTheLastHour) {
  for (int step = 0; step < 800; ++step) {
    env.pass(std::chrono::milliseconds{5010});  // timers may fire a little after their time
    env.turn();
  }
  EXPECT_EQ(overview(100'000).members(0).report().samples_size(), 360);
  EXPECT_EQ(overview(60).members(0).report().samples_size(), 6);
}

TEST_F(ConsoleTest, TheOverviewListsTheMostUrgentProblemFirst) {
  using quoratepb::Problem;
  EXPECT_THAT(problems(), testing::IsEmpty());
  propose(kv::PutRequest{"key", std::string(1000, 'v')});
  propose(kv::QuotaRequest{backend.store().bytes() + 100});
  EXPECT_THAT(problems(), testing::ElementsAre(Problem::QUOTA_NEARLY_USED));
  backend.condition().log_is_full = true;
  kv::AlarmRequest alarm;
  alarm.activate = true;
  alarm.alarm = {7, kv::AlarmKind::kCorrupt};
  propose(alarm);
  EXPECT_THAT(problems(), testing::ElementsAre(Problem::CORRUPT, Problem::QUOTA_NEARLY_USED,
                                               Problem::DISK_FULL));
}

TEST_F(ConsoleTest, TheOverviewShowsTheTroubleOfASingleMember) {
  using quoratepb::Problem;
  backend.stats().set_memory_low(true);
  EXPECT_THAT(problems(), testing::ElementsAre(Problem::MEMORY_LOW));
  backend.stats().set_disk_low(true);
  EXPECT_THAT(problems(), testing::ElementsAre(Problem::DISK_LOW));
  backend.set_condition({.agreement = StoreCondition::Agreement::kDisputed});
  EXPECT_THAT(problems(), testing::ElementsAre(Problem::STORE_FAULTY));
  backend.set_condition({.is_rebuilding = true});
  EXPECT_THAT(problems(), testing::ElementsAre(Problem::STORE_UNDER_REPAIR));
}

TEST_F(ConsoleTest, TheOverviewNamesARefusedPeerUrlForSomeSeconds) {
  const RefusedMember refused{NodeId{9}, "https://new:2380", env.now()};
  EXPECT_TRUE(backend.stats().add_refused(refused));
  EXPECT_FALSE(backend.stats().add_refused(refused));
  EXPECT_THAT(problems(), testing::ElementsAre(quoratepb::Problem::UNREGISTERED_PEER_URL));
  EXPECT_EQ(overview(0).problems(0).peer_url(), refused.url);
  env.pass(std::chrono::minutes{1});
  EXPECT_THAT(problems(), testing::IsEmpty());
}

TEST_F(ConsoleTest, AMemberReportsItsLastTenRepairs) {
  std::vector<Repair> repairs(10, {RepairKind::kStore, 0, ""});
  repairs.push_back({RepairKind::kJoined, context.date() - 5, "A reason."});
  backend.stats().set_repairs(repairs);
  const auto report = overview(0).members(0).report();
  ASSERT_EQ(report.repairs_size(), 10);
  EXPECT_EQ(report.repairs(9).kind(), "joined");
  EXPECT_EQ(report.repairs(9).age(), 5);
  EXPECT_EQ(report.repairs(9).reason(), "A reason.");
}

TEST_F(ConsoleTest, ASearchStopsAfterTenThousandKeys) {
  for (int number = 10'000; number <= 20'000; ++number) {
    propose(kv::PutRequest{std::to_string(number), "v"});
  }
  quoratepb::ListKeysRequest request;
  request.set_key("1");
  request.set_range_end("3");
  request.set_contains("20000");
  const auto first = call<quoratepb::ListKeysResponse>("/quoratepb.Console/ListKeys", request);
  EXPECT_EQ(first.response.entries_size(), 0);
  request.set_key(first.response.next());
  const auto last = call<quoratepb::ListKeysResponse>("/quoratepb.Console/ListKeys", request);
  EXPECT_EQ(last.response.entries_size(), 1);
  EXPECT_EQ(last.response.next(), "");
}

TEST_F(ConsoleTest, TheHistoryOfAKeyHasPagesAndEndsAtTheCompaction) {
  for (int put = 0; put < 250; ++put) {
    propose(kv::PutRequest{"key", "v"});  // revisions 2 to 251
  }
  propose(kv::CompactRequest{10});
  const auto first = history_of("key");
  ASSERT_EQ(first.changes_size(), 200);
  EXPECT_TRUE(first.more());
  const auto last = history_of("key", first.changes(199).revision());
  ASSERT_EQ(last.changes_size(), 42);
  EXPECT_EQ(last.changes(41).revision(), 10);
  EXPECT_FALSE(last.more());
}

}  // namespace
}  // namespace quorate::server
