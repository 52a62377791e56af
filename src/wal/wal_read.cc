// The functions of Wal that read entries and the state of groups.
#include <algorithm>
#include <iterator>
#include <limits>
#include <ranges>

#include "base/assert.h"
#include "quorate/raft/codec.h"
#include "wal/segment_scanner.h"
#include "wal/wal.h"

namespace quorate::wal {
namespace {

constexpr std::uint64_t kMinCost = 32;  // Entry::cost of an empty entry
// Entry::cost exceeds the size of the encoded entry by at most this number.
constexpr std::uint64_t kCostOverSize = 24;

// The location of an entry.
struct EntryLocation {
  std::uint32_t offset = 0;
  EntryLine line;
};

// Reads a part of a record's table. Returns fewer bytes at the end of the file, and none if the
// file cannot be read.
std::string read_table(env::File& file, std::uint64_t offset, std::size_t size) {
  std::string bytes(size, '\0');
  const auto read = file.read(offset, std::as_writable_bytes(std::span{bytes}));
  bytes.resize(read ? read.value() : 0);
  return bytes;
}

// Returns the locations of the extent's first entries, as many as the budget permits. Returns at
// least one if `at_least_one` is set. Returns none if the table is damaged.
std::vector<EntryLocation> places_in(const Extent& extent, std::string_view table,
                                     std::uint64_t budget, bool at_least_one) {
  std::vector<EntryLocation> places;
  std::uint64_t at = extent.data;
  for (std::uint32_t i = 0; i < extent.skip + extent.count; ++i) {
    const EntryLine line = line_at(table, i * kTableBytes);
    if (i >= extent.skip) {
      const std::uint64_t cost = line.size + kCostOverSize;
      if (cost > budget && !(at_least_one && places.empty())) {
        break;
      }
      budget -= std::min(budget, cost);
      places.push_back({static_cast<std::uint32_t>(at), line});
    }
    at += line.size;
    if (at > std::numeric_limits<std::uint32_t>::max()) {
      return {};
    }
  }
  return places;
}

// Returns the entry if the bytes are intact.
std::optional<Entry> entry_in(const Bytes& bytes, const EntryLine& line, LogPosition position) {
  auto entry = raft::decode_entry(bytes);
  if (!entry || entry->position() != position || entry->kind != line.kind) {
    return std::nullopt;
  }
  return std::move(*entry);
}

void charge(std::uint64_t& budget, const Entry& entry) { budget -= std::min(budget, entry.cost()); }

}  // namespace

// Keeps segments from being recycled while they are read.
class Wal::Pinned {
 public:
  explicit Pinned(Wal& wal) : wal_(wal) {}
  Pinned(const Pinned&) = delete;
  Pinned& operator=(const Pinned&) = delete;
  ~Pinned() {
    const MutexLock lock{wal_.mutex_};
    for (const Piece& piece : pieces_) {
      QUORATE_ASSERT(piece.segment->readers > 0);
      --piece.segment->readers;
    }
  }

  // Requires: the mutex is locked.
  void add(GroupId group, const Extent& extent) {
    const SegmentPointer& segment = wal_.segments_.at(extent.segment);
    ++segment->readers;
    pieces_.push_back({group, extent, segment});
  }
  [[nodiscard]] const std::vector<Piece>& pieces() const { return pieces_; }

 private:
  Wal& wal_;
  std::vector<Piece> pieces_;
};

Result<ReadEntries> Wal::read(GroupId id, Index first, Index last, std::uint64_t max_bytes) {
  Pinned pinned{*this};
  {
    const MutexLock lock{mutex_};
    const GroupLog* group = groups_.find(id);
    if (group == nullptr || first <= group->base().index || first > group->last().index) {
      return Error{ErrorCode::kNotFound, "group " + std::to_string(id.value()) + " has no entry " +
                                             std::to_string(first.value())};
    }
    last = std::min(last, group->last().index);
    const std::uint64_t max_entries = max_bytes / kMinCost + 1;  // maximum number of entries
    for (std::size_t i = group->extent_of(first); i < group->extents().size(); ++i) {
      Extent extent = group->extents()[i];
      if (extent.first > last || extent.first >= first + max_entries) {
        break;
      }
      const Index from = std::max(first, extent.first);
      extent.skip += static_cast<std::uint32_t>(from - extent.first);
      extent.count = static_cast<std::uint32_t>(std::min(last, extent.last()) - from) + 1;
      extent.first = from;
      pinned.add(id, extent);
    }
  }
  ReadEntries answer;
  for (const Piece& piece : pinned.pieces()) {
    const std::size_t before = answer.entries.size();
    QUORATE_RETURN_IF_ERROR(read_piece(piece, max_bytes, answer));
    if (answer.lost || answer.entries.size() - before < piece.extent.count) {
      break;
    }
  }
  return answer;
}

// Reads entries without verifying the checksum of their table, which is faster. If an entry does
// not match the table, read_with_control_section() reads all of them again.
Result<void> Wal::read_piece(const Piece& piece, std::uint64_t& budget, ReadEntries& into) {
  const Extent& extent = piece.extent;
  env::File& file = *piece.segment->file;
  const std::size_t lines = std::size_t{extent.skip} + extent.count;
  const std::string table = read_table(file, extent.table, lines * kTableBytes);
  if (table.size() < lines * kTableBytes) {
    return read_with_control_section(piece, budget, into);
  }
  const auto places = places_in(extent, table, budget, into.entries.empty());
  if (places.empty()) {
    if (into.entries.empty()) {
      return read_with_control_section(piece, budget, into);
    }
    return {};
  }
  const std::uint32_t start = places.front().offset;
  const std::size_t size = places.back().offset + places.back().line.size - start;
  if (start + size > piece.segment->size) {
    return read_with_control_section(piece, budget, into);
  }
  BytesBuilder memory{size};
  const auto read = file.read(start, memory.extend(size));
  const bool all = read && read.value() == size;
  const Bytes bytes = memory.take();
  std::vector<Entry> entries;
  entries.reserve(places.size());
  for (std::size_t i = 0; i < places.size() && all; ++i) {
    auto entry = entry_in(bytes.part(places[i].offset - start, places[i].line.size), places[i].line,
                          {extent.first + i, extent.term});
    if (!entry) {
      break;
    }
    entries.push_back(std::move(*entry));
  }
  if (entries.size() < places.size()) {
    return read_with_control_section(piece, budget, into);
  }
  for (Entry& entry : entries) {
    charge(budget, entry);
    into.entries.push_back(std::move(entry));
  }
  return {};
}

// Reads entries with the help of a verified control section. Reports the first corrupt entry.
Result<void> Wal::read_with_control_section(const Piece& piece, std::uint64_t& budget,
                                            ReadEntries& into) {
  const Extent& extent = piece.extent;
  SegmentScanner scanner{*piece.segment->file, piece.segment->key, piece.segment->size};
  const auto there = scanner.read_batch_at(extent.batch);
  QUORATE_RETURN_IF_ERROR(there);
  if (!scanner.view().unreadable().empty()) {
    const MutexLock lock{mutex_};
    piece.segment->has_read_errors = true;
  }
  const FoundBatch& batch = scanner.batch();
  const auto record =
      std::ranges::find(batch.control.records, extent.table - extent.batch, &Record::body);
  if (!there.value() || record == batch.control.records.end()) {
    return corrupt("segment " + std::to_string(extent.segment) + " offset " +
                   std::to_string(extent.batch) +
                   ": corrupt: both control sections of a batch with entries of group " +
                   std::to_string(piece.group.value()) + " from " +
                   describe(LogPosition{extent.first, extent.term}));
  }
  const std::string_view table = batch.bytes.substr(record->body);
  LogPosition position{extent.first, extent.term};
  for (const EntryLocation& place : places_in(extent, table, budget, into.entries.empty())) {
    const auto bytes = batch.all.substr(place.offset - extent.batch, place.line.size);
    auto entry = entry_in(Bytes::copy_of(bytes), place.line, position);
    if (!entry) {
      into.lost = LostEntry{piece.group,     position,       place.line.kind, place.line.checksum,
                            place.line.size, extent.segment, place.offset};
      return {};
    }
    charge(budget, *entry);
    into.entries.push_back(std::move(*entry));
    position.index = position.index.next();
  }
  return {};
}

// ---- The state of a group

Result<RecoveredGroup> Wal::recover(GroupId id, std::uint64_t tail_bytes) {
  RecoveredGroup found;
  std::vector<Index> configurations;
  std::vector<Extent> extents;
  {
    const MutexLock lock{mutex_};
    const GroupLog* group = groups_.find(id);
    if (group == nullptr) {
      return Error{ErrorCode::kNotFound,
                   "the log does not contain group " + std::to_string(id.value())};
    }
    found.hard_state = group->hard_state;
    found.snapshot = group->snapshot();
    found.base = group->base();
    found.last = group->last().index;
    configurations = group->configurations();
    for (std::size_t i = 0; i < group->extents().size(); ++i) {
      const Extent& extent = group->extents()[i];
      extents.push_back(extent);
      if (found.runs.empty() || found.runs.back().term != extent.term) {
        found.runs.push_back({extent.first, extent.term});
      }
    }
  }
  const Index snapshot = found.snapshot ? found.snapshot->last.index : Index{};
  for (const Index at : configurations) {
    if (at > snapshot) {
      auto configuration = configuration_at(id, at);
      QUORATE_RETURN_IF_ERROR(configuration);
      found.configurations.push_back({at, std::move(*configuration)});
    }
  }
  QUORATE_RETURN_IF_ERROR(add_tail(id, extents, tail_bytes, found.tail));
  return found;
}

Result<GroupOutline> Wal::outline(GroupId id) {
  GroupOutline outline;
  std::vector<Index> configurations;
  {
    const MutexLock lock{mutex_};
    const GroupLog* group = groups_.find(id);
    if (group == nullptr) {
      return Error{ErrorCode::kNotFound,
                   "the log does not contain group " + std::to_string(id.value())};
    }
    outline.hard_state = group->hard_state;
    outline.snapshot = group->snapshot();
    outline.base = group->base();
    outline.last = group->last().index;
    configurations = group->configurations();
  }
  if (outline.snapshot) {
    outline.configurations[outline.snapshot->last.index] = outline.snapshot->configuration;
  }
  for (const Index at : configurations) {
    if (auto configuration = configuration_at(id, at)) {
      outline.configurations[at] = std::move(*configuration);
    } else if (configuration.error().code != ErrorCode::kCorrupt) {
      return configuration.error();
    }
  }
  return outline;
}

std::optional<TermLookup> Wal::look_up(GroupId id, Index index) const {
  const MutexLock lock{mutex_};
  const GroupLog* group = groups_.find(id);
  return group == nullptr
             ? std::nullopt
             : std::optional{TermLookup{group->base(), group->last(), group->term_at(index)}};
}

std::optional<Term> Wal::term_at(GroupId id, Index index) const {
  const MutexLock lock{mutex_};
  const GroupLog* group = groups_.find(id);
  return group == nullptr ? std::nullopt : group->term_at(index);
}

std::uint64_t Wal::bytes_between(GroupId id, Index after, Index last) const {
  const MutexLock lock{mutex_};
  const GroupLog* group = groups_.find(id);
  return group == nullptr ? 0 : group->bytes_between(after, last);
}

Result<Configuration> Wal::configuration_at(GroupId id, Index index) {
  auto found = read(id, index, index, 0);
  QUORATE_RETURN_IF_ERROR(found);
  if (found->lost) {
    return corrupt(describe(*found->lost) +
                   "; it is a configuration, and must be repaired before the group can start");
  }
  return Configuration::decode(found->entries.front().payload);
}

// Reads the newest entries: from the last extent backwards, until they have `bytes` bytes or an
// entry is lost.
Result<void> Wal::add_tail(GroupId id, const std::vector<Extent>& extents, std::uint64_t bytes,
                           std::vector<Entry>& tail) {
  std::vector<std::vector<Entry>> pieces;
  std::uint64_t total = 0;
  bool gap = false;
  for (auto extent = extents.rbegin(); extent != extents.rend() && !gap && total < bytes;
       ++extent) {
    auto some = read_after_loss(id, extent->first, extent->last(), gap);
    QUORATE_RETURN_IF_ERROR(some);
    for (const Entry& entry : some.value()) {
      total += entry.cost();
    }
    pieces.push_back(std::move(*some));
  }
  for (std::vector<Entry>& piece : std::views::reverse(pieces)) {
    std::ranges::move(piece, std::back_inserter(tail));
  }
  std::size_t too_many = 0;
  while (too_many < tail.size() && total > bytes) {
    total -= tail[too_many++].cost();
  }
  tail.erase(tail.begin(), tail.begin() + static_cast<std::ptrdiff_t>(too_many));
  return {};
}

// Reads the entries from `first` to `last`, and returns those after the last lost one. Sets `gap`
// if an entry is lost.
Result<std::vector<Entry>> Wal::read_after_loss(GroupId id, Index first, Index last, bool& gap) {
  std::vector<Entry> entries;
  while (first <= last) {
    auto some = read(id, first, last, std::numeric_limits<std::uint64_t>::max());
    QUORATE_RETURN_IF_ERROR(some);
    std::ranges::move(some->entries, std::back_inserter(entries));
    if (some->lost) {
      gap = true;
      entries.clear();
      first = some->lost->position.index.next();
    } else {
      first = entries.back().index.next();
    }
  }
  return entries;
}

}  // namespace quorate::wal
