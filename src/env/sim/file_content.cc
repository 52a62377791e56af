#include "env/sim/file_content.h"

#include <algorithm>
#include <cstring>
#include <ranges>

namespace quorate::simenv {
namespace {

bool all_zero(const char* bytes, std::uint64_t count) {
  return count == 0 || (bytes[0] == 0 && std::memcmp(bytes, bytes + 1, count - 1) == 0);
}

// Calls `visit(page, offset in the page, count)` for each page in a range.
template <class Visit>
void each_page(std::uint64_t offset, std::uint64_t count, Visit visit) {
  while (count > 0) {
    const std::uint64_t at = offset % SparseBytes::kPage;
    const std::uint64_t n = std::min(count, SparseBytes::kPage - at);
    visit(offset / SparseBytes::kPage, at, n);
    offset += n;
    count -= n;
  }
}

}  // namespace

SparseBytes::Page& SparseBytes::own_page(std::uint64_t number) {
  if (number >= pages_.size()) {
    pages_.resize(number + 1);
  }
  std::shared_ptr<Page>& page = pages_[number];
  if (page.use_count() != 1) {
    page = page ? std::make_shared<Page>(*page) : std::make_shared<Page>();
  }
  return *page;
}

void SparseBytes::read(std::uint64_t offset, char* into, std::uint64_t count) const {
  each_page(offset, count, [&](std::uint64_t number, std::uint64_t at, std::uint64_t n) {
    if (const Page* page = this->page(number); page != nullptr) {
      std::memcpy(into, page->data() + at, n);
    } else {
      std::memset(into, 0, n);
    }
    into += n;
  });
}

void SparseBytes::write(std::uint64_t offset, std::string_view bytes) {
  const char* from = bytes.data();
  each_page(offset, bytes.size(), [&](std::uint64_t number, std::uint64_t at, std::uint64_t n) {
    if (page(number) != nullptr || !all_zero(from, n)) {
      std::memcpy(own_page(number).data() + at, from, n);
    }
    from += n;
  });
}

void SparseBytes::zero(std::uint64_t offset, std::uint64_t count) {
  const std::uint64_t end = pages_.size() * kPage;
  if (offset >= end) {
    return;
  }
  each_page(offset, std::min(count, end - offset),
            [&](std::uint64_t number, std::uint64_t at, std::uint64_t n) {
              if (n == kPage) {
                pages_[number].reset();
              } else if (pages_[number]) {
                std::memset(own_page(number).data() + at, 0, n);
              }
            });
}

void SparseBytes::zero_from(std::uint64_t offset) {
  zero(offset, pages_.size() * kPage);
  pages_.resize(std::min<std::uint64_t>(pages_.size(), (offset + kPage - 1) / kPage));
}

std::string SparseBytes::copy(std::uint64_t offset, std::uint64_t count) const {
  bool zero = true;
  each_page(offset, count, [&](std::uint64_t number, std::uint64_t at, std::uint64_t n) {
    const Page* page = this->page(number);
    zero = zero && (page == nullptr || all_zero(page->data() + at, n));
  });
  std::string bytes;
  if (!zero) {
    bytes.resize(count);
    read(offset, bytes.data(), count);
  }
  return bytes;
}

namespace {

// Calls `visit(number, begin, end)` for each sector in a range.
template <class Visit>
void each_sector(std::uint64_t offset, std::uint64_t length, Visit visit) {
  const std::uint64_t end = offset + length;
  while (offset < end) {
    const std::uint64_t number = offset / FileContent::kSector;
    const std::uint64_t next = std::min(end, (number + 1) * FileContent::kSector);
    visit(number, offset, next);
    offset = next;
  }
}

}  // namespace

std::size_t FileContent::read(std::uint64_t offset, std::span<std::byte> into) const {
  if (offset >= size_) {
    return 0;
  }
  const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(into.size(), size_ - offset));
  pages_.read(offset, reinterpret_cast<char*>(into.data()), count);
  return count;
}

void FileContent::write(std::uint64_t operation, std::uint64_t offset, std::string_view bytes) {
  if (bytes.empty()) {
    return;
  }
  Change change;
  change.operation = operation;
  change.offset = offset;
  change.length = bytes.size();
  change.before = pages_.copy(offset, bytes.size());
  change.size_before = size_;
  changes_.push_back(std::move(change));
  unsynced_bytes_ += bytes.size();
  pages_.write(offset, bytes);
  size_ = std::max(size_, offset + bytes.size());
  const std::uint64_t whole = (offset + SparseBytes::kPage - 1) / SparseBytes::kPage;
  const std::uint64_t end = std::max(whole, (offset + bytes.size()) / SparseBytes::kPage);
  dead_.erase(dead_.lower_bound(whole), dead_.lower_bound(end));
}

void FileContent::resize(std::uint64_t operation, std::uint64_t size) {
  if (size == size_) {
    return;
  }
  Change change;
  change.operation = operation;
  change.offset = size;
  change.size_before = size_;
  if (size < size_) {
    change.shrinks = true;
    change.length = size_ - size;
    change.before = pages_.copy(size, change.length);
    pages_.zero_from(size);
    dead_.erase(dead_.lower_bound((size + SparseBytes::kPage - 1) / SparseBytes::kPage),
                dead_.end());
  }
  changes_.push_back(std::move(change));
  size_ = size;
}

void FileContent::sync(std::uint64_t end) {
  const auto last = std::find_if(changes_.begin(), changes_.end(),
                                 [&](const Change& change) { return change.operation >= end; });
  if (!forgotten_.empty() || forgotten_size_) {
    for (auto change = changes_.begin(); change != last; ++change) {
      each_sector(
          change->offset, change->length,
          [&](std::uint64_t number, std::uint64_t, std::uint64_t) { forgotten_.erase(number); });
      if (change->shrinks || change->offset + change->length > change->size_before) {
        forgotten_size_.reset();
      }
    }
  }
  changes_.erase(changes_.begin(), last);
  unsynced_bytes_ = 0;
  for (const Change& change : changes_) {
    unsynced_bytes_ += change.length;
  }
}

void FileContent::forget(std::uint64_t end) {
  // Undoes all changes, beginning with the last one, to compute the content of the disk.
  std::map<std::uint64_t, Sector> disk;
  std::uint64_t size = size_;
  for (const Change& change : std::views::reverse(changes_)) {
    each_sector(change.offset, change.length,
                [&](std::uint64_t number, std::uint64_t begin, std::uint64_t stop) {
                  const auto [sector, first] = disk.try_emplace(number);
                  if (first) {
                    pages_.read(number * kSector, sector->second.data(), kSector);
                  }
                  char* at = sector->second.data() + begin % kSector;
                  if (change.before.empty()) {
                    std::memset(at, 0, stop - begin);
                  } else {
                    std::memcpy(at, change.before.data() + (begin - change.offset), stop - begin);
                  }
                });
    size = change.size_before;
  }
  // If an earlier sync of a sector has failed, the disk has the content from before that sync.
  forgotten_.merge(disk);
  if (!forgotten_size_ && size != size_) {
    forgotten_size_ = size;
  }
  std::erase_if(changes_, [&](const Change& change) { return change.operation < end; });
  unsynced_bytes_ = 0;
}

void FileContent::undo(const Change& change, std::uint64_t begin, std::uint64_t end) {
  if (begin >= end) {
    return;
  }
  if (change.before.empty()) {
    pages_.zero(begin, end - begin);
  } else {
    pages_.write(begin, std::string_view{change.before}.substr(begin - change.offset, end - begin));
  }
}

// Processes the changes from the last to the first. The last surviving change of a sector decides
// its content. Changes that do not survive are undone.
void FileContent::crash(CrashOutcome& crash_outcome) {
  Settled settled;
  for (const Change& change : std::views::reverse(changes_)) {
    if (change.shrinks) {
      crash_shrink(change, crash_outcome, settled);
    } else {
      crash_write(change, crash_outcome, settled);
    }
  }
  crash_forgotten(settled);
  changes_.clear();
  unsynced_bytes_ = 0;
  pages_.zero_from(size_);
}

void FileContent::crash_write(const Change& change, CrashOutcome& crash_outcome, Settled& settled) {
  each_sector(change.offset, change.length,
              [&](std::uint64_t number, std::uint64_t begin, std::uint64_t end) {
                if (settled.sectors.contains(number)) {
                  return;
                }
                if (crash_outcome.keeps(change.operation)) {
                  settled.sectors.insert(number);
                } else {
                  undo(change, begin, std::min(end, settled.all_from));
                }
              });
  // A crash can keep the new size without the new bytes, or the bytes without the size.
  if (change.offset + change.length > change.size_before && !settled.size) {
    if (crash_outcome.keeps(change.operation)) {
      settled.size = true;
    } else {
      size_ = change.size_before;
    }
  }
}

void FileContent::crash_shrink(const Change& change, CrashOutcome& crash_outcome,
                               Settled& settled) {
  // The truncation must survive if a later change does, because the journal of a file system
  // preserves the order of metadata.
  const std::uint64_t first = (change.offset + kSector - 1) / kSector;
  const bool later = settled.size || settled.sectors.lower_bound(first) != settled.sectors.end();
  if (later || crash_outcome.keeps(change.operation)) {
    settled.size = true;
    settled.all_from = std::min(settled.all_from, first * kSector);
    if (change.offset < first * kSector) {
      settled.sectors.insert(first - 1);  // The truncation has zeroed the end of this sector.
    }
    return;
  }
  each_sector(change.offset, change.length,
              [&](std::uint64_t number, std::uint64_t begin, std::uint64_t end) {
                if (!settled.sectors.contains(number)) {
                  undo(change, begin, end);
                }
              });
  size_ = change.size_before;
}

void FileContent::crash_forgotten(const Settled& settled) {
  for (const auto& [number, sector] : forgotten_) {
    if (!settled.sectors.contains(number) && number * kSector < settled.all_from) {
      pages_.write(number * kSector, {sector.data(), sector.size()});
    }
  }
  if (forgotten_size_ && !settled.size) {
    size_ = *forgotten_size_;
  }
  forgotten_.clear();
  forgotten_size_.reset();
}

std::optional<std::uint64_t> FileContent::oldest() const {
  if (changes_.empty()) {
    return std::nullopt;
  }
  return changes_.front().operation;
}

char* FileContent::durable_place(std::uint64_t offset) {
  if (const auto found = forgotten_.find(offset / kSector); found != forgotten_.end()) {
    return &found->second[offset % kSector];
  }
  const auto change = std::find_if(changes_.begin(), changes_.end(), [&](const Change& one) {
    return offset >= one.offset && offset < one.offset + one.length;
  });
  if (change == changes_.end()) {
    return nullptr;
  }
  if (change->before.empty()) {
    change->before.assign(change->length, '\0');
  }
  return &change->before[offset - change->offset];
}

char FileContent::durable(std::uint64_t offset) {
  char byte = 0;
  if (const char* place = durable_place(offset); place != nullptr) {
    byte = *place;
  } else {
    pages_.read(offset, &byte, 1);
  }
  return byte;
}

bool FileContent::readable(std::uint64_t offset, std::uint64_t length) const {
  const auto dead = dead_.lower_bound(offset / SparseBytes::kPage);
  return dead == dead_.end() || *dead * SparseBytes::kPage >= offset + length;
}

bool FileContent::writable(std::uint64_t offset, std::uint64_t length) const {
  const std::uint64_t end = offset + length;
  return (offset % SparseBytes::kPage == 0 || readable(offset, 1)) &&
         (end % SparseBytes::kPage == 0 || readable(end, 1));
}

void FileContent::damage(std::uint64_t offset, std::string_view bytes) {
  if (changes_.empty() && forgotten_.empty()) {
    pages_.write(offset, bytes);
    return;
  }
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    if (char* place = durable_place(offset + i); place != nullptr) {
      *place = bytes[i];
    } else {
      pages_.write(offset + i, bytes.substr(i, 1));
    }
  }
}

}  // namespace quorate::simenv
