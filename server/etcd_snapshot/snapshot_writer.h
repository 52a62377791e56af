// SnapshotWriter: turns a view of the store into a snapshot in etcd's format, which is a bbolt file
// followed by its SHA-256.
//
// The first pages of the file contain its size. So the writer makes two passes over the view: the
// first computes the layout from the sizes of the records, and the second produces the bytes.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/result.h"
#include "server/auth/sha256.h"
#include "server/etcd_snapshot/bolt_writer.h"
#include "server/etcd_snapshot/etcd_records.h"
#include "server/store/store_transfer.h"

namespace quorate::server {

// The records and the trailer that a migration adds to a snapshot.
struct SnapshotExtras {
  EtcdBuckets pairs;
  std::string trailer;  // follows the last page; its size is a multiple of 512
};

// Requires: check_hash_functions() succeeds.
class SnapshotWriter {
 public:
  explicit SnapshotWriter(kv::StoreView view, SnapshotExtras extras = {})
      : view_(std::move(view)), changes_(view_), extras_(std::move(extras)) {}

  // Reads about 1 MiB of the view, and replaces `piece` with the next bytes of the snapshot. Pieces
  // are empty during the first pass. The last piece is the SHA-256. Requires: not done().
  Result<void> next(std::string& piece);
  [[nodiscard]] bool done() const { return phase_ == Phase::kDone; }
  // Returns the size of the snapshot without its SHA-256, or 0 during the first pass.
  [[nodiscard]] std::uint64_t bytes() const { return layout_.bytes(); }

 private:
  enum class Phase : std::uint8_t { kSizing, kWriting, kDigest, kDone };
  void add(const kv::KeyChange& change);
  Result<void> end_pass();

  kv::StoreView view_;
  kv::ChangeScanner changes_;
  SnapshotExtras extras_;
  Phase phase_ = Phase::kSizing;
  std::int64_t last_revision_ = kv::kFirstRevision;  // of the last record in this pass
  EtcdRecordCodec codec_;
  BoltWriter bolt_;
  BoltLayout layout_;
  Sha256 digest_;
};

}  // namespace quorate::server
