#include "runtime/driver/admin_requests.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class AdminRequestsTest : public DriverFixture {
 protected:
  AdminRequests admin_{context_, turn_, groups_, gate_};
};

TEST_F(AdminRequestsTest, AnInvalidChangeDoesNotReachTheCore) {
  add_follower(kOne);
  ChangeMembershipTask task{kOne, [](const Configuration&) { return invalid("no such member"); },
                            record(), kNever};
  admin_.on_change_membership(task);
  EXPECT_THAT(outcomes_, ElementsAre(IsRefused(Refusal::kNotLeader)))
      << "the configuration of a follower may be outdated";
  EXPECT_THAT(run_replicas(), IsEmpty());
}

TEST_F(AdminRequestsTest, ASnapshotIsRequestedFromTheApplierUnlessTheDiskIsFull) {
  add_follower(kOne);
  RequestSnapshotTask task{kOne, record(), Index{3}};
  state_.set_disk({DiskStatus::DiskState::kFull, "no space"});
  admin_.on_request_snapshot(task);
  EXPECT_THAT(turn_.applier, IsEmpty());
  state_.set_disk({});
  admin_.on_request_snapshot(task);
  EXPECT_EQ(std::get<TakeSnapshot>(turn_.applier.at(0).what).reaching, Index{3});
}

}  // namespace
}  // namespace quorate::driver_test
