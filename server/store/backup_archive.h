// A backup of the store as a stream of bytes. docs/internals/store.md shows an example in bytes.
//
//     archive = magic block* padding
//     block   = kind (1 byte) size (4, little-endian) checksum (8, XXH3 of kind and body) body
//
// The first block is the header. The blocks after it contain the key-value pairs of the storage
// engine, sorted by key. The last block contains the number of pairs. Zeros pad the archive to a
// multiple of 512 bytes, because etcd's clients check the size of the file that they save. The
// archive does not contain the applied position, because a restored cluster starts a new log.
//
// A block ends after the pair with which it reaches 64 KiB. Writer and reader keep only one block
// in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/store/storage_engine.h"
#include "server/store/watch_history.h"

namespace quorate::kv {

struct ArchiveHead {
  std::int64_t revision = 0;
  std::int64_t compacted = 0;
  std::string version;  // the etcd version that the server reports to clients
  friend bool operator==(const ArchiveHead&, const ArchiveHead&) = default;
};

// Creates an archive in pieces, so that the caller can do other work between two pieces.
class ArchiveWriter {
 public:
  // `version` is the etcd version for the header. `view` stays open until the writer is destroyed.
  ArchiveWriter(StoreView view, std::string version);

  // Returns the next piece of the archive, or an empty string after the last piece.
  Result<std::string> next();

 private:
  enum class ArchivePart : std::uint8_t { kHead, kPairs, kDone };

  // Sets `body` to the pairs of the next block, and `pairs` to their number. 0 pairs mean the end.
  Result<void> collect(std::string& body, std::size_t& pairs);

  StoreView view_;
  ArchiveHead head_;
  ArchivePart part_ = ArchivePart::kHead;
  std::string from_;         // lower bound of the next block's keys
  std::uint64_t pairs_ = 0;  // number of pairs written so far
  std::uint64_t written_ = 0;
};

// Reads an archive and verifies checksums, order of keys, number of pairs and total size.
class ArchiveReader {
 public:
  // Returns the next `bytes` bytes of the file, or fewer at the end of the file.
  using ReadFunction = std::function<Result<std::string>(std::size_t bytes)>;

  // Reads the header. `size` is the size of the archive in bytes.
  static Result<ArchiveReader> open(std::uint64_t size, ReadFunction read);

  [[nodiscard]] const ArchiveHead& head() const { return head_; }
  // Replaces the content of `batch` with the next pairs. Returns false at the end, after everything
  // was verified.
  Result<bool> next(EngineBatch& batch);
  [[nodiscard]] std::uint64_t pairs() const { return pairs_; }
  // Returns a hash over the checksums of all blocks that were read so far.
  [[nodiscard]] std::uint32_t hash() const { return hash_; }

 private:
  struct ArchiveBlock {
    char kind = 0;
    std::string body;
  };

  ArchiveReader(std::uint64_t size, ReadFunction read) : size_(size), read_(std::move(read)) {}
  Result<std::string> take(std::size_t bytes);
  Result<ArchiveBlock> block();
  Result<void> read_pairs(const std::string& body, EngineBatch& batch);
  Result<void> finish(const std::string& body);
  [[nodiscard]] Error altered(const std::string& what) const;

  std::uint64_t size_;
  ReadFunction read_;
  ArchiveHead head_;
  std::uint64_t at_ = 0;
  std::uint64_t pairs_ = 0;
  std::uint32_t hash_ = 0;
  std::string last_key_;
};

// Marks everything up to the revision `head.revision + bump` as compacted, with a record in
// `amend`. The restored store continues after this revision. So it does not reuse the revisions of
// changes that the old cluster made after the backup.
void raise_revision(const ArchiveHead& head, std::int64_t bump, EngineBatch& amend);

}  // namespace quorate::kv
