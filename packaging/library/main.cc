// The program `quorate` of a build without the server. It has only the subcommands that operators
// of the library need.
#include <string>

#include "server/cli/commands.h"
#include "server/config/markers.h"

namespace quorate {
namespace {

// Only the server can tell whether a member can continue alone after a fault of its store.
Result<void> check_no_store_fault(env::Files& files, const std::string& node_directory) {
  const auto markers = server::read_markers(files, node_directory);
  QUORATE_RETURN_IF_ERROR(markers);
  if (markers->contains(server::marker::kStoreFault) ||
      markers->contains(server::marker::kStoreRepair)) {
    return invalid(
        "the store of this member has had a fault. This build has no server, so it cannot check "
        "the store. Repeat the command with the program that runs `quorate serve`");
  }
  return {};
}

}  // namespace
}  // namespace quorate

int main(int argc, char** argv) {
  namespace cli = quorate::cli;
  const auto add_log_command = [](CLI::App& app, int& exit_code) {
    cli::add_log_command(app, exit_code, quorate::check_no_store_fault);
  };
  const cli::Program program{
      .name = "quorate",
      .about = "Tools for Quorate's library. This build has no server; -DQUORATE_TOOLS=ON adds it.",
      .examples =
          "  quorate cert create n1 --host 10.0.0.1       create the certificate of a node\n"
          "  quorate members list --nodes 10.0.0.1:5001   print the members of a group\n",
      .commands = {add_log_command, cli::add_members_command, cli::add_cert_command},
  };
  return cli::main_with(program, argc, argv);
}
