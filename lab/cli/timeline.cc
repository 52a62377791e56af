// `quorate-lab timeline`: turns the files of `quorate serve --trace-file` into one page.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "lab/cli/commands.h"
#include "lab/cli/save_timeline.h"
#include "server/cli/command_helpers.h"

namespace quorate::cli {
namespace {

struct TimelineArguments {
  std::vector<std::string> files;
  std::string html;
};

// Adds the lines of a file to the page. Skips damaged lines, because a crash can leave one.
Result<void> add_trace_file(TimelinePage& page, const std::string& path, std::size_t trace) {
  std::ifstream file = open_text(path);
  if (!file) {
    return Error{
        ErrorCode::kNotFound,
        path + " cannot be read; give the files that `quorate serve --trace-file` has written"};
  }
  std::size_t valid = 0;
  std::size_t damaged = 0;
  for (std::string line; std::getline(file, line);) {
    if (!line.empty()) {
      const bool is_record = line.starts_with(R"({"at":)") && page.add(line, trace);
      ++(is_record ? valid : damaged);
    }
  }
  if (valid == 0) {
    return invalid(
        path + " contains no trace; give the files that `quorate serve --trace-file` has written");
  }
  if (damaged > 0) {
    std::fprintf(stderr, "quorate-lab timeline: %s: skipped %zu damaged lines\n", path.c_str(),
                 damaged);
  }
  return {};
}

int run_timeline(const TimelineArguments& arguments) {
  std::string command = "quorate-lab timeline";
  for (const std::string& path : arguments.files) {
    command += " " + path;
  }
  TimelinePage page{command, TimelinePage::Clock::kMembers, arguments.files.size()};
  for (std::size_t i = 0; i < arguments.files.size(); ++i) {
    if (const auto added = add_trace_file(page, arguments.files[i], i); !added) {
      return print_error("quorate-lab timeline", added.error());
    }
  }
  return save_timeline(page, arguments.html) ? 0 : 1;
}

constexpr const char* kTimelineFooter = R"(
Example:
  quorate-lab timeline a.trace b.trace c.trace --html cluster.html

The page orders the events by the messages between the members, so their clocks may differ.
docs/learning/timeline.md describes the page.
)";

}  // namespace

void add_timeline_command(CLI::App& app, int& exit_code) {
  const auto arguments = std::make_shared<TimelineArguments>();
  CLI::App* command =
      app.add_subcommand("timeline", "Show the trace files of a real cluster as a page");
  command->footer(kTimelineFooter);
  command
      ->add_option("FILE", arguments->files,
                   "The file of `quorate serve --trace-file` of each member")
      ->required();
  command->add_option("--html", arguments->html, "The page to write")->required();
  command->callback([arguments, &exit_code] { exit_code = run_timeline(*arguments); });
}

}  // namespace quorate::cli
