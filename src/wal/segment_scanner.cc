#include "wal/segment_scanner.h"

#include <algorithm>
#include <span>
#include <utility>

#include "wal/format.h"
#include "wal/little_endian.h"

namespace quorate::wal {
namespace {

// A page is read up to three times, because read errors can be temporary.
constexpr int kAttempts = 3;

}  // namespace

Result<std::string_view> FileWindow::at(std::uint64_t offset, std::size_t count) {
  if (offset < start_ || offset + count > start_ + window_.size()) {
    window_.resize(std::max(count, ahead_));
    ahead_ = std::min(ahead_ * 4, kMaxAhead);
    start_ = offset;
    auto read = file_.read(offset, std::as_writable_bytes(std::span{window_}));
    if (!read && read.error().code == ErrorCode::kIo) {
      read = read_by_page();
    }
    if (!read) {
      window_.clear();
      return read.error();
    }
    window_.resize(read.value());
  }
  const std::string_view window{window_};
  return window.substr(std::min<std::size_t>(offset - start_, window.size()), count);
}

Result<std::size_t> FileWindow::read_by_page() {
  std::size_t done = 0;
  while (done < window_.size()) {
    const std::size_t to_next = kPage - (start_ + done) % kPage;
    const auto into = std::as_writable_bytes(std::span{window_})
                          .subspan(done, std::min(window_.size() - done, to_next));
    const auto read = read_page(start_ + done, into);
    if (!read) {
      return read;
    }
    done += read.value();
    if (read.value() < into.size()) {
      break;
    }
  }
  return done;
}

Result<std::size_t> FileWindow::read_page(std::uint64_t offset, std::span<std::byte> into) {
  const std::uint64_t page = offset / kPage * kPage;
  const bool known = unreadable_.contains(page);
  auto read = file_.read(offset, into);
  for (int i = 1; i < kAttempts && !read && !known; ++i) {
    read = file_.read(offset, into);
  }
  if (read || read.error().code != ErrorCode::kIo) {
    return read;
  }
  if (!known && unreadable_.size() == max_unreadable_) {
    return Error{ErrorCode::kIo,
                 read.error().message + "; " + std::to_string(max_unreadable_) +
                     " other pages cannot be read either. Start the node again when the disk has "
                     "recovered. This log may have the only copy of some writes, so replace the "
                     "node only if its disk stays broken"};
  }
  unreadable_.insert(page);
  std::ranges::fill(into, std::byte{0});
  return into.size();
}

bool FileWindow::unreadable(std::uint64_t from, std::uint64_t to) const {
  const auto page = unreadable_.lower_bound(from / kPage * kPage);
  return page != unreadable_.end() && *page < to;
}

Result<SegmentScanner::ScanStep> SegmentScanner::next() {
  auto first = control_at(at_, Copy::kFirst, candidate_);
  QUORATE_RETURN_IF_ERROR(first);
  if (!first.value() || candidate_.head.offset != at_ || candidate_.head.sequence != sequence_ ||
      candidate_.head.chain != chain_) {
    const auto found = find(at_);
    QUORATE_RETURN_IF_ERROR(found);
    if (!found.value()) {
      return ScanStep{End{at_}};
    }
    if (candidate_.head.sequence > sequence_) {
      const BatchHead& head = candidate_.head;
      const Hole hole{at_, head.offset, sequence_, head.sequence, head.state};
      at_ = hole.to;
      sequence_ = hole.next_sequence;
      // The previous batch is lost. This batch contains its checksum.
      chain_ = candidate_.head.chain;
      return ScanStep{hole};
    }
  }
  QUORATE_RETURN_IF_ERROR(check(at_));
  accept();
  return ScanStep{InBatch{}};
}

Result<bool> SegmentScanner::read_batch_at(std::uint32_t offset) {
  for (std::uint32_t at = offset; at + kHeadBytes <= size_; at += kAlignment) {
    const auto found = control_at(at, at == offset ? Copy::kFirst : Copy::kSecond, candidate_);
    QUORATE_RETURN_IF_ERROR(found);
    if (found.value() && candidate_.head.offset == offset) {
      QUORATE_RETURN_IF_ERROR(check(offset));
      return true;
    }
  }
  return false;
}

Result<bool> SegmentScanner::may_be_unreadable_at(std::uint32_t offset) {
  const auto head = view_.at(offset, kHeadBytes);
  QUORATE_RETURN_IF_ERROR(head);
  const std::string_view bytes = head.value();
  const bool begun = bytes.size() == kHeadBytes && control_size(bytes, key_, Copy::kFirst) > 0;
  // The batch's size according to its head.
  const std::uint64_t size = begun ? get32(bytes, 52) : kHeadBytes;
  return view_.unreadable(offset, offset + size);
}

void SegmentScanner::accept() {
  at_ += batch_.control.head.size;
  ++sequence_;
  chain_ = batch_.control.checksum;
}

Result<bool> SegmentScanner::control_at(std::uint32_t offset, Copy copy, ControlSection& control) {
  if (offset + kHeadBytes > size_) {
    return false;
  }
  const auto head = view_.at(offset, kHeadBytes);
  QUORATE_RETURN_IF_ERROR(head);
  if (head->size() < kHeadBytes) {
    return false;
  }
  const std::uint32_t size = control_size(head.value(), key_, copy);
  if (size < kHeadBytes || size > size_ - offset) {
    return false;
  }
  const auto bytes = view_.at(offset, size);
  QUORATE_RETURN_IF_ERROR(bytes);
  return bytes->size() == size && decode_control(bytes.value(), key_, copy, control) &&
         plausible(control, offset);
}

bool SegmentScanner::plausible(const ControlSection& control, std::uint32_t offset) const {
  const BatchHead& head = control.head;
  const std::size_t copy = round_up(head.control, kAlignment);
  const bool inside = head.offset >= kFirstBatch && head.offset % kAlignment == 0 &&
                      head.offset <= size_ && head.size <= size_ - head.offset &&
                      head.size % kAlignment == 0 && head.size >= 2 * copy;
  return inside && (offset == head.offset || offset == head.offset + head.size - copy);
}

Result<std::optional<std::uint32_t>> SegmentScanner::find(std::uint32_t from) {
  for (std::uint32_t at = from; at + kHeadBytes <= size_; at += kAlignment) {
    for (const Copy copy : {Copy::kFirst, Copy::kSecond}) {
      const auto found = control_at(at, copy, candidate_);
      QUORATE_RETURN_IF_ERROR(found);
      if (!found.value() || candidate_.head.offset < at_) {
        continue;
      }
      const bool expected = candidate_.head.sequence == sequence_ &&
                            candidate_.head.chain == chain_ && candidate_.head.offset == at_;
      if (expected || candidate_.head.sequence > sequence_) {
        return std::optional{candidate_.head.offset};
      }
    }
  }
  return std::optional<std::uint32_t>{};
}

// Checks the whole batch at `offset`. Requires: `candidate_` is one of its control sections.
Result<void> SegmentScanner::check(std::uint32_t offset) {
  const BatchHead head = candidate_.head;
  const auto read = view_.at(offset, head.size);
  QUORATE_RETURN_IF_ERROR(read);
  const std::string_view bytes = read.value();
  if (bytes.size() < head.size) {
    return corrupt("the file became shorter while it was read");
  }
  const std::size_t second = head.size - round_up(head.control, kAlignment);
  const auto same = [&](std::size_t at, Copy copy) {
    ControlSection other;
    return decode_control(bytes.substr(at, head.control), key_, copy, other) && other.head == head;
  };
  batch_.first_broken = !same(0, Copy::kFirst);
  batch_.second_broken = !same(second, Copy::kSecond);
  batch_.all = bytes;
  batch_.bytes = bytes.substr(batch_.first_broken ? second : 0, head.control);
  std::swap(batch_.control, candidate_);
  check_entries(bytes, offset);
  return {};
}

void SegmentScanner::check_entries(std::string_view bytes, std::uint32_t offset) {
  batch_.broken.clear();
  for (std::size_t r = 0; r < batch_.control.records.size(); ++r) {
    const Record& record = batch_.control.records[r];
    if (record.bytes == 0) {
      continue;
    }
    std::uint32_t at = record.data;
    for (std::uint32_t i = 0; i < record.count; ++i) {
      const EntryLine line =
          line_at(batch_.bytes, record.body + i * static_cast<std::uint32_t>(kTableBytes));
      if (!wal::whole(bytes.substr(at, line.size), line)) {
        batch_.broken.push_back({r, i, offset + at, line});
      }
      at += line.size;
    }
  }
}

}  // namespace quorate::wal
