// Runs a whole Raft driver. The tests play the other members.
#include "runtime/driver/command_router.h"

#include <map>

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using namespace std::chrono_literals;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;
using ::testing::StartsWith;

// This node follows kOther in term 1. Each letter is a command.
class CommandRouterTest : public DriverFixture {
 protected:
  void SetUp() override {
    driver_.emplace(context_, 0);
    inbox_.post(AddReplica{make_replica(kOne)});
    driver_->work();
    hear_leader(kOther, 1);
  }
  // Checks that a stop answers all commands, and that their bytes are not counted any more.
  void TearDown() override {
    inbox_.post(DiskStatus{DiskStatus::DiskState::kBroken, "the test has ended"});
    driver_->work();
    EXPECT_EQ(answers_.size(), proposed_);
    EXPECT_EQ(driver_->command_bytes(), 0U);
  }

  // Proposes a batch.
  void propose(std::string_view letters, RequestRoute route = RequestRoute::kThroughLeader) {
    for (const char letter : letters) {
      const auto record = [this, letter](const Outcome& outcome) {
        EXPECT_TRUE(answers_.emplace(letter, describe(outcome)).second);
      };
      ASSERT_TRUE(post_command({&letter, 1}, record, route));
      ++proposed_;
    }
    driver_->work();
  }
  void hear(NodeId from, std::uint64_t term, MessageBody body) {
    FrameBodyBuilder frame;
    frame.add(kOne, {from, kMe, Term{term}, std::move(body)});
    receive(from, FrameBody{frame.take()}.joined());
  }
  void hear_leader(NodeId leader, std::uint64_t term) { hear(leader, term, Heartbeat{}); }
  void receive(NodeId from, const Bytes& body) {
    driver_->received(from, body);
    driver_->work();
  }
  void persist() {
    for (const wal::GroupWrite& write : std::exchange(workers_.writes, {})) {
      inbox_.post(CoreEvent{kOne, Persisted{write.number}});
    }
  }
  void pass(Duration time) {
    env_.pass(time);
    driver_->work();
  }

  // Returns the batches that were forwarded since the last call, such as `n2 t1 abc`.
  std::vector<std::string> forwarded() {
    std::vector<std::string> batches;
    for (const FakePeers::Frame& frame : std::exchange(network_.sent, {})) {
      if (const auto* message = std::get_if<ForwardedCommands>(&frame.message)) {
        EXPECT_EQ(frame.channel, Channel::kLog);
        std::string letters;
        for (const Bytes& command : message->commands) {
          letters += command.text();
        }
        numbers_[{frame.to, letters}] = message->number;
        batches.push_back("n" + std::to_string(frame.to.value()) + " t" +
                          std::to_string(message->term.value()) + " " + letters);
      }
    }
    return batches;
  }
  // Responds to a batch that forwarded() has returned.
  void respond(NodeId leader, const std::string& letters, Outcome outcome) {
    receive(leader, encode(PeerResponse{numbers_.at({leader, letters}), std::move(outcome)}));
  }
  void pass_back(NodeId leader, const std::string& letters) {
    respond(leader, letters, refused(Refusal::kNotLeader, {}));
  }
  static Outcome appended(std::uint64_t index, char count) {
    return done_at({Index{index}, Term{1}}, std::string(1, count));
  }

  std::map<char, std::string> answers_;
  std::size_t proposed_ = 0;
  std::map<std::pair<NodeId, std::string>, std::uint64_t> numbers_;
  std::optional<RaftDriver> driver_;
};

TEST_F(CommandRouterTest, AFollowerForwardsBatchesWithoutWaitingForResponses) {
  propose("ab");
  propose("c");
  EXPECT_THAT(forwarded(), ElementsAre("n2 t1 ab", "n2 t1 c"));
  EXPECT_EQ(driver_->command_bytes(), 3U);
  respond(kOther, "ab", appended(1, 2));
  EXPECT_EQ(driver_->command_bytes(), 1U);
  EXPECT_EQ(driver_->find(kOne)->waiting(), 2U);
  EXPECT_THAT(answers_, IsEmpty());
}

TEST_F(CommandRouterTest, ASilentLeaderLeavesRoomForTheCommandsToAnother) {
  context_.limits.max_command_bytes = 2;
  SetUp();
  propose("ab");
  propose("c");
  EXPECT_THAT(forwarded(), ElementsAre("n2 t1 ab"));
  pass(1s);
  hear_leader(kAnother, 2);
  EXPECT_THAT(forwarded(), ElementsAre("n3 t2 c"));
}

TEST_F(CommandRouterTest, AStopIsNamedAsTheReasonForAnUnknownOutcome) {
  propose("a");
  inbox_.post(StopDriver{[] {}});
  driver_->work();
  EXPECT_THAT(answers_, ElementsAre(Pair('a', ::testing::HasSubstr("the node was stopped"))));
}

TEST_F(CommandRouterTest, ACommandForThisMemberIsNotForwarded) {
  propose("a", RequestRoute::kThisMember);
  EXPECT_THAT(answers_, ElementsAre(Pair('a', "refused: not leader, n2 leads")));
  EXPECT_THAT(forwarded(), IsEmpty());
}

TEST_F(CommandRouterTest, TheCommandsThatAFullLogHasCutOffAreRefused) {
  propose("abc");
  forwarded();
  respond(kOther, "abc", appended(1, 2));
  EXPECT_THAT(answers_, ElementsAre(Pair('c', StartsWith("refused: busy"))));
}

TEST_F(CommandRouterTest, AnInvalidResponseLeavesTheOutcomeUnknown) {
  propose("a");
  forwarded();
  respond(kOther, "a", appended(1, 2));
  EXPECT_THAT(answers_, ElementsAre(Pair('a', StartsWith("unknown"))));
}

TEST_F(CommandRouterTest, ABatchThatMayHaveBeenAppendedIsNotSentAgain) {
  propose("a");
  forwarded();
  driver_->on_messages_lost(kOther);
  hear_leader(kAnother, 2);
  pass(100ms);
  EXPECT_THAT(answers_, ElementsAre(Pair('a', StartsWith("unknown"))));
  EXPECT_THAT(forwarded(), IsEmpty());
}

// A leader that stops may never respond to the later batches.
TEST_F(CommandRouterTest, ARefusalTakesTheLaterBatchesBackTooAndAllWaitForTheNextLeader) {
  propose("a");
  propose("b");
  forwarded();
  pass_back(kOther, "a");
  propose("c");
  pass(100ms);
  EXPECT_THAT(forwarded(), IsEmpty());
  driver_->on_messages_lost(kOther);
  hear_leader(kAnother, 2);
  EXPECT_THAT(forwarded(), ElementsAre("n3 t2 a", "n3 t2 bc"));
  pass_back(kOther, "b");
  EXPECT_THAT(forwarded(), IsEmpty());
  EXPECT_THAT(answers_, IsEmpty());
}

TEST_F(CommandRouterTest, NewCommandsWaitForTheResponsesOfAnOldLeaderThatIsAlive) {
  propose("a");
  propose("b");
  forwarded();
  hear_leader(kAnother, 2);
  propose("c");
  propose("d", RequestRoute::kThisMember);
  pass_back(kOther, "b");
  EXPECT_THAT(forwarded(), IsEmpty());
  pass_back(kOther, "a");
  EXPECT_THAT(forwarded(), ElementsAre("n3 t2 a", "n3 t2 b", "n3 t2 c"));
  EXPECT_THAT(answers_, ElementsAre(Pair('d', "refused: not leader, n3 leads")));
}

TEST_F(CommandRouterTest, ANewLeaderWaitsOnlyBrieflyForTheOldOneWhoseRefusalIsThenFinal) {
  propose("a");
  forwarded();
  hear_leader(kAnother, 2);
  env_.pass(Options{}.election_timeout);
  hear_leader(kAnother, 2);
  propose("b");
  EXPECT_THAT(forwarded(), ElementsAre("n3 t2 b"));
  pass_back(kOther, "a");
  EXPECT_THAT(forwarded(), IsEmpty());
  EXPECT_THAT(answers_, ElementsAre(Pair('a', StartsWith("refused: not leader"))));
}

TEST_F(CommandRouterTest, AFailoverEndsTheCommandsOfTheSilentLeader) {
  pass(Options{}.election_timeout - 1ms);
  propose("a");
  forwarded();
  env_.pass(1ms);
  hear_leader(kAnother, 2);
  propose("b");
  EXPECT_THAT(forwarded(), ElementsAre("n3 t2 b"));
  EXPECT_THAT(answers_, ElementsAre(Pair('a', StartsWith("unknown"))));
}

TEST_F(CommandRouterTest, TheLeaderIsToldOfCommandsThatWaitUnlessTheyAreLost) {
  // Lets the leader send heartbeats for 100 ms, and returns the reported delay, or 0.
  const auto reported = [this] {
    network_.sent.clear();
    for (int i = 0; i < 4; ++i) {
      hear_leader(kOther, 1);
      pass(std::chrono::milliseconds{25});
    }
    for (const FakePeers::Frame& frame : network_.sent) {
      if (const auto* report = std::get_if<DelayedCommands>(&frame.message)) {
        EXPECT_EQ(frame.channel, Channel::kControl);
        return report->delay;
      }
    }
    return Duration{0};
  };
  hear_leader(kOther, 1);
  propose("a");
  EXPECT_EQ(reported(), std::chrono::milliseconds{100});
  driver_->on_messages_lost(kOther);
  EXPECT_EQ(reported(), Duration{0});
  // With TLS, a link that loses large packets cannot even complete the handshake.
  network_.is_log_connected = false;
  propose("b");
  EXPECT_EQ(reported(), std::chrono::milliseconds{100});
}

TEST_F(CommandRouterTest, AMemberThatCampaignsDoesNotBeginTheWaitForTheOldLeaderAnew) {
  persist();  // a member whose disk hangs does not campaign
  propose("a");
  pass(3 * Options{}.election_timeout);
  ASSERT_EQ(driver_->find(kOne)->leader(), kNoNode);
  propose("b");
  hear_leader(kAnother, 2);
  EXPECT_THAT(forwarded(), ElementsAre("n2 t1 a", "n3 t2 b"));
}

TEST_F(CommandRouterTest, ALostConnectionEndsTheWaitForTheOldLeader) {
  propose("a");
  hear_leader(kAnother, 2);
  propose("b");
  driver_->on_messages_lost(kOther);
  driver_->work();
  EXPECT_THAT(forwarded(), ElementsAre("n2 t1 a", "n3 t2 b"));
}

TEST_F(CommandRouterTest, NoCommandOvertakesOneThatTheConnectionCouldNotTake) {
  network_.is_connected = false;
  propose("a");
  network_.is_connected = true;
  propose("b");
  pass(25ms);
  EXPECT_THAT(forwarded(), ElementsAre("n2 t1 ab"));
}

TEST_F(CommandRouterTest, EachForwardedCommandTimesOutAtItsOwnDeadline) {
  network_.is_connected = false;
  propose("a");
  env_.pass(10ms);
  propose("b");
  network_.is_connected = true;
  pass(25ms);
  ASSERT_THAT(forwarded(), ElementsAre("n2 t1 ab"));
  pass(5s - 35ms);
  EXPECT_THAT(answers_, ElementsAre(Pair('a', StartsWith("unknown"))));
  pass(10ms);
  EXPECT_THAT(answers_, Contains(Pair('b', StartsWith("unknown"))));
}

TEST_F(CommandRouterTest, TheNumberOfCommandsThatWaitForALeaderIsLimited) {
  context_.limits.max_requests = 2;
  SetUp();
  network_.is_connected = false;
  propose("a");
  propose("bc");
  EXPECT_THAT(answers_, ElementsAre(Pair('c', StartsWith("refused: busy"))));
  network_.is_connected = true;
  pass(25ms);
  EXPECT_THAT(forwarded(), ElementsAre("n2 t1 ab"));
}

TEST_F(CommandRouterTest, AFollowerPassesForwardedCommandsBack) {
  receive(kAnother, encode(ForwardedCommands{42, kOne, Term{1}, false, 0, {Bytes{}}}));
  EXPECT_EQ(network_.last<PeerResponse>().number, 42U);
  EXPECT_THAT(network_.last<PeerResponse>().outcome, IsRefused(Refusal::kNotLeader));
}

// The server gives up the order, so that its clients get neither new errors nor delays.
class UnorderedCommandsTest : public CommandRouterTest {
 protected:
  UnorderedCommandsTest() { context_.keeps_command_order = false; }
};

TEST_F(UnorderedCommandsTest, NoCommandWaitsForTheOldLeaderAndRefusedOnesAreSentAgain) {
  propose("a");
  hear_leader(kAnother, 2);
  propose("b");
  EXPECT_THAT(forwarded(), ElementsAre("n2 t1 a", "n3 t2 b"));
  pass_back(kOther, "a");
  EXPECT_THAT(forwarded(), ElementsAre("n3 t2 a"));
}

TEST_F(UnorderedCommandsTest, ARefusalConcernsOnlyItsOwnBatchWhichReturnsToTheSameLeader) {
  propose("a");
  propose("b");
  forwarded();
  respond(kOther, "a", refused(Refusal::kTransferring, {}));
  EXPECT_THAT(forwarded(), IsEmpty());
  pass(25ms);
  EXPECT_THAT(forwarded(), ElementsAre("n2 t1 a"));
}

// This node leads in term 2.
class LeadingRouterTest : public CommandRouterTest {
 protected:
  void SetUp() override {
    CommandRouterTest::SetUp();
    hear(kOther, 1, TimeoutNow{});
    persist();
    hear(kOther, 2, VoteAnswer{true});
    ASSERT_EQ(status().role, Role::kLeader);
  }
  [[nodiscard]] BasicStatus status() const { return driver_->find(kOne)->raft().basic_status(); }
  void receive_commands(std::uint64_t term, std::size_t count) {
    network_.sent.clear();
    receive(kOther,
            encode(ForwardedCommands{42, kOne, Term{term}, false, 0, std::vector<Bytes>(count)}));
  }
  [[nodiscard]] std::vector<std::string> responses() const {
    std::vector<std::string> texts;
    for (const FakePeers::Frame& frame : network_.sent) {
      if (const auto* response = std::get_if<PeerResponse>(&frame.message)) {
        texts.push_back(describe(response->outcome));
      }
    }
    return texts;
  }
  void begin_transfer() {
    inbox_.post(TransferLeadershipTask{kOne, kAnother, [](auto) {}});
  }
};

TEST_F(LeadingRouterTest, ALeaderRespondsInTheTurnInWhichItAppends) {
  receive_commands(2, 3);
  EXPECT_THAT(responses(), ElementsAre("done at 2/2"));
  EXPECT_EQ(status().last.index, Index{4});
}

TEST_F(LeadingRouterTest, ALeaderIgnoresTheDelayOfCommandsThatHaveArrived) {
  receive_commands(2, 1);
  const auto requests_test = [this](std::uint64_t number) {
    network_.sent.clear();
    persist();
    hear(kAnother, 2, AppendAccepted{status().last.index, Round{1}});
    for (Duration delay = 100ms; delay < 1s; delay += 100ms) {
      env_.pass(100ms);
      hear(kAnother, 2, HeartbeatAnswer{Round{1}});
      receive(kOther, encode(DelayedCommands{kOne, number, delay}));
    }
    return std::ranges::any_of(network_.sent, [](const FakePeers::Frame& frame) {
      const auto* sent = std::get_if<GroupMessage>(&frame.message);
      return sent != nullptr && std::holds_alternative<SpeedTest>(sent->message.body);
    });
  };
  EXPECT_FALSE(requests_test(42));
  EXPECT_TRUE(requests_test(43));
}

TEST_F(LeadingRouterTest, ALeaderRefusesCommandsThatWereSentInAnEarlierTerm) {
  receive_commands(1, 1);
  EXPECT_THAT(responses(), ElementsAre(StartsWith("refused: not leader")));
}

TEST_F(LeadingRouterTest, ATransferDoesNotOvertakeEarlierCommands) {
  ASSERT_TRUE(post_command("a", record(), RequestRoute::kThisMember));
  begin_transfer();
  propose("b", RequestRoute::kThisMember);
  EXPECT_EQ(driver_->find(kOne)->waiting(), 1U);
  EXPECT_THAT(answers_, ElementsAre(Pair('b', StartsWith("refused")))) << "nor the other way round";
}

// The commands are then safe from a crash of this leader.
TEST_F(LeadingRouterTest, ALeaderPassesCommandsWithoutAnOrderBackAtOnce) {
  begin_transfer();
  driver_->work();
  receive(kOther, encode(ForwardedCommands{42, kOne, Term{2}, false, 0, {Bytes{}}, false}));
  EXPECT_THAT(network_.last<PeerResponse>().outcome, IsRefused(Refusal::kTransferring));
}

TEST_F(LeadingRouterTest, ALeaderHoldsCommandsBackUntilItsTransferHasFailed) {
  begin_transfer();
  driver_->work();
  receive_commands(2, 1);
  propose("a");
  EXPECT_THAT(responses(), IsEmpty());
  env_.pass(Options{}.transfer_timeout);
  hear(kOther, 2, HeartbeatAnswer{Round{1}});
  EXPECT_THAT(responses(), ElementsAre("done at 2/2"));
  EXPECT_EQ(status().last.index, Index{3});
}

TEST_F(LeadingRouterTest, ALeaderPassesCommandsBackWhenItsTransferHasSucceeded) {
  begin_transfer();
  driver_->work();
  receive_commands(2, 1);
  propose("a");
  hear_leader(kAnother, 3);
  EXPECT_THAT(responses(), ElementsAre(StartsWith("refused: not leader")));
  EXPECT_THAT(forwarded(), ElementsAre("n3 t3 a"));
}

}  // namespace
}  // namespace quorate::driver_test
