// Tests that the outcome of a proposal is never a guess (rule 10).
#include "runtime/common/pending_proposals.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace quorate {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

Entry entry(std::uint64_t index, std::uint64_t term) {
  return {Term{term}, Index{index}, EntryKind::kCommand, {}};
}

LogPosition at(std::uint64_t index, std::uint64_t term) { return {Index{index}, Term{term}}; }

class PendingProposalsTest : public testing::Test {
 protected:
  // Adds a batch with one proposal for each deadline.
  void wait(LogPosition first, const std::vector<Instant>& deadlines) {
    const auto record = [this](const Outcome& outcome) { heard_.push_back(describe(outcome)); };
    CommandBatch batch;
    for (const Instant deadline : deadlines) {
      batch.add({}, {record, {}, deadline});
    }
    batch.set_position(first);
    proposals_.wait(std::move(batch));
  }
  void wait(LogPosition position, Instant deadline = kNever) {
    wait(position, std::vector{deadline});
  }
  void apply(const std::vector<Entry>& entries) {
    due_.clear();
    proposals_.take_applied(entries, due_);
  }
  // Returns the indexes of the proposals that are done.
  std::vector<std::uint64_t> done() {
    std::vector<std::uint64_t> indexes;
    for (const CommandBatch& due : due_) {
      for (std::size_t place = 0; place < due.size(); ++place) {
        indexes.push_back(due.position().index.value() + place);
      }
    }
    return indexes;
  }

  PendingProposals proposals_;
  std::vector<CommandBatch> due_;
  std::vector<std::string> heard_;
};

TEST_F(PendingProposalsTest, AProposalIsDoneWithItsEntry) {
  wait(at(5, 2));
  wait(at(7, 2));
  apply({entry(4, 1), entry(5, 2), entry(6, 2), entry(7, 2)});
  EXPECT_THAT(done(), ElementsAre(5, 7));
  EXPECT_TRUE(proposals_.empty());
  EXPECT_THAT(heard_, IsEmpty());
}

TEST_F(PendingProposalsTest, AProposalFailsIfAnEntryOfAnotherTermIsAppliedAtItsIndex) {
  wait(at(5, 2));
  apply({entry(5, 3)});
  EXPECT_THAT(done(), IsEmpty());
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("superseded at 5/2")));
}

// After the first two proposals, the log was truncated. Then this node became leader again, and
// used index 5 for another proposal.
TEST_F(PendingProposalsTest, TheTermDecidesBetweenTwoProposalsAtOneIndex) {
  wait(at(5, 2));
  wait(at(6, 2));
  wait(at(5, 4));
  apply({entry(5, 4)});
  EXPECT_THAT(done(), ElementsAre(5));
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("superseded at 5/2")));
  EXPECT_EQ(proposals_.size(), 1U);
  apply({entry(6, 4)});
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("superseded at 5/2"), HasSubstr("superseded at 6/2")));
}

TEST_F(PendingProposalsTest, ANewLeaderCutsABatch) {
  wait(at(5, 2), std::vector(4, kNever));
  apply({entry(5, 2)});
  EXPECT_THAT(done(), ElementsAre(5));
  apply({entry(6, 2), entry(7, 3)});
  EXPECT_THAT(done(), ElementsAre(6));
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("superseded at 7/2")));
  proposals_.on_snapshot(Index{8});
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("superseded at 7/2"), HasSubstr("unknown at 8/2")));
  EXPECT_TRUE(proposals_.empty());
}

TEST_F(PendingProposalsTest, BatchesOfTwoTermsCanOverlap) {
  wait(at(5, 2), std::vector(4, kNever));
  wait(at(6, 4), std::vector(2, kNever));
  apply({entry(5, 2), entry(6, 4)});
  EXPECT_THAT(done(), ElementsAre(5, 6));
  apply({entry(7, 4), entry(8, 4)});
  EXPECT_THAT(done(), ElementsAre(7));
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("superseded at 6/2"), HasSubstr("superseded at 7/2"),
                                  HasSubstr("superseded at 8/2")));
  EXPECT_TRUE(proposals_.empty());
}

TEST_F(PendingProposalsTest, EachProposalOfABatchHasItsOwnDeadline) {
  wait(at(5, 2), {instant(100), instant(300), instant(100), instant(200)});
  proposals_.expire(instant(100), Index{5}, false);
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("unknown at 7/2")));
  EXPECT_EQ(proposals_.deadline(), instant(200));
  apply({entry(5, 2), entry(6, 2), entry(7, 2), entry(8, 2)});
  due_.at(0).end(done_at({}));
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("unknown at 7/2"), "done at 5/2", "done at 6/2",
                                  "done at 8/2"));
}

TEST_F(PendingProposalsTest, AMembershipChangeIsDueAfterTheCommandsBeforeItsEnd) {
  const Configuration joint{{NodeId{4}}, {NodeId{1}}, {}, {}};
  wait(at(5, 2));
  wait(at(6, 2));
  wait(at(8, 2));
  apply({{Term{2}, Index{5}, EntryKind::kConfiguration, joint.encode()},
         entry(6, 2),
         {Term{2}, Index{7}, EntryKind::kConfiguration, joint.final_form().encode()},
         entry(8, 2)});
  EXPECT_THAT(done(), ElementsAre(6, 7, 8));
}

// The caller may stop the old members when the change is done.
TEST_F(PendingProposalsTest, AMembershipChangeIsDoneWhenTheOldVotersAreNoLongerNeeded) {
  const auto configuration = [](std::uint64_t index, Configuration of) {
    return Entry{Term{2}, Index{index}, EntryKind::kConfiguration, of.encode()};
  };
  const Configuration joint{{NodeId{4}}, {NodeId{1}}, {}, {}};
  wait(at(5, 2), instant(100));
  apply({configuration(5, joint), entry(6, 2)});
  EXPECT_THAT(done(), IsEmpty());
  EXPECT_EQ(proposals_.deadline(), instant(100));
  apply({entry(7, 2), configuration(8, joint.final_form())});
  EXPECT_THAT(done(), ElementsAre(8));
  EXPECT_TRUE(proposals_.empty());

  // Another leader has ended the change, and this node does not receive the final configuration.
  wait(at(9, 2), instant(100));
  apply({configuration(9, joint)});
  proposals_.on_removed();
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("done at 9/2")));

  heard_.clear();
  wait(at(9, 2), instant(100));
  apply({configuration(9, joint)});
  proposals_.expire(instant(100), Index{}, false);
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("unknown at 9/2 (the change has begun")));
  EXPECT_TRUE(proposals_.empty());

  heard_.clear();
  wait(at(9, 2), instant(100));
  apply({configuration(9, joint)});
  proposals_.expire(instant(100), Index{10}, true);
  EXPECT_THAT(heard_, IsEmpty()) << "its end waits for the machine";
  EXPECT_EQ(proposals_.deadline(), kNever);
  apply({configuration(10, joint.final_form())});
  EXPECT_THAT(done(), ElementsAre(10));
}

TEST_F(PendingProposalsTest, TheOutcomeIsUnknownIfASnapshotCoversTheIndex) {
  wait(at(5, 2));
  wait(at(9, 2));
  proposals_.on_snapshot(Index{8});
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("unknown at 5/2 (a snapshot covers the entry)")));
  EXPECT_EQ(proposals_.size(), 1U);
}

TEST_F(PendingProposalsTest, TheOutcomeIsUnknownAfterTheDeadline) {
  wait(at(5, 2), instant(100));
  wait(at(6, 2), instant(200));
  EXPECT_EQ(proposals_.deadline(), instant(100));
  proposals_.expire(instant(150), Index{}, false);
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("unknown at 5/2")));
  EXPECT_EQ(proposals_.deadline(), instant(200));
}

// The proposal for entry 6 was made first, but had to wait for a leader before it was appended.
TEST_F(PendingProposalsTest, ALaterEntryMayHaveAnEarlierDeadline) {
  wait(at(5, 2), instant(200));
  wait(at(6, 2), instant(100));
  EXPECT_EQ(proposals_.deadline(), instant(100));
  proposals_.expire(instant(100), Index{}, false);
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("unknown at 6/2")));
  EXPECT_EQ(proposals_.deadline(), instant(200));
}

// A committed proposal only waits for the state machine, which may be slow.
TEST_F(PendingProposalsTest, ACommittedProposalHasNoDeadline) {
  const Instant soon{std::chrono::seconds{1}};
  for (std::uint64_t i = 5; i <= 8; ++i) {
    wait(at(i, 2), soon);
  }
  proposals_.expire(soon, Index{6}, false);
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("7/2"), HasSubstr("8/2")));
  EXPECT_EQ(proposals_.deadline(), kNever);
  wait(at(7, 3), soon);
  EXPECT_EQ(proposals_.deadline(), soon);
  apply({entry(5, 2), entry(6, 2)});
  EXPECT_THAT(done(), ElementsAre(5, 6));
  EXPECT_EQ(proposals_.deadline(), soon);
}

TEST_F(PendingProposalsTest, AllProposalsEndWhenTheNodeStops) {
  wait(at(5, 2));
  wait(at(6, 2));
  proposals_.abandon("the node was stopped");
  EXPECT_THAT(heard_, ElementsAre(HasSubstr("unknown"), HasSubstr("the node was stopped")));
  EXPECT_EQ(proposals_.deadline(), kNever);
}

}  // namespace
}  // namespace quorate
