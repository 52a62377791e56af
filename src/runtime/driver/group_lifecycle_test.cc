#include "runtime/driver/group_lifecycle.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class GroupLifecycleTest : public DriverFixture {
 protected:
  void create() {
    CreateReplica task{kOne, three_voters(), [] { return make_replica(kOne); }, record()};
    lifecycle_.on_create_replica(task);
  }
  // Requests the removal, after a tombstone with `recorded` was written.
  void remove(bool ends_everywhere, HardState recorded) {
    RemoveGroupTask task{kOne, ends_everywhere, record(), nullptr, recorded};
    lifecycle_.on_remove_group(task);
    run_replicas();
    lifecycle_.drop_removed_replicas();
  }

  GroupLifecycle lifecycle_{context_, turn_, state_, groups_, peers_, repairs_, gate_};
};

TEST_F(GroupLifecycleTest, ANewGroupRunsOnlyWhenItIsDurableAndIsNotCreatedTwice) {
  create();
  create();
  EXPECT_THAT(turn_.writes, SizeIs(1));
  EXPECT_FALSE(groups_.contains(kOne));
  lifecycle_.on_persisted(kOne, {});
  EXPECT_THAT(run_replicas(), ElementsAre(kOne));
  EXPECT_THAT(outcomes_,
              ElementsAre(IsRefused(Refusal::kInvalid), HasStatus(OutcomeStatus::kDone)));
}

TEST_F(GroupLifecycleTest, AGroupIsNotRemovedWhileThisNodeIsAMember) {
  add_follower(kOne);
  remove(false, {Term{1}, kNoNode});
  EXPECT_THAT(outcomes_, ElementsAre(IsRefused(Refusal::kNotReady)));
}

TEST_F(GroupLifecycleTest, ARemovalWaitsForACurrentTombstoneAndThenForTheLog) {
  add_follower(kOne);
  remove(true, {});
  EXPECT_THAT(workers_.snapshotter, SizeIs(1));
  EXPECT_TRUE(groups_.contains(kOne));
  remove(true, {Term{1}, kNoNode});
  EXPECT_FALSE(groups_.contains(kOne));
  EXPECT_TRUE(turn_.writes.back().forget);
  lifecycle_.on_persisted(kOne, WriteNumber{1});
  EXPECT_THAT(turn_.applier, IsEmpty());
  lifecycle_.on_persisted(kOne, {});
  EXPECT_TRUE(std::holds_alternative<RemoveGroupTask>(turn_.applier.at(0).what));
}

}  // namespace
}  // namespace quorate::driver_test
