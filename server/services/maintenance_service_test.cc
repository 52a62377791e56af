#include "server/services/services.h"

#include "server/calls/service_fixture_test.h"
#include "server/cluster/member_attributes.h"
#include "server/proto/cluster.pb.h"
#include "server/proto/kv.pb.h"
#include "server/proto/maintenance.pb.h"
#include "tests/support/immediate_env.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

class MaintenanceServiceTest : public ServiceTest {
 protected:
  MaintenanceServiceTest() {
    add_maintenance_service(router, context, worker, defragmenter, catch_up);
    add_cluster_service(router, context);
    add_kv_service(router, context, long_reads);
  }
  rpc::Status put(const std::string& key) {
    pb::PutRequest request;
    request.set_key(key);
    return call<pb::PutResponse>("/etcdserverpb.KV/Put", request).status;
  }
  auto status(const std::string& token = {}) {
    return call<pb::StatusResponse>("/etcdserverpb.Maintenance/Status", pb::StatusRequest{}, token);
  }
  auto alarms() {
    return call<pb::AlarmResponse>("/etcdserverpb.Maintenance/Alarm", pb::AlarmRequest{}).response;
  }

  ImmediateEnv env;
  env::Worker worker{env};
  Defragmenter defragmenter{env, backend};
  SteppedEnv clock;
  env::Executor loop{clock, "loop"};
  CatchUpWait catch_up{loop, backend};
};

TEST_F(MaintenanceServiceTest, StatusContainsTheLeaderAndTheErrors) {
  const auto ask = [&] {
    return call<pb::StatusResponse>("/etcdserverpb.Maintenance/Status", pb::StatusRequest{})
        .response;
  };
  EXPECT_EQ(ask().leader(), 7U);
  EXPECT_EQ(ask().version(), "3.5.21");
  EXPECT_EQ(ask().errors_size(), 0);
  backend.fail_with(fault::kNoLeader);
  ASSERT_EQ(ask().errors_size(), 1);
  EXPECT_EQ(ask().errors(0), "etcdserver: no leader");
}

TEST_F(MaintenanceServiceTest, AWriteThatTheQuotaRefusesRaisesTheAlarmOnce) {
  propose(kv::QuotaRequest{1});
  EXPECT_EQ(put("key"), status_of(kv::StoreRefusal::kNoSpace));
  ASSERT_EQ(alarms().alarms_size(), 1);
  EXPECT_EQ(alarms().alarms(0).memberid(), 7U);
  EXPECT_EQ(alarms().alarms(0).alarm(), pb::NOSPACE);
  propose(kv::QuotaRequest{0});
  EXPECT_EQ(put("key"), status_of(kv::StoreRefusal::kNoSpace)) << "until it is taken back";
  pb::AlarmRequest back;
  back.set_action(pb::AlarmRequest::DEACTIVATE);
  back.set_memberid(7);
  back.set_alarm(pb::NOSPACE);
  EXPECT_TRUE(call<pb::AlarmResponse>("/etcdserverpb.Maintenance/Alarm", back).status.ok());
  EXPECT_TRUE(put("key").ok());
}

TEST_F(MaintenanceServiceTest, ADeactivatedAlarmIsNotRaisedByEarlierRefusals) {
  const kv::Alarm full{7, kv::AlarmKind::kNoSpace};
  propose(kv::AlarmRequest{true, full});
  backend.before_looking([&] { propose(kv::AlarmRequest{false, full}); });
  EXPECT_EQ(put("key"), status_of(kv::StoreRefusal::kNoSpace));
  EXPECT_EQ(alarms().alarms_size(), 0);
}

TEST_F(MaintenanceServiceTest, DefragmentationDeletesAllCompactedData) {
  constexpr int kPuts = 10'000;
  for (int i = 0; i < kPuts; ++i) {
    ASSERT_TRUE(put("key").ok());
  }
  propose(kv::CompactRequest{kPuts});
  const kv::Keyspace& keys = backend.store().keys();
  EXPECT_LT(keys.cleaned().main, kPuts);
  EXPECT_TRUE(
      call<pb::DefragmentResponse>("/etcdserverpb.Maintenance/Defragment", pb::DefragmentRequest{})
          .status.ok());
  EXPECT_EQ(backend.snapshots(), 1) << "the one before holds what was removed";
  EXPECT_EQ(keys.cleaned().main, kPuts);
  EXPECT_EQ(keys.tally().cleaned, kPuts - 2U) << "all but the newest then and the one since";
}

TEST_F(MaintenanceServiceTest, RunningDefragmentationsAreCounted) {
  int under_way = 0;
  backend.before_looking([&] { under_way = defragmenter.running(); });
  defragmenter.run([](const rpc::Status& status) { EXPECT_TRUE(status.ok()); });
  EXPECT_EQ(under_way, 1);
  EXPECT_EQ(defragmenter.running(), 0);
}

TEST_F(MaintenanceServiceTest, LeadershipMovesOnlyToAVoter) {
  pb::MoveLeaderRequest request;
  request.set_targetid(1);
  const auto move = [&] {
    return call<pb::MoveLeaderResponse>("/etcdserverpb.Maintenance/MoveLeader", request).status;
  };
  EXPECT_EQ(move(), status_of(fault::kBadTransferee));
  backend.fail_with(fault::kNoLeader);
  EXPECT_EQ(move(), status_of(fault::kNotLeader));
}

TEST_F(MaintenanceServiceTest, ATransferToAMemberThatHangsTimesOut) {
  backend.configuration().voters.emplace_back(1);
  pb::MoveLeaderRequest request;
  request.set_targetid(1);
  const auto move = [&] {
    return call<pb::MoveLeaderResponse>("/etcdserverpb.Maintenance/MoveLeader", request).status;
  };
  EXPECT_TRUE(move().ok());
  backend.hang_next_leader();
  EXPECT_EQ(move(), (rpc::Status{rpc::Code::kUnavailable,
                                 "etcdserver: request timed out, leader transfer took too long: "
                                 "the target does not answer"}));
}

TEST_F(MaintenanceServiceTest, NoHashIsComputedForAClientThatHasLeft) {
  EXPECT_FALSE(is_answered_though_gone("/etcdserverpb.Maintenance/Hash", pb::HashRequest{}));
  EXPECT_FALSE(is_answered_though_gone("/etcdserverpb.Maintenance/HashKV", pb::HashKVRequest{}));
}

TEST_F(MaintenanceServiceTest, AHashDependsOnlyOnItsRevision) {
  EXPECT_TRUE(put("a").ok());
  const auto hash = [&](std::int64_t revision) {
    pb::HashKVRequest request;
    request.set_revision(revision);
    return call<pb::HashKVResponse>("/etcdserverpb.Maintenance/HashKV", request);
  };
  const auto first = hash(0).response.hash();
  EXPECT_TRUE(put("b").ok());
  EXPECT_EQ(hash(2).response.hash(), first);
  EXPECT_NE(hash(3).response.hash(), first);
  EXPECT_EQ(hash(9).status, status_of(kv::StoreRefusal::kFutureRevision));
}

TEST_F(MaintenanceServiceTest, AHashIsCancelledWhenTheMemberStops) {
  EXPECT_TRUE(put("a").ok());
  worker.end_actor();
  const auto status_of_hash = [&](const std::string& method, const auto& request) {
    return call<pb::HashKVResponse>("/etcdserverpb.Maintenance/" + method, request).status;
  };
  EXPECT_EQ(status_of_hash("HashKV", pb::HashKVRequest{}), status_of(fault::kStopped));
  EXPECT_EQ(status_of_hash("Hash", pb::HashRequest{}), status_of(fault::kStopped));
}

TEST_F(MaintenanceServiceTest, AMemberIsListedWithItsAttributes) {
  const auto list = [&] {
    return call<pb::MemberListResponse>("/etcdserverpb.Cluster/MemberList", pb::MemberListRequest{})
        .response;
  };
  ASSERT_EQ(list().members_size(), 1);
  EXPECT_EQ(list().members(0).name(), "");
  const std::string fact = attributes_fact(NodeId{7});
  const std::string value = encode(MemberAttributes{"n", {"http://c"}});
  propose(kv::FactRequest{fact, value});
  EXPECT_EQ(list().members(0).name(), "n");
  EXPECT_EQ(list().members(0).clienturls(0), "http://c");
}

TEST_F(MaintenanceServiceTest, AfterTheStartStatusSaysThatTheLogIsNotAppliedYet) {
  backend.start_without_leader();
  ASSERT_EQ(status().response.errors_size(), 1);
  EXPECT_TRUE(status().response.errors(0).starts_with("this member has not applied its log yet"));
}

TEST_F(MaintenanceServiceTest, AfterTheStartStatusReadsTheStoreOnlyAfterTheWait) {
  backend.start_without_leader();
  backend.before_looking([this] {  // runs during the read that waits for the log
    backend.before_looking([this] { backend.recover(); });
  });
  EXPECT_EQ(status().response.errors_size(), 0);
}

TEST_F(MaintenanceServiceTest, WithoutALeaderCallsWaitForTheLogOnlyOnce) {
  backend.start_without_leader();
  backend.occupy_applier();
  int answers = 0;
  const auto ask_after = [&](Duration time) {
    clock.pass(time);
    clock.turn();
    catch_up.then([&answers] { ++answers; });
    return answers;
  };
  EXPECT_EQ(ask_after(Duration{0}), 0);
  EXPECT_EQ(ask_after(CatchUpWait::kLimit / 2), 0);
  EXPECT_EQ(ask_after(CatchUpWait::kLimit * 3 / 4), 3);
}

TEST_F(MaintenanceServiceTest, StatusNeedsALoginButNoRole) {
  propose(kv::UserAddRequest{"ann", "", true});
  enable_auth();
  let_in("ann", "t");
  EXPECT_EQ(status().status, status_of(kv::StoreRefusal::kUserEmpty));
  EXPECT_TRUE(status("t").status.ok());
}

TEST_F(MaintenanceServiceTest, StatusContainsTheStorageVersionTheQuotaAndTheDowngrade) {
  EXPECT_TRUE(status().response.has_downgradeinfo());
  propose(kv::ClusterVersionRequest{3, 7, kv::kCommandVersion});
  propose(kv::QuotaRequest{1000});
  propose(kv::FactRequest{"downgrade", "3.6"});
  const pb::StatusResponse response = status().response;
  EXPECT_EQ(response.storageversion(), "3.7.0");
  EXPECT_EQ(response.dbsizequota(), 1000);
  EXPECT_TRUE(response.downgradeinfo().enabled());
  EXPECT_EQ(response.downgradeinfo().targetversion(), "3.6.0");
}

TEST_F(MaintenanceServiceTest, AnEmptyStoreHasASizeAndAHash) {
  EXPECT_NE(status().response.dbsize(), 0);
  const auto hashed =
      call<pb::HashKVResponse>("/etcdserverpb.Maintenance/HashKV", pb::HashKVRequest{});
  EXPECT_NE(hashed.response.hash(), 0U);
}

}  // namespace
}  // namespace quorate::server
