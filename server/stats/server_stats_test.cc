#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/api/request_description.h"
#include "server/calls/service_fixture_test.h"
#include "server/proto/kv.pb.h"
#include "server/stats/server_stats.h"
#include "server/store/command_codec.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::ElementsAre;

TEST(ServerStats, SlowOperationsAreReportedWithTheirRequests) {
  std::vector<SlowOperation> reported;
  SlowLimits limits;
  limits.report = [&](const SlowOperation& slow) { reported.push_back(slow); };
  ServerStats stats{limits};
  stats.served(milliseconds{100}, "", [] { return std::string{"not asked for"}; });
  stats.served(milliseconds{101}, "read-only range ", [] { return std::string{"key:\"a\""}; });
  stats.synced(seconds{2}, 4096, [] { return std::string{"key:\"b\""}; });
  ASSERT_EQ(reported.size(), 2U);
  EXPECT_EQ(reported[0].text, "apply request took too long");
  EXPECT_EQ(reported[0].request, "key:\"a\"");
  EXPECT_EQ(reported[1].text, "slow fdatasync");
  EXPECT_EQ(reported[1].prefix, "4096 bytes of the log");
  EXPECT_EQ(reported[1].request, "key:\"b\"");
  EXPECT_EQ(stats.values().slow_requests, 1U);
  EXPECT_EQ(stats.values().syncs.count(), 1U);
  EXPECT_EQ(stats.values().logged_bytes, 4096U);
}

TEST(ServerStats, AHeartbeatIsLateIfItsDelayExceedsTheLimit) {
  SlowLimits limits;
  limits.heartbeat = milliseconds{50};
  ServerStats stats{limits};
  stats.heartbeat_delayed(milliseconds{50});
  EXPECT_EQ(stats.values().late_heartbeats, 0U);
  stats.heartbeat_delayed(milliseconds{51});
  EXPECT_EQ(stats.values().late_heartbeats, 1U);
}

TEST(ServerStats, APeerIsShownOnceItIsKnownToBeAMember) {
  ServerStats stats;
  const NodeId old{1};
  const NodeId added{2};
  stats.reached(added, true);
  stats.set_members({old});  // this member does not know the new member yet
  EXPECT_TRUE(stats.values().peers.empty());
  stats.set_members({old, added});
  EXPECT_TRUE(stats.values().peers[added].reached);
}

TEST(ApplyTimes, OnlyTheSlowCommandOfABatchIsReported) {
  std::vector<std::string> reported;
  SlowLimits limits;
  limits.report = [&](const SlowOperation& slow) { reported.push_back(slow.request); };
  ServerStats stats{limits};
  SteppedEnv env;
  ApplyTimes times{env, stats};
  const std::string quick = kv::encode({{}, kv::PutRequest{"quick", "v"}});
  const std::string slow = kv::encode({{}, kv::DeleteRangeRequest{"slow", "slox"}});
  times.begins(quick);
  times.begins(slow);
  env.pass(seconds{1});
  times.begins(quick);
  times.begins({});
  env.pass(milliseconds{3});
  times.applied();
  EXPECT_THAT(reported, ElementsAre("delete_range:<key:\"slow\" range_end:\"slox\" >"));
  EXPECT_EQ(stats.values().writes.sum(), milliseconds{3});
}

TEST(Describe, ContainsKeysAndSizesButNoPasswords) {
  kv::TxnRequest txn;
  txn.success.assign(7, {kv::PutRequest{"k\n", std::string_view{"value"}, 9}});
  EXPECT_EQ(describe(kv::StoreCommand{{}, txn}), R"(txn:<operations:7 key:"k\x0a" value_size:5 >)");
  EXPECT_EQ(describe(kv::StoreCommand{{}, kv::UserAddRequest{"u", "hash"}}), "auth_user_add:<>");
}

}  // namespace
}  // namespace quorate::server
