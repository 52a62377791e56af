// `quorate backup restore`: writes the state at a moment as a snapshot.
#include <algorithm>

#include <fmt/format.h>

#include "server/tools/backup/backup_commands.h"
#include "server/tools/backup/replay.h"
#include "server/tools/ctl/progress_line.h"

namespace quorate::backup {
namespace {

// Returns a round revision that no client of a recorded cluster can have seen, even if the
// recorder was far behind.
std::int64_t raised_revision(const std::vector<History>& histories) {
  constexpr std::int64_t kStep = 1'000'000'000;
  std::int64_t highest = 0;
  for (const History& history : histories) {
    highest = std::max(highest, history.highest_revision);
  }
  if (highest > server::kHighestRevision / 2) {
    throw ctl::CommandError{
        ctl::kExitError,
        fmt::format("revision {} is too high to be raised; use --keep-revision", highest)};
  }
  return (highest / kStep + 2) * kStep;
}

// Returns the time before which all changes are in the state.
Time reached_time(const Replay& replay, const Moment& moment) {
  return std::min(replay.reached().complete_until, moment.time.value_or(Time::max()));
}

std::string report_of(ctl::Context& context, const History& history, const Replay& replay,
                      const Moment& moment, std::int64_t revision) {
  const std::string reached = describe(reached_time(replay, moment));
  if (context.output().format == ctl::Format::kJson) {
    return fmt::format(
        R"({{"history":"{}","revision":{},"raised_revision":{},"reached":"{}","keys":{}}})"
        "\n",
        history.name, replay.reached().revision, revision, reached, replay.keys().size());
  }
  const std::string& file = context.words()[1];
  std::string text = fmt::format("{} has the {} keys of revision {} of {}.\n", file,
                                 replay.keys().size(), replay.reached().revision, history.name);
  if (replay.reached().complete_until != kUnknownTime) {
    text += fmt::format("It contains all changes that were made before {}.\n", reached);
  }
  if (revision > replay.reached().revision) {
    text += fmt::format("Its revision is raised to {}, so that clients discard their caches.\n",
                        revision);
  }
  return text +
         "Restore each member with `quorate snapshot restore` or `etcdutl snapshot restore`.\n";
}

int run_restore(ctl::Context& context) {
  ctl::check_argument_count(context, 2, 2,
                            "restore expects the backup directory and the output file");
  env::Files& files = context.env().files();
  const std::string& path = context.words()[1];
  if (files.exists(path)) {
    throw ctl::CommandError{ctl::kExitError,
                            fmt::format("{} exists; move it away, or give another name", path)};
  }
  const Moment moment = moment_in(context, "at");
  const std::vector<History> all = read_backup(context);
  const std::vector<History> histories = selected_histories(context, all);
  const Place place = value_or_fail(find_places(histories, moment, moment)).back();
  const Interval& interval = *place.interval;

  Replay replay = value_or_fail(
      Replay::open(files, interval.snapshot_for(moment), path + ".base.part", ctl::ProgressLine{}));
  succeed_or_fail(replay.advance(interval, moment));
  const std::int64_t revision =
      context.arguments().on("keep-revision") ? replay.reached().revision : raised_revision(all);
  const auto file = value_or_fail(TemporaryFile::create(files, path + ".part"));
  succeed_or_fail(write_snapshot(replay, interval, revision, *file));
  succeed_or_fail(file->publish(path));

  warn_if_behind(moment, replay.reached());
  if (!moment.time && !moment.revision && histories.size() > 1) {
    warn(
        "the cluster was restored or replaced earlier, and this is the state of the newest "
        "restorable history; `quorate backup list` shows the others");
  }
  context.output().write(report_of(context, *place.history, replay, moment, revision));
  return 0;
}

}  // namespace

ctl::CtlCommand restore_command() {
  return {"restore",
          "<dir> <file>",
          "Write the state at a point in time as a snapshot",
          {{"at", 0, ctl::FlagKind::kText, "", "The revision or time; default: the latest state"},
           {"keep-revision", 0, ctl::FlagKind::kBool, "false",
            "Do not raise the revision; unsafe for Kubernetes"},
           kHistoryFlag},
          run_restore,
          kMomentHelp};
}

}  // namespace quorate::backup
