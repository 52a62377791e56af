// FileContent: the bytes of a simulated file. It can undo all changes since the last sync. So a
// sync costs nothing, and a crash can keep any part of the changes.
//
// Each change has the number of the disk operation that made it. These numbers increase.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "env/sim/crash_survival.h"

namespace quorate::simenv {

// SparseBytes: bytes that are zero until they are written, stored in pages of 4 KiB. Writing zeros
// to a page that does not exist needs no memory. So a preallocated log segment costs nothing.
class SparseBytes {
 public:
  static constexpr std::uint64_t kPage = 4096;

  void read(std::uint64_t offset, char* into, std::uint64_t count) const;
  void write(std::uint64_t offset, std::string_view bytes);
  void zero(std::uint64_t offset, std::uint64_t count);
  // Sets all bytes from `offset` on to zero.
  void zero_from(std::uint64_t offset);
  // Returns a copy of a range, or an empty string if all of its bytes are zero.
  [[nodiscard]] std::string copy(std::uint64_t offset, std::uint64_t count) const;

 private:
  using Page = std::array<char, kPage>;
  // Returns a page, or null if all of its bytes are zero.
  [[nodiscard]] const Page* page(std::uint64_t number) const {
    return number < pages_.size() ? pages_[number].get() : nullptr;
  }
  // Returns a page for writing. Creates it if it is missing, and copies it if it is shared.
  Page& own_page(std::uint64_t number);

  std::vector<std::shared_ptr<Page>> pages_;  // copies of this object share unchanged pages
};

class FileContent {
 public:
  static constexpr std::uint64_t kSector = 512;

  [[nodiscard]] std::uint64_t size() const { return size_; }
  // Returns the number of bytes, which is smaller than `into` only at the end of the file.
  std::size_t read(std::uint64_t offset, std::span<std::byte> into) const;
  void write(std::uint64_t operation, std::uint64_t offset, std::string_view bytes);
  void resize(std::uint64_t operation, std::uint64_t size);

  // Makes the changes of all operations before `end` durable.
  void sync(std::uint64_t end);
  // Simulates a failed sync of the operations before `end`. Reads still return their data, but no
  // later sync makes it durable. A sector becomes durable again only after another write.
  void forget(std::uint64_t end);
  // Simulates a power failure. Each sector gets one of the versions that it had since it was last
  // durable. The size does, too. Afterwards, the content is durable.
  void crash(CrashOutcome& crash_outcome);

  // Returns the first operation whose changes are not durable.
  [[nodiscard]] std::optional<std::uint64_t> oldest() const;
  // Returns the number of bytes that the next sync has to write.
  [[nodiscard]] std::uint64_t unsynced_bytes() const { return unsynced_bytes_; }

  // Overwrites durable bytes. If the sector has an unsynced write, the damage becomes visible only
  // when a crash loses this write.
  void damage(std::uint64_t offset, std::string_view bytes);
  // Makes the page that contains `offset` unreadable, and refuses writes to a part of it. A write
  // to the whole page repairs it.
  void kill(std::uint64_t offset) { dead_.insert(offset / SparseBytes::kPage); }
  [[nodiscard]] bool readable(std::uint64_t offset, std::uint64_t length) const;
  [[nodiscard]] bool writable(std::uint64_t offset, std::uint64_t length) const;
  // Returns the durable byte at `offset`.
  [[nodiscard]] char durable(std::uint64_t offset);

 private:
  struct Change {
    std::uint64_t operation = 0;
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
    std::string before;  // `length` bytes, or empty if all were zero
    std::uint64_t size_before = 0;
    bool shrinks = false;
  };
  using Sector = std::array<char, kSector>;

  // Used by crash(), which processes the changes from the last to the first: the parts of the file
  // whose content after the crash is already decided.
  struct Settled {
    std::set<std::uint64_t> sectors;  // sectors that keep their present content
    std::uint64_t all_from = ~std::uint64_t{0};
    bool size = false;
  };
  // Returns the durable byte at `offset`, or null if it equals the one that reads return.
  char* durable_place(std::uint64_t offset);
  void undo(const Change& change, std::uint64_t begin, std::uint64_t end);
  void crash_write(const Change& change, CrashOutcome& crash_outcome, Settled& settled);
  void crash_shrink(const Change& change, CrashOutcome& crash_outcome, Settled& settled);
  void crash_forgotten(const Settled& settled);

  SparseBytes pages_;
  std::set<std::uint64_t> dead_;  // numbers of unreadable pages
  std::uint64_t size_ = 0;
  std::vector<Change> changes_;  // the changes since the last sync, in order
  std::uint64_t unsynced_bytes_ = 0;
  // The durable content of the sectors for which a sync has failed.
  std::map<std::uint64_t, Sector> forgotten_;
  std::optional<std::uint64_t> forgotten_size_;
};

}  // namespace quorate::simenv
