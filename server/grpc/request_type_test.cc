#include "server/grpc/request_type.h"

#include <vector>

#include <google/protobuf/descriptor.pb.h>
#include <gtest/gtest.h>

namespace quorate::rpc {
namespace {

// This type of protobuf has nested messages, strings and lists of numbers.
using Example = google::protobuf::SourceCodeInfo;

TEST(FieldLimit, NestedFieldsAndElementsOfListsCount) {
  Example message;
  message.add_location()->set_leading_comments(std::string(1000, '\x08'));
  EXPECT_TRUE(has_at_most_fields(message.SerializeAsString(), *Example::descriptor(), 2));
  EXPECT_FALSE(has_at_most_fields(message.SerializeAsString(), *Example::descriptor(), 1));
  const std::vector<int> path(100, 1);
  message.add_location()->mutable_path()->Add(path.begin(), path.end());
  EXPECT_FALSE(has_at_most_fields(message.SerializeAsString(), *Example::descriptor(), 100));
}

TEST(FieldLimit, UnknownFieldsCountAlsoInsideOfAGroup) {
  const std::string hundred(200, '\x10');
  EXPECT_TRUE(has_at_most_fields(hundred, *Example::descriptor(), 100));
  EXPECT_FALSE(has_at_most_fields(hundred, *Example::descriptor(), 99));
  EXPECT_FALSE(has_at_most_fields("\x13" + hundred + "\x14", *Example::descriptor(), 99));
}

}  // namespace
}  // namespace quorate::rpc
