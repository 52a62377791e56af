#include "server/tools/backup/snapshot_file.h"

#include <algorithm>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "base/little_endian.h"
#include "base/text.h"
#include "server/etcd_snapshot/etcd_records.h"
#include "server/tools/backup/zstd_frames.h"
#include "wire/checksum.h"

namespace quorate::backup {
namespace {

using recordingpb::SnapshotHeader;

constexpr std::string_view kSnapshotSuffix = ".db.zst";
// The header's frame begins with zstd's magic number (4 bytes), the size of the rest (4 bytes), and
// the checksum of the message (8 bytes).
constexpr std::size_t kHeaderPrefixBytes = 16;
constexpr std::size_t kHeaderChecksumBytes = 8;

Result<std::string> read_bytes(env::File& file, std::uint64_t offset, std::uint64_t size) {
  std::string bytes(size, '\0');
  const auto count = file.read(offset, std::as_writable_bytes(std::span{bytes}));
  QUORATE_RETURN_IF_ERROR(count);
  bytes.resize(*count);
  return bytes;
}

std::string header_frame(const std::string& message) {
  std::string frame;
  append_little_endian(frame, ZSTD_MAGIC_SKIPPABLE_START, 4);
  append_little_endian(frame, kHeaderChecksumBytes + message.size(), 4);
  append_little_endian(frame, wire::checksum_of(message), kHeaderChecksumBytes);
  return frame + message;
}

}  // namespace

Result<std::unique_ptr<TemporaryFile>> TemporaryFile::create(env::Files& files, std::string path) {
  if (files.exists(path)) {
    QUORATE_RETURN_IF_ERROR(files.remove(path));
  }
  auto file = files.open(path, env::OpenMode::kCreate);
  QUORATE_RETURN_IF_ERROR(file);
  return std::unique_ptr<TemporaryFile>{
      new TemporaryFile{files, std::move(path), std::move(*file)}};
}

Result<std::unique_ptr<TemporaryFile>> TemporaryFile::create_unnamed(env::Files& files,
                                                                     std::string path) {
  auto file = create(files, std::move(path));
  QUORATE_RETURN_IF_ERROR(file);
  QUORATE_RETURN_IF_ERROR(files.remove(std::exchange((*file)->path_, {})));
  return file;
}

TemporaryFile::~TemporaryFile() {
  if (!path_.empty()) {
    std::ignore = files_.remove(path_);
  }
}

Result<void> TemporaryFile::append(std::string_view bytes) {
  return file_->write(std::exchange(bytes_, bytes_ + bytes.size()), bytes);
}

Result<std::string> TemporaryFile::read(std::uint64_t offset, std::size_t size) const {
  auto bytes = read_bytes(*file_, offset, size);
  if (bytes && bytes->size() != size) {
    return Error{ErrorCode::kIo, "a temporary file has lost data"};
  }
  return bytes;
}

Result<void> TemporaryFile::publish(const std::string& path) {
  QUORATE_RETURN_IF_ERROR(file_->sync());
  QUORATE_RETURN_IF_ERROR(files_.rename(path_, path));
  path_.clear();
  return files_.sync_directory(env::parent_of(path));
}

std::string snapshot_name(const SnapshotHeader& header) {
  return fmt::format("snapshot-{:012}-{}{}", header.sample().revision(),
                     name_of(time_of(header.time())), kSnapshotSuffix);
}

std::optional<SnapshotFile> parse_snapshot_name(const std::string& folder, std::string_view name) {
  if (!name.ends_with(kSnapshotSuffix)) {
    return std::nullopt;
  }
  const std::string stem{name.substr(0, name.size() - kSnapshotSuffix.size())};
  const std::vector<std::string> parts = absl::StrSplit(stem, '-');
  if (parts.size() != 3 || parts[0] != "snapshot") {
    return std::nullopt;
  }
  const std::int64_t revision = parse_integer<std::int64_t>(parts[1]).value_or(0);
  const auto time = time_in_name(parts[2]);
  if (revision < kv::kFirstRevision || revision > server::kHighestRevision || !time) {
    return std::nullopt;
  }
  return SnapshotFile{env::join(folder, name), revision, *time};
}

Result<void> compress_snapshot(const SnapshotHeader& header, env::File& from, TemporaryFile& to,
                               const std::atomic<bool>& cancelled) {
  constexpr std::uint64_t kFrameBytes = std::uint64_t{2} << 20U;
  QUORATE_RETURN_IF_ERROR(to.append(header_frame(header.SerializeAsString())));
  FrameCompressor compressor;
  for (std::uint64_t at = 0; at < header.bytes(); at += kFrameBytes) {
    if (cancelled) {
      return invalid("the snapshot was cancelled");
    }
    const auto content = read_bytes(from, at, std::min(kFrameBytes, header.bytes() - at));
    QUORATE_RETURN_IF_ERROR(content);
    QUORATE_RETURN_IF_ERROR(to.append(compressor.compress(*content)));
  }
  return to.file().sync();
}

Result<SnapshotHeader> read_snapshot_header(env::Files& files, const SnapshotFile& snapshot) {
  const auto file = files.open(snapshot.path, env::OpenMode::kRead);
  QUORATE_RETURN_IF_ERROR(file);
  const auto prefix = read_bytes(**file, 0, kHeaderPrefixBytes);
  QUORATE_RETURN_IF_ERROR(prefix);
  if (prefix->size() < kHeaderPrefixBytes) {
    return damaged(snapshot, "it is cut short");
  }
  const std::uint64_t size = read_little_endian(prefix->substr(4, 4)) - kHeaderChecksumBytes;
  const auto message = read_bytes(**file, kHeaderPrefixBytes, std::min(size, snapshot.bytes));
  QUORATE_RETURN_IF_ERROR(message);
  SnapshotHeader header;
  if (!header_frame(*message).starts_with(*prefix) || !header.ParseFromString(*message)) {
    return damaged(snapshot, "its header is invalid");
  }
  if (header.sample().revision() != snapshot.revision || time_of(header.time()) != snapshot.time) {
    return damaged(snapshot, "its name does not match its header");
  }
  return header;
}

Result<SnapshotHeader> expand_snapshot(env::Files& files, const SnapshotFile& snapshot,
                                       TemporaryFile* to, const server::OnProgress& progress) {
  auto header = read_snapshot_header(files, snapshot);
  QUORATE_RETURN_IF_ERROR(header);
  const auto file = files.open(snapshot.path, env::OpenMode::kRead);
  QUORATE_RETURN_IF_ERROR(file);
  FrameReader frames{**file, snapshot.bytes};
  std::string content;
  std::uint64_t bytes = 0;
  Result<bool> more = frames.next(content);
  for (; more && *more && bytes <= header->bytes(); more = frames.next(content)) {
    bytes += content.size();
    if (to != nullptr) {
      QUORATE_RETURN_IF_ERROR(to->append(content));
    }
    if (progress) {
      progress("unpacking", bytes, header->bytes());
    }
  }
  if (!more && more.error().code == ErrorCode::kCorrupt) {
    return damaged(snapshot, more.error().message);
  }
  QUORATE_RETURN_IF_ERROR(more);
  if (bytes != header->bytes()) {
    return damaged(snapshot, "it is cut short, or data was added to it");
  }
  return header;
}

Error damaged(const SnapshotFile& snapshot, std::string_view reason) {
  return corrupt(
      fmt::format("{} is damaged: {}; use another copy of this file, or move it away, so that an "
                  "earlier snapshot is used if there is one",
                  snapshot.path, reason));
}

}  // namespace quorate::backup
