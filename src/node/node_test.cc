// Tests the public API.
#include "quorate/node.h"

#include <gmock/gmock.h>
#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <limits>
#include <mutex>
#include <optional>

#include "quorate/session.h"
#include "tests/support/api_fixture.h"

namespace quorate {
namespace {

using testing::ApiTest;
using ::testing::HasSubstr;
using testing::Tally;

TEST_F(ApiTest, ThreeNodesAgreeAndAllServeReads) {
  begin_cluster(3);
  EXPECT_EQ(add(5).result, "5");
  EXPECT_EQ(add(-2).result, "3");
  for (const std::uint64_t id : {1, 2, 3}) {
    EXPECT_EQ(total(id), 3);
  }
}

TEST_F(ApiTest, AcknowledgedCommandsSurviveARestart) {
  begin_cluster(3);
  add(7);
  nodes_.clear();
  for (const Member& member : members_) {
    start(member, Start::kRestart);
  }
  EXPECT_EQ(total(2), 7);
  EXPECT_EQ(add(1).result, "8");
}

TEST_F(ApiTest, ARepeatedFirstStartChangesNothing) {
  begin_cluster(1);
  add(7);
  stop(1);
  start(members_[0], Start::kNewCluster);
  EXPECT_EQ(total(1), 7);
}

TEST_F(ApiTest, ALostDirectoryIsNotReplacedByAnEmptyOne) {
  begin_cluster(1);
  stop(1);
  std::filesystem::remove_all(directory_ / "1");
  const auto opened = open(options_of(members_[0], Start::kRestart));
  ASSERT_FALSE(opened.has_value());
  EXPECT_EQ(opened.error().code, ErrorCode::kNotFound) << opened.error().message;
  EXPECT_THAT(opened.error().message, HasSubstr("Start::kNewCluster"));
}

TEST_F(ApiTest, OtherUsersCannotReadTheDirectory) {
  using std::filesystem::perms;
  const auto prepared = directory_ / "1";
  std::filesystem::create_directory(prepared);
  std::filesystem::permissions(prepared, perms::owner_all | perms::others_read);
  begin_cluster(1);
  EXPECT_EQ(std::filesystem::status(prepared).permissions(), perms::owner_all);
}

TEST_F(ApiTest, ARestartNeedsOnlyDirectoryAndAddress) {
  begin_cluster(1);
  add(4);
  stop(1);
  NodeOptions options = options_of(members_[0], Start::kRestart);
  options.members.clear();
  auto opened = open(options);
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  EXPECT_EQ(opened.value().id(), NodeId{1});
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  EXPECT_EQ(total(1), 4);
}

TEST_F(ApiTest, AProgramMayChangeItsWorkingDirectory) {
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  options.directory = "here";
  const auto before = std::filesystem::current_path();
  std::filesystem::current_path(directory_);
  auto opened = open(options);
  std::filesystem::current_path(before);
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  add(1);
  const Outcome taken = node(1).group().snapshot().get();
  EXPECT_TRUE(taken.done()) << describe(taken);
}

TEST_F(ApiTest, AllNodesCanMoveIfEachGetsTheNewAddresses) {
  begin_cluster(3);
  add(7);
  nodes_.clear();
  for (Member& member : members_) {
    member = new_member(member.id.value());
  }
  for (const Member& member : members_) {
    start(member, Start::kRestart);
  }
  EXPECT_EQ(add(1).result, "8");
  EXPECT_EQ(total(2), 8);
  const Outcome written = at_the_leader([&](Group group) { return group.change({members_, {}}); });
  ASSERT_TRUE(written.done()) << describe(written);
  while (node(1).group().status().get().value().members[1].address != members_[1].address) {
    std::this_thread::yield();
  }
}

TEST_F(ApiTest, ANewAddressInOneGroupAppliesToAllGroups) {
  begin_cluster(3);
  for (const std::uint64_t id : {1, 2, 3}) {
    ASSERT_TRUE(node(id).create(GroupId{2}, members_).get().done());
  }
  add(7);
  const std::vector<Member> before = members_;
  stop(3);
  members_[2] = new_member(3);
  start(members_[2], Start::kRestart);
  ASSERT_TRUE(at_the_leader([&](Group group) { return group.change({members_, {}}); }).done());
  members_ = before;
  for (const std::uint64_t id : {1, 2}) {
    stop(id);
    start(members_[id - 1], Start::kRestart);
  }
  add(1);
  stop(2);
  EXPECT_EQ(add(1).result, "9");
}

TEST_F(ApiTest, ANodeWithAHostNameListensOnAllInterfaces) {
  Member member = new_member(1);
  member.address.replace(0, std::string{"127.0.0.1"}.size(), "no-such-host.invalid");
  members_ = {member};
  start(member, Start::kNewCluster);
  EXPECT_EQ(add(7).result, "7");
}

TEST_F(ApiTest, EachReadReturnsTheIndexOfItsState) {
  begin_cluster(1);
  const Index written = add(7).position.index;
  for (const ReadKind kind : {ReadKind::kLinearizable, ReadKind::kLocal}) {
    const auto read =
        node(1).group().read([](const Tally& tally) { return tally.total(); }, kind).get();
    ASSERT_TRUE(read.outcome.done()) << describe(read.outcome);
    EXPECT_EQ(read.outcome.position.index, written);
  }
}

// ---- The first start

TEST_F(ApiTest, ANodeThatHasLostItsDirectoryIsRefused) {
  begin_cluster(3);
  add(7);
  await_all_met(3);
  for (const std::uint64_t id : {1, 2}) {
    stop(id);
    std::filesystem::remove_all(directory_ / std::to_string(id));
  }
  for (const std::size_t wiped : {0, 1}) {
    const auto opened = open(options_of(members_[wiped], Start::kNewCluster));
    ASSERT_FALSE(opened.has_value());
    EXPECT_THAT(opened.error().message, HasSubstr("has already run in this cluster"));
    EXPECT_THAT(opened.error().message, HasSubstr("n3 at " + members_[2].address));
  }
  EXPECT_FALSE(open(options_of(members_[0], Start::kJoin)).has_value());
}

TEST_F(ApiTest, ANodeWithOtherMembersIsRefused) {
  const std::vector<Member> all{new_member(1), new_member(2), new_member(3)};
  members_ = {all[0]};
  start(all[0], Start::kNewCluster);
  members_ = all;
  const auto opened = open(options_of(all[1], Start::kNewCluster));
  ASSERT_FALSE(opened.has_value());
  EXPECT_THAT(opened.error().message,
              HasSubstr("n1 at " + all[0].address + " was bootstrapped with different members"));
}

TEST_F(ApiTest, MembersMayHaveAnotherOrderButNotOtherAddresses) {
  members_ = {new_member(1), new_member(2)};
  start(members_[0], Start::kNewCluster);
  const Member second = members_[1];
  std::swap(members_[0].address, members_[1].address);
  EXPECT_FALSE(open(options_of({NodeId{1}, second.address}, Start::kNewCluster)).has_value());
  std::swap(members_[0].address, members_[1].address);
  std::swap(members_[0], members_[1]);
  start(second, Start::kNewCluster);
  EXPECT_EQ(add(7).result, "7");
}

TEST_F(ApiTest, ANodeCanOnlyJoinARunningCluster) {
  members_ = {new_member(1)};
  NodeOptions options = options_of(new_member(2), Start::kJoin);
  options.id = NodeId{2};
  const auto opened = open(options);
  ASSERT_FALSE(opened.has_value());
  EXPECT_THAT(opened.error().message, HasSubstr("check that one of them is running"));
}

// ---- Invalid options

TEST_F(ApiTest, ErrorsNameTheInvalidOption) {
  const Member one{NodeId{1}, "127.0.0.1:4001"};
  members_ = {one};
  const NodeOptions right = options_of(one, Start::kNewCluster);
  const auto error_with = [&](auto change) {
    NodeOptions wrong = right;
    change(wrong);
    const auto opened = open(wrong);
    return opened ? std::string{"opened"} : opened.error().message;
  };
  EXPECT_THAT(error_with([](auto& o) { o.directory = ""; }), HasSubstr("directory: empty"));
  EXPECT_THAT(error_with([](auto& o) { o.address = ""; }), HasSubstr("address: empty"));
  EXPECT_THAT(error_with([](auto& o) { o.address = "here"; }), HasSubstr("address: "));
  EXPECT_THAT(error_with([](auto& o) { o.address = "127.0.0.1:0"; }), HasSubstr("port 0"));
  EXPECT_THAT(error_with([](auto& o) { o.address = "0.0.0.0:5"; }), HasSubstr("every interface"));
  EXPECT_THAT(error_with([](auto& o) { o.address = "127.0.0.1:5"; }), HasSubstr("no member has"));
  EXPECT_THAT(error_with([](auto& o) { o.members[0].id = NodeId{}; }), HasSubstr("members: 0"));
  EXPECT_THAT(error_with([](auto& o) { o.members.push_back(o.members[0]); }),
              HasSubstr("n1 is named twice"));
  EXPECT_THAT(error_with([&](auto& o) { o.members.push_back({NodeId{2}, one.address}); }),
              HasSubstr("n1 is at 127.0.0.1:4001 already, so n2 cannot"));
  EXPECT_THAT(error_with([](auto& o) { o.start = Start::kJoin; }),
              HasSubstr("members: no other member"));
  EXPECT_THAT(error_with([](auto& o) { o.groups = {GroupId{}}; }), HasSubstr("groups: 0"));
  EXPECT_THAT(error_with([](auto& o) {
                o.start = Start::kJoin;
                o.initial_snapshot = "backup";
              }),
              HasSubstr("initial_snapshot: a node that joins"));
  EXPECT_THAT(error_with([](auto& o) { o.groups = {GroupId{1}, GroupId{1}}; }),
              HasSubstr("groups: 1 is named twice"));
  EXPECT_THAT(error_with([](auto& o) { o.start = static_cast<Start>(9); }), HasSubstr("start: 9"));
  EXPECT_THAT(error_with([](auto& o) { o.id = NodeId{9}; }), HasSubstr("n9 is not among them"));
  EXPECT_THAT(error_with([](auto& o) {
                o.lease_reads = true;
                o.quiesce_after = std::chrono::seconds{1};
              }),
              HasSubstr("lease_reads"));
  EXPECT_THAT(error_with([](auto& o) {
                o.members.push_back({NodeId{2}, "127.0.0.1:4002"});
                o.id = NodeId{2};
              }),
              HasSubstr("`members` has n2 at 127.0.0.1:4002"));
  using std::chrono::milliseconds;
  for (const milliseconds wrong : {milliseconds{0}, milliseconds{-5}, milliseconds::max()}) {
    EXPECT_THAT(error_with([&](auto& o) { o.request_timeout = wrong; }),
                HasSubstr("request_timeout: "));
    EXPECT_THAT(error_with([&](auto& o) { o.election_timeout = wrong; }),
                HasSubstr("election_timeout: "));
  }
  EXPECT_THAT(error_with([](auto& o) { o.quiesce_after = milliseconds{-1}; }),
              HasSubstr("quiesce_after: -1 ms; at least 0"));
  EXPECT_THAT(error_with([](auto& o) { o.max_waiting_requests = 0; }),
              HasSubstr("max_waiting_requests: 0"));
  EXPECT_THAT(error_with([](auto& o) { o.segment_bytes = 5000; }), HasSubstr("segment_bytes: "));
  EXPECT_THAT(error_with([](auto& o) { o.segment_bytes = (1U << 30U) + 4096; }),
              HasSubstr("at most 1 GiB"));
  const std::string_view zero{"\0", 1};
  EXPECT_THAT(error_with([&](auto& o) { o.directory += zero; }),
              HasSubstr("directory: has a zero"));
  EXPECT_THAT(error_with([&](auto& o) { o.address.insert(3, zero); }),
              HasSubstr("address: has a zero"));
  EXPECT_FALSE(std::filesystem::exists(right.directory));
}

TEST_F(ApiTest, AHeartbeatIntervalOfAMillisecondIsValid) {
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  options.heartbeat_interval = std::chrono::milliseconds{1};
  const auto opened = open(options);
  EXPECT_TRUE(opened.has_value()) << opened.error().message;
}

TEST_F(ApiTest, AnInvalidKindOfReadIsRefused) {
  begin_cluster(1);
  const auto read =
      node(1).group().read([](const Tally&) { return 1; }, static_cast<ReadKind>(77)).get();
  EXPECT_EQ(read.outcome.refusal, Refusal::kInvalid);
  EXPECT_THAT(read.outcome.detail, HasSubstr("kind: 77"));
}

TEST_F(ApiTest, TheErrorNamesAPortInUse) {
  begin_cluster(1);
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  options.directory = (directory_ / "another").string();
  const auto opened = open(options);
  ASSERT_FALSE(opened.has_value());
  EXPECT_THAT(opened.error().message, HasSubstr(members_[0].address));
  EXPECT_FALSE(std::filesystem::exists(options.directory));
}

// While this object exists, no thread can be started, because the default size of a stack is larger
// than the address space.
class NoMoreThreads {
 public:
  NoMoreThreads() {
    pthread_attr_t endless;
    EXPECT_EQ(::pthread_getattr_default_np(&before_), 0);
    EXPECT_EQ(::pthread_getattr_default_np(&endless), 0);
    EXPECT_EQ(::pthread_attr_setstacksize(&endless, std::size_t{1} << 50U), 0);
    EXPECT_EQ(::pthread_setattr_default_np(&endless), 0);
  }
  NoMoreThreads(const NoMoreThreads&) = delete;
  NoMoreThreads& operator=(const NoMoreThreads&) = delete;
  ~NoMoreThreads() { EXPECT_EQ(::pthread_setattr_default_np(&before_), 0); }

 private:
  pthread_attr_t before_{};
};

TEST_F(ApiTest, ANodeIsRefusedIfNoThreadCanBeStarted) {
  members_ = {new_member(1)};
  const auto opened = [&] {
    const NoMoreThreads here;
    return open(options_of(members_[0], Start::kNewCluster));
  }();
  ASSERT_FALSE(opened.has_value());
  EXPECT_EQ(opened.error().code, ErrorCode::kExhausted);
  EXPECT_THAT(opened.error().message, HasSubstr("cannot start a thread"));
  EXPECT_TRUE(open(options_of(members_[0], Start::kNewCluster)).has_value());
}

TEST_F(ApiTest, TheErrorNamesADirectoryInUse) {
  begin_cluster(1);
  NodeOptions options = options_of(members_[0], Start::kRestart);
  options.listen = new_member(1).address;
  const auto opened = open(options);
  ASSERT_FALSE(opened.has_value());
  EXPECT_THAT(opened.error().message, HasSubstr(options.directory));
}

TEST_F(ApiTest, AProgramWithHeadersOfAnotherVersionIsRefused) {
  const auto opened =
      Node::open({}, {}, detail::HeaderLayout{{.major = 0, .minor = 99, .patch = 0}, 8});
  ASSERT_FALSE(opened.has_value());
  EXPECT_THAT(opened.error().message, HasSubstr("0.99.0"));
  EXPECT_THAT(opened.error().message, HasSubstr(describe(library_version())));
  const auto by_other_flags = Node::open({}, {}, detail::HeaderLayout{kHeaderVersion, 8});
  ASSERT_FALSE(by_other_flags.has_value());
  EXPECT_THAT(by_other_flags.error().message, HasSubstr("NodeOptions takes 8 bytes"));
}

TEST_F(ApiTest, TheErrorNamesAnUnknownGroup) {
  begin_cluster(1);
  const Outcome outcome = node(1).group(GroupId{7}).propose("1").get();
  EXPECT_EQ(outcome.status, OutcomeStatus::kRefused);
  EXPECT_THAT(outcome.detail, HasSubstr("group 7"));
}

// ---- Retries

// Repeats a proposal while the node refuses it, up to a maximum number of attempts.
struct RetryingClient {
  Group group;
  std::atomic<int> left;
  std::atomic<int> over{0};

  void propose() {
    group.propose("1", [this](const Outcome& outcome) {
      const bool again = outcome.status == OutcomeStatus::kRefused && left.fetch_sub(1) > 0;
      if (again) {
        propose();
      } else {
        done();
      }
    });
  }
  void done() {
    ++over;
    over.notify_all();
  }
};

// Callbacks run in the thread that handles the waiting requests. Retries from callbacks must not
// starve these requests.
TEST_F(ApiTest, RetriesFromCallbacksOfABusyNodeSucceed) {
  constexpr int kClients = 50;
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  options.max_waiting_requests = 1;
  auto opened = open(options);
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  add(0);
  RetryingClient clients{node(1).group(), std::numeric_limits<int>::max()};
  node(1).group(GroupId{7}).propose("refused by the loop", [&](const Outcome&) {
    for (int i = 0; i < kClients; ++i) {
      clients.propose();
    }
  });
  for (int over = 0; over < kClients; over = clients.over) {
    clients.over.wait(over);
  }
  EXPECT_EQ(total(1), kClients);
}

// ---- Errors in state machines and queries

TEST_F(ApiTest, TheProposerOfARejectedCommandReceivesTheReason) {
  begin_cluster(1);
  add(1);
  const Outcome rejected = node(1).group().propose("reject").get();
  EXPECT_EQ(rejected.status, OutcomeStatus::kRefused);
  EXPECT_EQ(rejected.refusal, Refusal::kRejected);
  EXPECT_EQ(rejected.detail, "not a number");
  EXPECT_GT(rejected.position.index, Index{});
  EXPECT_EQ(add(2).result, "3");
}

TEST_F(ApiTest, AfterAnExceptionInAStateMachineRequestsAreRefusedWithTheReason) {
  begin_cluster(1);
  add(1);
  const Outcome broke = node(1).group().propose("throw").get();
  EXPECT_EQ(broke.status, OutcomeStatus::kUnknown);
  EXPECT_THAT(broke.detail, HasSubstr("apply() threw: no such number"));
  const Outcome later = node(1).group().propose("1").get();
  EXPECT_EQ(later.status, OutcomeStatus::kRefused);
  EXPECT_THAT(later.detail, HasSubstr("no such number"));
  EXPECT_EQ(later.leader, kNoNode) << "otherwise, the client would rerun the command here";
  const GroupStatus status = node(1).group().status().get().value();
  EXPECT_EQ(status.health, Health::kStateMachineFailed);
  EXPECT_EQ(status.role, Role::kLeader);
  EXPECT_THAT(status.health_detail, HasSubstr("no such number"));
  EXPECT_THAT(describe(status), HasSubstr("machine_failed: the state machine"));
  EXPECT_THAT(node(1).metrics().get().value(),
              HasSubstr("quorate_group_health{node=\"1\",group=\"1\"} 2\n"));
}

TEST_F(ApiTest, AFactoryThatThrowsOrReturnsNullCausesAnError) {
  members_ = {new_member(1)};
  const NodeOptions options = options_of(members_[0], Start::kNewCluster);
  auto opened = Node::open(options, [](GroupId) -> std::unique_ptr<StateMachine> {
    throw std::runtime_error("out of ideas");
  });
  ASSERT_FALSE(opened.has_value());
  EXPECT_THAT(opened.error().message, HasSubstr("out of ideas"));
  opened = Node::open(options, [](GroupId) { return std::unique_ptr<Tally>{}; });
  ASSERT_FALSE(opened.has_value());
  EXPECT_THAT(opened.error().message, HasSubstr("no state machine for group 1"));
  // A first start can be repeated after it has failed.
  start(members_[0], Start::kNewCluster);
  EXPECT_EQ(add(2).result, "2");
}

TEST_F(ApiTest, AQueryThatThrowsOrHasTheWrongTypeIsRefused) {
  begin_cluster(1);
  add(1);
  class Other : public Tally {};
  const auto other = node(1).group().read([](const Other&) { return 1; }).get();
  EXPECT_FALSE(other);
  EXPECT_THAT(other.outcome.detail, HasSubstr("expects another type of state machine"));
  const auto thrown =
      node(1).group().read([](const Tally&) -> int { throw std::runtime_error("oh"); }).get();
  EXPECT_FALSE(thrown);
  EXPECT_THAT(thrown.outcome.detail, HasSubstr("the query threw: oh"));
  EXPECT_THROW(static_cast<void>(*thrown), std::logic_error) << "there is no value";
  EXPECT_THROW(static_cast<void>(thrown.operator->()), std::logic_error);
  EXPECT_EQ(*node(1).group().read([](const Tally&) noexcept { return 1; }).get(), 1);
}

// ---- Stopping a node

TEST_F(ApiTest, AGroupObjectOfAClosedNodeRefusesRequests) {
  begin_cluster(1);
  add(1);
  const Group group = node(1).group();
  ASSERT_TRUE(node(1).stop().has_value());
  EXPECT_THAT(node(1).status().get().error().message, HasSubstr("was closed"));
  EXPECT_THAT(node(1).metrics().get().error().message, HasSubstr("was closed"));
  stop(1);
  const Outcome proposed = group.propose("1").get();
  EXPECT_EQ(proposed.status, OutcomeStatus::kRefused);
  EXPECT_EQ(proposed.refusal, Refusal::kShutDown);
  EXPECT_EQ(group.read([](const Tally& t) { return t.total(); }).get().outcome.status,
            OutcomeStatus::kRefused);
  EXPECT_FALSE(group.status().get().has_value());
}

TEST_F(ApiTest, ANodeThatWasMovedFromRefusesRequests) {
  begin_cluster(1);
  add(1);
  Group group = node(1).group();
  const Group moved_to = std::move(group);
  EXPECT_TRUE(group.propose("1").get().done());  // NOLINT(bugprone-use-after-move): it was copied

  Node& left = node(1);
  Node taken = std::move(left);
  EXPECT_EQ(left.id(), kNoNode);
  EXPECT_EQ(left.group().propose("1").get().refusal, Refusal::kShutDown);
  EXPECT_FALSE(left.group().status().get().has_value());
  EXPECT_EQ(left.create(GroupId{2}, members_).get().refusal, Refusal::kShutDown);
  EXPECT_EQ(left.join(GroupId{2}).get().refusal, Refusal::kShutDown);
  EXPECT_THAT(left.status().get().error().message, HasSubstr("was closed"));
  EXPECT_THAT(left.metrics().get().error().message, HasSubstr("was closed"));
  EXPECT_TRUE(left.stop().has_value());

  taken = std::move(left);  // stops the node that `taken` contained
  EXPECT_EQ(moved_to.propose("1").get().refusal, Refusal::kShutDown);
}

TEST_F(ApiTest, AllRequestsAreAnsweredWhenANodeStops) {
  begin_cluster(1);
  add(0);
  std::atomic<int> answered{0};
  constexpr int kAsked = 500;
  const Group group = node(1).group();
  for (int i = 0; i < kAsked; ++i) {
    group.propose("1", [&](const Outcome&) { ++answered; });
  }
  stop(1);
  EXPECT_EQ(answered, kAsked);
}

TEST_F(ApiTest, ACallbackCannotStopItsNodeButMayDestroyIt) {
  begin_cluster(1);
  add(1);
  Node doomed = std::move(node(1));
  nodes_.clear();
  std::promise<bool> stopped;
  doomed.group().propose("1",
                         [&](const Outcome&) { stopped.set_value(doomed.stop().has_value()); });
  EXPECT_FALSE(stopped.get_future().get());

  const Group group = doomed.group();
  std::promise<void> dropped;
  auto held = std::make_shared<Node>(std::move(doomed));
  group.propose("1", [held, &dropped](const Outcome&) mutable {
    held.reset();
    dropped.set_value();
  });
  held.reset();
  dropped.get_future().wait();
  const auto ended = [&] { return open(options_of(members_[0], Start::kRestart)).has_value(); };
  while (!ended()) {  // the directory is locked until another thread has closed the node
    std::this_thread::yield();
  }
  EXPECT_EQ(group.propose("1").get().refusal, Refusal::kShutDown);
}

// A callback that waits for a future of its own node would never end.
TEST_F(ApiTest, InACallbackFuturesContainAnError) {
  begin_cluster(1);
  add(1);
  std::promise<void> asked;
  node(1).group().propose("1", [&](const Outcome& /*outcome*/) {
    const Group group = node(1).group();
    EXPECT_THAT(group.propose("1").get().detail, HasSubstr("cannot wait"));
    EXPECT_EQ(group.read([](const Tally& t) { return t.total(); }).get().outcome.status,
              OutcomeStatus::kUnknown);
    EXPECT_THAT(group.status().get().error().message, HasSubstr("another thread"));
    EXPECT_THAT(node(1).status().get().error().message, HasSubstr("another thread"));
    EXPECT_THAT(node(1).metrics().get().error().message, HasSubstr("another thread"));
    EXPECT_FALSE(node(1).join(GroupId{2}).get().done());
    group.propose("1", [&](const Outcome& /*outcome*/) { asked.set_value(); });
  });
  asked.get_future().wait();
  EXPECT_EQ(total(1), 4);  // the command with the unknown outcome was sent
}

TEST_F(ApiTest, AStateMachineCannotStopItsNode) {
  class Stopper : public Tally {
   public:
    Stopper(std::optional<Node>& node, std::promise<bool>& stopped)
        : node_(node), stopped_(stopped) {}
    std::string execute(std::string_view command) override {
      if (command == "8") {
        stopped_.set_value(node_->stop().has_value());
      }
      return Tally::execute(command);
    }

   private:
    std::optional<Node>& node_;
    std::promise<bool>& stopped_;
  };
  members_ = {new_member(1)};
  std::optional<Node> stopping;
  std::promise<bool> stopped;
  auto opened = Node::open(options_of(members_[0], Start::kNewCluster),
                           [&](GroupId) { return std::make_unique<Stopper>(stopping, stopped); });
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  stopping.emplace(std::move(opened.value()));
  Outcome outcome;
  do {
    outcome = stopping->group().propose("8").get();
  } while (outcome.status == OutcomeStatus::kRefused);
  EXPECT_FALSE(stopped.get_future().get());
  EXPECT_EQ(outcome.result, "8");
}

// ---- Slow snapshots

// A state machine without a state. It calls `finish` to finish a snapshot.
class Silent final : public StateMachine {
 public:
  explicit Silent(std::function<void()> finish) : finish_(std::move(finish)) {}
  Result<std::string> open() override { return std::string{}; }
  Result<void> apply(std::span<const Command> batch, std::string_view /*position*/,
                     std::vector<Result<std::string>>& results) override {
    results.resize(results.size() + batch.size(), std::string{});
    return {};
  }
  Result<FinishSnapshot> snapshot(const std::string& /*folder*/) override {
    return FinishSnapshot{[finish = finish_] {
      finish();
      return Result<void>{};
    }};
  }
  Result<void> restore(const std::string& /*folder*/, std::string_view /*position*/) override {
    return {};
  }

 private:
  std::function<void()> finish_;
};

// The node writes one snapshot at a time. Meanwhile, all groups still execute commands.
TEST_F(ApiTest, GroupsContinueWhileSnapshotsAreWritten) {
  std::promise<void> both_wait;
  std::promise<void> third_begun;
  std::promise<void> answered;
  const std::map<GroupId, std::function<void()>> finish{
      {GroupId{1}, [&] { both_wait.get_future().wait(); }},
      {GroupId{2}, [] {}},
      {GroupId{3}, [&] {
         third_begun.set_value();
         answered.get_future().wait();
       }}};
  members_ = {new_member(1)};
  auto opened = Node::open(options_of(members_[0], Start::kNewCluster), [&](GroupId group) {
    return std::make_unique<Silent>(finish.at(group));
  });
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  std::vector<std::future<Outcome>> taken;
  for (const std::uint64_t id : {1, 2, 3}) {
    if (id > 1) {
      ASSERT_TRUE(node(1).create(GroupId{id}, members_).get().done());
    }
    const Group group = node(1).group(GroupId{id});
    while (!group.propose("").get().done()) {
      std::this_thread::yield();
    }
    taken.push_back(group.snapshot());
    ASSERT_TRUE(group.propose("").get().done());  // the snapshot has begun now
  }
  // After these commands, the applier is idle. Only the end of a snapshot can wake it up.
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(node(1).group().propose("").get().done());
  }
  both_wait.set_value();
  third_begun.get_future().wait();
  EXPECT_TRUE(node(1).group().propose("").get().done());
  answered.set_value();
  for (auto& each : taken) {
    EXPECT_TRUE(each.get().done());
  }
}

// ---- Events and metrics

TEST_F(ApiTest, AnExceptionInACallbackCausesAnEvent) {
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  std::promise<std::string> told;
  options.on_event = [&](const NodeEvent& event) {
    if (event.kind == NodeEvent::Kind::kNote && event.text.starts_with("a callback")) {
      told.set_value(event.text);
    }
  };
  auto opened = open(options);
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  node(1).group().propose("1", [](const Outcome&) { throw std::runtime_error("oh"); });
  EXPECT_THAT(told.get_future().get(), HasSubstr("a callback threw: oh"));
  nodes_.clear();
}

TEST_F(ApiTest, EventsAndMetricsReportTheFirstCommand) {
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  std::mutex mutex;
  std::vector<NodeEvent> events;
  options.on_event = [&](const NodeEvent& event) {
    const std::scoped_lock hold{mutex};
    events.push_back(event);
  };
  auto opened = open(options);
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  add(1);
  const std::string metrics = node(1).metrics().get().value();
  EXPECT_THAT(metrics, HasSubstr("quorate_group_is_leader{node=\"1\",group=\"1\"} 1\n"));
  EXPECT_THAT(metrics,
              HasSubstr(R"(quorate_requests_total{node="1",kind="command",outcome="done"} 1)"));
  EXPECT_THAT(metrics, HasSubstr("quorate_elections_won_total{node=\"1\"} 1\n"));
  EXPECT_THAT(metrics, HasSubstr(R"(quorate_apply_duration_seconds_bucket{node="1",le="5e-05"})"));
  for (const char* const each :
       {R"(quorate_request_duration_seconds_bucket{node="1",kind="command",le="+Inf"} )",
        R"(quorate_wal_fsync_duration_seconds_count{node="1"} )",
        R"(quorate_apply_duration_seconds_count{node="1"} )"}) {
    const auto sample = metrics.find(each);
    ASSERT_NE(sample, std::string::npos) << each;
    EXPECT_GT(std::stoi(metrics.substr(sample + std::string_view{each}.size())), 0) << each;
  }
  stop(1);
  const auto led = std::ranges::find_if(events, [](const NodeEvent& event) {
    return event.kind == NodeEvent::Kind::kLeader && event.node == NodeId{1} &&
           event.group == kFirstGroup;
  });
  ASSERT_NE(led, events.end());
  EXPECT_EQ(led->text, "n1 leads in term 1");
}

}  // namespace
}  // namespace quorate
