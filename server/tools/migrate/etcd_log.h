// Reads the write-ahead log of etcd 3.4 to 3.7, and writes the log of a new member.
//
// The log consists of files SEQUENCE-INDEX.wal. Each is a list of frames, followed by zeros:
//
//     frame = length record padding
//
// The length has 8 bytes, little-endian. Its highest byte is 0x80 plus the size of the padding, or
// 0 without padding. A record contains the CRC-32C of the data of all records up to itself. An
// entry replaces all earlier entries from its index on.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/files.h"
#include "server/proto/migration.pb.h"

namespace quorate::migrate {

enum class EtcdRecordType : std::uint8_t { kIdentity = 1, kEntry, kHardState, kCrc, kSnapshot };

struct EtcdLogEntry {
  enum class Kind : std::uint8_t {
    kNoWrite,  // changes no key, lease, user or role
    kPut,
    kOtherWrite,
    kMemberChange,
    kV2Request,
  };
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  Kind kind = Kind::kNoWrite;
  std::string data{};  // only for kMemberChange and kV2Request
};

struct EtcdLog {
  migrationpb::EtcdIdentity identity;
  migrationpb::EtcdHardState hard_state;
  migrationpb::EtcdSnapshotMark snapshot;  // the newest committed one; index 0 if there is none
  std::vector<EtcdLogEntry> entries;       // in order; a received snapshot leaves a gap
  // False if etcd was killed. In this case, the commit index can be older than an acknowledged
  // write, because etcd does not flush the log for a new commit index.
  bool was_closed = true;

  [[nodiscard]] std::uint64_t last_index() const;
};

// Reads the log without changing it. Ignores a torn write at its end. Returns kNotFound if the
// directory contains no log, and kCorrupt for any other damage.
Result<EtcdLog> read_etcd_log(env::Files& files, const std::string& directory);

// Builds the content of a file of the log.
class EtcdLogBuilder {
 public:
  // `crc` is the last CRC of the previous file.
  explicit EtcdLogBuilder(std::uint32_t crc = 0);
  void add(EtcdRecordType type, std::string_view data);
  [[nodiscard]] const std::string& bytes() const { return bytes_; }
  [[nodiscard]] std::uint32_t crc() const { return crc_; }

 private:
  std::uint32_t crc_;
  std::string bytes_;
};

}  // namespace quorate::migrate
