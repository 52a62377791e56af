// Tests the conditions of requests, the forms of their completion, and the control of groups.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <coroutine>
#include <fstream>
#include <sstream>
#include <unordered_set>

#include "quorate/client.h"
#include "tests/support/typed_fixture.h"

namespace quorate::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ControlTest = TypedApiTest;

// ---- Conditions

TEST_F(ControlTest, ARequestWithoutAMajorityEndsAtItsDeadlineOrWhenItIsCancelled) {
  begin_accounts();
  accounts_.erase(1);
  accounts_.erase(2);
  EXPECT_FALSE(account(0).propose(Deposit{0}, {.timeout = 20ms}).get());
  const auto read =
      account(0).read(&Account::balance, ReadKind::kLinearizable, {.timeout = 20ms}).get();
  EXPECT_EQ(read.outcome.status, OutcomeStatus::kRefused);
  wait_until([&] { return status(0).leader == kNoNode; });
  std::stop_source source;
  auto cancelled = account(0).propose(Deposit{7}, {.cancel = source.get_token()});
  source.request_stop();
  EXPECT_THAT(cancelled.get().outcome.detail, HasSubstr("cancelled"));
  open_account(1);
  EXPECT_EQ(*deposit(0, 1), 1) << "the cancelled command was still waiting for a leader";
}

TEST_F(ControlTest, AReadyLeaderCanLimitCommandsToItsTerm) {
  std::atomic<std::uint64_t> ready_in = 0;
  begin_accounts([&](NodeOptions& options, std::size_t) {
    options.on_event = [&](const NodeEvent& event) {
      if (event.kind == NodeEvent::Kind::kLeaderReady) {
        EXPECT_THAT(describe(event), HasSubstr("group 1: leader_ready: this node leads in term"));
        ready_in = event.term.value();
      }
    };
  });
  std::size_t first = 0;
  Term term;
  wait_until([&] {
    term = Term{ready_in};
    first = leader();
    return term != Term{} && account(first).propose(Deposit{0}, {.term = term}).get();
  });
  const std::size_t next = (first + 1) % 3;
  EXPECT_EQ(account(next).propose(Deposit{1}, {.term = term}).get().outcome.refusal,
            Refusal::kNotLeader);
  wait_until([&] {
    account(leader()).group().transfer(members_[next].id).wait();
    return ready_in > term.value();
  });
  EXPECT_THAT(account(leader()).propose(Deposit{1}, {.term = term}).get().outcome.detail,
              HasSubstr("does not lead in term"));
  accounts_.clear();
}

TEST_F(ControlTest, ALocalReadWaitsForAnIndex) {
  begin_accounts();
  const Index next = deposit(0, 1).outcome.position.index + 50;
  auto read = account(1).read(&Account::balance, ReadKind::kLocal, {.min_index = next});
  while (deposit(0, 1).outcome.position.index < next) {
  }
  EXPECT_GE(read.get().outcome.position.index, next);
}

TEST_F(ControlTest, ALocalReadNeedsTheLeaderOnlyIfItsStateMayBeTooOld) {
  begin_accounts();
  const auto read = [&](std::chrono::milliseconds staleness, std::chrono::milliseconds timeout) {
    return account(0)
        .read(&Account::balance, ReadKind::kLocal, {.timeout = timeout, .max_staleness = staleness})
        .get();
  };
  deposit(1, 3);
  EXPECT_EQ(*read(1h, 1min), 3);
  accounts_.erase(1);
  accounts_.erase(2);
  EXPECT_EQ(*read(1h, 1min), 3);
  EXPECT_FALSE(read(0ms, 50ms));
}

TEST_F(ControlTest, AChangeOfTheMembersAcceptsConditions) {
  begin_accounts();
  const Group group = account(0).group();
  EXPECT_THAT(group.remove(NodeId{3}, {.term = Term{1000}}).get().detail,
              HasSubstr("does not lead in term"));
  EXPECT_THAT(group.transfer(NodeId{3}, {.term = Term{1000}}).get().detail,
              HasSubstr("does not lead in term"));
  // While the state machines are blocked, an accepted change gets no outcome until its deadline.
  std::vector<BlockedMachine> blocked;
  for (std::size_t i = 0; i < 3; ++i) {
    blocked.emplace_back(account(i).group());
  }
  wait_until([&] {
    const Outcome outcome =
        account(leader()).group().add_learner(new_member(4), {.timeout = 20ms}).get();
    return outcome.status == OutcomeStatus::kUnknown;
  });
}

// ---- Completions

// A minimal return type for coroutines.
struct DetachedCoroutine {
  struct promise_type {
    DetachedCoroutine get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { throw; }
  };
};

DetachedCoroutine deposit_twice(Replicated<Account> account, Scheduler scheduler,
                                std::thread::id& thread, std::int64_t& balance) {
  co_await account.propose(Deposit{1});
  balance = *co_await account.propose(Deposit{1}).on(scheduler);
  thread = std::this_thread::get_id();
}

TEST_F(ControlTest, ACoroutineContinuesOnTheSchedulerOfTheProgram) {
  begin_accounts();
  deposit(0, 0);
  const auto task = std::make_shared<std::promise<std::function<void()>>>();
  std::thread::id thread;
  std::int64_t balance = 0;
  auto scheduled = task->get_future();
  deposit_twice(
      account(0), [task](auto next) { task->set_value(std::move(next)); }, thread, balance);
  scheduled.get()();
  EXPECT_EQ(balance, 2);
  EXPECT_EQ(thread, std::this_thread::get_id());
}

// A scheduler that runs each task on a new thread, and waits for it. So the task is over before
// Future::on() returns, if the outcome was ready.
void run_on_another_thread(std::function<void()> task) { std::thread{std::move(task)}.join(); }

Future<Outcome> ready_future() {
  return Future<Outcome>::of([](auto done) { done(Outcome{}); });
}

DetachedCoroutine note_thread_after(Future<Outcome> future, std::thread::id& thread) {
  co_await future;
  thread = std::this_thread::get_id();
}

TEST(Future, ACallbackRunsOnTheSchedulerEvenIfTheOutcomeIsReady) {
  std::thread::id thread = std::this_thread::get_id();
  ready_future().on(run_on_another_thread).then([&](const Outcome&) {
    thread = std::this_thread::get_id();
  });
  EXPECT_NE(thread, std::this_thread::get_id());
}

TEST(Future, ACoroutineContinuesOnTheSchedulerEvenIfTheOutcomeIsReady) {
  std::thread::id thread = std::this_thread::get_id();
  note_thread_after(ready_future().on(run_on_another_thread), thread);
  EXPECT_NE(thread, std::this_thread::get_id());
}

TEST(Future, WaitingNeedsNoTaskOfTheScheduler) {
  const Scheduler stopped = [](const std::function<void()>&) { ADD_FAILURE(); };
  EXPECT_EQ(ready_future().on(stopped).get().status, Outcome{}.status);
  EXPECT_EQ(std::future<Outcome>{ready_future().on(stopped)}.get().status, Outcome{}.status);
}

TEST_F(ControlTest, ACallbackNeedNotBeCopyable) {
  begin_accounts();
  std::promise<bool> promise;
  auto done = promise.get_future();
  account(0).group().status().then([promise = std::move(promise)](const auto& status) mutable {
    promise.set_value(status.has_value());
  });
  EXPECT_TRUE(done.get());
}

TEST_F(ControlTest, AStreamPrintsAnOutcome) {
  std::ostringstream text;
  text << Outcome{} << '.';
  EXPECT_EQ(text.str(), describe(Outcome{}) + '.');
}

TEST_F(ControlTest, IdsAndMetricsAreValues) {
  std::ostringstream text;
  text << NodeId{3} << Index{4};
  EXPECT_EQ(text.str(), "34");
  EXPECT_EQ((std::unordered_set{GroupId{1}, GroupId{1}}).size(), 1U);
  begin_accounts();
  const auto metrics = account(0).node()->metric_values().get().value();
  const auto voters = std::ranges::find(metrics, "quorate_group_voters", &MetricValue::name);
  ASSERT_NE(voters, metrics.end());
  EXPECT_EQ(voters->value, 3);
  EXPECT_EQ(voters->labels, (std::map<std::string, std::string>{{"group", "1"}, {"node", "1"}}));
}

// ---- Groups

TEST_F(ControlTest, TheVoterWithTheHighestPriorityBecomesTheLeader) {
  begin_accounts([](NodeOptions& options, std::size_t) {
    options.members[2].priority = 5;
    options.members[2].data = "zone b";
  });
  accounts_.erase(2);
  deposit(leader(), 1);
  open_account(2);
  wait_until([&] { return status(2).role == Role::kLeader; });
  EXPECT_EQ(status(0).members[2].data, "zone b");
}

TEST_F(ControlTest, TheOptionsOfAGroupChangeWhileItRuns) {
  begin_accounts([](NodeOptions& options, std::size_t i) {
    options.group_options[kFirstGroup].snapshot_after_bytes = i == 0 ? 1 : 1U << 30U;
  });
  deposit(0, 1);
  wait_until([&] { return status(0).snapshot > Index{}; });
  EXPECT_EQ(status(1).snapshot, Index{});
  EXPECT_THAT(account(0).group().set_options({.heartbeat_interval = 1h}).get().detail,
              HasSubstr("two heartbeat intervals"));
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_TRUE(account(i).group().set_options({.quiesce_after = 10ms}).get().done());
  }
  wait_until([&] { return status(0).quiescent; });
}

TEST_F(ControlTest, TheCommittedCommandsCanBeReadUntilASnapshotReplacesThem) {
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  options.log_bytes = 4 * options.segment_bytes;  // the log keeps entries until it needs the space
  nodes_.emplace(NodeId{1}, open(options).value());
  const Group group = node(1).group();
  const LogPosition first = add(1).position;
  const LogPosition second = add(2).position;
  const auto all = group.read_log(Index{}).get().value();
  ASSERT_EQ(all.size(), 2U);
  EXPECT_EQ(all[0].position, first);
  EXPECT_EQ(all[0].bytes, "1");
  EXPECT_EQ(group.read_log(second.index).get()->front().bytes, "2");
  EXPECT_TRUE(group.read_log(second.index.next()).get()->empty());

  while (group.read_log(first.index).get()) {
    group.propose("0" + std::string(100'000, ' ')).wait();
  }
  EXPECT_THAT(group.read_log(first.index).get().error().message,
              HasSubstr("a snapshot has replaced"));
  EXPECT_GT(group.read_log(Index{}).get()->front().position.index, second.index);
}

TEST_F(ControlTest, AGroupIsRemovedWithItsData) {
  begin_accounts();
  deposit(0, 1);
  ASSERT_TRUE(account(0).group().snapshot().get().done());
  auto node = account(0).node();
  EXPECT_THAT(node->remove(kFirstGroup).get().detail, HasSubstr("still a member"));
  wait_until([&] {
    account(leader()).group().remove(NodeId{1}).wait();
    return status(0).removed;
  });
  ASSERT_TRUE(node->remove(kFirstGroup).get().done());
  EXPECT_THAT(account(0).propose(Deposit{1}).get().outcome.detail, HasSubstr("not on this node"));
  for (const auto& file :
       std::filesystem::recursive_directory_iterator{directory_ / "1/snapshots"}) {
    EXPECT_TRUE(file.is_directory()) << file.path();
  }

  accounts_.erase(0);
  ASSERT_TRUE(node->stop());
  NodeOptions options = account_options(0);
  options.client_port.address = "";
  node = quorate::open<Account>(options).value().node();
  EXPECT_TRUE(node->status().get().value().empty()) << "a restart has created the group again";
  EXPECT_THAT(node->create(kFirstGroup, members_).get().detail, HasSubstr("has existed before"));
  ASSERT_TRUE(node->join(kFirstGroup).get().done());
  EXPECT_GT(node->group().status().get().value().term, Term{});
  wait_until([&] { return account(leader()).group().add(members_[0]).get().done(); });
  const Replicated<Account> again{node, kFirstGroup};
  wait_until([&] { return again.read(&Account::balance, ReadKind::kLocal).get().value == 1; });
}

TEST_F(ControlTest, AWitnessCompletesAMajorityButStoresNoCommand) {
  begin_accounts([](NodeOptions& options, std::size_t) { options.members[2].witness = true; });
  deposit(0, 0);
  deposit(1, 0);
  const std::size_t first = leader();
  accounts_.erase(1 - first);
  constexpr std::int64_t kAmount = 0x0123456789abcdef;
  const std::string secret = detail::encoding_of(kAmount);
  wait_until([&] { return static_cast<bool>(account(first).propose(Deposit{kAmount}).get()); });
  EXPECT_THAT(account(2).read(&Account::balance).get().outcome.detail, HasSubstr("witness"));
  wait_until([&] { return !account(2).group().read_log(Index{}).get(); });
  accounts_.erase(2);
  const auto has_secret = [&](std::size_t i) {
    std::ostringstream all;
    all << std::ifstream{directory_ / std::to_string(i + 1) / "log/0000000001.log"}.rdbuf();
    return all.str().find(secret) != std::string::npos;
  };
  EXPECT_TRUE(has_secret(first));
  EXPECT_FALSE(has_secret(2));

  NodeOptions ordinary = account_options(2);
  ordinary.members[2].witness = false;
  EXPECT_THAT(quorate::open<Account>(ordinary).error().message, HasSubstr("belongs to a witness"));
  EXPECT_THAT(Node::force_new_cluster(ordinary.directory).error().message, HasSubstr("witness"));
}

TEST_F(ControlTest, ANodeThatIsAddedInTheWrongRoleStopsUntilTheMistakeIsCorrected) {
  begin_accounts();
  const auto at_leader = [&](const auto& request, std::size_t members) {
    wait_until([&] {
      return request(account(leader()).group()).get().done() ||
             status(leader()).members.size() == members;
    });
  };
  for (const bool is_witness : {true, false}) {
    const std::size_t i = members_.size();
    members_.push_back(new_member(i + 1));
    members_[i].witness = is_witness;
    const auto start = [&] {
      accounts_.erase(i);
      accounts_.emplace(i, quorate::open<Account>(options_of(members_[i], Start::kJoin)).value());
    };
    const auto votes_or_stops = [&] {
      const GroupStatus now = status(i);
      return now.health == Health::kFenced || now.voters.size() > i;
    };
    start();
    Member mistaken = members_[i];
    mistaken.witness = !is_witness;
    at_leader([&](const Group& group) { return group.add(mistaken); }, i + 1);
    wait_until(votes_or_stops);
    ASSERT_THAT(status(i).health_detail, HasSubstr("witness, but was added as"));
    EXPECT_EQ(status(leader()).voters.size(), i);

    at_leader([&](const Group& group) { return group.remove(mistaken.id); }, i);
    at_leader([&](const Group& group) { return group.add(members_[i]); }, i + 1);
    start();
    wait_until(votes_or_stops);
    EXPECT_EQ(status(i).health, Health::kHealthy);
  }
}

TEST_F(ControlTest, AChangeOfTheMembersCannotTurnAWitnessIntoAnOrdinaryVoter) {
  begin_accounts([](NodeOptions& options, std::size_t) { options.members[2].witness = true; });
  MembershipTarget target;
  target.voters = members_;
  Outcome outcome;
  wait_until([&] {
    outcome = account(leader()).group().change(target).get();
    return outcome.done() || outcome.refusal == Refusal::kInvalid;
  });
  EXPECT_THAT(outcome.detail, HasSubstr("n3 cannot change its role"));
}

}  // namespace
}  // namespace quorate::testing
