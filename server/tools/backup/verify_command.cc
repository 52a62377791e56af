// `quorate backup verify`: replays the whole backup, and compares it with the cluster.
#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "server/tools/backup/backup_commands.h"
#include "server/tools/backup/connection.h"
#include "server/tools/backup/replay.h"
#include "server/tools/backup/sample.h"
#include "server/tools/ctl/progress_line.h"

namespace quorate::backup {
namespace {

Error difference(std::string_view other, std::int64_t revision, std::string_view key) {
  return corrupt(
      fmt::format("the replayed changes and {} differ at revision {}, in the key {}; keep this "
                  "directory and start `quorate backup run` with a new one",
                  other, revision, printable(key)));
}

Result<void> compare_with_snapshot(const Replay& replayed, const Replay& snapshot,
                                   const SnapshotFile& file) {
  for (const auto& [one, other] : {std::pair{&replayed, &snapshot}, {&snapshot, &replayed}}) {
    for (const auto& [key, state] : one->keys()) {
      const auto found = other->keys().find(key);
      if (found == other->keys().end() || found->second.digest != state.digest) {
        return difference(file.path, file.revision, key);
      }
    }
  }
  return {};
}

// Replays the interval from its first snapshot, and compares the state with each later snapshot.
Result<Replay> replay_and_compare(env::Files& files, const Interval& interval) {
  auto replay =
      Replay::open(files, interval.snapshots.front(), scratch_path(), ctl::ProgressLine{});
  QUORATE_RETURN_IF_ERROR(replay);
  for (const SnapshotFile& file : std::span{interval.snapshots}.subspan(1)) {
    QUORATE_RETURN_IF_ERROR(replay->advance(interval, {.revision = file.revision}));
    const auto snapshot = Replay::open(files, file, scratch_path(), ctl::ProgressLine{});
    QUORATE_RETURN_IF_ERROR(snapshot);
    QUORATE_RETURN_IF_ERROR(compare_with_snapshot(*replay, *snapshot, file));
  }
  QUORATE_RETURN_IF_ERROR(replay->advance(interval, {}));
  return replay;
}

// Reads the cluster's keys in ranges of a few megabytes, which together cover all possible keys.
Result<void> compare_with_cluster(Connection& connection, const Replay& replay) {
  constexpr std::uint64_t kRangeBytes = std::uint64_t{4} << 20U;
  constexpr std::uint64_t kBytesPerKey = 1000;
  std::vector<const Replay::Keys::value_type*> keys;
  std::uint64_t total = 0;
  for (const auto& key : replay.keys()) {
    keys.push_back(&key);
    total += key.second.value_size;
  }
  std::ranges::sort(keys, {}, [](const auto* key) -> const std::string& { return key->first; });
  const std::int64_t revision = replay.reached().revision;
  const std::string no_limit(1, '\0');
  ctl::ProgressLine progress;
  std::uint64_t done = 0;
  std::size_t begin = 0;
  do {
    std::size_t end = begin;
    for (std::uint64_t bytes = 0; end < keys.size() && bytes < kRangeBytes; ++end) {
      bytes += kBytesPerKey + keys[end]->second.value_size;
      done += keys[end]->second.value_size;
    }
    etcdserverpb::RangeRequest request;
    request.set_key(begin == 0 ? no_limit : keys[begin]->first);
    request.set_range_end(end == keys.size() ? no_limit : keys[end]->first);
    request.set_revision(revision);
    request.set_limit(static_cast<std::int64_t>(end - begin) + 1);
    const auto response = connection.call<etcdserverpb::RangeResponse>(kRangePath, request);
    QUORATE_RETURN_IF_ERROR(response);
    for (const mvccpb::KeyValue& pair : response->kvs()) {
      if (begin == end || pair.key() != keys[begin]->first ||
          digest_of(change_of(pair)) != keys[begin]->second.digest) {
        return difference("the cluster", revision,
                          begin == end ? pair.key() : std::min(pair.key(), keys[begin]->first));
      }
      ++begin;
    }
    if (begin < end) {
      return difference("the cluster", revision, keys[begin]->first);
    }
    progress("comparing", done, total);
  } while (begin < keys.size());
  return {};
}

// Returns the replay of the newest interval. Ends the command if a file is damaged or missing.
Replay check_files(ctl::Context& context, const std::vector<History>& histories) {
  std::optional<Replay> newest;
  std::vector<std::string> flaws;
  for (const History& history : histories) {
    std::ranges::copy(flaws_of(history), std::back_inserter(flaws));
  }
  for (const auto& [history, interval] : value_or_fail(find_places(histories, {}, {}))) {
    newest.reset();
    auto replay = replay_and_compare(context.env().files(), *interval);
    if (!replay) {
      flaws.push_back(replay.error().message);
      continue;
    }
    newest.emplace(std::move(*replay));
    context.output().write(fmt::format("{}: the files of revisions {} to {} are intact.\n",
                                       history->name, interval->first_revision,
                                       interval->last_revision));
  }
  if (!flaws.empty()) {
    throw ctl::CommandError{ctl::kExitError, fmt::format("{}", fmt::join(flaws, "\nError: "))};
  }
  return std::move(*newest);
}

Result<void> check_cluster(Connection& connection, const Probe& cluster, const Replay& replay) {
  if (cluster.cluster_id != replay.cluster_id()) {
    return invalid(
        fmt::format("the backup belongs to cluster {:x}, but cluster {:x} responds; check "
                    "--endpoints, and that `quorate backup run` is running",
                    replay.cluster_id(), cluster.cluster_id));
  }
  if (cluster.revision < replay.reached().revision) {
    return invalid(
        fmt::format("the backup has revision {}, but the cluster only {}, so it was "
                    "restored or replaced; check that `quorate backup run` is running",
                    replay.reached().revision, cluster.revision));
  }
  auto compared = compare_with_cluster(connection, replay);
  if (!compared && compared.error().code == ErrorCode::kNotFound) {
    return invalid(
        fmt::format("the cluster has compacted revision {}, with which the backup ends; check that "
                    "`quorate backup run` is running and rerun the command",
                    replay.reached().revision));
  }
  return compared;
}

// Waits until the recorder has written again, and has reached the revision.
Result<void> check_recorder(ctl::Context& context, std::int64_t revision) {
  const auto last_interval = [&] {
    const std::vector<History> histories = read_backup(context);
    return *value_or_fail(find_places(histories, {}, {})).back().interval;
  };
  constexpr auto kPollInterval = std::chrono::milliseconds{200};
  client::CallEventQueue no_events;  // the folder may be remote, so it must be polled
  const Interval before = last_interval();
  const Instant deadline = context.env().now() + context.command_timeout();
  for (Interval now = before; now.to == before.to || now.last_revision < revision;
       now = last_interval()) {
    if (context.env().now() > deadline) {
      return invalid(fmt::format(
          "the backup no longer follows the cluster: it ends at {} with revision {}, and the "
          "cluster is at {}; check that `quorate backup run` is running, and read its log",
          describe(now.to), now.last_revision, revision));
    }
    no_events.next(kPollInterval);
  }
  return {};
}

int run_verify(ctl::Context& context) {
  ctl::check_argument_count(context, 1, 1, "verify expects one argument: the backup directory");
  const std::vector<History> histories = read_backup(context);
  Replay replay = check_files(context, histories);

  // The check may have taken so long that the cluster has compacted the replayed revision.
  const std::int64_t replayed = replay.reached().revision;
  const std::string& name = value_or_fail(find_places(histories, {}, {})).back().history->name;
  for (const History& history : read_backup(context)) {
    for (const Interval& interval : history.intervals) {
      if (history.name == name && interval.first_revision <= replayed) {
        succeed_or_fail(replay.advance(interval, {}));
      }
    }
  }

  auto connection = Connection::open(context, context.endpoints());
  const auto cluster = [&]() -> Result<Probe> {
    QUORATE_RETURN_IF_ERROR(connection);
    return connection->probe();
  }();
  if (!cluster && cluster.error().code == ErrorCode::kIo &&
      !context.arguments().given("endpoints")) {
    context.output().write(fmt::format(
        "No cluster responds at {}, so only the files were checked. Give --endpoints to compare.\n",
        context.endpoints()[0]));
    return 0;
  }
  const Probe probe = value_or_fail(cluster);
  succeed_or_fail(check_cluster(*connection, probe, replay));
  context.output().write(fmt::format(
      "The {} keys at revision {} are equal in the backup and in the cluster, which is at {}.\n",
      replay.keys().size(), replay.reached().revision, probe.revision));
  succeed_or_fail(check_recorder(context, probe.revision));
  return 0;
}

}  // namespace

ctl::CtlCommand verify_command() {
  return {"verify",
          "<dir>",
          "Check all files and compare the latest state with the cluster",
          {},
          run_verify,
          "If a cluster responds, the backup must also catch up with it within --command-timeout.\n"
          "The command unpacks snapshots in $TMPDIR, which needs space for two of them.\n"};
}

}  // namespace quorate::backup
