// `quorate-lab timeline`: turns the files of `quorate serve --trace-file`, or the output of another
// Raft, into one page.
#include <CLI/CLI.hpp>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "command_line/command_helpers.h"
#include "lab/cli/commands.h"
#include "lab/cli/save_timeline.h"

namespace quorate::cli {
namespace {

struct TimelineArguments {
  std::vector<std::string> files;
  std::string html;
};

enum class TraceKind : std::uint8_t { kQuorate, kForeign };

// A browser could not open a page with more output.
constexpr std::size_t kMaxOutputBytes = std::size_t{1} << 30U;
constexpr const char* kWhichFiles =
    "; give the files of `quorate serve --trace-file`, or the output of a Raft that uses "
    "lab/raftcheck/probe/trace.go";

// Adds a file to the page. Skips damaged lines of Quorate, because a crash can leave one.
Result<TraceKind> add_trace_file(TimelinePage& page, const std::string& path, std::size_t trace) {
  std::ifstream file = open_text(path);
  if (!file) {
    return Error{ErrorCode::kNotFound, path + " cannot be read" + kWhichFiles};
  }
  std::size_t valid = 0;
  std::size_t damaged = 0;
  std::string other_lines;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with(R"({"at":)") && page.add(line, trace)) {
      ++valid;
      continue;
    }
    damaged += line.empty() ? 0U : 1U;
    other_lines.append(line).append("\n");
    if (other_lines.size() > kMaxOutputBytes) {
      return invalid(path + " is larger than 1 GiB; save only the output of the run that fails");
    }
  }
  if (valid == 0) {
    if (!other_lines.contains(R"("raft")")) {
      return invalid(path + " contains no trace" + kWhichFiles);
    }
    page.add_output(path, std::move(other_lines));
    return TraceKind::kForeign;
  }
  if (damaged > 0) {
    std::fprintf(stderr, "quorate-lab timeline: %s: skipped %zu damaged lines\n", path.c_str(),
                 damaged);
  }
  return TraceKind::kQuorate;
}

int run_timeline(const TimelineArguments& arguments) {
  std::string command = "quorate-lab timeline";
  for (const std::string& path : arguments.files) {
    command += " " + path;
  }
  TimelinePage page{command, TimelinePage::Clock::kMembers, arguments.files.size()};
  std::optional<TraceKind> kind;
  for (std::size_t i = 0; i < arguments.files.size(); ++i) {
    const auto added = add_trace_file(page, arguments.files[i], i);
    if (!added) {
      return print_error("quorate-lab timeline", added.error());
    }
    if (kind && *kind != *added) {
      return print_error("quorate-lab timeline",
                         invalid(arguments.files[0] + " and " + arguments.files[i] +
                                 " are from different programs; give the files of one run"));
    }
    kind = *added;
  }
  if (kind == TraceKind::kForeign) {
    std::puts("the report checks the trace and lists its mistakes and its invalid lines");
  }
  return save_timeline(page, arguments.html) ? 0 : 1;
}

constexpr const char* kTimelineFooter = R"(
Examples:
  quorate-lab timeline test.log --html test.html                     your own Raft
  quorate-lab timeline a.trace b.trace c.trace --html cluster.html   three Quorate servers

docs/learning/raftcheck.md shows how to trace your own Raft. The report shows its first mistake.
The clocks of Quorate servers may differ, because the report orders events by their messages.
docs/learning/timeline.md describes the report.
)";

}  // namespace

void add_timeline_command(CLI::App& app, int& exit_code) {
  const auto arguments = std::make_shared<TimelineArguments>();
  CLI::App* command = app.add_subcommand(
      "timeline", "Show the trace of your own Raft, or of a real cluster, as an HTML report");
  command->footer(kTimelineFooter);
  command
      ->add_option(
          "FILE", arguments->files,
          "The output of `go test`, or the file of `quorate serve --trace-file` of each member")
      ->required();
  command->add_option("--html", arguments->html, "The HTML file to write")->required();
  command->callback([arguments, &exit_code] { exit_code = run_timeline(*arguments); });
}

}  // namespace quorate::cli
