#include "server/cli/program_names.h"

#include <fmt/format.h>
#include <CLI/CLI.hpp>
#include <algorithm>
#include <string_view>
#include <utility>

#include "server/cli/commands.h"
#include "server/config/serve_options.h"
#include "server/flags/flag_parser.h"
#include "server/tools/ctl/run_ctl.h"

namespace quorate::cli {
namespace {

// Scripts choose their commands by the first line, so it has the version that the server reports.
void add_etcd_version_command(CLI::App& app, int& /*exit_code*/) {
  app.add_subcommand("version", "Print the version")->callback([&app] {
    const std::string version = server::ServeOptions{}.emulated_etcd_version;
    fmt::print("{} version: {}\nAPI version: {}\nQuorate version: {}\n", app.get_name(), version,
               version.substr(0, version.rfind('.')), QUORATE_VERSION);
  });
}

// Returns a program with the commands of etcd's tools that need no server.
Program offline_program(const std::string& name) {
  return {
      .name = name,
      .about = "Quorate checks and restores snapshots under this name.",
      .examples = fmt::format("  {} snapshot restore backup.db --data-dir restored\n", name),
      .commands = {add_snapshot_command, add_etcd_version_command},
  };
}

// Returns whether a command that needs no server accepts this flag without any effect.
bool is_ignored_offline(const std::string& flag) {
  const auto is_named = [&](const flags::Flag& each) {
    return flag == fmt::format("--{}", each.name);
  };
  return flag == "--initial-memory-map-size" ||
         (flag != "--help" && std::ranges::any_of(ctl::common_flags(), is_named));
}

bool is_snapshot_command(const std::vector<std::string>& words, std::string_view verb) {
  return words.size() >= 2 && words[0] == "snapshot" && words[1] == verb;
}

// Returns the arguments for offline_program(). etcd's tools also accept flags before the command,
// as in `etcdutl --data-dir x snapshot restore`, so this function moves all flags to the end.
std::vector<std::string> offline_arguments(const std::vector<std::string>& words) {
  std::vector<flags::Flag> known = ctl::common_flags();
  for (const char* name :
       {"data-dir", "wal-dir", "name", "initial-cluster", "initial-cluster-token",
        "initial-advertise-peer-urls", "initial-memory-map-size", "bump-revision"}) {
    known.push_back({name, 0, flags::FlagKind::kText});
  }
  std::vector<std::string> arguments;
  std::vector<std::string> options;
  std::string format;
  for (std::size_t i = 0; i < words.size(); ++i) {
    std::string word = words[i];
    if (word.size() < 2 || !word.starts_with('-')) {
      arguments.push_back(word);
      continue;
    }
    if (flags::takes_next_word(word, known) && i + 1 < words.size()) {
      word += "=" + words[++i];
    }
    const std::size_t equals = word.find('=');
    if (word.starts_with("-w") || word.starts_with("--write-out=")) {
      format = word.substr(equals == std::string::npos ? 2 : equals + 1);
    } else if (equals != word.size() - 1 && !is_ignored_offline(word.substr(0, equals))) {
      options.push_back(word);  // a flag with an empty value keeps its default
    }
  }
  if (!format.empty() && is_snapshot_command(arguments, "status")) {
    options.push_back("--write-out=" + format);
  }
  arguments.insert(arguments.end(), options.begin(), options.end());
  return arguments;
}

}  // namespace

Invocation invocation_of(const std::string& path, std::vector<std::string> arguments) {
  const std::string name = path.substr(path.rfind('/') + 1);
  if (name == "etcd") {
    arguments.insert(arguments.begin(), "serve");
  } else if (name == "etcdctl" || name == "etcdutl") {
    std::vector<std::string> offline = offline_arguments(arguments);
    if (name == "etcdutl" || is_snapshot_command(offline, "status") ||
        is_snapshot_command(offline, "restore") || (!offline.empty() && offline[0] == "version")) {
      return {offline_program(name), std::move(offline)};
    }
    arguments.insert(arguments.begin(), "ctl");
  }
  return {quorate_program(), std::move(arguments)};
}

}  // namespace quorate::cli
