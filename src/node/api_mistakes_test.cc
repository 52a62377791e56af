// Tests that the obvious use of the library is the correct one, and that failures have their codes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "quorate/quorate.h"
#include "tests/support/typed_fixture.h"

namespace quorate::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

struct AddTable {
  std::string name;
};
struct Catalog {
  using Commands = quorate::Commands<AddTable>;
  void apply(AddTable table) { tables.push_back(std::move(table.name)); }
  std::vector<std::string> tables;
};

class ApiMistakes : public TypedApiTest {
 protected:
  // Opens a single node, whose group 1 is an Account. All other groups are Catalogs.
  std::shared_ptr<Node> open_alone(std::vector<GroupId> groups) {
    members_ = {new_member(1)};
    NodeOptions options = options_of(members_[0], Start::kNewCluster);
    options.forward = NodeOptions{}.forward;
    options.request_timeout = std::chrono::minutes{1};
    options.groups = std::move(groups);
    const auto machines = [](GroupId group) -> std::unique_ptr<StateMachine> {
      return group == kFirstGroup ? typed_machine<Account>() : typed_machine<Catalog>();
    };
    return std::make_shared<Node>(Node::open(options, machines).value());
  }
  static Outcome retried(const std::function<Future<Outcome>()>& request) {
    Outcome outcome;
    wait_until([&] { return !(outcome = request().get()).may_retry(); });
    return outcome;
  }

  static constexpr GroupId kCatalog{2};
};

TEST_F(ApiMistakes, ACommandFromAHandleOfAnotherTypeDoesNotReachTheLog) {
  const auto node = open_alone({kFirstGroup, kCatalog});
  const Replicated<Account> wrong{node, kCatalog};
  EXPECT_EQ(wrong.propose(Deposit{1}).get().outcome.refusal, Refusal::kInvalid);
  EXPECT_EQ(wrong.group().propose("bytes").get().refusal, Refusal::kInvalid);
  EXPECT_TRUE((Replicated<Catalog>{node, kCatalog}.propose(AddTable{"a"}).get()));
  EXPECT_TRUE((Replicated<Account>{node, kFirstGroup}.propose(Deposit{1}).get()));
  EXPECT_EQ(wrong.group().read_log(Index{}).get()->size(), 1U);
}

TEST_F(ApiMistakes, AWrongHandleIsAlsoRefusedWhileItsGroupIsBeingCreated) {
  const auto node = open_alone({kFirstGroup});
  const Replicated<Account> wrong{node, kCatalog};
  auto created = node->create(kCatalog, members_);
  do {
    EXPECT_EQ(wrong.propose(Deposit{1}).get().outcome.status, OutcomeStatus::kRefused);
  } while (created.wait_for({}) != std::future_status::ready);
  EXPECT_TRUE((Replicated<Catalog>{node, kCatalog}.propose(AddTable{"a"}).get()));
}

TEST_F(ApiMistakes, TheDefaultGroupIsTheFirstOneOfTheOptions) {
  const auto node = open_alone({kCatalog});
  EXPECT_EQ(node->group().id(), kCatalog);
  const Replicated<Account> wrong{node, kCatalog};
  EXPECT_EQ(wrong.propose(Deposit{1}).get().outcome.refusal, Refusal::kInvalid);
}

TEST_F(ApiMistakes, AnUpdateChangesOnlyTheNamedFieldsOfOneMember) {
  const auto node = open_alone({kFirstGroup});
  const Group group = node->group();
  const Member learner{NodeId{2}, "127.0.0.1:1", "zone b", -3};
  ASSERT_TRUE(retried([&] { return group.add_learner(learner); }).done());
  ASSERT_TRUE(retried([&] { return group.update(NodeId{1}, {.priority = 5}); }).done());
  ASSERT_TRUE(retried([&] { return group.update(NodeId{2}, {.address = "127.0.0.1:2"}); }).done());
  const GroupStatus status = group.status().get().value();
  EXPECT_THAT(status.learners, ElementsAre(NodeId{2}));
  EXPECT_EQ(status.members.at(0).address, members_[0].address);
  EXPECT_EQ(status.members.at(0).priority, 5);
  EXPECT_EQ(status.members.at(1).address, "127.0.0.1:2");
  EXPECT_EQ(status.members.at(1).data, "zone b");
  EXPECT_EQ(status.members.at(1).priority, -3);
  EXPECT_EQ(group.update(NodeId{2}, {.data = std::string(70'000, 'x')}).get().refusal,
            Refusal::kInvalid);
  EXPECT_EQ(group.update(NodeId{3}, {.data = "x"}).get().refusal, Refusal::kInvalid);
  EXPECT_THAT(group.update(NodeId{2}, {.address = members_[0].address}).get().detail,
              HasSubstr("cannot have this address"));
}

TEST_F(ApiMistakes, AConditionalChangeCannotUndoAnotherChange) {
  const auto node = open_alone({kFirstGroup});
  const Group group = node->group();
  const RequestOptions seen{.configuration_index = group.status().get()->configuration_index};
  ASSERT_EQ(seen.configuration_index, Index{}) << "the index of a new group is a condition, too";
  members_[0].data = "a";
  const auto change = [&] { return group.change({members_, {}}, seen); };
  ASSERT_TRUE(retried(change).done());
  EXPECT_TRUE(retried(change).done()) << "a retry succeeds if its goal holds";
  ASSERT_TRUE(retried([&] { return group.add_learner({NodeId{2}, "127.0.0.1:1"}); }).done());
  EXPECT_EQ(retried(change).refusal, Refusal::kConflict);
  EXPECT_THAT(group.status().get()->learners, ElementsAre(NodeId{2}));
}

TEST_F(ApiMistakes, AStoppedNodeAnIoErrorAndACancellationHaveTheirOwnCodes) {
  const auto node = open_alone({kFirstGroup});
  const Replicated<Account> account{node, kFirstGroup};
  ASSERT_TRUE(account.propose(Deposit{1}).get());
  EXPECT_EQ(account.group().backup("/sys/backup").get().refusal, Refusal::kIo);
  EXPECT_EQ(node->group(GroupId{9}).read_log(Index{}).get().error().code, ErrorCode::kInvalid);

  std::stop_source stop;
  auto waiting = account.wait_for_change(&Account::balance, 1, {.cancel = stop.get_token()});
  stop.request_stop();
  const Outcome cancelled = waiting.get().outcome;
  EXPECT_EQ(cancelled.refusal, Refusal::kCancelled);
  EXPECT_FALSE(cancelled.may_retry());

  ASSERT_TRUE(node->stop());
  EXPECT_EQ(account.group().read_log(Index{}).get().error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(account.group().status().get().error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(node->status().get().error().code, ErrorCode::kUnavailable);
  EXPECT_EQ(node->metrics().get().error().code, ErrorCode::kUnavailable);
  EXPECT_FALSE(account.propose(Deposit{1}).get().outcome.may_retry());
}

TEST(Retries, OnlyTemporaryRefusalsMayBeRetried) {
  std::vector<Refusal> retried;
  Outcome outcome;
  EXPECT_FALSE(outcome.may_retry()) << "an unknown outcome";
  outcome.status = OutcomeStatus::kRefused;
  for (int number = 0; number <= static_cast<int>(Refusal::kConflict); ++number) {
    outcome.refusal = static_cast<Refusal>(number);
    if (outcome.may_retry()) {
      retried.push_back(*outcome.refusal);
    }
  }
  EXPECT_THAT(retried, ElementsAre(Refusal::kNotLeader, Refusal::kBusy, Refusal::kTransferring,
                                   Refusal::kChangePending, Refusal::kNotReady, Refusal::kTimedOut,
                                   Refusal::kSuperseded));
}

TEST(Printing, EveryResponseOutcomeAndErrorCanBePrinted) {
  Outcome done;
  done.status = OutcomeStatus::kDone;
  std::ostringstream out;
  out << Response<int>{done, 7} << ' ' << Response<std::monostate>{done, std::monostate{}} << ' '
      << Response<AddTable>{Outcome{}} << ' ' << Error{ErrorCode::kIo, "full"} << ' '
      << ErrorCode::kIo;
  EXPECT_EQ(out.str(), "7 done unknown full io");
}

}  // namespace
}  // namespace quorate::testing
