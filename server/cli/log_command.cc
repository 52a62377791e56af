// The subcommand `quorate log`: prints a node's log, searches it for corruption, and makes a node
// the only member of its groups.
#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>

#include "command_line/command_helpers.h"
#include "env/posix/files.h"
#include "runtime/peers/known_peer_incarnations.h"
#include "runtime/repair/force_new_cluster.h"
#include "runtime/workers/actor_tasks.h"
#include "server/cli/commands.h"
#include "server/config/member_folder.h"
#include "wal/data_directory.h"
#include "wal/log_inspection.h"

namespace quorate::cli {
namespace {

// Returns the node's directory inside of a server's --data-dir or --wal-dir, or else `directory`.
std::string node_in(const std::string& directory) {
  for (const std::string& inner :
       {server::node_folder(directory, ""), server::node_folder("", directory)}) {
    if (env::PosixFiles{}.exists(wal::DataDirectory::log_of(inner))) {
      return inner;
    }
  }
  return directory;
}

void print_line(const std::string& line) { std::printf("%s\n", line.c_str()); }

int dump(const std::string& directory) {
  env::PosixFiles files;
  const auto whole = wal::dump(files, directory, print_line);
  if (!whole) {
    return print_error("quorate log", whole.error());
  }
  return whole.value() ? 0 : 1;
}

int verify(const std::string& directory) {
  env::PosixFiles files;
  const auto whole = wal::verify(files, directory, print_line);
  if (!whole) {
    return print_error("quorate log", whole.error());
  }
  const auto known_peers = KnownPeers::load(files, env::join(directory, kKnownPeersFile));
  if (!known_peers) {
    print_line(known_peers.error().message);
  }
  const bool all = *whole && known_peers;
  print_line(all ? "no corruption was found" : "corruption was found; the lines above say where");
  return all ? 0 : 1;
}

int force(const std::string& directory, bool confirmed, ForceCheck check) {
  if (!confirmed) {
    std::fprintf(
        stderr,
        "quorate log: force-new-cluster: this loses all entries that only the other "
        "members have, even if they were acknowledged.\n"
        "Read docs/library/troubleshooting.md, stop the other members but keep their directories "
        "and rerun the command with --i-have-lost-the-majority\n");
    return 1;
  }
  env::PosixFiles files;
  if (const auto allowed = check(files, directory); !allowed) {
    return print_error("quorate log", allowed.error());
  }
  const auto forced = force_new_cluster(files, directory);
  if (!forced) {
    return print_error("quorate log", forced.error());
  }
  for (const ForcedGroup& each : *forced) {
    print_line(fmt::format(
        "group {}: this node is the only member from {} on; before, the members were {}, and the "
        "log ended at {}",
        each.group.value(), describe(each.removal), describe(each.before), describe(each.last)));
  }
  return 0;
}

}  // namespace

void add_log_command(CLI::App& app, int& exit_code, ForceCheck check) {
  CLI::App* command =
      app.add_subcommand("log", "Inspect a node's write-ahead log, or recover from quorum loss");
  command->require_subcommand(1);
  command->footer(
      "Exit code 0: no corruption was found. (Damage at the very end looks the same as a write\n"
      "torn by a crash.) 1: the log is corrupted, and the output shows where. 2: the\n"
      "directory does not exist.");
  auto directory = std::make_shared<std::string>();
  const auto add = [&](const char* name, const char* help, int (*run)(const std::string&)) {
    CLI::App* subcommand = command->add_subcommand(name, help);
    subcommand->add_option("DIR", *directory, "The node's directory, or a server's --data-dir")
        ->required();
    subcommand->callback([directory, run, &exit_code] { exit_code = run(node_in(*directory)); });
  };
  add("dump", "Print each batch and each record on a line", dump);
  add("verify", "Check the whole log and report any corruption", verify);

  CLI::App* alone = command->add_subcommand("force-new-cluster",
                                            "UNSAFE: make this node the only member of its groups");
  auto confirmed = std::make_shared<bool>(false);
  alone->add_option("DIR", *directory, "The directory of a node that is not running")->required();
  alone->add_flag(
      "--i-have-lost-the-majority", *confirmed,
      "Accept the loss of entries that only other members have, even acknowledged ones");
  alone->callback([directory, confirmed, check, &exit_code] {
    exit_code = force(node_in(*directory), *confirmed, check);
  });
}

}  // namespace quorate::cli
