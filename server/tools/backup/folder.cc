#include "server/tools/backup/folder.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include <absl/container/flat_hash_map.h>
#include <absl/strings/str_join.h>
#include <fmt/format.h>

namespace quorate::backup {
namespace {

constexpr std::string_view kHistoryPrefix = "history-";

// Returns the last of the first snapshots that are not after the moment, or else the first one. The
// search ends at the first later snapshot, because a wrong clock can make a snapshot look old.
std::vector<SnapshotFile>::const_iterator newest_until(const std::vector<SnapshotFile>& snapshots,
                                                       const Moment& moment) {
  const auto later = std::ranges::find_if(snapshots, [&](const SnapshotFile& snapshot) {
    return moment.is_before(snapshot.revision, snapshot.time);
  });
  return later == snapshots.begin() ? later : later - 1;
}

using Sizes = absl::flat_hash_map<std::string_view, std::uint64_t>;  // by path

Sizes sizes_of_finished_files(const std::vector<History>& histories) {
  Sizes sizes;
  for (const History& history : histories) {
    for (const SnapshotFile& file : history.snapshots) {
      sizes[file.path] = file.bytes;
    }
    for (const ChangesFile& file : history.changes) {
      sizes[file.path] = file.bytes;
    }
  }
  return sizes;
}

Result<void> read_size(env::Files& files, const Sizes& known, const std::string& path,
                       std::uint64_t& bytes) {
  if (const auto found = known.find(path); found != known.end()) {
    bytes = found->second;
    return {};
  }
  const auto file = files.open(path, env::OpenMode::kRead);
  QUORATE_RETURN_IF_ERROR(file);
  const auto size = (*file)->size();
  QUORATE_RETURN_IF_ERROR(size);
  bytes = *size;
  return {};
}

Result<void> read_history(env::Files& files, History& history, OpenFiles open_files,
                          const Sizes& known) {
  const auto entries = files.list(history.path);
  QUORATE_RETURN_IF_ERROR(entries);
  history.snapshots.clear();
  history.changes.clear();
  for (const env::DirectoryEntry& entry : *entries) {
    if (auto snapshot = parse_snapshot_name(history.path, entry.name)) {
      QUORATE_RETURN_IF_ERROR(read_size(files, known, snapshot->path, snapshot->bytes));
      history.snapshots.push_back(std::move(*snapshot));
    }
    auto changes = parse_changes_name(history.path, entry.name, history.began);
    if (changes && !is_open(*changes)) {
      QUORATE_RETURN_IF_ERROR(read_size(files, known, changes->path, changes->bytes));
      history.changes.push_back(std::move(*changes));
    } else if (changes && open_files == OpenFiles::kRead) {
      QUORATE_RETURN_IF_ERROR(scan_open_file(files, *changes));
      history.changes.push_back(std::move(*changes));
    }
  }
  find_intervals(history);
  return {};
}

Error not_restorable(const std::vector<History>& histories, const Moment& from, const Moment& to) {
  const Interval* before = nullptr;
  const Interval* after = nullptr;
  for (const History& history : histories) {
    for (const Interval& interval : history.intervals) {
      if (from.is_after(interval.last_revision, interval.to)) {
        before = &interval;
      } else if (after == nullptr) {
        after = &interval;
      }
    }
  }
  std::vector<std::string> nearest;
  if (before != nullptr) {
    nearest.push_back(fmt::format("{} (revision {})", describe(before->to), before->last_revision));
  }
  if (after != nullptr) {
    // The history in a first snapshot begins before the time of this snapshot.
    nearest.push_back(
        fmt::format("{} (or revision {})", describe(after->from), after->first_revision));
  }
  if (nearest.empty()) {
    return invalid("the backup has no snapshot yet; wait for the recorder, or complete the copy");
  }
  if (before != nullptr && after != nullptr) {
    return invalid(
        fmt::format("{} lies in a gap of the backup; the nearest restorable points are {}",
                    describe(from), absl::StrJoin(nearest, " and ")));
  }
  return invalid(fmt::format("{} lies {} of the backup; the nearest restorable point is {}",
                             describe(after != nullptr ? to : from),
                             after != nullptr ? "before the start" : "after the end", nearest[0]));
}

}  // namespace

const SnapshotFile& Interval::snapshot_for(const Moment& moment) const {
  return *newest_until(snapshots, moment);
}

Reached Interval::position_before(const Moment& moment) const {
  Reached position{first_revision, from};
  Time previous = from;
  for (const ChangesFile& file : changes) {
    if (!moment.is_after(file.last, file.time)) {
      break;
    }
    // The time of a file can be that of a late arrival. A reader reads the last file again.
    position = {file.last, std::exchange(previous, file.time)};
  }
  return position;
}

History history_at(const std::string& folder, Time began) {
  const std::string name = fmt::format("{}{}", kHistoryPrefix, name_of(began));
  return {name, env::join(folder, name), began};
}

void find_intervals(History& history) {
  std::ranges::sort(history.snapshots, {},
                    [](const SnapshotFile& file) { return std::tie(file.revision, file.time); });
  std::ranges::sort(history.changes, {}, [](const ChangesFile& file) {
    return std::tie(file.first, file.last, file.time);
  });
  history.intervals.clear();
  history.unreachable.clear();
  auto next = history.changes.begin();
  for (const SnapshotFile& snapshot : history.snapshots) {
    if (history.intervals.empty() || snapshot.revision > history.intervals.back().last_revision) {
      history.intervals.push_back(
          {{}, {}, snapshot.revision, snapshot.revision, snapshot.time, {}});
    }
    Interval& interval = history.intervals.back();
    interval.snapshots.push_back(snapshot);
    interval.to = std::max(interval.to, snapshot.time);
    for (; next != history.changes.end() && next->first <= interval.last_revision + 1; ++next) {
      if (next->last >= interval.last_revision) {
        interval.changes.push_back(*next);
        interval.last_revision = next->last;
        interval.to = std::max(interval.to, next->time);
      } else if (history.intervals.size() > 1 && next->last < interval.first_revision) {
        history.unreachable.push_back(*next);
      }
    }
  }
  history.unreachable.insert(history.unreachable.end(), next, history.changes.end());
  history.highest_revision = history.snapshots.empty() ? 0 : history.snapshots.back().revision;
  for (const ChangesFile& file : history.changes) {
    history.highest_revision = std::max(history.highest_revision, file.last);
  }
}

void add_file(History& history, const ChangesFile& file) {
  history.changes.push_back(file);
  if (history.intervals.empty() || file.first != history.highest_revision + 1 ||
      history.intervals.back().last_revision != history.highest_revision) {
    find_intervals(history);
    return;
  }
  Interval& interval = history.intervals.back();
  interval.changes.push_back(file);
  interval.last_revision = history.highest_revision = file.last;
  interval.to = std::max(interval.to, file.time);
}

Result<std::vector<History>> read_folder(env::Files& files, const std::string& folder,
                                         OpenFiles open_files, const std::vector<History>& known) {
  const auto entries = files.list(folder);
  QUORATE_RETURN_IF_ERROR(entries);
  const Sizes sizes = sizes_of_finished_files(known);
  std::vector<History> histories;
  for (const env::DirectoryEntry& entry : *entries) {
    if (!entry.name.starts_with(kHistoryPrefix)) {
      continue;
    }
    const auto began = time_in_name(std::string_view{entry.name}.substr(kHistoryPrefix.size()));
    if (!began) {
      continue;
    }
    // The recorder may rename or delete a file after it was listed.
    constexpr int kAttempts = 5;
    History history = history_at(folder, *began);
    auto read = read_history(files, history, open_files, sizes);
    for (int i = 1; i < kAttempts && !read && read.error().code == ErrorCode::kNotFound; ++i) {
      read = read_history(files, history, open_files, sizes);
    }
    if (!read && !entry.directory) {
      continue;
    }
    QUORATE_RETURN_IF_ERROR(read);
    histories.push_back(std::move(history));
  }
  return histories;
}

std::vector<std::string> expired_files(const History& history, Time cutoff) {
  std::vector<std::string> expired;
  if (history.snapshots.empty()) {
    return expired;
  }
  const auto kept = newest_until(history.snapshots, {.time = cutoff});
  for (auto snapshot = history.snapshots.begin(); snapshot != kept; ++snapshot) {
    expired.push_back(snapshot->path);
  }
  for (const ChangesFile& file : history.changes) {
    if (file.last <= kept->revision && file.time < std::min(kept->time, cutoff)) {
      expired.push_back(file.path);
    }
  }
  return expired;
}

Result<std::vector<Place>> find_places(const std::vector<History>& histories, const Moment& from,
                                       const Moment& to) {
  std::vector<Place> places;
  std::set<std::string> names;
  for (const History& history : histories) {
    for (const Interval& interval : history.intervals) {
      if (!from.is_after(interval.last_revision, interval.to) &&
          !to.is_before(interval.first_revision, interval.from)) {
        places.push_back({&history, &interval});
        names.insert(history.name);
      }
    }
  }
  if (places.empty()) {
    return not_restorable(histories, from, to);
  }
  if (names.size() > 1 && (from.revision || to.revision)) {
    return invalid(fmt::format("several histories have these revisions; choose {} with --history",
                               absl::StrJoin(names, " or ")));
  }
  // The times of two histories overlap if the recorder's clock was set back.
  for (const Moment& moment : {from, to}) {
    names.clear();
    for (const auto& [history, interval] : places) {
      if (moment.time && interval->from <= *moment.time && *moment.time <= interval->to) {
        names.insert(history->name);
      }
    }
    if (names.size() > 1) {
      return invalid(fmt::format("several histories have the time {}; choose {} with --history",
                                 describe(moment), absl::StrJoin(names, " or ")));
    }
  }
  return places;
}

Result<void> read_changes(env::Files& files, const Interval& interval, const Moment& until,
                          Reached& reached, const ChangeVisitor& visitor,
                          const server::OnProgress& progress) {
  std::vector<const ChangesFile*> needed;
  std::uint64_t total = 0;
  for (const ChangesFile& file : interval.changes) {
    if (until.revision && std::max(file.first - 1, reached.revision) >= *until.revision) {
      break;
    }
    if (file.last < reached.revision) {
      continue;
    }
    needed.push_back(&file);
    total += file.bytes;
    if (until.time && file.time > *until.time) {
      break;
    }
  }
  std::uint64_t done = 0;
  for (const ChangesFile* file : needed) {
    if (file->first > reached.revision + 1) {  // an earlier file has arrived at `until`
      break;
    }
    QUORATE_RETURN_IF_ERROR(read_changes(files, *file, until, reached, visitor));
    done += file->bytes;
    if (progress) {
      progress("reading changes", done, total);
    }
  }
  return {};
}

}  // namespace quorate::backup
