#include "server/maintenance/space_monitor.h"

#include "server/calls/service_fixture_test.h"
#include "server/monitoring/console.h"
#include "tests/support/immediate_env.h"
#include "tests/support/stepped_env.h"
#include "wire/encoder.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kMegabyte = 1'000'000;

class SpaceTest : public ServiceTest {
 protected:
  SpaceTest() { add_prefix_usage(router, context, worker); }

  // Runs a check each second, on a disk that gives the store this limit.
  void check(std::uint64_t limit, int seconds = 3) {
    for (int second = 0; second < seconds; ++second) {
      backend.raft_status([&](const Result<Status>& status) {
        loop.post([=, this] { monitor.check({2 * limit - used() + 50, 50}, *status); });
      });
      env.turn();
      env.turn();
      env.pass(std::chrono::seconds{1});
    }
  }
  // Adds members 8 and 9. Each reports its entry of `limits`, or does not answer if this is 0.
  void add_other_members(std::vector<NodeId>& role) {
    role.insert(role.end(), {NodeId{8}, NodeId{9}});
    backend.others().handle_kind(
        kSpaceLimitRequest, [this](NodeId member, const auto&, const auto& done) {
          const std::uint64_t limit = limits.at(member.value());
          Outcome outcome = done_at({});
          wire::append(outcome.result, true, limit, true, index_shares.at(member.value()));
          done(limit > 0 ? outcome : quorate::refused(Refusal::kTimedOut, ""));
        });
  }
  std::uint64_t quota() { return backend.store().settings().quota(); }
  bool put(const std::string& key, std::size_t size) {
    bool is_ok = false;
    backend.propose({{}, kv::PutRequest{key, std::string(size, 'v')}},
                    [&](const rpc::Status& status, const auto&) { is_ok = status.ok(); });
    return is_ok;
  }
  void compact() { propose(kv::CompactRequest{backend.store().keys().revision()}); }
  std::uint64_t used() { return backend.store().bytes(); }
  bool has_alarm() { return backend.store().settings().is_active(kv::AlarmKind::kNoSpace); }
  quoratepb::UsageResponse usage(const std::string& prefix) {
    quoratepb::UsageRequest request;
    request.set_prefix(prefix);
    return call<quoratepb::UsageResponse>("/quoratepb.Console/Usage", request).response;
  }

  std::map<std::uint64_t, std::uint64_t> limits{{8, 1}, {9, 1}};
  std::map<std::uint64_t, std::uint64_t> index_shares{{8, UINT64_MAX}, {9, UINT64_MAX}};
  ImmediateEnv at_once;
  env::Worker worker{at_once};
  Defragmenter defragmenter{at_once, backend};
  SteppedEnv env;
  env::Executor loop{env, "loop"};
  std::vector<bool> memory_warnings;
  SpaceMonitor monitor{loop,
                       backend,
                       defragmenter,
                       {.fixed_quota = {},
                        .index_share = kMegabyte,
                        .on_low_memory = [this](bool is_low, std::uint64_t /*index_bytes*/) {
                          memory_warnings.push_back(is_low);
                        }}};
};

TEST(LogBudget, FitsASmallVolumeAndASmallMemory) {
  constexpr std::uint64_t kMiB = 1U << 20U;
  EXPECT_EQ(log_bytes_for(100 * kMiB, 8192 * kMiB), 32 * kMiB);
  EXPECT_EQ(log_bytes_for(1000 * kMiB, 8192 * kMiB), 64 * kMiB);
  EXPECT_EQ(log_bytes_for(100'000 * kMiB, 512 * kMiB), 128 * kMiB);
  EXPECT_EQ(log_bytes_for(100'000 * kMiB, 65'536 * kMiB), 1024 * kMiB);
}

TEST_F(SpaceTest, AWriterCannotExceedTheLimitBetweenTwoChecks) {
  check(5 * kMegabyte);
  EXPECT_TRUE(put("a", 3 * kMegabyte));
  EXPECT_FALSE(put("b", 3 * kMegabyte));
}

TEST_F(SpaceTest, AMemberWarnsOnceBeforeItsIndexOutgrowsItsShare) {
  put(std::string(kMegabyte / 4 * 3, 'a'), 1);
  check(1000 * kMegabyte);
  EXPECT_TRUE(memory_warnings.empty());
  put(std::string(kMegabyte / 10, 'b'), 1);
  check(1000 * kMegabyte);
  EXPECT_EQ(memory_warnings, std::vector{true});
  EXPECT_TRUE(backend.stats().values().memory_is_low);
}

TEST_F(SpaceTest, AFullIndexStopsPutsBetweenTwoChecksUntilACompaction) {
  // The second check corrects the estimate of the growth.
  for (int checks = 0; checks < 2; ++checks) {
    check(1000 * kMegabyte);
    while (put("a", 1)) {
      ASSERT_LT(backend.store().index_memory(), kMegabyte / 10 * 11);
    }
  }
  EXPECT_GT(backend.store().index_memory(), kMegabyte / 10 * 9);
  check(1000 * kMegabyte, 10);
  EXPECT_TRUE(has_alarm());
  EXPECT_FALSE(put("a", 1));
  EXPECT_TRUE(put("compact_rev_key", 5)) << "Kubernetes must be able to compact";
  compact();
  ASSERT_FALSE(backend.store().clean(SIZE_MAX / 8).value());
  check(1000 * kMegabyte, 3);
  EXPECT_FALSE(has_alarm());
  EXPECT_TRUE(put("a", 1));
}

TEST_F(SpaceTest, LargeValuesAndACompactedHistoryNeverFillTheIndex) {
  for (int round = 0; round < 10; ++round) {
    check(1000 * kMegabyte);
    ASSERT_TRUE(put("large", 5 * kMegabyte));
    for (int i = 0; i < 5000; ++i) {
      ASSERT_TRUE(put("a", 1));
    }
    compact();
    ASSERT_FALSE(backend.store().clean(SIZE_MAX / 8).value());
  }
}

TEST_F(SpaceTest, TheQuotaOfTheIndexFollowsTheMajority) {
  add_other_members(backend.configuration().voters);
  limits = {{8, 1000 * kMegabyte}, {9, 1000 * kMegabyte}};
  put(std::string(2 * kMegabyte, 'a'), 1);
  check(1000 * kMegabyte, 3);
  EXPECT_TRUE(put("b", 1)) << "only this member is too small";
  limits[9] = 0;
  check(1000 * kMegabyte, 20);
  EXPECT_TRUE(put("b", 1)) << "the silent voter may have room";
  index_shares[8] = 0;
  check(1000 * kMegabyte, 3);
  EXPECT_TRUE(has_alarm());
  EXPECT_FALSE(put("b", 1));
}

TEST_F(SpaceTest, ASilentLargeVoterKeepsTheQuotaOfTheIndexRising) {
  add_other_members(backend.configuration().voters);
  limits = {{8, 1000 * kMegabyte}, {9, 1000 * kMegabyte}};
  index_shares = {{8, kMegabyte / 100}, {9, kMegabyte}};
  put(std::string(kMegabyte / 2, 'a'), 1);
  check(1000 * kMegabyte, 3);
  limits[9] = 0;
  for (int round = 0; round < 10; ++round) {
    check(1000 * kMegabyte, 5);
    for (int i = 0; i < 3000; ++i) {
      ASSERT_TRUE(put("a", 1)) << round;
    }
    compact();
    ASSERT_FALSE(backend.store().clean(SIZE_MAX / 8).value());
  }
}

TEST_F(SpaceTest, TheKeyThatAnnouncesCompactionsCannotFillTheIndex) {
  put(std::string(2 * kMegabyte, 'a'), 1);
  check(1000 * kMegabyte, 3);
  for (int puts = 0; put("compact_rev_key", 1); ++puts) {
    ASSERT_LT(puts, 2000);
  }
  compact();
  EXPECT_TRUE(put("compact_rev_key", 1));
}

TEST_F(SpaceTest, SmallChangesOfTheFreeSpaceWriteNothing) {
  check(1000 * kMegabyte);
  check(900 * kMegabyte);
  check(1100 * kMegabyte);
  EXPECT_EQ(backend.proposals(), 2) << "one for each quota";
}

TEST_F(SpaceTest, TheAlarmEndsOnlyWellBelowTheLimit) {
  put("a", 3 * kMegabyte);
  check(2 * kMegabyte);
  EXPECT_TRUE(has_alarm());
  EXPECT_TRUE(put("compact_rev_key", 5)) << "Kubernetes must be able to compact";
  EXPECT_FALSE(put("compact_rev_key", 100));
  check(4 * kMegabyte);
  EXPECT_TRUE(has_alarm());
  check(10 * kMegabyte);
  EXPECT_TRUE(put("b", kMegabyte));
}

TEST_F(SpaceTest, TheAlarmOfAnOperatorRemains) {
  backend.propose({{}, kv::AlarmRequest{true, {7, kv::AlarmKind::kNoSpace}}},
                  [](const auto&, const auto&) {});
  check(1000 * kMegabyte);
  EXPECT_TRUE(has_alarm());
}

TEST_F(SpaceTest, TheQuotaIsTheHighestLimitOfAMajority) {
  put("a", 1);
  add_other_members(backend.configuration().voters);
  limits[9] = 500 * kMegabyte;
  check(1000 * kMegabyte);
  EXPECT_EQ(quota(), 500 * kMegabyte);
  EXPECT_FALSE(has_alarm());
  limits[8] = 2000 * kMegabyte;
  check(1);
  EXPECT_EQ(quota(), 500 * kMegabyte);
  EXPECT_TRUE(put("b", kMegabyte));
  EXPECT_TRUE(backend.stats().values().disk_is_low);
}

TEST_F(SpaceTest, TheLimitsOfLearnersDoNotCount) {
  add_other_members(backend.configuration().learners);
  check(1000 * kMegabyte);
  EXPECT_EQ(quota(), 1000 * kMegabyte);
}

TEST_F(SpaceTest, AJointConfigurationHasTheLowerLimitOfItsMajorities) {
  add_other_members(backend.configuration().old_voters);
  limits = {{8, 500 * kMegabyte}, {9, 600 * kMegabyte}};
  check(1000 * kMegabyte);
  EXPECT_EQ(quota(), 500 * kMegabyte);
}

TEST_F(SpaceTest, ASilentVoterBesideAFullOneStopsNoPuts) {
  put("a", 1);
  add_other_members(backend.configuration().voters);
  limits[9] = 1000 * kMegabyte;
  check(1000 * kMegabyte);
  limits[9] = 0;
  check(1000 * kMegabyte, 20);
  EXPECT_TRUE(put("b", kMegabyte));
}

TEST_F(SpaceTest, TheAlarmOfAFullMajorityEndsOnlyWhenAMajorityReportsRoom) {
  put("a", 1);
  add_other_members(backend.configuration().voters);
  check(1000 * kMegabyte);
  EXPECT_EQ(backend.store().settings().alarms().at(0).member, 8U);
  limits[8] = 0;
  check(1000 * kMegabyte, 20);
  EXPECT_TRUE(has_alarm());
  limits[9] = 1000 * kMegabyte;
  check(1000 * kMegabyte);
  EXPECT_TRUE(put("b", kMegabyte));
}

TEST_F(SpaceTest, ALargeCompactionLeadsToOneRewrite) {
  put("a", 9 * kMegabyte);
  put("a", 1);
  check(1000 * kMegabyte);
  EXPECT_EQ(backend.snapshots(), 0);
  compact();
  const int proposals = backend.proposals();
  check(1000 * kMegabyte, 60);
  EXPECT_EQ(backend.snapshots(), 2);
  EXPECT_EQ(backend.proposals(), proposals + 1);
}

TEST_F(SpaceTest, ALargeStoreIsRewrittenOnlyWhenItIsNotBusy) {
  ReclaimSchedule schedule;
  StoreSizes sizes{8000 * kMegabyte, 0, 0};
  const auto is_due_after_a_minute = [&] {
    now += std::chrono::minutes{1};
    return schedule.begin_if_due(now, sizes, {99'000 * kMegabyte, 0});
  };
  for (int minute = 0; minute < 20; ++minute) {
    sizes.freed += 500 * kMegabyte;
    EXPECT_FALSE(is_due_after_a_minute());
  }
  EXPECT_TRUE(is_due_after_a_minute());
}

TEST_F(SpaceTest, FilesThatDoNotShrinkAreNotRewrittenForever) {
  ReclaimSchedule schedule;
  int rewrites = 0;
  for (int hour = 0; hour < 100; ++hour) {
    now += std::chrono::hours{1};
    rewrites += schedule.begin_if_due(now, {1, 0, 99 * kMegabyte}, {999 * kMegabyte, 0}) ? 1 : 0;
  }
  EXPECT_EQ(rewrites, 10);
}

TEST_F(SpaceTest, TheUsageAddsUpToTheSizeOfTheStore) {
  for (std::size_t step = 1; step < 400; ++step) {
    const std::string key = "/" + std::to_string(step % 3) + "/" + std::to_string(step % 5);
    if (step % 150 == 0) {
      compact();
    } else if (step % 7 == 2) {
      propose(kv::DeleteRangeRequest{key, {}});
    } else {
      put(key, step);
    }
    const auto total = usage("").total();
    ASSERT_EQ(total.live_bytes() + total.history_bytes(), used()) << step;
    ASSERT_EQ(total.keys(), backend.store().keys().live_keys()) << step;
  }
  EXPECT_EQ(usage("").entries_size(), 3);
  EXPECT_EQ(usage("/1/").entries_size(), 5);
}

TEST_F(SpaceTest, TheUsageFindsALargePrefixAmongManySmallOnes) {
  for (int number = 0; number < 10'000; ++number) {
    put(number % 100 == 0 ? "large/" + std::to_string(number) : std::to_string(number), 1);
  }
  const auto response = usage("");
  ASSERT_EQ(response.entries_size(), 100);
  EXPECT_EQ(response.entries(0).name(), "large/");
  EXPECT_EQ(response.entries(0).keys(), 100U);
}

}  // namespace
}  // namespace quorate::server
