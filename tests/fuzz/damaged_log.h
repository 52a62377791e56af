// A small log with every kind of record in several segments, and damage to it. The fuzz target
// wal_recovery interprets its input as a list of edits of this log:
//
//     input = edit...
//     edit  = how where offset (2 bytes, little-endian) size byte...
//
//     how % 4   0  writes the bytes at `offset` of segment `where`
//               1  writes zeros to the sector at `offset` of segment `where`
//               2  writes the bytes into both control sections of batch `where`, and corrects all
//                  checksums, as a log writer with a bug would do
//               3  cuts segment `where` at `offset`, or deletes it if `size` is 255
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/identity.h"
#include "env/sim/disk.h"
#include "wal/wal.h"

namespace quorate::fuzz {

inline const wal::Identity kIdentity{ClusterId{7}, NodeId{3}, Incarnation{11}};
inline const std::string kDirectory = "/data";
inline constexpr std::uint32_t kSegmentBytes = 16U << 10U;

class DamagedLog {
 public:
  // Writes the undamaged log.
  DamagedLog();

  // Copies the log to `disk`, and applies the edits. Returns false if an edit has changed the
  // number, position or size of a batch, with a correct checksum. Recovery cannot detect such an
  // edit.
  bool make(std::string_view edits, simenv::SimulatedDisk& disk) const;

 private:
  using Image = std::map<std::uint32_t, std::string>;  // segments by number
  struct Place {
    std::uint32_t segment = 0;
    std::uint32_t offset = 0;
    std::uint32_t second = 0;  // the offset of the second control section
    std::uint32_t control = 0;
  };
  struct Edit {
    std::uint8_t how = 0;
    std::uint8_t where = 0;
    std::uint16_t offset = 0;
    std::uint8_t size = 0;
    std::string_view bytes;
  };

  static void write_all(wal::Wal& wal);
  void find_batches();
  static bool next(std::string_view& input, Edit& edit);
  bool apply(const Edit& edit, Image& image) const;
  bool write_into_batch(const Edit& edit, Image& image) const;
  void seal(Image& image) const;

  simenv::SimulatedDisk disk_{1};
  Image image_;
  std::vector<Place> batches_;
};

}  // namespace quorate::fuzz
