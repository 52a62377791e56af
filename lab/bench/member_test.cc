#include "lab/bench/member.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "env/posix/files.h"
#include "lab/bench/array_machine.h"

namespace quorate::bench {
namespace {

TEST(ParseMembers, ReadsTheTextOfDescribe) {
  const std::string text = "1=127.0.0.1:4001,2=[::1]:4002,3=node.example:4003";
  const auto members = parse_members(text);
  ASSERT_TRUE(members.has_value()) << members.error().message;
  EXPECT_EQ(describe(members.value()), text);
}

TEST(ParseMembers, RefusesTextWithoutAnIdOrAnAddress) {
  for (const char* text : {"127.0.0.1:4001", "0=127.0.0.1:4001", "x=127.0.0.1:4001", "1", "1="}) {
    const auto members = parse_members(text);
    ASSERT_FALSE(members.has_value()) << text;
    EXPECT_THAT(members.error().message,
                testing::AnyOf(testing::HasSubstr("HOST:PORT"), testing::HasSubstr("host:port")));
  }
}

class ArrayMachineTest : public testing::Test {
 protected:
  Result<void> apply(const Bytes& command) {
    const Command one{Index{1}, Term{1}, command.text()};
    std::vector<Result<std::string>> results;
    return slots_.apply({&one, 1}, {}, results);
  }
  env::PosixFiles files_;
  ArrayMachine slots_{files_};
};

TEST_F(ArrayMachineTest, RefuseCommandsWithoutAValidKey) {
  EXPECT_FALSE(apply(Bytes::copy_of(std::string_view{"abc"})).has_value());
  EXPECT_FALSE(apply(ArrayMachine::command(ArrayMachine::kKeys, "x")).has_value());
}

}  // namespace
}  // namespace quorate::bench
