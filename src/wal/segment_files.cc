#include "wal/segment_files.h"

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace quorate::wal {
namespace {

constexpr std::string_view kSuffix = ".log";
constexpr std::size_t kDigitsInName = 10;
constexpr std::size_t kZeroedAtOnce = std::size_t{256} << 10U;

// Syncs after each piece. So if the log is synced at the same time, it waits until the disk has
// written one piece, and not the whole file.
Result<void> write_zeros(env::File& file, std::uint32_t size) {
  for (std::size_t at = 0; at < size; at += kZeroedAtOnce) {
    QUORATE_RETURN_IF_ERROR(file.write_zeros(at, std::min(kZeroedAtOnce, size - at)));
    QUORATE_RETURN_IF_ERROR(file.sync());
  }
  return {};
}

Result<void> reserve_zeros(env::File& file, std::uint32_t size) {
  QUORATE_RETURN_IF_ERROR(file.resize(size));
  return file.sync();
}

}  // namespace

std::string segment_name(std::uint32_t number) {
  const std::string digits = std::to_string(number);
  return std::string(kDigitsInName - std::min(kDigitsInName, digits.size()), '0') + digits +
         std::string{kSuffix};
}

std::optional<std::uint32_t> segment_number(std::string_view name) {
  const auto number = parse_integer<std::uint32_t>(name.substr(0, kDigitsInName));
  return number > 0U && name == segment_name(*number) ? number : std::nullopt;
}

std::string spare_name(std::uint32_t number) {
  return std::string{kSparePrefix} + std::to_string(number);
}
std::string unfinished_name(std::uint32_t number) {
  return std::string{kUnfinishedPrefix} + std::to_string(number);
}

std::optional<std::uint32_t> number_of(std::string_view name, std::string_view prefix) {
  return name.starts_with(prefix) ? parse_integer<std::uint32_t>(name.substr(prefix.size()))
                                  : std::nullopt;
}

Result<void> make_zeros(env::Files& files, const std::string& path, std::uint32_t size,
                        Zeros zeros) {
  auto file = files.open(path, env::OpenMode::kOverwrite);
  QUORATE_RETURN_IF_ERROR(file);
  auto written = zeros == Zeros::kWritten ? write_zeros(*file.value(), size)
                                          : reserve_zeros(*file.value(), size);
  if (!written) {
    file->reset();
    // If this fails, the next Wal::open() deletes the file.
    static_cast<void>(files.remove(path));
  }
  return written;
}

Result<Segment> start_segment(env::Files& files, const std::string& directory,
                              const std::string& spare, const SegmentHeader& header,
                              std::span<const std::string_view> checkpoint) {
  auto file = files.open(spare, env::OpenMode::kWrite);
  QUORATE_RETURN_IF_ERROR(file);
  Segment segment;
  segment.number = static_cast<std::uint32_t>(header.segment);
  segment.path = env::join(directory, segment_name(segment.number));
  segment.file = std::move(*file);
  segment.size = header.size;
  segment.key = key_of(header.identity, header.segment);
  auto done = segment.file->write(0, encode(header));
  if (done) {
    done = segment.file->write(kFirstBatch, checkpoint);
  }
  if (done) {
    done = segment.file->sync();
  }
  if (done) {
    done = files.rename(spare, segment.path);
  }
  if (!done) {
    static_cast<void>(files.remove(spare));
    return done.error();
  }
  // From now on, the new segment may exist after a crash. So this function does not return
  // kExhausted, after which the caller would try again.
  if (auto synced = files.sync_directory(directory); !synced) {
    return Error{ErrorCode::kIo, synced.error().message};
  }
  return segment;
}

Result<void> seal(Segment& segment) {
  const std::string bytes = encode_seal(segment.key);
  for (const std::size_t at : kSealAt) {
    QUORATE_RETURN_IF_ERROR(segment.file->write(at, bytes));
  }
  return segment.file->sync();
}

}  // namespace quorate::wal
