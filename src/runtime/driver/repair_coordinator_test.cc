#include "runtime/driver/repair_coordinator.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class RepairCoordinatorTest : public DriverFixture {
 protected:
  static constexpr LogPosition kLost{Index{4}, Term{1}};

  void fence() {
    FenceReplica task{kOne,
                      std::vector<wal::LostEntry>{{kOne, kLost, EntryKind::kCommand}},
                      {Term{1}, {{Index{}, three_voters()}}, {}}};
    repairs_.on_fence_replica(task);
  }
};

TEST_F(RepairCoordinatorTest, AFencedGroupFetchesItsEntryWritesItAndRestarts) {
  fence();
  repairs_.work();
  EXPECT_THAT(repairs_.why_not_running(kOne).value(), HasSubstr("corrupt"));
  EXPECT_EQ(network_.last<LostEntryRequest>().position, kLost);

  EntryFound found{kOne, {kLost.term, kLost.index, EntryKind::kCommand, {}}};
  repairs_.on_entry_found(found);
  repairs_.work();
  EXPECT_THAT(turn_.repairs, SizeIs(1));
  EXPECT_THAT(turn_.reader, IsEmpty());

  RepairCompleted completed{kOne, {Repairs::LogChange::RepairKind::kRewritten, kLost.index}, true};
  repairs_.on_repair_completed(completed);
  repairs_.work();
  EXPECT_TRUE(std::holds_alternative<RestartReplica>(turn_.reader.at(0).what));
  EXPECT_EQ(repairs_.why_not_running(kOne), "group 1 is starting");
  repairs_.on_replica_started(kOne);
  EXPECT_EQ(repairs_.why_not_running(kOne), std::nullopt);
}

TEST_F(RepairCoordinatorTest, AStoppedNodeRequestsNothing) {
  fence();
  state_.set_stopped();
  EXPECT_EQ(repairs_.work(), kNever);
  EXPECT_THAT(network_.sent, IsEmpty());
}

TEST_F(RepairCoordinatorTest, ANodeWithoutTheGroupDoesNotClaimToLackAnEntry) {
  AnswerMissingEntry task{kOther, {}, {kOne, kLost, EntryMissing::Why::kLacking}};
  repairs_.on_answer_missing_entry(task);
  EXPECT_EQ(network_.last<EntryMissing>().why, EntryMissing::Why::kNotNow);
  add_follower(kOne);
  repairs_.on_answer_missing_entry(task);
  EXPECT_EQ(network_.last<EntryMissing>().why, EntryMissing::Why::kLacking);
}

TEST_F(RepairCoordinatorTest, AWitnessDoesNotReadEntriesForOtherNodes) {
  context_.is_witness = true;
  LostEntryRequest request{kOne, kLost};
  repairs_.on_lost_entry_request(kOther, request);
  EXPECT_THAT(workers_.reader, IsEmpty());
  EXPECT_EQ(take_posted<AnswerMissingEntry>().to, kOther);
}

}  // namespace
}  // namespace quorate::driver_test
