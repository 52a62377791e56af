#include "runtime/driver/request_gate.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using RequestGateTest = DriverFixture;

TEST_F(RequestGateTest, AFullDiskRefusesOnlyWritesAndAStopRefusesEverything) {
  add_follower(kOne);
  EXPECT_FALSE(gate_.write_rejection_for(kOne));
  state_.set_disk({DiskStatus::DiskState::kFull, "no space"});
  EXPECT_FALSE(gate_.rejection_for(kOne));
  EXPECT_THAT(gate_.write_rejection_for(kOne).value(), IsRefused(Refusal::kBusy));
  state_.request_stop(kNever, [] {});
  EXPECT_THAT(gate_.rejection_for(kOne).value(), IsRefused(Refusal::kShutDown));
}

TEST_F(RequestGateTest, AFencedGroupIsNotReadyAndAnUnknownGroupIsInvalid) {
  FenceReplica fence{kOne, Repairs::RequiredSnapshot{}, {}};
  repairs_.on_fence_replica(fence);
  EXPECT_THAT(gate_.rejection_for(kOne).value(), IsRefused(Refusal::kNotReady));
  EXPECT_THAT(gate_.rejection_for(kTwo).value(), IsRefused(Refusal::kInvalid));
}

}  // namespace
}  // namespace quorate::driver_test
