// Segment files: their names and their creation.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/files.h"
#include "wal/format.h"

namespace quorate::wal {

// A segment that is part of the log. Its file stays open.
struct Segment {
  std::uint32_t number = 0;
  std::string path;  // empty if the file was deleted
  std::unique_ptr<env::File> file;
  std::uint32_t size = 0;
  std::uint64_t key = 0;
  std::uint32_t readers = 0;     // number of threads that are reading the file
  bool has_read_errors = false;  // a part of the file could not be read, so the file is not reused
};

// Returns a name such as `0000000007.log`.
std::string segment_name(std::uint32_t number);
std::optional<std::uint32_t> segment_number(std::string_view name);
// Other files in the log's directory: `spare-7` is an unused segment. `new-7` is an unused segment
// that is still being created. After a crash, it is deleted.
inline constexpr std::string_view kSparePrefix = "spare-";
inline constexpr std::string_view kUnfinishedPrefix = "new-";
std::string spare_name(std::uint32_t number);
std::string unfinished_name(std::uint32_t number);
std::optional<std::uint32_t> number_of(std::string_view name, std::string_view prefix);

// Writing the zeros of a segment takes up to a second. Reserving their space is immediate, but then
// each sync of a new block must also write the file system's journal.
enum class Zeros : std::uint8_t { kWritten, kReserved };

// Creates a durable file that contains `size` zeros, so that later writes need no new disk blocks.
// Leaves no file behind if it fails.
Result<void> make_zeros(env::Files& files, const std::string& path, std::uint32_t size,
                        Zeros zeros);

// Turns an unused file into a segment with this header and `checkpoint` as its first batch. The
// segment and its new name are durable on return.
Result<Segment> start_segment(env::Files& files, const std::string& directory,
                              const std::string& spare, const SegmentHeader& header,
                              std::span<const std::string_view> checkpoint);
// Writes a seal into the segment, which shows that another segment follows.
Result<void> seal(Segment& segment);

}  // namespace quorate::wal
