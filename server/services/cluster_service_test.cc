#include "server/services/services.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "runtime/common/members.h"
#include "server/calls/service_fixture_test.h"
#include "server/cluster/member_attributes.h"
#include "server/proto/cluster.pb.h"
#include "server/proto/kv.pb.h"

namespace quorate::server {
namespace {

constexpr const char* kAdd = "/etcdserverpb.Cluster/MemberAdd";
constexpr const char* kRemove = "/etcdserverpb.Cluster/MemberRemove";
constexpr const char* kUpdate = "/etcdserverpb.Cluster/MemberUpdate";
constexpr const char* kPromote = "/etcdserverpb.Cluster/MemberPromote";

class ClusterServiceTest : public ServiceTest {
 protected:
  ClusterServiceTest() {
    add_cluster_service(router, context);
    add_kv_service(router, context, long_reads);
    handle_member_changes(backend.peers(), context);
    Members members;
    members.set({NodeId{7}, {"a", 1}, false});
    backend.configuration().context = members.encode();
    has_started(NodeId{7});
  }
  void has_started(NodeId member) {
    backend.propose(
        {server_caller(), kv::FactRequest{attributes_fact(member), encode({"m", {"http://c"}})}},
        [](const rpc::Status& status, const kv::StoreOutcome&) { EXPECT_TRUE(status.ok()); });
  }
  AnswerOf<pb::MemberAddResponse> add(const std::string& url, bool learner = false) {
    pb::MemberAddRequest request;
    request.add_peerurls(url);
    request.set_islearner(learner);
    return call<pb::MemberAddResponse>(kAdd, request);
  }
};

TEST_F(ClusterServiceTest, AMemberIsAddedAndShownAsAVoter) {
  const auto added = add("http://b:2");
  ASSERT_TRUE(added.status.ok()) << added.status.message;
  EXPECT_EQ(added.response.member().peerurls(0), "http://b:2");
  EXPECT_FALSE(added.response.member().islearner());
  EXPECT_TRUE(added.response.member().name().empty());
  ASSERT_EQ(added.response.members_size(), 2);
  EXPECT_EQ(added.response.header().revision(), 0);
  EXPECT_EQ(backend.configuration().learners.size(), 1U);
}

TEST_F(ClusterServiceTest, ALearnerIsPromotedWhenItHasCaughtUp) {
  const auto added = add("http://b:2", true);
  ASSERT_TRUE(added.status.ok()) << added.status.message;
  EXPECT_TRUE(added.response.member().islearner());
  pb::MemberPromoteRequest request;
  request.set_id(added.response.member().id());
  EXPECT_EQ(call<pb::MemberPromoteResponse>(kPromote, request).status,
            status_of(fault::kLearnerNotReady));
  PeerStatus peer;
  peer.id = NodeId{request.id()};
  peer.match = Index{95};
  backend.see(peer);
  backend.reach(peer.id, Duration::zero());
  const auto promoted = call<pb::MemberPromoteResponse>(kPromote, request);
  ASSERT_TRUE(promoted.status.ok()) << promoted.status.message;
  EXPECT_EQ(backend.configuration().voters.size(), 2U);
}

TEST_F(ClusterServiceTest, AMemberCanBeMovedAndRemoved) {
  const auto added = add("http://b:2", true);
  pb::MemberUpdateRequest moved;
  moved.set_id(added.response.member().id());
  moved.add_peerurls("http://c:3");
  const auto updated = call<pb::MemberUpdateResponse>(kUpdate, moved);
  ASSERT_TRUE(updated.status.ok()) << updated.status.message;
  EXPECT_EQ(backend.configuration().learners.size(), 1U);
  pb::MemberRemoveRequest removed;
  removed.set_id(moved.id());
  const auto gone = call<pb::MemberRemoveResponse>(kRemove, removed);
  ASSERT_TRUE(gone.status.ok()) << gone.status.message;
  EXPECT_EQ(gone.response.members_size(), 1);
  EXPECT_TRUE(backend.configuration().learners.empty());
}

TEST_F(ClusterServiceTest, WithAuthOnlyRootCanChangeMembers) {
  using namespace kv;
  const auto apply = [&](const Request& request) {
    backend.propose({server_caller(), request},
                    [](const rpc::Status& status, const kv::StoreOutcome&) {
                      EXPECT_TRUE(status.ok()) << status.message;
                    });
  };
  apply(UserAddRequest{"root", "x", false});
  apply(RoleAddRequest{"root"});
  apply(UserGrantRoleRequest{"root", "root"});
  apply(AuthEnableRequest{});
  EXPECT_EQ(add("http://b:2").status, status_of(kv::StoreRefusal::kUserEmpty));
}

TEST_F(ClusterServiceTest, ListingMembersNeedsATokenUnlessAnonymousCallsArePermitted) {
  enable_auth();
  let_in(std::string{kv::kRoot}, "t");
  const auto list = [this](const std::string& token) {
    const pb::MemberListRequest request;
    return call<pb::MemberListResponse>("/etcdserverpb.Cluster/MemberList", request, token);
  };
  int refusals = 0;
  context.on_anonymous_refusal = [&refusals] { ++refusals; };
  EXPECT_EQ(list("t").response.members_size(), 1);
  EXPECT_EQ(list("").status, status_of(kv::StoreRefusal::kUserEmpty));
  EXPECT_EQ(list("ended").status, status_of(fault::kInvalidToken));
  context.settings.anonymous_member_list_and_keepalive = true;
  EXPECT_EQ(list("").response.members_size(), 1);
  EXPECT_EQ(list("ended").response.members_size(), 1);
  EXPECT_EQ(refusals, 1);
}

TEST_F(ClusterServiceTest, ADeletedUserCannotListMembers) {
  enable_auth();
  propose(kv::UserAddRequest{"ann", "", true});
  let_in("ann", "t");
  backend.before_looking([this] {
    change_rules();
    let_in("ann", "");
  });
  pb::MemberListRequest request;
  request.set_linearizable(true);
  EXPECT_EQ(call<pb::MemberListResponse>("/etcdserverpb.Cluster/MemberList", request, "t").status,
            status_of(fault::kInvalidToken));
}

}  // namespace
}  // namespace quorate::server
