// The commands of `quorate backup`, and the helpers that they share.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "server/tools/backup/folder.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/run_ctl.h"

namespace quorate::backup {

const ctl::CommandSet& backup_command_set();

ctl::CtlCommand run_command();
ctl::CtlCommand list_command();
ctl::CtlCommand changes_command();
ctl::CtlCommand deletions_command();
ctl::CtlCommand restore_command();
ctl::CtlCommand undo_command();
ctl::CtlCommand verify_command();

inline constexpr ctl::Flag kFromFlag{"from", 0, ctl::FlagKind::kText, "",
                                     "The first revision or time to include"};
inline constexpr ctl::Flag kToFlag{"to", 0, ctl::FlagKind::kText, "",
                                   "The last revision or time to include"};
inline constexpr ctl::Flag kHistoryFlag{"history", 0, ctl::FlagKind::kText, "",
                                        "Use only the history with this name"};
inline constexpr std::string_view kMomentHelp =
    "A point in time is a revision (1234), a timestamp with a time zone (2026-12-30T18:23:00Z),\n"
    "or a duration before now (10m, 2d).\n";
// A recorder that keeps up knows each change within this time.
inline constexpr auto kUsualLag = std::chrono::seconds{2};

// Returns the value, or ends the command with the error.
template <class T>
T value_or_fail(Result<T> result) {
  if (!result) {
    throw ctl::CommandError{ctl::kExitError, result.error().message};
  }
  return std::move(result).value();
}
void succeed_or_fail(const Result<void>& result);
void warn(std::string_view message);

// Reads the folder in the first argument, and ends the command if it contains no backup.
std::vector<History> read_backup(ctl::Context& context);
// Returns the history that --history names, or all histories without this flag.
std::vector<History> selected_histories(ctl::Context& context, std::vector<History> histories);
Moment moment_in(ctl::Context& context, std::string_view flag);
// Returns a sentence for each missing or damaged part that the folder's listing reveals.
std::vector<std::string> flaws_of(const History& history);
// Warns if the interval ends before `to`, or without `to` if its recorder has stopped.
void warn_of_early_end(ctl::Context& context, const Interval& interval, const Moment& to);
// Warns if the moment is a time, and a reader that has stopped there may lack earlier changes.
void warn_if_behind(const Moment& moment, const Reached& reached);
// Returns the warning for may_have_begun_before().
std::string warning_of_earlier_start(std::int64_t oldest);
// Returns a line for each of the `limit` folders with the most keys.
std::string largest_folders(const std::map<std::string, std::int64_t>& folders, std::size_t limit);
// Returns a path in the folder for temporary files.
std::string scratch_path();
// Returns the text unchanged, or in quotes if it has spaces or unprintable characters.
std::string printable(std::string_view text);

}  // namespace quorate::backup
