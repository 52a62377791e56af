#include "wal/batch_builder.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/assert.h"
#include "wal/little_endian.h"
#include "wire/checksum.h"

namespace quorate::wal {
namespace {

constexpr std::size_t kMaxPadding = kPage + kAlignment;
constexpr std::array<char, kMaxPadding> kZeros{};

// Returns the table line of the entry, and removes its encoded form from the front of `encoded`.
EntryLine take_line(const Entry& entry, std::string_view& encoded) {
  const std::size_t size = raft::encoded_size(entry);
  QUORATE_ASSERT(size <= std::min<std::size_t>(encoded.size(), kMaxEntryBytes), describe(entry));
  const std::uint32_t checksum = get32(encoded, size - 4);
  encoded.remove_prefix(size);
  return {static_cast<std::uint32_t>(size), entry.kind, checksum};
}

}  // namespace

void BatchBuilder::clear() {
  control_.resize(kHeadBytes);
  entries_.clear();
  bytes_ = 0;
  records_.clear();
  state_ = false;
  is_finished_ = false;
}

void BatchBuilder::add_fixed(const Record& record) {
  QUORATE_ASSERT(!is_finished_);
  put64(control_, record.group.value());
  put64(control_, record.index.value());
  put64(control_, record.term.value());
  put64(control_, record.before.value());
  put32(control_, static_cast<std::uint32_t>(record.kind));
  put32(control_, record.count);
  records_.push_back(record);
  records_.back().body = static_cast<std::uint32_t>(control_.size());
}

void BatchBuilder::add(RecordKind kind, GroupId group, Index index, Term term, Term before) {
  state_ = state_ || is_state(kind);
  add_fixed({kind, group, index, term, before});
}

void BatchBuilder::add(RecordKind kind, GroupId group, const SnapshotMeta& meta) {
  state_ = state_ || is_state(kind);
  add_fixed({kind, group, meta.last.index, meta.last.term, {}});
  const std::size_t start = control_.size();
  put_meta(control_, meta);
  const std::size_t size = control_.size() - start;
  patch32(control_, start - 4, static_cast<std::uint32_t>(size));
  records_.back().count = static_cast<std::uint32_t>(size);
  control_.resize(start + round_up(size, 8), '\0');
}

void BatchBuilder::add(RecordKind kind, GroupId group, Term before, std::span<const Entry> entries,
                       Bytes encoded) {
  std::string_view rest = encoded.text();
  while (!entries.empty()) {
    std::size_t run = 1;
    while (run < entries.size() && entries[run].term == entries.front().term) {
      ++run;
    }
    add_run(kind, group, before, entries.first(run), rest);
    before = entries.front().term;
    entries = entries.subspan(run);
  }
  QUORATE_ASSERT(rest.empty());
  entries_.push_back(std::move(encoded));
}

void BatchBuilder::add_run(RecordKind kind, GroupId group, Term before,
                           std::span<const Entry> entries, std::string_view& encoded) {
  add_fixed({kind, group, entries.front().index, entries.front().term, before,
             static_cast<std::uint32_t>(entries.size())});
  // The offset from the batch's first entry. finish() adds the size of the control section.
  records_.back().data = static_cast<std::uint32_t>(bytes_);
  const std::uint64_t start = bytes_;
  Index expected = entries.front().index;
  for (const Entry& entry : entries) {
    QUORATE_ASSERT(entry.index == expected, describe(entry));
    expected = expected.next();
    const EntryLine line = take_line(entry, encoded);
    bytes_ += line.size;
    put_line(control_, line);
  }
  records_.back().bytes = static_cast<std::uint32_t>(bytes_ - start);
}

std::uint64_t BatchBuilder::max_bytes() const {
  return 2 * round_up(control_.size(), kAlignment) + bytes_ + kAlignment + unit();
}

std::span<const std::string_view> BatchBuilder::finish(BatchHead head, std::uint64_t key) {
  QUORATE_ASSERT(!is_finished_);
  is_finished_ = true;
  const std::size_t second = second_copy_at(head.offset, control_.size(), bytes_, unit());
  head.control = static_cast<std::uint32_t>(control_.size());
  head.size = static_cast<std::uint32_t>(batch_size(second, control_.size()));
  for (Record& record : records_) {
    record.data += head.control;
  }
  patch64(control_, 0, key);
  patch64(control_, 16, head.sequence);
  patch64(control_, 24, head.chain);
  patch64(control_, 32, head.synced);
  patch64(control_, 40, head.state);
  patch32(control_, 48, head.boot);
  patch32(control_, 52, head.size);
  patch32(control_, 56, head.control);
  patch32(control_, 60, head.offset);
  checksum_ = wire::checksum_of(std::string_view{control_}.substr(16));
  patch64(control_, 8, checksum_);
  head_ = head;
  second_ = control_;
  patch64(second_, 0, ~key);
  second_.resize(round_up(second_.size(), kAlignment), '\0');
  gather(second);
  return parts_;
}

void BatchBuilder::gather(std::size_t second_copy) {
  parts_.clear();
  parts_.emplace_back(control_);
  for (const Bytes& entries : entries_) {
    parts_.push_back(entries.text());
  }
  parts_.emplace_back(kZeros.data(), second_copy - control_.size() - bytes_);
  parts_.emplace_back(second_);
  const std::size_t end = head_.offset + head_.size;
  parts_.emplace_back(kZeros.data(), round_up(end, kPage) - end);
}

}  // namespace quorate::wal
