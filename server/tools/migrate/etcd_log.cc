#include "server/tools/migrate/etcd_log.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <google/protobuf/unknown_field_set.h>

#include "server/etcd_snapshot/crc32c.h"
#include "wal/little_endian.h"

namespace quorate::migrate {
namespace {

constexpr std::size_t kLengthBytes = 8;
constexpr unsigned kPaddingShift = 56;
constexpr std::size_t kSectorBytes = 512;
// etcd begins a new file after the write that exceeds 64 MB.
constexpr std::uint64_t kMaxLogFileBytes = std::uint64_t{4} << 30U;

// Classifies a request by the numbers of its fields. An unknown request counts as a write.
EtcdLogEntry::Kind kind_of_request(const std::string& data) {
  constexpr int kV2MethodField = 2;
  constexpr int kPutField = 4;
  // The id and the header, reads, alarms, lease checkpoints, logins, and versions.
  constexpr std::array kHarmlessFields{1,    100, 3,  1013, 1102, 1106, 1107,
                                       1202, 10,  11, 1012, 1300, 1301, 1302};
  google::protobuf::UnknownFieldSet fields;
  if (!fields.ParseFromString(data)) {
    return EtcdLogEntry::Kind::kOtherWrite;
  }
  for (int i = 0; i < fields.field_count(); ++i) {
    const int number = fields.field(i).number();
    if (number == kV2MethodField) {
      return EtcdLogEntry::Kind::kV2Request;
    }
    if (number == kPutField) {
      return EtcdLogEntry::Kind::kPut;
    }
    if (!std::ranges::contains(kHarmlessFields, number)) {
      return EtcdLogEntry::Kind::kOtherWrite;
    }
  }
  return EtcdLogEntry::Kind::kNoWrite;
}

// Returns whether the bytes from `from` to `to` are all zero in one of their sectors. The disk has
// then not written this sector.
bool has_unwritten_sector(std::string_view file, std::size_t from, std::size_t to) {
  while (from < to) {
    const std::size_t end = std::min(to, (from / kSectorBytes + 1) * kSectorBytes);
    if (file.substr(from, end - from).find_first_not_of('\0') == std::string_view::npos) {
      return true;
    }
    from = end;
  }
  return false;
}

class EtcdLogParser {
 public:
  // Adds the records of the next file.
  Result<void> add_file(std::string_view file, bool may_be_torn) {
    for (std::size_t at = 0; at + kLengthBytes <= file.size();) {
      const auto length = wal::get64(file, at);
      if (length == 0) {
        break;
      }
      const std::size_t size = length & ((std::uint64_t{1} << kPaddingShift) - 1);
      const std::size_t begin = at + kLengthBytes;
      const std::size_t end = begin + size + ((length >> kPaddingShift) & 7U);
      if (end > file.size() || !add_record(file.substr(begin, size))) {
        if (may_be_torn && (end > file.size() || has_unwritten_sector(file, begin, end))) {
          break;
        }
        return corrupt(fmt::format("the record at byte {} is corrupt", at));
      }
      at = end;
    }
    return {};
  }

  EtcdLog finish() {
    for (const migrationpb::EtcdSnapshotMark& mark : snapshots_) {
      if (mark.index() <= log_.hard_state.commit() && mark.index() > log_.snapshot.index()) {
        log_.snapshot = mark;
      }
    }
    return std::move(log_);
  }

 private:
  bool add_record(std::string_view bytes) {
    if (!record_.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      return false;
    }
    // The first record contains the CRC of the files that etcd has deleted.
    crc_ = server::crc32c(crc_.value_or(record_.crc()), record_.data());
    if (crc_ != record_.crc()) {
      return false;
    }
    switch (static_cast<EtcdRecordType>(record_.type())) {
      case EtcdRecordType::kIdentity:
        return log_.identity.ParseFromString(record_.data());
      case EtcdRecordType::kEntry:
        return add_entry(record_.data());
      case EtcdRecordType::kHardState:
        return log_.hard_state.ParseFromString(record_.data());
      case EtcdRecordType::kCrc:
        return true;
      case EtcdRecordType::kSnapshot:
        return snapshots_.emplace_back().ParseFromString(record_.data());
    }
    return false;
  }

  bool add_entry(const std::string& bytes) {
    if (!entry_.ParseFromString(bytes)) {
      return false;
    }
    while (!log_.entries.empty() && log_.entries.back().index >= entry_.index()) {
      log_.entries.pop_back();
    }
    using enum EtcdLogEntry::Kind;
    const auto kind = entry_.type() == 0 ? kind_of_request(entry_.data()) : kMemberChange;
    log_.entries.push_back({entry_.index(), entry_.term(), kind});
    if (kind == kMemberChange || kind == kV2Request) {
      log_.entries.back().data = entry_.data();
    }
    return true;
  }

  EtcdLog log_;
  std::vector<migrationpb::EtcdSnapshotMark> snapshots_;
  std::optional<std::uint32_t> crc_;
  // These messages are fields, so that their memory is reused.
  migrationpb::EtcdRecord record_;
  migrationpb::EtcdEntry entry_;
};

}  // namespace

std::uint64_t EtcdLog::last_index() const {
  return std::max(snapshot.index(), entries.empty() ? 0 : entries.back().index);
}

Result<EtcdLog> read_etcd_log(env::Files& files, const std::string& directory) {
  auto names = files.list(directory);
  if (!names && names.error().code == ErrorCode::kNotFound) {
    names = std::vector<env::DirectoryEntry>{};
  }
  QUORATE_RETURN_IF_ERROR(names);
  // A running etcd keeps the next file ready as N.tmp, and deletes it when it closes the log.
  const bool was_closed =
      std::ranges::none_of(*names, [](const auto& each) { return each.name.ends_with(".tmp"); });
  std::erase_if(*names, [](const auto& each) { return !each.name.ends_with(".wal"); });
  if (names->empty()) {
    return Error{ErrorCode::kNotFound,
                 fmt::format("{} contains no log of etcd; give etcd's --wal-dir", directory)};
  }
  EtcdLogParser parser;
  for (const env::DirectoryEntry& each : *names) {
    const std::string path = env::join(directory, each.name);
    const auto file = env::read_all(files, path, kMaxLogFileBytes);
    QUORATE_RETURN_IF_ERROR(file);
    if (auto added = parser.add_file(*file, !was_closed && &each == &names->back()); !added) {
      return corrupt(
          fmt::format("{}: {}; remove this member from the cluster and migrate the others", path,
                      added.error().message));
    }
  }
  EtcdLog log = parser.finish();
  log.was_closed = was_closed;
  return log;
}

EtcdLogBuilder::EtcdLogBuilder(std::uint32_t crc) : crc_(crc) { add(EtcdRecordType::kCrc, ""); }

void EtcdLogBuilder::add(EtcdRecordType type, std::string_view data) {
  crc_ = server::crc32c(crc_, data);
  migrationpb::EtcdRecord record;
  record.set_type(static_cast<std::int64_t>(type));
  record.set_crc(crc_);
  record.set_data(std::string{data});
  const std::string encoded = record.SerializeAsString();
  const std::uint64_t padding = (kLengthBytes - encoded.size() % kLengthBytes) % kLengthBytes;
  std::uint64_t length = encoded.size();
  if (padding > 0) {
    length |= (0x80U | padding) << kPaddingShift;
  }
  wal::put64(bytes_, length);
  bytes_ += encoded;
  bytes_.append(padding, '\0');
}

}  // namespace quorate::migrate
