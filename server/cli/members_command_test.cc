// Runs `quorate members` against nodes whose state machine has its own format for commands.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <initializer_list>
#include <string>

#include "command_line/command_line_test.h"
#include "server/cli/commands.h"
#include "tests/support/api_fixture.h"

namespace quorate::cli {
namespace {

using ::testing::HasSubstr;

class MembersCommandTest : public quorate::testing::ApiTest {
 protected:
  void open_managed(const Member& member, Start start) {
    NodeOptions options = options_of(member, start);
    options.id = member.id;
    options.client_port.address = new_member(0).address;
    options.client_port.manage_members = true;
    options.request_timeout = std::chrono::minutes{5};
    ports_ = options.client_port.address + (ports_.empty() ? "" : "," + ports_);
    nodes_.emplace(member.id, std::move(open(options).value()));
  }
  // Returns the output of the command, or its error message if it fails.
  template <class... Words>
  std::string members(Words... words) {
    const Program program{"quorate", "", "", {add_members_command}};
    ::testing::internal::CaptureStdout();
    const CapturedRun run =
        run_quietly(program, {"members", words..., "--nodes", ports_.c_str(), "--timeout", "300"});
    const std::string output = ::testing::internal::GetCapturedStdout();
    return run.code == 0 ? output : run.error;
  }

  std::string ports_;  // the newest node is first, so the command must look for the leader
};

TEST_F(MembersCommandTest, ANewNodeReplacesTheOnlyMember) {
  members_ = {new_member(1)};
  open_managed(members_[0], Start::kNewCluster);
  const Member second = new_member(2);
  open_managed(second, Start::kJoin);
  // After an election, the outcome of a change can be unknown. So the test checks the effects.
  members("add-learner", "2", second.address.c_str(), "--data", "b", "--priority", "-1");
  await_all_met(1);
  ASSERT_THAT(members("list"), HasSubstr(second.address + " learner priority=-1 data=b"));
  members("promote", "2");
  EXPECT_EQ(members("transfer", "2"), "done\n");
  members("remove", "1");
  EXPECT_THAT(members("remove", "2"), HasSubstr("n2 is the last voter"));
}

}  // namespace
}  // namespace quorate::cli
