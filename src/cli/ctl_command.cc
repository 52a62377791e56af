// The subcommands `quorate ctl` and `quorate top`, which the files in cli/ctl/ implement.
#include "cli/ctl/run_ctl.h"

#include <CLI/CLI.hpp>
#include <cstdlib>
#include <optional>
#include <string>
#include <vector>

#include "cli/commands.h"

namespace quorate::cli {
namespace {

// Passes `first` and the raw arguments to ctl::run(), because CLI11 cannot parse all forms of
// etcdctl's flags, and because some commands need the position of `--`.
void pass_to_ctl(CLI::App* command, const std::vector<std::string>& first, int& exit_code) {
  command->prefix_command();
  command->set_help_flag();
  command->callback([command, first, &exit_code] {
    std::vector<std::string> words = command->remaining();
    words.insert(words.begin(), first.begin(), first.end());
    exit_code = ctl::run(words, [](const std::string& name) {
      const char* value = std::getenv(name.c_str());
      return value != nullptr ? std::optional<std::string>{value} : std::nullopt;
    });
  });
}

}  // namespace

void add_ctl_command(CLI::App& app, int& exit_code) {
  pass_to_ctl(app.add_subcommand("ctl", "Send requests to Quorate or etcd, like etcdctl"), {},
              exit_code);
  pass_to_ctl(app.add_subcommand("top", "Show the members, the health and the load of a cluster"),
              {"top"}, exit_code);
}

}  // namespace quorate::cli
