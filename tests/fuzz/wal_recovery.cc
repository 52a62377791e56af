// Opens a damaged log (damaged_log.h), reads it, writes to it, and opens it again. If the log can
// be opened, it must have the same content each time.
#include <map>
#include <optional>

#include "damaged_log.h"
#include "harness.h"
#include "wal/log_inspection.h"

using namespace quorate;

namespace {

using Held = std::map<GroupId, wal::RecoveredGroup>;

wal::WalOptions options() {
  wal::WalOptions options;
  options.segment_bytes = fuzz::kSegmentBytes;
  options.spare_segments = 0;
  return options;
}

Result<wal::OpenedWal> open(env::Files& files) {
  auto directory = wal::DataDirectory::open(files, fuzz::kDirectory, fuzz::kIdentity.cluster,
                                            fuzz::kIdentity.node);
  if (!directory) {
    return directory.error();
  }
  return wal::Wal::open(files, std::move(directory.value()), options());
}

void look(simenv::SimulatedDisk& disk) {
  const std::uint64_t before = disk.operations();
  const auto say = [](const std::string& line) {
    fuzz::expect(!line.empty(), "no line of the report is empty");
  };
  static_cast<void>(wal::dump(disk.files(), fuzz::kDirectory, say));
  static_cast<void>(wal::verify(disk.files(), fuzz::kDirectory, say));
  fuzz::expect(disk.operations() == before, "dump and verify change nothing on the disk");
}

// Returns the content of each group, except those that have lost entries.
Held held(wal::OpenedWal& opened) {
  Held held;
  for (const GroupId group : opened.groups) {
    auto recovered = opened.wal->recover(group, 1U << 20U);
    if (!recovered) {
      continue;
    }
    const wal::RecoveredGroup& found = recovered.value();
    fuzz::expect(found.last >= found.base.index, "the last index is not before the first one");
    static_cast<void>(opened.wal->read(group, found.base.index.next(), found.last, 1U << 20U));
    held.emplace(group, std::move(recovered.value()));
  }
  return held;
}

void expect_same(const Held& before, const Held& after) {
  fuzz::expect(before.size() == after.size(), "the same groups are there");
  for (const auto& [group, was] : before) {
    const auto is = after.find(group);
    fuzz::expect(is != after.end(), "the group is there");
    fuzz::expect(is->second.hard_state == was.hard_state, "its hard state is the same");
    fuzz::expect(is->second.snapshot == was.snapshot, "its snapshot is the same");
    fuzz::expect(is->second.base == was.base, "its log begins where it did");
    fuzz::expect(is->second.last == was.last, "its log ends where it did");
    fuzz::expect(is->second.runs == was.runs, "its terms are the same");
    fuzz::expect(is->second.configurations == was.configurations, "so are its configurations");
    fuzz::expect(is->second.tail == was.tail, "so are its newest entries");
  }
}

// Writes a new group, which the damage does not affect.
void write_some(wal::Wal& wal) {
  wal::GroupWrite write;
  write.group = GroupId{1000};
  write.hard_state = HardState{Term{1}, NodeId{1}};
  write.entries.push_back({Term{1}, Index{1}, EntryKind::kCommand, Bytes::copy_of("new")});
  fuzz::expect(wal.write(std::span{&write, 1}).has_value(), "an open log can be written");
  fuzz::expect(wal.sync().has_value(), "an open log can be synced");
  fuzz::expect(wal.append_end_marker().has_value(), "an end marker can be written");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const fuzz::DamagedLog log;
  simenv::SimulatedDisk disk{1};
  const bool heads_hold = log.make(fuzz::text_of(data, size), disk);
  look(disk);
  std::optional<Held> before;
  if (auto opened = open(disk.files())) {
    before = held(opened.value());
  }
  if (!before || !heads_hold) {
    return 0;
  }
  {
    auto opened = open(disk.files());
    fuzz::expect(opened.has_value(), "a log that was opened can be opened again");
    expect_same(*before, held(opened.value()));
    write_some(*opened.value().wal);
  }
  auto opened = open(disk.files());
  fuzz::expect(opened.has_value(), "a log can be opened after a write");
  Held after = held(opened.value());
  fuzz::expect(after.erase(GroupId{1000}) == 1, "the new group exists");
  before->erase(GroupId{1000});
  expect_same(*before, after);
  return 0;
}
