#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "quorate/options.h"

namespace quorate {
namespace {

Result<NodeOptions> parse_arguments(std::vector<const char*> words) {
  words.insert(words.begin(), {"program", "data", "self:1"});
  return options_from_arguments(static_cast<int>(words.size()), words.data());
}

TEST(OptionsFromArguments, ANodeJoinsMembersWithAnyIds) {
  const NodeOptions options = parse_arguments({"--join", "7", "a:1", "5=b:1"}).value();
  EXPECT_EQ(options.start, Start::kJoin);
  EXPECT_EQ(options.id, NodeId{7});
  EXPECT_EQ(options.members.at(0).id, NodeId{1});
  EXPECT_EQ(options.members.at(1).id, NodeId{5});
  EXPECT_EQ(options.members.at(1).address, "b:1");
}

TEST(OptionsFromArguments, AWrongJoinNamesTheRemedy) {
  using ::testing::HasSubstr;
  EXPECT_THAT(parse_arguments({"--join", "a:1"}).error().message, HasSubstr("write a number"));
  EXPECT_THAT(parse_arguments({"0=a:1"}).error().message, HasSubstr("write a number"));
  EXPECT_THAT(parse_arguments({"--join", "1", "a:1"}).error().message, HasSubstr("never used"));
  EXPECT_THAT(parse_arguments({"--join", "2", "--new"}).error().message,
              HasSubstr("mutually exclusive"));
}

}  // namespace
}  // namespace quorate
