// The subcommand `quorate members`: lists and changes the members of a program that uses the
// library.
#include <CLI/CLI.hpp>
#include <chrono>
#include <cstdio>
#include <memory>
#include <string>

#include "command_line/command_helpers.h"
#include "node/member_requests.h"
#include "server/cli/commands.h"

namespace quorate::cli {
namespace {

struct MembersArguments {
  RemoteGroup to;
  Member member;
  std::uint64_t group = kFirstGroup.value();
  std::uint64_t id = 0;
  std::uint32_t timeout = 10;  // seconds
};

// Waits until a member that was just added is a voter. Until then, the operator must not rely on
// it, for example by removing another member.
int await_voter(const MembersArguments& arguments) {
  const std::string name = "n" + std::to_string(arguments.id);
  std::printf("%s was added as a learner; waiting until it has caught up\n", name.c_str());
  std::fflush(stdout);
  if (!send_members_request(arguments.to, {MembersAction::kAwaitVoter, arguments.member}).done()) {
    return print_error("quorate members",
                       invalid(name + " is not a voter after " + std::to_string(arguments.timeout) +
                               " s. Check that it runs at " + arguments.member.address +
                               ". It is promoted automatically once it has caught up; check with "
                               "`quorate members list`"));
  }
  std::printf("%s is a voter\n", name.c_str());
  return 0;
}

int run_members_action(MembersAction action, MembersArguments arguments) {
  arguments.to.group = GroupId{arguments.group};
  arguments.to.timeout = std::chrono::seconds{arguments.timeout};
  arguments.member.id = NodeId{arguments.id};
  const Outcome outcome = send_members_request(arguments.to, {action, arguments.member});
  if (!outcome.done()) {
    return print_error("quorate members", invalid(describe(outcome)));
  }
  if (action == MembersAction::kAdd) {
    return await_voter(arguments);
  }
  std::fputs(action == MembersAction::kList ? outcome.result.c_str() : "done\n", stdout);
  return 0;
}

void add_members_options(CLI::App& command, MembersAction action, MembersArguments& arguments) {
  if (action != MembersAction::kList) {
    command.add_option("ID", arguments.id, "The id of the member")->required();
  }
  if (action == MembersAction::kAdd || action == MembersAction::kAddLearner) {
    Member& member = arguments.member;
    command.add_option("ADDRESS", member.address, "Its address for other nodes")->required();
    command.add_option("--data", member.data, "Its Member::data");
    command.add_option("--priority", member.priority, "Its leader priority");
    command.add_flag("--witness", member.witness, "The node was started as a witness");
  }
  command
      .add_option("--nodes", arguments.to.addresses, "Comma-separated client ports of the nodes")
      ->required()
      ->delimiter(',')
      ->allow_extra_args(false);
  command.add_option("--group", arguments.group, "The id of the group")->capture_default_str();
  command.add_option("--timeout", arguments.timeout, "Timeout in seconds")->capture_default_str();
  command.add_option("--cert", arguments.to.tls.certificate, "The certificate of this client");
  command.add_option("--key", arguments.to.tls.key, "The key of this client");
  command.add_option("--cacert", arguments.to.tls.trusted_ca, "The CA of the client ports");
}

}  // namespace

void add_members_command(CLI::App& app, int& exit_code) {
  CLI::App* command =
      app.add_subcommand("members", "List or change the members of a library application");
  command->require_subcommand(1);
  command->footer(
      "The nodes need a client port and ClientPortOptions::manage_members. For the members of\n"
      "`quorate serve`, use `quorate ctl member`.");
  const auto arguments = std::make_shared<MembersArguments>();
  const auto add = [&](const char* name, const char* help, MembersAction action) {
    CLI::App* subcommand = command->add_subcommand(name, help);
    add_members_options(*subcommand, action, *arguments);
    subcommand->callback(
        [arguments, action, &exit_code] { exit_code = run_members_action(action, *arguments); });
  };
  add("list", "Print the members that the first reachable node knows", MembersAction::kList);
  add("add", "Add a member and wait until it has caught up and become a voter",
      MembersAction::kAdd);
  add("add-learner", "Add a member that does not vote", MembersAction::kAddLearner);
  add("promote", "Make a learner a voter", MembersAction::kPromote);
  add("remove", "Remove a member", MembersAction::kRemove);
  add("transfer", "Transfer leadership to a voter", MembersAction::kTransfer);
}

}  // namespace quorate::cli
