#include "runtime/peers/known_peer_incarnations.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quorate {
namespace {

using ::testing::HasSubstr;

TEST(KnownPeersTest, ANewNodeIsStored) {
  KnownPeers known;
  EXPECT_TRUE(known.check_or_add(NodeId{2}, Incarnation{5}).value());
  EXPECT_FALSE(known.check_or_add(NodeId{2}, Incarnation{5}).value()) << "nothing new to be saved";
  EXPECT_THAT(known.text(), HasSubstr("\n2 5\n"));
}

TEST(KnownPeersTest, Rule13ANodeThatComesWithAnotherDiskIsRefused) {
  KnownPeers known;
  ASSERT_TRUE(known.check_or_add(NodeId{2}, Incarnation{5}).has_value());
  const auto wiped = known.check_or_add(NodeId{2}, Incarnation{6});
  ASSERT_FALSE(wiped.has_value());
  EXPECT_THAT(wiped.error().message, HasSubstr("its incarnation is 6, and was 5 before"));
  EXPECT_FALSE(known.check_or_add(NodeId{2}, Incarnation{6}).has_value())
      << "not the second time either";
  EXPECT_TRUE(known.check_or_add(NodeId{2}, Incarnation{5}).has_value())
      << "the old disk may come back";
}

TEST(KnownPeersTest, AnExcludedNodeIsRefusedWithEveryDisk) {
  KnownPeers known;
  ASSERT_TRUE(known.check_or_add(NodeId{2}, Incarnation{5}).has_value());
  known.exclude(NodeId{2});
  known = KnownPeers::parse(known.text()).value();
  for (const std::uint64_t incarnation : {5U, 6U}) {
    const auto excluded = known.check_or_add(NodeId{2}, Incarnation{incarnation});
    ASSERT_FALSE(excluded.has_value());
    EXPECT_THAT(excluded.error().message, HasSubstr("n2 was excluded"));
  }
}

TEST(KnownPeersTest, NodesThatOthersKnowAreAddedUnlessTheyAreKnown) {
  KnownPeers known;
  ASSERT_TRUE(known.check_or_add(NodeId{2}, Incarnation{5}).has_value());
  KnownPeers others;
  ASSERT_TRUE(others.check_or_add(NodeId{2}, Incarnation{6}).has_value());
  EXPECT_FALSE(known.merge(others));
  ASSERT_TRUE(others.check_or_add(NodeId{3}, Incarnation{7}).has_value());
  EXPECT_TRUE(known.merge(KnownPeers::parse(others.text()).value()));
  EXPECT_TRUE(known.check_or_add(NodeId{2}, Incarnation{5}).has_value());
  EXPECT_FALSE(known.check_or_add(NodeId{3}, Incarnation{8}).has_value());
}

}  // namespace
}  // namespace quorate
