#include "runtime/peers/logged_addresses.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quorate {
namespace {

constexpr NodeId kThisNode{1};
constexpr NodeId kOtherNode{2};
constexpr LogPosition kLast{Index{10}, Term{3}};

LoggedAddresses two_members() {
  LoggedAddresses logged{.members = {}, .last = kLast};
  logged.members.set({kThisNode, {"self", 1}});
  logged.members.set({kOtherNode, {"peer", 1}, false, {{"second", 1}}});
  return logged;
}

LogPosition proof_for(const std::string& address, NodeId to, const std::string& to_address) {
  net::Hello hello;
  hello.from = kThisNode;
  hello.address = address;
  hello.to = to;
  hello.to_address = to_address;
  return two_members().proof_for(hello);
}

TEST(LoggedAddresses, ANodeGivesAProofOnlyIfItsLogListsBothAddresses) {
  EXPECT_EQ(proof_for("self:1", kOtherNode, "peer:1"), kLast);
  EXPECT_EQ(proof_for("self:1", kOtherNode, "second:1"), kLast);
  EXPECT_EQ(proof_for("copy:1", kOtherNode, "peer:1"), LogPosition{});
  EXPECT_EQ(proof_for("self:1", kOtherNode, "former:1"), LogPosition{});
  EXPECT_EQ(proof_for("self:1", NodeId{3}, "peer:1"), LogPosition{});
}

TEST(LoggedAddresses, ListedAddressesAndUnknownNodesNeedNoProof) {
  EXPECT_TRUE(two_members().check(kOtherNode, "peer:1", {}));
  EXPECT_TRUE(two_members().check(kOtherNode, "second:1", {}));
  EXPECT_TRUE(two_members().check(NodeId{3}, "new:1", {}));
}

TEST(LoggedAddresses, AnAcceptedAddressPassesForItsNodeButYieldsNoProof) {
  LoggedAddresses logged = two_members();
  logged.accepted[kOtherNode] = {"moved", 1};
  EXPECT_TRUE(logged.check(kOtherNode, "moved:1", {}));
  EXPECT_FALSE(logged.check(kThisNode, "moved:1", {}));
  net::Hello hello;
  hello.from = kThisNode;
  hello.address = "self:1";
  hello.to = kOtherNode;
  hello.to_address = "moved:1";
  EXPECT_EQ(logged.proof_for(hello), LogPosition{});
}

TEST(LoggedAddresses, AnotherAddressNeedsTheProofOfANewerLog) {
  const LoggedAddresses logged = two_members();
  EXPECT_THAT(logged.check(kOtherNode, "peer:2", {}).error().message,
              testing::HasSubstr("n2 is registered at peer:1, and not at peer:2"));
  EXPECT_FALSE(logged.check(kOtherNode, "peer:2", kLast));
  EXPECT_FALSE(logged.check(kOtherNode, "peer:2", {Index{20}, Term{2}}));
  EXPECT_TRUE(logged.check(kOtherNode, "peer:2", {Index{11}, Term{3}}));
  EXPECT_TRUE(logged.check(kOtherNode, "peer:2", {Index{9}, Term{4}}));
}

}  // namespace
}  // namespace quorate
