#include "server/services/services.h"

#include <chrono>

#include "server/calls/service_fixture_test.h"
#include "server/proto/lease.pb.h"

namespace quorate::server {
namespace {

class LeaseServiceTest : public ServiceTest {
 protected:
  LeaseServiceTest() {
    add_lease_service(router, context, cache);
    backend.tell(
        [this](const kv::AppliedBatch& batch) { cache.applied(batch, backend.store().auth()); });
    backend.peers().handle<LeaseRequest>(
        [](NodeId, const LeaseRequest&, const auto& respond) { respond(LeaseTtl{60, 50}); });
  }
  // Attaches the key k to lease 7, and logs in ann with the token t. Her role permits nothing yet.
  void attach_key_and_log_in() {
    propose(kv::LeaseGrantRequest{7, 60});
    kv::PutRequest put{"k", "v"};
    put.lease = 7;
    propose(put);
    propose(kv::UserAddRequest{"ann", "", true});
    propose(kv::RoleAddRequest{"role"});
    propose(kv::UserGrantRoleRequest{"ann", "role"});
    enable_auth();
    let_in("ann", "t");
  }
  void permit(kv::PermissionKind kind) {
    propose(kv::RoleGrantPermissionRequest{"role", true, kind, "k", ""});
    let_in("ann", "t");
  }
  auto keep_alive(const std::string& token) {
    pb::LeaseKeepAliveRequest request;
    request.set_id(7);
    return call<pb::LeaseKeepAliveResponse>("/etcdserverpb.Lease/LeaseKeepAlive", request, token);
  }
  // Makes a call for a user who is deleted just before the store is read.
  template <class Response, class Request>
  rpc::Status ask_when_gone(const char* path, const Request& request) {
    propose(kv::UserAddRequest{"ann", "", true});
    let_in("ann", "t");
    backend.before_looking([this] {
      propose(kv::UserDeleteRequest{"ann"});
      let_in("ann", "");
    });
    return call<Response>(path, request, "t").status;
  }

  RenewalCache cache;
};

TEST_F(LeaseServiceTest, ADeletedUserCannotReadLeases) {
  enable_auth();
  pb::LeaseTimeToLiveRequest of_one;
  of_one.set_id(7);
  EXPECT_EQ(ask_when_gone<pb::LeaseLeasesResponse>("/etcdserverpb.Lease/LeaseLeases",
                                                   pb::LeaseLeasesRequest{}),
            status_of(fault::kInvalidToken));
  EXPECT_EQ(
      ask_when_gone<pb::LeaseTimeToLiveResponse>("/etcdserverpb.Lease/LeaseTimeToLive", of_one),
      status_of(fault::kInvalidToken));
}

TEST_F(LeaseServiceTest, IfAnonymousCallsArePermittedKeepalivesNeedNoToken) {
  context.settings.anonymous_member_list_and_keepalive = true;
  attach_key_and_log_in();
  pb::LeaseKeepAliveRequest request;
  request.set_id(7);
  for (const char* token : {"", "ended"}) {
    TestCall call{token};
    router.find("/etcdserverpb.Lease/LeaseKeepAlive")
        ->begin(call)
        ->on_message(rpc::encode(request).text());
    EXPECT_EQ(call.sent().size(), 1U);
    EXPECT_FALSE(call.is_finished());
  }
}

// The lease could expire while the call waits for the store.
TEST_F(LeaseServiceTest, ALeaseIsRenewedWithoutWaitingForTheStore) {
  propose(kv::PutRequest{"k", "v"});
  backend.occupy_applier();
  const auto renewed = keep_alive("").response;
  EXPECT_EQ(renewed.ttl(), 50);
  EXPECT_EQ(renewed.header().revision(), 2);
}

TEST_F(LeaseServiceTest, KeepalivesContinueAfterTheTokenHasExpiredUntilTheUserIsDeleted) {
  enable_auth();
  propose(kv::UserAddRequest{"ann", "", true});
  let_in("ann", "t");
  TestCall call{"t"};
  const auto stream = router.find("/etcdserverpb.Lease/LeaseKeepAlive")->begin(call);
  pb::LeaseKeepAliveRequest request;
  request.set_id(7);
  stream->on_message(request.SerializeAsString());
  now += std::chrono::hours{1};
  stream->on_message(request.SerializeAsString());
  EXPECT_EQ(call.sent().size(), 2U);
  EXPECT_FALSE(call.is_finished());
  propose(kv::UserDeleteRequest{"ann"});
  let_in("ann", "");
  stream->on_message(request.SerializeAsString());
  EXPECT_EQ(call.sent().size(), 2U);
  EXPECT_EQ(call.answered<pb::LeaseKeepAliveResponse>().status,
            status_of(kv::StoreRefusal::kAuthOldRevision));
}

// Consecutive ids would be unsafe: after a restore from a backup, clients may still use ids that
// the old cluster has granted since the backup.
TEST_F(LeaseServiceTest, AGrantWithoutAnIdGetsARandomId) {
  std::vector<std::uint64_t> draws{21, 15, 14, 1};  // used from the last to the first
  context.random = [&draws] {
    const std::uint64_t drawn = draws.back();
    draws.pop_back();
    return drawn;
  };
  pb::LeaseGrantRequest request;
  for (const std::int64_t id : {7, 10}) {
    const auto granted = call<pb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", request);
    EXPECT_EQ(granted.response.id(), id) << granted.status.message;
  }
}

TEST_F(LeaseServiceTest, TheShortestTtlIsLongerThanAnElection) {
  using std::chrono::milliseconds;
  EXPECT_EQ(shortest_lease(milliseconds{250}), 2);
  EXPECT_EQ(shortest_lease(milliseconds{1000}), 2);
  EXPECT_EQ(shortest_lease(milliseconds{1500}), 3);
  context.settings.election_timeout = milliseconds{4000};
  pb::LeaseGrantRequest request;
  for (const std::int64_t ttl : {1, 6, 7}) {
    request.set_ttl(ttl);
    const auto granted = call<pb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", request);
    EXPECT_EQ(granted.response.ttl(), std::max<std::int64_t>(ttl, 6));
  }
}

TEST_F(LeaseServiceTest, RenewingALeaseNeedsWritePermissionForItsKeys) {
  attach_key_and_log_in();
  EXPECT_EQ(keep_alive("").status, status_of(kv::StoreRefusal::kUserEmpty));
  EXPECT_EQ(keep_alive("forged").status, status_of(fault::kInvalidToken));
  permit(kv::PermissionKind::kRead);
  EXPECT_EQ(keep_alive("t").status, status_of(kv::StoreRefusal::kPermissionDenied));
  permit(kv::PermissionKind::kWrite);
  EXPECT_EQ(keep_alive("t").response.ttl(), 50);
}

TEST_F(LeaseServiceTest, ARestartedMemberAppliesItsLogBeforeItTrustsAKeepalive) {
  backend.start_without_leader();
  backend.before_looking([this] {
    enable_auth();
    backend.recover();
  });
  EXPECT_EQ(keep_alive("").status, status_of(kv::StoreRefusal::kUserEmpty));
}

TEST_F(LeaseServiceTest, ListingLeasesNeedsReadPermissionForTheirKeys) {
  attach_key_and_log_in();
  const auto list = [this] {
    return call<pb::LeaseLeasesResponse>("/etcdserverpb.Lease/LeaseLeases",
                                         pb::LeaseLeasesRequest{}, "t");
  };
  EXPECT_EQ(list().status, status_of(kv::StoreRefusal::kPermissionDenied));
  permit(kv::PermissionKind::kRead);
  EXPECT_EQ(list().response.leases_size(), 1);
}

TEST_F(LeaseServiceTest, TheListContainsIdsOfEveryLength) {
  const std::vector<std::int64_t> ids{INT64_MIN, -1, 1, 128, INT64_MAX};
  for (const std::int64_t id : ids) {
    propose(kv::LeaseGrantRequest{id, 60});
  }
  const auto answer =
      call<pb::LeaseLeasesResponse>("/etcdserverpb.Lease/LeaseLeases", pb::LeaseLeasesRequest{});
  EXPECT_EQ(answer.response.header().revision(), 1);
  EXPECT_TRUE(std::ranges::equal(answer.response.leases(), ids, {}, &pb::LeaseStatus::id));
}

TEST_F(LeaseServiceTest, APermittedUserRenewsWithoutTheApplierUntilTheRulesChange) {
  attach_key_and_log_in();
  permit(kv::PermissionKind::kWrite);
  int renewals = 0;
  backend.peers().handle<LeaseRequest>(
      [&](NodeId, const LeaseRequest&, const auto&) { ++renewals; });
  TestCall call{"t"};
  const auto renewals_after = [&](std::int64_t id) {
    const auto stream = router.find("/etcdserverpb.Lease/LeaseKeepAlive")->begin(call);
    pb::LeaseKeepAliveRequest request;
    request.set_id(id);
    stream->on_message(request.SerializeAsString());
    return renewals;
  };
  EXPECT_EQ(renewals_after(7), 1);
  EXPECT_EQ(renewals_after(7), 2);
  backend.occupy_applier();
  EXPECT_EQ(renewals_after(7), 3);
  EXPECT_EQ(renewals_after(8), 3);
  change_rules();
  EXPECT_EQ(renewals_after(7), 3);
}

TEST_F(LeaseServiceTest, AForeignKeyEndsThePermissionToRenewALease) {
  attach_key_and_log_in();
  permit(kv::PermissionKind::kWrite);
  ASSERT_EQ(keep_alive("t").response.ttl(), 50);
  backend.occupy_applier();
  propose(kv::PutRequest{.key = "k", .value = "again", .lease = 7});
  EXPECT_EQ(keep_alive("t").response.ttl(), 50);
  propose(kv::PutRequest{.key = "foreign", .value = "v", .lease = 7});
  EXPECT_EQ(keep_alive("t").response.ttl(), 0);
}

using LeaseListTest = ServiceTest;

TEST_F(LeaseListTest, LargeListsWaitForTheirPermitsWhileTheApplierContinues) {
  RenewalCache cache;
  add_lease_service(router, context, cache);
  const auto memory = std::make_shared<rpc::MessageMemory>(
      rpc::MessageLimits{.ordinary_bytes = 100, .large_memory = 200});
  for (std::int64_t id = 1; id <= 20; ++id) {
    propose(kv::LeaseGrantRequest{id, 60});
  }
  TestCall first{"", memory};
  TestCall second{"", memory};
  for (TestCall* each : {&first, &second}) {
    each->read_slowly();
    router.find("/etcdserverpb.Lease/LeaseLeases")->begin(*each)->on_message("");
  }
  EXPECT_FALSE(second.is_finished());
  propose(kv::LeaseGrantRequest{21, 60});
  first.read_all();
  EXPECT_EQ(first.answered<pb::LeaseLeasesResponse>().response.leases_size(), 20);
  EXPECT_EQ(second.answered<pb::LeaseLeasesResponse>().response.leases_size(), 21);
}

}  // namespace
}  // namespace quorate::server
