#include "runtime/replica/replica.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace quorate {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::AllOf;
using testing::ElementsAre;
using testing::Gt;
using testing::IsEmpty;
using testing::Lt;
using testing::SizeIs;
using testing::StartsWith;

constexpr GroupId kFollowed{1};
constexpr NodeId kLeading{1};
constexpr NodeId kFollowing{2};
constexpr Term kTerm{1};

struct StallCounter final : RuntimeObserver {
  void on_state_change(GroupId /*group*/, const BasicStatus& /*at*/,
                       StateChange /*what*/) override {}
  void on_runtime_event(const RuntimeEvent& event) override {
    count += event.kind == NodeEvent::Kind::kStalled ? 1 : 0;
  }
  int count = 0;
};

// Runs one replica. The test plays the roles of all other actors.
class OneMemberTest : public ::testing::Test {
 protected:
  OneMemberTest(NodeId id, InitialState restored)
      : replica_(kFollowed, core(id, std::move(restored)), std::make_shared<FlightRecorder>(),
                 &stalls_) {
    replica_.set_event_queues(turn_.event_queues);
  }

  static Raft core(NodeId id, InitialState restored) {
    Options options;
    options.id = id;
    options.quiesce_after = milliseconds{500};
    return Raft::create(options, std::move(restored), Instant{}).value();
  }
  void turn() {
    turn_.now = now_;
    replica_.turn(turn_);
    turn_.event_queues.clear();
    for (ApplierTask& task : std::exchange(turn_.applier, {})) {
      if (auto* query = std::get_if<RunQuery>(&task.what)) {
        query->callback(done_at({}), nullptr);
      } else if (auto* batch = std::get_if<ApplyBatch>(&task.what)) {
        for (CommandBatch& due : batch->due) {
          due.end(done_at({}));
        }
      }
    }
  }

  Instant now_;
  DriverTurn turn_;
  StallCounter stalls_;
  Replica replica_;
};

// Runs a follower that knows its leader.
class ReplicaTest : public OneMemberTest {
 protected:
  ReplicaTest()
      : OneMemberTest(kFollowing,
                      InitialState::new_group({{kLeading, kFollowing, NodeId{3}}, {}, {}, {}})) {
    hear(Append{});
  }

  void hear(MessageBody received) {
    replica_.add_event(Received{Message{kLeading, kFollowing, kTerm, std::move(received)}});
    turn();
  }
  // Waits for `count` commands that the leader has appended from the index 1 on.
  void await(std::uint64_t term, std::size_t count = 1) {
    const auto record = [this](const Outcome& outcome) { answers_.push_back(describe(outcome)); };
    CommandBatch batch;
    for (std::size_t i = 0; i < count; ++i) {
      batch.add({}, {record, now_, now_ + seconds{5}});
    }
    batch.set_position({Index{1}, Term{term}});
    replica_.await(std::move(batch));
  }

  std::vector<std::string> answers_;
};

TEST_F(ReplicaTest, AMessageIsSentInTheTurnInWhichItsWriteBecomesDurable) {
  std::vector<PeerMessage> received;
  const auto read = [&](NodeId, Channel, FrameBody body) {
    return decode(body.joined(), received).has_value();
  };
  turn_.outbox.flush(read);
  EXPECT_THAT(received, IsEmpty());  // the first answer waits until the term is durable
  ASSERT_THAT(turn_.writes, SizeIs(1));
  replica_.add_event(Received{Message{kLeading, kFollowing, kTerm, Append{}}});
  replica_.add_event(Persisted{turn_.writes[0].number});
  turn();
  turn_.outbox.flush(read);
  EXPECT_THAT(received, SizeIs(2));
}

// Otherwise, a client could be refused although the log of its member names no cause.
TEST_F(ReplicaTest, APauseIsReportedBeforeTheNextTurn) {
  replica_.pause_until_applied(Index{1}, now_);
  EXPECT_EQ(stalls_.count, 1);
}

TEST_F(ReplicaTest, OnlyTheNewestAnswersAreKeptWhileTheDiskHangs) {
  constexpr std::uint64_t kProbes = 5000;
  for (std::uint64_t i = 1; i <= kProbes; ++i) {
    hear(Append{{}, {}, Round{i}, {}});
  }
  ASSERT_THAT(turn_.writes, SizeIs(1));
  replica_.add_event(Persisted{turn_.writes[0].number});
  turn();
  std::vector<PeerMessage> received;
  turn_.outbox.flush(
      [&](NodeId, Channel, FrameBody body) { return decode(body.joined(), received).has_value(); });
  ASSERT_THAT(received, SizeIs(AllOf(Gt(0), Lt(kProbes / 2))));
  EXPECT_EQ(std::get<AppendAccepted>(std::get<GroupMessage>(received.back()).message.body).round,
            Round{kProbes});
}

TEST_F(ReplicaTest, AReadIsRefusedAtItsDeadlineIfItsEntriesDoNotArrive) {
  replica_.add_event(Read{{}, ReadKind::kLinearizable},
                     {[this](const Outcome& outcome, const StateMachine*) {
                        answers_.push_back(describe(outcome));
                      },
                      now_ + seconds{5}});
  turn();
  hear(ReadIndexAnswer{{Options{}.run_id, 1}, Index{7}});
  EXPECT_LE(replica_.wake_at(), now_ + seconds{5});
  now_ += seconds{4};
  turn();
  EXPECT_THAT(answers_, IsEmpty());
  now_ += seconds{1};
  turn();
  EXPECT_THAT(answers_, ElementsAre(StartsWith("refused: ")));
}

// The leader has appended this member's proposal at index 1.
TEST_F(ReplicaTest, AForwardedProposalIsDoneWhenThisMemberAppliesItsEntry) {
  await(1);
  await(7);
  const Entry entry{kTerm, Index{1}, EntryKind::kCommand, Bytes::copy_of("x")};
  hear(Append{{}, Index{1}, {}, {entry}});
  EXPECT_THAT(answers_, IsEmpty()) << "the entry is not durable here";
  replica_.add_event(Persisted{turn_.writes.back().number});
  turn();
  EXPECT_THAT(answers_, ElementsAre(StartsWith("refused: superseded at 1/7"), "done at 1/1"));
  answers_.clear();
  await(1, 2);
  EXPECT_THAT(answers_, ElementsAre(StartsWith("unknown at 1/1"))) << "it was applied before";
  EXPECT_EQ(replica_.waiting(), 1U);
}

TEST_F(ReplicaTest, AForwardedProposalWhoseEntryDoesNotArriveIsUnknownAtItsDeadline) {
  await(1);
  turn();
  EXPECT_LE(replica_.wake_at(), now_ + seconds{5});
  now_ += seconds{5};
  turn();
  EXPECT_THAT(answers_, ElementsAre(StartsWith("unknown at 1/1")));
}

// Runs a leader that is the only voter, with a log from before its restart. A learner that shall
// become a voter has only a few of these entries.
class PromotionTest : public OneMemberTest {
 protected:
  explicit PromotionTest(bool promote = true) : OneMemberTest(kLeading, restored(promote)) {
    now_ += seconds{1};
    turn();
    write();  // the vote for itself
    learner_says(AppendRejected{Index{100}, Index{5}, {{Index{1}, kTerm}}, Round{1}});
    learner_says(AppendAccepted{Index{5}, Round{1}});
  }

  static InitialState restored(bool promote) {
    Members located;
    located.set({kFollowing, {}, promote});
    std::vector<Entry> entries(100);
    for (std::size_t i = 0; i < entries.size(); ++i) {
      entries[i] = {kTerm, Index{i + 1}, EntryKind::kCommand, {}};
    }
    return InitialState::from_entries({kTerm, {}},
                                      {{}, {{kLeading}, {}, {kFollowing}, located.encode()}, {}},
                                      {}, std::move(entries), {})
        .value();
  }
  void write() {
    for (const wal::GroupWrite& task : std::exchange(turn_.writes, {})) {
      replica_.add_event(Persisted{task.number});
    }
    turn();
  }
  void learner_says(MessageBody received) {
    const Term term = replica_.raft().basic_status().term;
    replica_.add_event(Received{Message{kFollowing, kLeading, term, std::move(received)}});
    turn();
  }
  // Commits an entry. Then the learner acknowledges all entries except the last `behind` ones.
  void go_on(std::uint64_t behind) {
    replica_.add_event(Propose{{}, Bytes::copy_of("x")},
                       {[](const Outcome&, StateMachine*) {}, kNever});
    turn();
    write();
    now_ += milliseconds{50};
    learner_says(
        AppendAccepted{Index{replica_.raft().basic_status().committed.value() - behind}, Round{1}});
  }
  // The learner receives the last entry right after the leader has checked its progress. Then the
  // group becomes quiescent.
  void catch_up_and_fall_asleep() {
    write();
    write();
    const Index last = replica_.raft().basic_status().last.index;
    replica_.add_event(Applied{last});
    now_ += seconds{1};
    learner_says(HeartbeatAnswer{Round{1}});
    now_ += milliseconds{1};
    learner_says(AppendAccepted{last, Round{1}});
    ASSERT_TRUE(replica_.raft().basic_status().quiescent);
  }
  [[nodiscard]] bool promoted() const {
    return replica_.raft().configuration().is_voter(kFollowing);
  }
};

TEST_F(PromotionTest, ALearnerThatIsAlwaysALittleBehindBecomesAVoter) {
  write();
  for (int i = 0; i < 5; ++i) {
    go_on(1);
  }
  EXPECT_TRUE(promoted());
}

TEST_F(PromotionTest, ALearnerThatFallsBehindDoesNotBecomeAVoter) {
  write();
  for (std::uint64_t i = 0; i < 200; ++i) {
    go_on(50 + i / 2);
  }
  EXPECT_FALSE(promoted());
}

TEST_F(PromotionTest, ALearnerThatCatchesUpAsItsGroupBecomesQuiescentBecomesAVoter) {
  catch_up_and_fall_asleep();
  ASSERT_LT(replica_.wake_at(), now_ + seconds{1});
  now_ = replica_.wake_at();
  turn();
  EXPECT_TRUE(promoted());
}

class LearnerForGoodTest : public PromotionTest {
 protected:
  LearnerForGoodTest() : PromotionTest(false) {}
};

TEST_F(LearnerForGoodTest, DoesNotKeepItsGroupAwake) {
  catch_up_and_fall_asleep();
  EXPECT_EQ(replica_.wake_at(), kNever);
  EXPECT_FALSE(promoted());
}

TEST_F(PromotionTest, ANewLeaderPromotesNoLearnerBeforeItsFirstCommit) {
  now_ += milliseconds{100};
  turn();
  write();
  now_ += milliseconds{500};
  turn();
  EXPECT_GT(replica_.raft().basic_status().committed, Index{100});
  EXPECT_FALSE(promoted());
}

// ---- EncodedEntries

std::vector<Entry> entries(std::uint64_t first, std::uint64_t term, std::size_t count) {
  std::vector<Entry> made;
  for (std::size_t i = 0; i < count; ++i) {
    made.push_back({Term{term}, Index{first + i}, EntryKind::kCommand, Bytes::copy_of("x")});
  }
  return made;
}

TEST(EncodedEntriesTest, EntriesAreEncodedOnce) {
  EncodedEntries encoded;
  const Bytes made = encoded.encode(entries(5, 2, 3));
  EXPECT_EQ(made, raft::encode(entries(5, 2, 3)));
  EXPECT_EQ(encoded.encode(entries(5, 2, 3)).text().data(), made.text().data());
  EXPECT_EQ(encoded.find(entries(5, 2, 3)).text().data(), made.text().data());
}

TEST(EncodedEntriesTest, OtherEntriesAreNotFound) {
  EncodedEntries encoded;
  encoded.set(entries(5, 2, 3), raft::encode(entries(5, 2, 3)));
  EXPECT_TRUE(encoded.find(entries(5, 3, 3)).empty()) << "of another term";
  EXPECT_TRUE(encoded.find(entries(5, 2, 2)).empty()) << "fewer";
  EXPECT_TRUE(encoded.find(entries(6, 2, 2)).empty()) << "the last of them";
  EXPECT_TRUE(encoded.find({}).empty());
  encoded.clear();
  EXPECT_TRUE(encoded.find(entries(5, 2, 3)).empty());
}

}  // namespace
}  // namespace quorate
