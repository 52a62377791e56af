#include "server/cluster/member_id.h"

#include <gtest/gtest.h>

#include "base/text.h"

namespace quorate::server {
namespace {

TEST(Identity, TheIdOfAMemberIsTheSameAsInEtcd) {
  EXPECT_EQ(initial_member_id({"http://127.0.0.1:23795"}, "eco"), NodeId{2467393409354946277U});
}

TEST(Identity, TheOrderOfUrlsDoesNotMatter) {
  EXPECT_EQ(initial_member_id({"http://a:1", "http://b:2"}, "t"),
            initial_member_id({"http://b:2", "http://a:1"}, "t"));
  EXPECT_NE(initial_member_id({"http://a:1"}, "t"), initial_member_id({"http://a:1"}, "u"));
  EXPECT_NE(added_member_id({"http://a:1"}, 1), added_member_id({"http://a:1"}, 2));
}

// This is etcd's default: one member with the URL http://localhost:2380, and the token
// etcd-cluster.
TEST(Identity, TheDefaultClusterHasTheSameIdsAsInEtcd) {
  const NodeId member = initial_member_id({"http://localhost:2380"}, "etcd-cluster");
  EXPECT_EQ(hex_of_number(member.value()), "8e9e05c52164694d");
  EXPECT_EQ(hex_of_number(cluster_id({member}).value()), "cdf818194e3a8c32");
}

}  // namespace
}  // namespace quorate::server
