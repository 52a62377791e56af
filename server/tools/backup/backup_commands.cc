#include "server/tools/backup/backup_commands.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>

#include <fmt/format.h>

#include "server/tools/backup/connection.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::backup {

const ctl::CommandSet& backup_command_set() {
  static const ctl::CommandSet kCommands{
      "quorate backup",
      "records every revision of Quorate or etcd, and restores any point in time",
      {run_command(), list_command(), changes_command(), deletions_command(), restore_command(),
       undo_command(), verify_command()}};
  return kCommands;
}

void succeed_or_fail(const Result<void>& result) {
  if (!result) {
    throw ctl::CommandError{ctl::kExitError, result.error().message};
  }
}

void warn(std::string_view message) { std::cerr << "Warning: " << message << '\n'; }

std::vector<History> read_backup(ctl::Context& context) {
  const std::string& folder = context.words()[0];
  std::vector<History> histories = value_or_fail(read_folder(context.env().files(), folder));
  if (histories.empty()) {
    throw ctl::CommandError{
        ctl::kExitError, fmt::format("{} contains no backup; pass the directory of `quorate backup "
                                     "run`, which contains subdirectories named history-TIME",
                                     folder)};
  }
  return histories;
}

std::vector<History> selected_histories(ctl::Context& context, std::vector<History> histories) {
  const std::string& name = context.arguments().text("history");
  std::erase_if(histories, [&](const History& each) { return !name.empty() && each.name != name; });
  if (histories.empty()) {
    throw ctl::CommandError{
        ctl::kExitBadArguments,
        fmt::format("--history: there is no {}; `quorate backup list` shows the names", name)};
  }
  for (const History& history : histories) {
    std::ranges::for_each(flaws_of(history), warn);
  }
  return histories;
}

Moment moment_in(ctl::Context& context, std::string_view flag) {
  const std::string& text = context.arguments().text(flag);
  const auto moment = parse_moment(text, now_rounded_down(context.env()));
  // An unset variable in a script must not select the latest state.
  if (text.empty() && context.arguments().given(flag)) {
    throw ctl::CommandError{ctl::kExitBadArguments, fmt::format("--{} is empty", flag)};
  }
  if (!moment) {
    throw ctl::CommandError{ctl::kExitBadArguments,
                            fmt::format("--{}: {}", flag, moment.error().message)};
  }
  return *moment;
}

std::vector<std::string> flaws_of(const History& history) {
  std::vector<std::string> flaws;
  if (!history.unreachable.empty()) {
    flaws.push_back(
        fmt::format("a file before {} is missing, so revisions {} to {} cannot be restored; finish "
                    "copying the directory if you can",
                    history.unreachable.front().path, history.unreachable.front().first - 1,
                    history.unreachable.back().last));
  }
  for (const ChangesFile& file : history.changes) {
    if (!file.damage.empty()) {
      flaws.push_back(
          fmt::format("{} is damaged after revision {}: {}", file.path, file.last, file.damage));
    }
  }
  return flaws;
}

void warn_of_early_end(ctl::Context& context, const Interval& interval, const Moment& to) {
  constexpr auto kMaxUsualLag = std::chrono::seconds{5};
  const Moment recently{.time = now_rounded_down(context.env()) - kMaxUsualLag};
  if ((to.revision || to.time ? to : recently).is_after(interval.last_revision, interval.to)) {
    warn(fmt::format("the recording ends at {}; the changes after revision {} are unknown",
                     describe(interval.to), interval.last_revision));
  }
}

void warn_if_behind(const Moment& moment, const Reached& reached) {
  if (moment.time && *moment.time - reached.complete_until > kUsualLag) {
    warn(
        fmt::format("the recorder was behind at {}, so this time selects revision {}, and misses "
                    "any changes since {}; give a revision from `quorate backup changes` instead",
                    describe(moment), reached.revision, describe(reached.complete_until)));
  }
}

std::string warning_of_earlier_start(std::int64_t oldest) {
  return fmt::format(
      "the deletion may have begun before revision {}, with which the history begins; keys deleted "
      "before then can be restored only from an older snapshot",
      oldest);
}

std::string largest_folders(const std::map<std::string, std::int64_t>& folders, std::size_t limit) {
  std::vector<std::pair<std::string, std::int64_t>> sorted{folders.begin(), folders.end()};
  std::ranges::stable_sort(sorted, std::greater{}, [](const auto& each) { return each.second; });
  sorted.resize(std::min(sorted.size(), limit));
  std::string text;
  for (const auto& [name, count] : sorted) {
    text += fmt::format("  {:>8}  {}\n", count, name.empty() ? "(no folder)" : printable(name));
  }
  return text;
}

std::string scratch_path() {
  const char* folder = std::getenv("TMPDIR");  // NOLINT(concurrency-mt-unsafe)
  return env::join(folder != nullptr && *folder != 0 ? folder : "/tmp",
                   fmt::format("quorate-backup-{}.part", ::getpid()));
}

std::string printable(std::string_view text) {
  const auto is_plain = [](char each) { return each > ' ' && each <= '~' && each != '"'; };
  return !text.empty() && std::ranges::all_of(text, is_plain) ? std::string{text}
                                                              : ctl::in_quotes(text);
}

}  // namespace quorate::backup
