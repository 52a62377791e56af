#include "runtime/driver/read_requests.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class ReadRequestsTest : public DriverFixture {
 protected:
  ReadRequests reads_{context_, turn_, groups_, gate_, retries_};
  Replica& follower_ = add_follower(kOne);
};

TEST_F(ReadRequestsTest, ARefusalBetweenTurnsWaitsForTheNextTurn) {
  turn_.is_running = false;
  workers_.backlog = context_.limits.max_requests;
  ReadTask read{kOne, ReadKind::kLocal, RequestRoute::kThisMember, without_machine(record()),
                kNever};
  reads_.on_read(read);
  EXPECT_THAT(outcomes_, IsEmpty());
  take_posted<CallFunction>().function();
  EXPECT_THAT(outcomes_, ElementsAre(IsRefused(Refusal::kBusy)));
}

}  // namespace
}  // namespace quorate::driver_test
