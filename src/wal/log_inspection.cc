#include "wal/log_inspection.h"

#include <algorithm>
#include <cstdarg>
#include <cstdio>
#include <map>
#include <vector>

#include "wal/data_directory.h"
#include "wal/recovery.h"
#include "wal/snapshot_store.h"

namespace quorate::wal {
namespace {

// NOLINTNEXTLINE(modernize-avoid-variadic-functions): the compiler checks the format
[[gnu::format(printf, 1, 2)]] std::string line(const char* format, ...) {
  char text[512];
  std::va_list values;
  va_start(values, format);
  const int size = std::vsnprintf(text, sizeof text, format, values);
  va_end(values);
  return {text, static_cast<std::size_t>(std::min<int>(size, sizeof text - 1))};
}

std::string text(std::uint64_t number) { return std::to_string(number); }

// Returns the fields of a record as text, without its kind and its group.
std::string content(const Record& record) {
  const LogPosition position{record.index, record.term};
  switch (record.kind) {
    case RecordKind::kEntries:
    case RecordKind::kCopiedEntries: {
      const LogPosition last{record.index + (record.count - 1), record.term};
      const std::string after =
          record.kind == RecordKind::kEntries ? ", after term " + text(record.before.value()) : "";
      return quorate::describe(position) + " to " + quorate::describe(last) + after + ", " +
             text(record.bytes) + " bytes";
    }
    case RecordKind::kHardState:
      return "term " + text(record.term.value()) + ", vote " + text(record.index.value());
    case RecordKind::kCompact:
      return "begins after " + quorate::describe(position);
    case RecordKind::kLogEnd:
      return "ends at " + quorate::describe(position);
    case RecordKind::kSnapshot:
    case RecordKind::kInstall:
      return "at " + quorate::describe(position);
    case RecordKind::kLossesRepaired:
      return "up to batch " + text(record.index.value());
    case RecordKind::kUnrepairedLosses:
      return "batches " + text(record.term.value()) + " to " + text(record.index.value());
    case RecordKind::kTruncate:
      return "ends before " + text(record.index.value());
    case RecordKind::kRemoveGroup:
    case RecordKind::kCheckpoint:
      return "";
  }
  return "";
}

struct RecordCounts {
  std::uint64_t batches = 0;
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;
};

void print_damage(Recovery& recovery, const Say& print) {
  for (const LostEntry& lost : recovery.replay().lost()) {
    print(describe(lost));
  }
  for (const UnknownLoss& unknown : recovery.replay().unknown()) {
    print(describe(unknown));
  }
  for (const DamagedCopy& damaged : recovery.damaged_copies()) {
    print(describe(damaged));
  }
  for (const BrokenHeader& header : recovery.broken_headers()) {
    print("segment " + text(header.segment) + " offset " + text(header.first ? 0 : kPage) +
          ": corrupt: " + (header.first && header.second ? "both copies" : "one of two copies") +
          " of the header");
  }
  if (recovery.torn()) {
    print(describe(*recovery.torn()));
  }
}

// Returns true if nothing is damaged. A torn write is not damage.
bool is_whole(Recovery& recovery) {
  return recovery.replay().lost().empty() && recovery.replay().unknown().empty() &&
         recovery.damaged_copies().empty() && recovery.broken_headers().empty();
}

// Returns the identity of the node that owns the log. If the identity file is damaged, reports
// this, and reads the identity from a segment's header.
Result<Identity> identify(env::Files& files, const std::string& directory, const Say& print,
                          bool& whole) {
  auto identity = DataDirectory::read_identity(files, directory);
  if (identity || identity.error().code != ErrorCode::kCorrupt) {
    return identity;
  }
  const std::string log = DataDirectory::log_of(directory);
  const auto names = files.list(log);
  for (const env::DirectoryEntry& entry : names.value_or({})) {
    if (!segment_number(entry.name)) {
      continue;
    }
    const auto file = files.open(env::join(log, entry.name), env::OpenMode::kRead);
    if (!file) {
      continue;
    }
    FileWindow view{*file.value()};
    const auto pages = view.at(0, kFirstBatch);
    if (const auto found = pages ? decode_header(pages.value()) : std::nullopt) {
      print(identity.error().message);
      whole = false;
      return found->header.identity;
    }
  }
  return identity;
}

// Verifies the newest snapshot of each group. Returns false if one is damaged.
Result<bool> verify_snapshots(env::Files& files, const std::string& directory, LogIndex& groups,
                              const Say& print) {
  SnapshotStore snapshots{files, DataDirectory::snapshots_of(directory)};
  bool whole = true;
  for (const auto& [id, group] : groups.all()) {
    const auto snapshot = group.snapshot();
    if (!snapshot || snapshot->last.index == Index{}) {
      continue;
    }
    const auto verified = snapshots.verify(id, snapshot->last);
    if (!verified) {
      print("snapshot " + quorate::describe(snapshot->last) + " of group " + text(id.value()) +
            ": " + verified.error().message);
      whole = false;
    }
  }
  return whole;
}

}  // namespace

Result<bool> dump(env::Files& files, const std::string& directory, const Say& print) {
  bool identified = true;
  const auto identity = identify(files, directory, print, identified);
  QUORATE_RETURN_IF_ERROR(identity);
  print(directory + ": " + describe(identity.value()));
  print(line("%8s %10s %10s  %-13s %8s  %s", "segment", "offset", "batch", "record", "group",
             "content"));
  auto recovery = Recovery::read(
      files, DataDirectory::log_of(directory), identity.value(), env::OpenMode::kRead,
      [&](const Segment& segment, const FoundBatch& batch) {
        const BatchHead& head = batch.control.head;
        print(line("%8u %10u %10llu  %-13s %8s  %u bytes, durable up to %llu, boot %u",
                   segment.number, head.offset, static_cast<unsigned long long>(head.sequence),
                   "batch", "", head.size, static_cast<unsigned long long>(head.synced),
                   head.boot));
        for (const Record& record : batch.control.records) {
          print(line("%8s %10s %10s  %-13s %8s  %s", "", "", "", describe(record.kind),
                     record.group == GroupId{} ? "" : text(record.group.value()).c_str(),
                     content(record).c_str()));
        }
      });
  QUORATE_RETURN_IF_ERROR(recovery);
  print_damage(recovery.value(), print);
  print("ends in segment " + text(recovery->segments().back().number) + " at offset " +
        text(recovery->tip().offset));
  return identified && is_whole(recovery.value());
}

Result<bool> verify(env::Files& files, const std::string& directory, const Say& print) {
  bool identified = true;
  const auto identity = identify(files, directory, print, identified);
  QUORATE_RETURN_IF_ERROR(identity);
  RecordCounts counts;
  auto read = Recovery::read(files, DataDirectory::log_of(directory), identity.value(),
                             env::OpenMode::kRead, [&](const Segment&, const FoundBatch& batch) {
                               ++counts.batches;
                               counts.bytes += batch.control.head.size;
                               for (const Record& record : batch.control.records) {
                                 counts.entries += record.bytes == 0 ? 0 : record.count;
                               }
                             });
  QUORATE_RETURN_IF_ERROR(read);
  Recovery& recovery = read.value();
  print_damage(recovery, print);
  const auto snapshots = verify_snapshots(files, directory, recovery.replay().groups(), print);
  QUORATE_RETURN_IF_ERROR(snapshots);
  print(line(
      "%s: %zu segments, %llu batches of %llu bytes, %llu entries, %zu groups", directory.c_str(),
      recovery.segments().size(), static_cast<unsigned long long>(counts.batches),
      static_cast<unsigned long long>(counts.bytes),
      static_cast<unsigned long long>(counts.entries), recovery.replay().groups().all().size()));
  return identified && snapshots.value() && is_whole(recovery);
}

}  // namespace quorate::wal
