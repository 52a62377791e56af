// Tests how one node continues alone after a majority was lost permanently.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/api_fixture.h"

namespace quorate {
namespace {

using testing::ApiTest;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::Tally;

class ForceTest : public ApiTest {
 protected:
  std::string directory_of(std::uint64_t id) { return (directory_ / std::to_string(id)).string(); }
  void lose(std::uint64_t id) {
    stop(id);
    std::filesystem::remove_all(directory_of(id));
  }
};

TEST_F(ForceTest, OneOfThreeContinuesAloneAndAcceptsNewMembers) {
  begin_cluster(3);
  add(5);
  EXPECT_EQ(total(3), 5);
  lose(1);
  lose(2);
  stop(3);
  const auto forced = Node::force_new_cluster(directory_of(3));
  ASSERT_TRUE(forced.has_value()) << forced.error().message;
  EXPECT_THAT(forced.value(), ElementsAre(kFirstGroup));

  start(members_[2], Start::kRestart);
  EXPECT_EQ(add(2).result, "7");
  EXPECT_THAT(node(3).group().status().get().value().voters, ElementsAre(NodeId{3}));

  const Member fresh = new_member(4);
  NodeOptions options = options_of(fresh, Start::kJoin);
  options.id = fresh.id;
  options.members = {members_[2]};
  auto joined = open(options);
  ASSERT_TRUE(joined.has_value()) << joined.error().message;
  nodes_.insert_or_assign(fresh.id, std::move(joined.value()));
  const Outcome added = at_the_leader([&](Group group) { return group.add(fresh); });
  ASSERT_TRUE(added.done()) << describe(added);
  EXPECT_EQ(total(4), 7);
}

TEST_F(ForceTest, WorksAfterASnapshot) {
  begin_cluster(3);
  add(5);
  EXPECT_EQ(total(2), 5);
  ASSERT_TRUE(node(2).group().snapshot().get().done());
  lose(1);
  lose(3);
  stop(2);
  ASSERT_TRUE(Node::force_new_cluster(directory_of(2)).has_value());
  ASSERT_TRUE(
      Node::force_new_cluster(directory_of(2)).has_value());  // the second call changes nothing
  start(members_[1], Start::kRestart);
  EXPECT_EQ(add(1).result, "6");
}

TEST_F(ForceTest, RefusesARunningOrMissingNode) {
  begin_cluster(1);
  add(5);
  const auto running = Node::force_new_cluster(directory_of(1));
  ASSERT_FALSE(running.has_value());
  EXPECT_THAT(running.error().message, HasSubstr(directory_of(1)));
  EXPECT_EQ(add(1).result, "6");
  const auto missing = Node::force_new_cluster(directory_of(9));
  ASSERT_FALSE(missing.has_value());
  EXPECT_EQ(missing.error().code, ErrorCode::kNotFound);
}

}  // namespace
}  // namespace quorate
