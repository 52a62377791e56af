#include "server/cluster/cluster_version.h"

#include "server/calls/service_fixture_test.h"
#include "server/cluster/member_attributes.h"
#include "server/proto/maintenance.pb.h"
#include "server/services/services.h"

namespace quorate::server {
namespace {

using Version = kv::ClusterSettings::MinorVersion;

constexpr NodeId kFirst{7};
constexpr NodeId kSecond{8};

class ClusterVersionTest : public ServiceTest {
 protected:
  ClusterVersionTest() { backend.configuration().voters.push_back(kSecond); }

  // Publishes the version of a member, and raises the cluster version if possible. Returns the
  // cluster version.
  Version after(NodeId member, const Version& version) {
    const std::string name = attributes_fact(member);
    const std::string value = encode(MemberAttributes{"m", {}, version});
    propose(kv::FactRequest{name, value});
    raise_cluster_version(backend, [](const rpc::Status& status) { EXPECT_TRUE(status.ok()); });
    return backend.store().settings().cluster_version();
  }
};

TEST_F(ClusterVersionTest, IsTheLowestVersionOfAllMembers) {
  EXPECT_EQ(after(kFirst, {3, 5, 2}), Version{}) << "the other one has not said anything yet";
  EXPECT_EQ(after(kSecond, {3, 4, 1}), (Version{3, 4, 1}));
  EXPECT_EQ(after(kSecond, {3, 5, 2}), (Version{3, 5, 2}));
}

TEST_F(ClusterVersionTest, NeverDecreases) {
  after(kFirst, {3, 5, 2});
  after(kSecond, {3, 5, 2});
  EXPECT_EQ(after(kSecond, {3, 4, 1}), (Version{3, 5, 2}));
}

TEST_F(ClusterVersionTest, TheVersionOfCommandsRisesIndependently) {
  after(kFirst, {3, 5, 1});
  after(kSecond, {3, 5, 1});
  after(kFirst, {3, 4, 2});
  EXPECT_EQ(after(kSecond, {3, 4, 2}), (Version{3, 5, 2}));
}

TEST_F(ClusterVersionTest, WithoutAClusterVersionNoDowngradeIsValid) {
  add_downgrade_service(router, context);
  pb::DowngradeRequest request;
  request.set_version("3.4.0");
  EXPECT_EQ(call<pb::DowngradeResponse>("/etcdserverpb.Maintenance/Downgrade", request).status,
            status_of(fault::kClusterVersionUnknown));
}

TEST(ClusterVersion, IsParsedAsByEtcd) {
  EXPECT_EQ(parse_version("3.5.21"), (Version{3, 5}));
  EXPECT_EQ(parse_version("3.4"), (Version{3, 4}));
  for (const char* wrong : {"", "3", "3.", "3.5.", "3.5.1.", "3.5.1.2", "v3.5", "3.x"}) {
    EXPECT_EQ(parse_version(wrong), std::nullopt) << wrong;
  }
  EXPECT_EQ(describe_version({3, 5}), "3.5.0");
  EXPECT_EQ(describe_version({}), "not_decided");
}

}  // namespace
}  // namespace quorate::server
