#include "server/tools/backup/changes_file.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "base/text.h"
#include "server/etcd_snapshot/etcd_records.h"
#include "server/tools/backup/sample.h"

namespace quorate::backup {
namespace {

using recordingpb::Arrival;
using recordingpb::Block;

// Extends the description of a file by its next block.
void extend(ChangesFile& file, const Block& block, std::uint64_t end) {
  for (const Arrival& arrival : block.arrivals()) {
    file.time = std::max({file.time, time_of(arrival.time()), time_of(arrival.complete_until())});
    if (!arrival.events().empty()) {
      file.last = arrival.events().rbegin()->kv().mod_revision();
    }
  }
  file.bytes = end;
}

// Reads and checks the blocks of a file. An error with the code kCorrupt does not name the file.
class BlockReader {
 public:
  BlockReader(env::File& from, const ChangesFile& file, std::uint64_t bytes)
      : frames_(from, bytes), history_(file.history), checker_(file.first - 1) {}

  // Returns false at the end.
  Result<bool> next() {
    const bool is_first = frames_.offset() == 0;
    auto more = frames_.next(content_);
    if (!more || !*more) {
      return more;
    }
    if (!block_.ParseFromString(content_) || block_.has_sample() != is_first) {
      return corrupt("a block is invalid");
    }
    if (time_of(block_.history()) != history_) {
      return corrupt("it belongs to another history");
    }
    if (is_first && block_.sample().revision() != checker_.whole_revision()) {
      return corrupt("its name does not match its first revision");
    }
    QUORATE_RETURN_IF_ERROR(check_content());
    return true;
  }

  [[nodiscard]] const Block& block() const { return block_; }
  [[nodiscard]] const FrameReader& frames() const { return frames_; }
  [[nodiscard]] const EventChecker& checker() const { return checker_; }

 private:
  Result<void> check_content() {
    for (const Arrival& arrival : block_.arrivals()) {
      const auto [earlier, later] = std::minmax({arrival.time(), arrival.complete_until()});
      if (earlier < 0 || later > kMaxMilliseconds) {
        return corrupt("a time is invalid");
      }
      for (const mvccpb::Event& event : arrival.events()) {
        QUORATE_RETURN_IF_ERROR(checker_.add(event));
      }
    }
    for (const leasepb::Lease& lease : block_.leases()) {
      if (lease.granted_ttl() <= 0 || lease.granted_ttl() > kv::kMaxTtl) {
        return corrupt("the TTL of a lease is invalid");
      }
    }
    if (block_.sample().keys() < 0 || block_.sample().keys() > server::kHighestRevision) {
      return corrupt("the number of keys is invalid");
    }
    if (!block_.is_continued()) {
      checker_.end_revision();
    }
    return {};
  }

  FrameReader frames_;
  const Time history_;
  EventChecker checker_;
  std::string content_;
  Block block_;
};

// Numbers the changes within each revision, and passes those in the wanted range to the visitor.
class RangeFilter {
 public:
  RangeFilter(const Moment& until, Reached& reached, const ChangeVisitor& visitor)
      : until_(until), reached_(reached), visitor_(visitor) {}

  // Returns false if the range has ended.
  Result<bool> visit(const Block& block) {
    if (visitor_.on_block) {
      visitor_.on_block(block);
    }
    for (const Arrival& arrival : block.arrivals()) {
      reached_.complete_until =
          std::max(reached_.complete_until, time_of(arrival.complete_until()));
      for (const mvccpb::Event& event : arrival.events()) {
        auto goes_on = visit(change_of(event), arrival);
        if (!goes_on || !*goes_on) {
          return goes_on;
        }
      }
    }
    if (!block.is_continued()) {
      end_revision();
    }
    return !until_.revision || reached_.revision < *until_.revision;
  }

 private:
  Result<bool> visit(kv::KeyChange change, const Arrival& arrival) {
    const Time time = time_of(arrival.time());
    if (change.revision.main <= reached_.revision) {
      return true;
    }
    if (change.revision.main == current_.main) {
      ++current_.sub;
    } else {
      end_revision();
      if (until_.is_before(change.revision.main, time)) {
        return false;
      }
      // All changes of a revision get the time of the first one.
      current_ = change.revision;
      current_time_ = arrival.precedes_recording() ? kUnknownTime : time;
    }
    change.revision = current_;
    QUORATE_RETURN_IF_ERROR(visitor_.on_change(change, current_time_));
    return true;
  }

  void end_revision() { reached_.revision = std::max(reached_.revision, current_.main); }

  const Moment& until_;
  Reached& reached_;
  const ChangeVisitor& visitor_;
  kv::Revision current_;
  Time current_time_;
};

Result<void> read_blocks(env::File& from, const ChangesFile& file, RangeFilter filter) {
  BlockReader reader{from, file, file.bytes};
  for (;;) {
    const auto more = reader.next();
    QUORATE_RETURN_IF_ERROR(more);
    if (!*more) {
      break;
    }
    const auto goes_on = filter.visit(reader.block());
    QUORATE_RETURN_IF_ERROR(goes_on);
    if (!*goes_on) {
      return {};
    }
  }
  if (reader.checker().is_inside_revision() || reader.checker().whole_revision() != file.last) {
    return corrupt(fmt::format("it does not end with revision {}", file.last));
  }
  return {};
}

}  // namespace

std::optional<ChangesFile> parse_changes_name(const std::string& folder, std::string_view name,
                                              Time history) {
  const std::string stem{name.substr(0, name.rfind('.'))};
  const std::vector<std::string> parts = absl::StrSplit(stem, '-');
  const auto revision_in = [&](std::size_t part) {
    return parse_integer<std::int64_t>(parts[part]).value_or(-1);
  };
  if (parts.size() < 2 || parts[0] != "changes" || revision_in(1) <= kv::kFirstRevision ||
      revision_in(1) > server::kHighestRevision) {
    return std::nullopt;
  }
  ChangesFile file{env::join(folder, name), history, revision_in(1), revision_in(1) - 1};
  if (parts.size() == 2 && is_open(file)) {
    return file;
  }
  const auto time = time_in_name(parts.back());
  if (parts.size() != 4 || !name.ends_with(".zst") || !time || revision_in(2) < file.last ||
      revision_in(2) > server::kHighestRevision) {
    return std::nullopt;
  }
  file.last = revision_in(2);
  file.time = *time;
  return file;
}

Result<void> scan_open_file(env::Files& files, ChangesFile& file) {
  auto opened = files.open(file.path, env::OpenMode::kRead);
  QUORATE_RETURN_IF_ERROR(opened);
  file.open = std::move(*opened);
  file.bytes = 0;
  const auto size = file.open->size();
  QUORATE_RETURN_IF_ERROR(size);
  BlockReader reader{*file.open, file, *size};
  ChangesFile read = file;
  Result<bool> more = reader.next();
  for (; more && *more; more = reader.next()) {
    extend(read, reader.block(), reader.frames().offset());
    if (!reader.checker().is_inside_revision()) {
      file = read;
    }
  }
  if (!more && more.error().code != ErrorCode::kCorrupt) {
    return more.error();
  }
  if (!more && !reader.frames().is_cut_short()) {
    file.damage = more.error().message;
  }
  return {};
}

Result<std::optional<ChangesFile>> finish_open_file(env::Files& files, const ChangesFile& file) {
  QUORATE_ASSERT(is_open(file));
  const std::string folder = env::parent_of(file.path);
  const std::string finished = env::join(
      folder,
      fmt::format("changes-{:012}-{:012}-{}.zst", file.first, file.last, name_of(file.time)));
  // A copy of the folder can contain a file under both names.
  if (file.time == Time{} || files.exists(finished)) {
    QUORATE_RETURN_IF_ERROR(files.remove(file.path));
    return std::optional<ChangesFile>{};
  }
  const auto opened = files.open(file.path, env::OpenMode::kWrite);
  QUORATE_RETURN_IF_ERROR(opened);
  QUORATE_RETURN_IF_ERROR((*opened)->resize(file.bytes));
  QUORATE_RETURN_IF_ERROR((*opened)->sync());
  QUORATE_RETURN_IF_ERROR(files.rename(file.path, finished));
  QUORATE_RETURN_IF_ERROR(files.sync_directory(folder));
  return std::optional{
      ChangesFile{finished, file.history, file.first, file.last, file.time, file.bytes}};
}

Result<void> read_changes(env::Files& files, const ChangesFile& file, const Moment& until,
                          Reached& reached, const ChangeVisitor& visitor) {
  QUORATE_ASSERT(file.first <= reached.revision + 1);
  std::shared_ptr<env::File> from = file.open;
  if (!from) {
    auto opened = files.open(file.path, env::OpenMode::kRead);
    QUORATE_RETURN_IF_ERROR(opened);
    from = std::move(*opened);
  }
  auto read = read_blocks(*from, file, RangeFilter{until, reached, visitor});
  if (!read && read.error().code == ErrorCode::kCorrupt) {
    return corrupt(fmt::format(
        "{} is damaged: {}; use another copy of this file, or the nearest restorable point, which "
        "is revision {}",
        file.path, read.error().message, reached.revision));
  }
  return read;
}

Result<void> EventChecker::add(const mvccpb::Event& event) {
  const mvccpb::KeyValue& pair = event.kv();
  const std::int64_t revision = pair.mod_revision();
  if (revision != revision_ + 1 && !(revision == revision_ && is_inside_revision())) {
    return corrupt(fmt::format("revision {} follows revision {}", revision, revision_));
  }
  const bool is_valid_put = event.type() == mvccpb::Event::PUT && pair.create_revision() > 0 &&
                            pair.create_revision() <= revision && pair.version() > 0 &&
                            pair.version() <= server::kHighestRevision;
  if (pair.key().empty() || (event.type() != mvccpb::Event::DELETE && !is_valid_put)) {
    return corrupt(fmt::format("a change at revision {} is invalid", revision));
  }
  whole_revision_ = revision - 1;
  revision_ = revision;
  return {};
}

Result<ChangesWriter> ChangesWriter::create(env::Files& files, const std::string& folder,
                                            Time history, const recordingpb::Sample& sample) {
  const std::int64_t first = sample.revision() + 1;
  ChangesFile file{env::join(folder, fmt::format("changes-{:012}.open", first)), history, first,
                   first - 1};
  auto created = files.open(file.path, env::OpenMode::kCreate);
  QUORATE_RETURN_IF_ERROR(created);
  file.open = std::move(*created);
  QUORATE_RETURN_IF_ERROR(files.sync_directory(folder));
  ChangesWriter writer{std::move(file)};
  Block block;
  *block.mutable_sample() = sample;
  QUORATE_RETURN_IF_ERROR(writer.append(block));
  return writer;
}

Result<void> ChangesWriter::append(Block& block) {
  block.set_history(milliseconds_of(written_.history));
  const std::string content = block.SerializeAsString();
  if (content.size() > FrameReader::kMaxContentBytes) {
    return invalid("a block of changes exceeds 256 MiB");
  }
  const std::string_view frame = compressor_.compress(content);
  env::File& file = *written_.open;
  QUORATE_RETURN_IF_ERROR(file.write(written_.bytes, frame));
  extend(written_, block, written_.bytes + frame.size());
  if (block.is_continued()) {
    return {};
  }
  if (written_.last > whole_.last) {
    if (auto synced = file.sync(); !synced) {
      // The kernel's cache may still show the bytes that the disk has lost.
      std::ignore = file.resize(synced_bytes_);
      return synced;
    }
    synced_bytes_ = written_.bytes;
  }
  whole_ = written_;
  return {};
}

}  // namespace quorate::backup
