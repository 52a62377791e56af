// `quorate backup list`, `changes` and `deletions`: the commands with which an operator finds the
// moment to restore.
#include <algorithm>
#include <iostream>
#include <set>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <fmt/format.h>

#include "base/text.h"
#include "server/tools/backup/backup_commands.h"
#include "server/tools/backup/deletion_bursts.h"
#include "server/tools/backup/plain_snapshot.h"
#include "server/tools/ctl/progress_line.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::backup {
namespace {

bool prints_json(ctl::Context& context) { return context.output().format == ctl::Format::kJson; }

// ---- list

std::string cluster_id_of(env::Files& files, const History& history) {
  for (const SnapshotFile& snapshot : history.snapshots) {
    const auto header = read_snapshot_header(files, snapshot);
    if (header) {
      return hex_of_number(header->sample().cluster_id());
    }
    warn(header.error().message);
  }
  return "unknown";
}

std::string history_as_json(const History& history, const std::string& cluster_id) {
  std::vector<std::string> intervals;
  for (const Interval& interval : history.intervals) {
    intervals.push_back(
        fmt::format(R"({{"first_revision":{},"last_revision":{},"from":"{}","to":"{}"}})",
                    interval.first_revision, interval.last_revision, describe(interval.from),
                    describe(interval.to)));
  }
  return fmt::format(R"({{"history":"{}","cluster_id":"{}","intervals":[{}]}})", history.name,
                     cluster_id, absl::StrJoin(intervals, ","));
}

std::string history_as_text(const History& history, const std::string& cluster_id) {
  std::string text = fmt::format("{} (cluster {})\n", history.name, cluster_id);
  const Interval* previous = nullptr;
  for (const Interval& interval : history.intervals) {
    if (previous != nullptr) {
      text +=
          fmt::format("  gap         {} to {}\n", describe(previous->to), describe(interval.from));
    }
    text += fmt::format("  restorable  {} to {}  revisions {} to {}\n", describe(interval.from),
                        describe(interval.to), interval.first_revision, interval.last_revision);
    previous = &interval;
  }
  return previous == nullptr ? text + "  nothing is restorable, because it has no snapshot\n"
                             : text;
}

int run_list(ctl::Context& context) {
  ctl::check_argument_count(context, 1, 1, "list expects one argument: the backup directory");
  const auto format = prints_json(context) ? history_as_json : history_as_text;
  std::vector<std::string> parts;
  for (const History& history : read_backup(context)) {
    std::ranges::for_each(flaws_of(history), warn);
    parts.push_back(format(history, cluster_id_of(context.env().files(), history)));
  }
  context.output().write(prints_json(context) ? fmt::format("[{}]\n", absl::StrJoin(parts, ","))
                                              : absl::StrJoin(parts, ""));
  return 0;
}

// ---- changes and deletions

// Consecutive revisions: an interval of a history, or the history in a snapshot.
struct Span {
  std::string history;  // empty for a snapshot
  std::int64_t oldest = 0;
};
using OnChange = std::function<void(const Span&, const kv::KeyChange&, Time)>;
using OnEnd = std::function<void(const Span&)>;

// Returns the time in quotes, or null.
std::string json_of(Time time) {
  return time == kUnknownTime ? "null" : fmt::format(R"("{}")", describe(time));
}

// Warns of the changes that have reached the recorder long after it had last been up to date.
class LateArrivals {
 public:
  void add(std::int64_t revision, Time arrival, Time complete_until) {
    if (arrival == kUnknownTime || arrival - complete_until <= kUsualLag) {
      report();
      return;
    }
    if (first_.revision == 0) {
      first_ = {revision, complete_until};
    }
    last_revision_ = revision;
    last_arrival_ = arrival;
  }

  void report() {
    if (first_.revision != 0) {
      warn(
          fmt::format("the recorder was behind, so revisions {} to {} have the time of their late "
                      "arrival; they were made between {} and {}, and maybe far apart",
                      first_.revision, last_revision_, describe(first_.complete_until),
                      describe(last_arrival_)));
    }
    first_ = {};
  }

 private:
  Reached first_;
  std::int64_t last_revision_ = 0;
  Time last_arrival_;
};

void visit_snapshot(ctl::Context& context, const std::string& prefix, const OnChange& on_change,
                    const OnEnd& on_end) {
  const PlainSnapshot snapshot{context};
  const Moment from = moment_in(context, "from");
  const Moment to = moment_in(context, "to");
  snapshot.check_is_kept(to);
  const Span span{{}, snapshot.first_revision()};
  if (span.oldest > kv::kFirstRevision && from.revision.value_or(0) <= span.oldest) {
    warn(fmt::format("the changes up to revision {} were compacted, and are unknown", span.oldest));
  }
  const std::int64_t after = std::max(span.oldest, from.revision.value_or(0) - 1);
  snapshot.read_changes(after, to, [&](const kv::KeyChange& change) {
    if (change.key.starts_with(prefix)) {
      on_change(span, change, kUnknownTime);
    }
  });
  on_end(span);
}

void visit_folder(ctl::Context& context, const std::string& prefix,
                  const server::OnProgress& progress, const OnChange& on_change,
                  const OnEnd& on_end) {
  const Moment from = moment_in(context, "from");
  const Moment to = moment_in(context, "to");
  const std::vector<History> histories = selected_histories(context, read_backup(context));
  const Interval* previous = nullptr;
  for (const Place& place : value_or_fail(find_places(histories, from, to))) {
    const Interval& interval = *place.interval;
    const Span span{place.history->name, interval.first_revision};
    if (previous != nullptr ||
        (span.oldest > kv::kFirstRevision && from.is_before(span.oldest + 1, interval.from))) {
      warn(
          fmt::format("a recording of {} begins at {}; the changes just before revision {} are "
                      "unknown",
                      place.history->name, describe(interval.from), interval.first_revision + 1));
    }
    previous = &interval;
    Reached reached = interval.position_before(from);
    LateArrivals late;
    const auto visit = [&](const kv::KeyChange& change, Time time) -> Result<void> {
      if (change.key.starts_with(prefix) && !from.is_after(change.revision.main, time)) {
        late.add(change.revision.main, time, reached.complete_until);
        on_change(span, change, time);
      }
      return {};
    };
    succeed_or_fail(read_changes(context.env().files(), interval, to, reached, {visit}, progress));
    late.report();
    if (to.is_before(interval.last_revision, interval.to)) {
      warn_if_behind(to, reached);
    }
    on_end(span);
  }
  warn_of_early_end(context, *previous, to);
}

std::string prefix_in(ctl::Context& context) {
  ctl::check_argument_count(context, 1, 2,
                            "pass a backup directory or a snapshot, and optionally a prefix");
  return context.words().size() > 1 ? context.words()[1] : "";
}

// Visits the changes that the prefix and the flags select, and calls `on_end` after each span.
void visit_selected_changes(ctl::Context& context, const std::string& prefix,
                            const server::OnProgress& progress, const OnChange& on_change,
                            const OnEnd& on_end) {
  if (reads_plain_snapshot(context)) {
    visit_snapshot(context, prefix, on_change, on_end);
  } else {
    visit_folder(context, prefix, progress, on_change, on_end);
  }
}

std::string change_as_json(const Span& span, const kv::KeyChange& change, Time time,
                           bool with_value) {
  std::string json =
      fmt::format(R"({{"history":"{}","time":{},"revision":{},"type":"{}","key":"{}")",
                  span.history, json_of(time), change.revision.main,
                  change.tombstone ? "DELETE" : "PUT", absl::Base64Escape(std::string{change.key}));
  if (!change.tombstone) {
    json += fmt::format(R"(,"create_revision":{},"version":{},"lease":{},"value_size":{})",
                        change.create_revision, change.version, change.lease, change.value_size);
  }
  if (!change.tombstone && with_value) {
    json += fmt::format(R"(,"value":"{}")", absl::Base64Escape(std::string{change.value}));
  }
  return json + "}";
}

std::string change_as_text(const Span& /*span*/, const kv::KeyChange& change, Time time,
                           bool with_value) {
  std::string text =
      fmt::format("{}  {}  {:6}  {}", time == kUnknownTime ? "-" : describe(time),
                  change.revision.main, change.tombstone ? "DELETE" : "PUT", printable(change.key));
  if (!change.tombstone) {
    text += "  " + (with_value ? printable(change.value) : ctl::human_bytes(change.value_size));
  }
  return change.lease == 0 ? text : fmt::format("{}  lease {:016x}", text, change.lease);
}

int run_changes(ctl::Context& context) {
  const auto format = prints_json(context) ? change_as_json : change_as_text;
  const bool with_values = context.arguments().on("values");
  visit_selected_changes(
      context, prefix_in(context), {},
      [&](const Span& span, const kv::KeyChange& change, Time time) {
        if (!(std::cout << format(span, change, time, with_values) << '\n')) {
          throw ctl::CommandError{ctl::kExitIo, "the output cannot be written"};
        }
      },
      [](const Span& /*span*/) { std::cout.flush(); });
  return 0;
}

// Returns the text as one word of bash. The word has no space, quote or other special character of
// the text, so it is also harmless in another shell, or if a script splits the command into words.
std::string shell_word(const std::string& text) {
  std::string word;
  for (const char each : text) {
    const auto byte = static_cast<unsigned char>(each);
    const bool is_plain =
        absl::ascii_isalnum(byte) || std::string_view{"%+,-./:=@_"}.contains(each);
    word += is_plain ? std::string(1, each) : fmt::format("\\{:03o}", byte);
  }
  if (text.empty()) {
    return "''";
  }
  return word == text ? word : "$'" + word + "'";
}

// Returns the longest prefix that an argument can express, which excludes the byte 0.
std::string common_prefix_of(const std::vector<std::string>& keys) {
  std::string prefix = keys.empty() ? "" : keys.front().substr(0, keys.front().find('\0'));
  for (const std::string& key : keys) {
    prefix.erase(std::ranges::mismatch(prefix, key).in1, prefix.end());
  }
  return prefix;
}

// Returns the commands that bring back the state from before the burst. The end of a burst is a
// guess, so the objects of Kubernetes come back by namespace instead. Those outside of namespaces
// come first, because the others may need them.
std::vector<std::string> undo_commands_for(const std::string& source, const Span& span,
                                           const std::set<std::string>& roots, const Burst& burst) {
  std::set<std::pair<std::string, std::string>> scopes;  // each has a root and a namespace
  std::vector<std::string> other_keys;
  for (const std::string& key : burst.keys) {
    if (const std::string root{kubernetes::root_of(roots, key)}; root.empty()) {
      other_keys.push_back(key);
    } else {
      scopes.emplace(root, kubernetes::namespace_of(root, key));
    }
  }
  std::vector<std::string> commands;
  const auto add = [&](const std::optional<std::string>& prefix, std::string flags) {
    flags += span.history.empty() ? "" : " --history " + shell_word(span.history);
    if (prefix && prefix->starts_with('-')) {
      flags += " -- " + shell_word(*prefix);
    } else if (prefix) {
      flags = shell_word(*prefix) + " " + flags;
    }
    commands.push_back(fmt::format("quorate backup undo {} {}", shell_word(source), flags));
  };
  const std::string as_of = fmt::format("--as-of {}", burst.first_revision - 1);
  for (const auto& [root, name] : scopes) {
    add(root == kubernetes::kDefaultRoot ? std::nullopt : std::optional{root},
        name.empty() ? "--cluster-scoped " + as_of
                     : fmt::format("--namespace {} {}", shell_word(name), as_of));
  }
  if (!other_keys.empty()) {
    add(common_prefix_of(other_keys), fmt::format("{} --to {}", as_of, burst.last_revision));
  }
  return commands;
}

std::string burst_as_json(const Span& span, const Burst& burst,
                          const std::vector<std::string>& commands) {
  return fmt::format(
      R"({{"history":"{}","from":{},"to":{},"first_revision":{},"last_revision":{},)"
      R"("deletions":{},"prefix":"{}","undo":["{}"]}})"
      "\n",
      span.history, json_of(burst.from), json_of(burst.to), burst.first_revision,
      burst.last_revision, burst.keys.size(), absl::Base64Escape(common_prefix_of(burst.keys)),
      absl::StrJoin(commands, R"(",")", [](std::string* out, const std::string& command) {
        *out += absl::StrReplaceAll(command, {{"\\", "\\\\"}, {"\"", "\\\""}});
      }));
}

std::string burst_as_text(const Span& /*span*/, const Burst& burst,
                          const std::vector<std::string>& commands) {
  constexpr std::size_t kShownFolders = 5;
  const std::size_t count = burst.keys.size();
  std::string what = count == 1 ? "1 key was deleted" : fmt::format("{} keys were deleted", count);
  // Several revisions have the same time if they have reached the recorder late.
  if (burst.from != kUnknownTime && burst.to > burst.from) {
    what += " within " + ctl::human_duration(burst.to - burst.from);
  } else if (burst.first_revision == burst.last_revision && count > 1) {
    what += " at once";
  }
  if (burst.is_start_guessed) {
    what += " (the marking is encrypted, so --as-of is a guess; check the plan)";
  }
  if (burst.parent) {
    what = fmt::format("{} {} deleted; {}", burst.parent->describe(),
                       burst.is_finished ? "was" : "is still being", what);
  }
  const std::string when = burst.from == kUnknownTime
                               ? fmt::format("Revision {}", burst.first_revision)
                               : describe(burst.from);
  std::map<std::string, std::int64_t> folders;
  for (const std::string& key : burst.keys) {
    ++folders[folder_of(key)];
  }
  return fmt::format("{}: {}\n{}  {}\n", when, what, largest_folders(folders, kShownFolders),
                     absl::StrJoin(commands, "\n  "));
}

int run_deletions(ctl::Context& context) {
  const auto format = prints_json(context) ? burst_as_json : burst_as_text;
  const std::int64_t at_least = context.arguments().number("at-least");
  const std::string prefix = prefix_in(context);
  auto finder = std::make_unique<BurstFinder>(at_least, prefix);
  bool has_found = false;
  visit_selected_changes(
      context, "", ctl::ProgressLine{},
      [&](const Span& /*span*/, const kv::KeyChange& change, Time time) {
        finder->add(change, time);
      },
      [&](const Span& span) {
        for (const Burst& burst : finder->finish()) {
          context.output().write(format(
              span, burst, undo_commands_for(context.words()[0], span, finder->roots(), burst)));
          // The undo sees whether a readable parent was already marked, and warns only then.
          if ((!burst.parent || burst.is_start_guessed) &&
              may_have_begun_before(span.oldest, burst.first_revision)) {
            warn(warning_of_earlier_start(span.oldest));
          }
          has_found = true;
        }
        finder = std::make_unique<BurstFinder>(at_least, prefix);
      });
  if (!has_found && !prints_json(context)) {
    context.output().write(
        fmt::format("The number of keys never fell by {} or more. `--at-least 1` shows "
                    "single deletions.\n",
                    at_least));
  }
  return 0;
}

}  // namespace

ctl::CtlCommand list_command() {
  return {"list", "<dir>", "List the restorable intervals and the gaps", {}, run_list};
}

ctl::CtlCommand changes_command() {
  return {"changes",
          "<dir|snapshot> [prefix]",
          "Show the recorded changes",
          {kFromFlag,
           kToFlag,
           kHistoryFlag,
           {"values", 0, ctl::FlagKind::kBool, "false", "Show the values instead of their sizes"}},
          run_changes,
          kMomentHelp};
}

ctl::CtlCommand deletions_command() {
  return {"deletions",
          "<dir|snapshot> [prefix]",
          "Find mass deletions and deleted Kubernetes namespaces",
          {kFromFlag,
           kToFlag,
           kHistoryFlag,
           {"at-least", 0, ctl::FlagKind::kNumber, "20",
            "Report where the number of keys falls by this many"}},
          run_deletions,
          kMomentHelp};
}

}  // namespace quorate::backup
