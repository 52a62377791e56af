#include "server/maintenance/compaction.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/auth/credentials.h"
#include "server/calls/service_fixture_test.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr Instant kStart = instant(1);

TEST(AutoCompactionSchedule, ByNumberOnlyTheNewestRevisionsAreKept) {
  AutoCompactionSchedule schedule{{Duration{0}, 100}};
  EXPECT_EQ(schedule.next(kStart), kStart + minutes{5});
  EXPECT_EQ(schedule.add_revision(kStart, 100), std::nullopt);
  EXPECT_EQ(schedule.add_revision(kStart, 130), 30);
  EXPECT_EQ(schedule.add_revision(kStart, 130), 30) << "it was not done";
  schedule.done(kStart, 30);
  EXPECT_EQ(schedule.add_revision(kStart, 130), std::nullopt);
  EXPECT_EQ(schedule.add_revision(kStart, 131), 31);
}

TEST(AutoCompactionSchedule, ByTimeAllRevisionsOfThePeriodAreKept) {
  AutoCompactionSchedule schedule{{minutes{10}, 0}};
  EXPECT_EQ(schedule.next(kStart), kStart + minutes{1});
  for (int minute = 0; minute < 10; ++minute) {
    EXPECT_EQ(schedule.add_revision(kStart + minutes{minute}, 100 + minute), std::nullopt)
        << minute;
  }
  EXPECT_EQ(schedule.add_revision(kStart + minutes{10}, 110), 100);
  schedule.done(kStart + minutes{10}, 100);
  for (int minute = 11; minute < 20; ++minute) {
    EXPECT_EQ(schedule.add_revision(kStart + minutes{minute}, 100 + minute), std::nullopt)
        << "once a period";
  }
  EXPECT_EQ(schedule.add_revision(kStart + minutes{20}, 120), 110);
}

TEST(AutoCompactionSchedule, ALongPeriodIsCompactedEveryHour) {
  AutoCompactionSchedule schedule{{hours{10}, 0}};
  EXPECT_EQ(schedule.next(kStart), kStart + minutes{6});
  Instant now = kStart;
  std::int64_t revision = 0;
  for (; now < kStart + hours{10}; now += minutes{6}) {
    EXPECT_EQ(schedule.add_revision(now, ++revision), std::nullopt);
  }
  EXPECT_EQ(schedule.add_revision(now, ++revision), 1);
  schedule.done(now, 1);
  EXPECT_EQ(schedule.add_revision(now + minutes{54}, ++revision), std::nullopt);
  EXPECT_EQ(schedule.add_revision(now + hours{1}, ++revision), 11)
      << "what was current ten hours ago";
}

TEST(AutoCompactionSchedule, WithoutARetentionNothingIsCompacted) {
  AutoCompactionSchedule schedule{{}};
  EXPECT_EQ(schedule.next(kStart), kNever);
}

class AutoCompactorTest : public ServiceTest {
 protected:
  void propose(kv::Request request) {
    backend.propose({server_caller(), std::move(request)},
                    [](const rpc::Status& status, const kv::StoreOutcome& /*outcome*/) {
                      EXPECT_TRUE(status.ok());
                    });
  }
  void write(int times) {
    for (int i = 0; i < times; ++i) {
      kv::PutRequest put;
      put.key = "key";
      propose(std::move(put));
    }
  }
  [[nodiscard]] std::int64_t compacted() { return backend.store().keys().compacted(); }
  void look() {
    env.pass(minutes{5});
    env.turn();
  }

  SteppedEnv env;
  env::Executor loop{env, "loop"};
  AutoCompactor compactor{loop, backend, {Duration{0}, 3}};
};

TEST_F(AutoCompactorTest, TheLeaderCompacts) {
  write(9);
  env.turn();
  EXPECT_EQ(compacted(), kv::kNeverCompacted) << "its time has not come";
  look();
  EXPECT_EQ(compacted(), 7);
  look();
  EXPECT_EQ(compacted(), 7);
  write(1);
  look();
  EXPECT_EQ(compacted(), 8);
}

TEST_F(AutoCompactorTest, AFollowerDoesNotCompact) {
  env.turn();
  write(9);
  backend.fail_with(fault::kNoLeader);
  look();
  EXPECT_EQ(compacted(), kv::kNeverCompacted);
  backend.recover();
  look();
  EXPECT_EQ(compacted(), 7);
}

TEST_F(AutoCompactorTest, ARevisionThatAClientHasCompactedIsNotCompactedAgain) {
  env.turn();
  write(9);
  propose(kv::CompactRequest{8});
  const int before = backend.proposals();
  look();
  look();
  EXPECT_EQ(backend.proposals(), before + 1);
  EXPECT_EQ(compacted(), 8);
}

class CompactionCleanerTest : public ServiceTest {
 protected:
  // Compacts more data than the applied commands can delete.
  void leave_much_behind() {
    for (int i = 0; i < 2000; ++i) {
      propose(kv::PutRequest{"key", "value"});
    }
    propose(kv::CompactRequest{backend.store().keys().revision()});
    EXPECT_TRUE(is_left());
  }
  [[nodiscard]] bool is_left() { return !backend.store().keys().is_clean(); }
  // Runs the actor when its alarm is due.
  void turn() {
    env.pass(env.alarm() - env.now());
    env.turn();
  }

  SteppedEnv env;
  env::Executor loop{env, "loop"};
  CompactionCleaner sweeper{loop, backend};
};

TEST_F(CompactionCleanerTest, CompactedDataIsDeletedWithoutFurtherCommands) {
  env.turn();
  leave_much_behind();
  const int before = backend.proposals();
  int turns = 0;
  while (is_left() && turns < 20) {
    turn();
    ++turns;
  }
  EXPECT_FALSE(is_left());
  EXPECT_GT(turns, 2) << "a little at a time";
  EXPECT_EQ(backend.proposals(), before);
}

TEST_F(CompactionCleanerTest, ItContinuesAfterTheStoreWasBusy) {
  env.turn();
  leave_much_behind();
  backend.be_busy();
  turn();
  EXPECT_TRUE(is_left());
  backend.recover();
  for (int turns = 0; is_left() && turns < 20; ++turns) {
    turn();
  }
  EXPECT_FALSE(is_left());
}

}  // namespace
}  // namespace quorate::server
