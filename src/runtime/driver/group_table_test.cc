#include "runtime/driver/group_table.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

using GroupTableTest = DriverFixture;

TEST_F(GroupTableTest, OnlyScheduledReplicasRunAndEachRunsOnce) {
  add_follower(kOne);
  Replica& second = add_follower(kTwo);
  groups_.schedule(second);
  groups_.add_event(second, WakeUp{});
  EXPECT_THAT(run_replicas(), ElementsAre(kTwo));
  EXPECT_THAT(run_replicas(), IsEmpty());
}

TEST_F(GroupTableTest, ATimerIsRoundedUpAndDoesNotFireEarly) {
  const Instant wanted = add_follower(kOne).wake_at();
  const Instant timer = groups_.next_timer();
  EXPECT_GE(timer, wanted);
  EXPECT_LT(timer, wanted + 5ms);
  EXPECT_EQ(micros(timer) % 5000, 0);
  turn_.now = timer - 1us;
  groups_.run_due_timers();
  EXPECT_THAT(run_replicas(), IsEmpty());
  turn_.now = timer;
  groups_.run_due_timers();
  EXPECT_THAT(run_replicas(), ElementsAre(kOne));
}

TEST_F(GroupTableTest, TheTimerOfARemovedReplicaIsIgnored) {
  add_follower(kOne);
  Replica& second = add_follower(kTwo);
  EXPECT_NE(groups_.remove(kOne), nullptr);
  EXPECT_EQ(groups_.remove(kOne), nullptr);
  EXPECT_THAT(groups_.all(), ElementsAre(&second));
  turn_.now += 60s;
  groups_.run_due_timers();
  EXPECT_THAT(run_replicas(), ElementsAre(kTwo));
}

TEST_F(GroupTableTest, MemoryIsReleasedOnceAfterManyGroupsHaveBecomeIdle) {
  for (std::uint64_t id = 1; id <= 256; ++id) {
    EXPECT_EQ(groups_.release_memory_when_idle(), kNever);
    groups_.add_event(groups_.add(make_replica(GroupId{id})), Stop{});
    run_replicas();
  }
  turn_.now = groups_.release_memory_when_idle();
  EXPECT_THAT(workers_.reader, IsEmpty());
  groups_.release_memory_when_idle();
  groups_.release_memory_when_idle();
  EXPECT_THAT(workers_.reader, SizeIs(1));
}

}  // namespace
}  // namespace quorate::driver_test
