#include "server/etcd_snapshot/snapshot_reader.h"

#include <algorithm>
#include <span>

#include <absl/container/flat_hash_set.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "server/auth/sha256.h"
#include "server/etcd_snapshot/crc32c.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kReadStepBytes = std::uint64_t{1} << 20U;

// Decodes the records of the bucket `key`, and checks that they form a history.
class HistoryDecoder {
 public:
  HistoryDecoder(const BoltReader& file, std::int64_t compacted)
      : file_(file), compacted_(compacted) {}

  Result<EtcdRecord> next(std::string_view key, std::string_view value) {
    auto record = codec_.decode(key, value);
    if (!record) {
      return file_.damaged(record.error().message);
    }
    const kv::Revision revision = record->change.revision;
    if (revision <= std::exchange(last_, revision)) {
      return file_.damaged(fmt::format("revision {} is out of order", describe(revision)));
    }
    if (record->change.key.empty() && revision.main > compacted_) {
      return file_.damaged(fmt::format("the change at revision {} has no key", describe(revision)));
    }
    return record;
  }

 private:
  const BoltReader& file_;
  std::int64_t compacted_;
  EtcdRecordCodec codec_;
  kv::Revision last_{kv::kFirstRevision, UINT32_MAX};
};

// Returns the version of etcd's schema, which is empty before etcd 3.6.
Result<std::string> read_storage_version(const BoltReader& file, const std::string& path) {
  for (const char* bucket : {kKeyBucket, kMetaBucket}) {
    const auto exists = file.has_bucket(bucket);
    QUORATE_RETURN_IF_ERROR(exists);
    if (!*exists) {
      return file.damaged(fmt::format("it is missing etcd's bucket `{}`", bucket));
    }
  }
  const auto stored = file.get(kMetaBucket, "storageVersion");
  QUORATE_RETURN_IF_ERROR(stored);
  std::string version = stored->value_or("");
  if (version.empty() || version == "3.5.0" || version == "3.6.0" || version == "3.7.0") {
    return version;
  }
  return invalid(
      fmt::format("{} has the format of etcd {}, but this version reads only 3.4 to 3.7; use a "
                  "newer Quorate, or downgrade etcd first",
                  path, absl::CHexEscape(version.substr(0, 20))));
}

}  // namespace

Result<SnapshotReader> SnapshotReader::open(env::Files& files, const std::string& path,
                                            DigestCheck check, OnProgress progress) {
  QUORATE_RETURN_IF_ERROR(check_hash_functions());
  auto file = BoltReader::open(files, path);
  QUORATE_RETURN_IF_ERROR(file);
  const auto size = file->file().size();
  QUORATE_RETURN_IF_ERROR(size);
  SnapshotReader reader{std::move(*file), std::move(progress)};
  constexpr std::uint64_t kSectorBytes = 512;  // etcd recognizes the SHA-256 in the same way
  reader.has_digest_ = *size % kSectorBytes == kDigestBytes;
  if (!reader.has_digest_ && check != DigestCheck::kSkipped && *size % kSectorBytes != 0) {
    return reader.bolt_.damaged("it is cut short, or data was added to it");
  }
  if (!reader.has_digest_ && check == DigestCheck::kRequired) {
    return corrupt(
        fmt::format("{} has no SHA-256 at its end; if it is a copy of etcd's file member/snap/db, "
                    "which never has one, use --skip-hash-check",
                    path));
  }
  QUORATE_RETURN_IF_ERROR(reader.read_through(
      *size - *size % kSectorBytes, reader.has_digest_ && check != DigestCheck::kSkipped));
  auto version = read_storage_version(reader.bolt_, path);
  QUORATE_RETURN_IF_ERROR(version);
  reader.version_ = std::move(*version);
  auto metadata = decode_metadata(reader.bolt_);
  QUORATE_RETURN_IF_ERROR(metadata);
  reader.metadata_ = std::move(*metadata);
  return reader;
}

// Reads the first `bytes` of the file, and can compare them with the SHA-256 after them. This also
// fills the kernel's cache, which is much faster than reading etcd's scattered pages from the disk.
Result<void> SnapshotReader::read_through(std::uint64_t bytes, bool checks_digest) const {
  Sha256 digest;
  std::string piece;
  for (std::uint64_t at = 0; at < bytes; at += piece.size()) {
    piece.resize(std::min(kReadStepBytes, bytes - at));
    QUORATE_RETURN_IF_ERROR(bolt_.file().read(at, std::as_writable_bytes(std::span{piece})));
    if (checks_digest) {
      digest.add(piece);
    }
    if (progress_) {
      progress_("reading", at + piece.size(), bytes);
    }
  }
  piece.resize(kDigestBytes);
  QUORATE_RETURN_IF_ERROR(bolt_.file().read(bytes, std::as_writable_bytes(std::span{piece})));
  if (checks_digest && piece != digest.finish()) {
    return bolt_.damaged("it was altered, and does not match the SHA-256 at its end");
  }
  return {};
}

// Adds `bytes` to `done`, and reports the progress of a scan from time to time.
void SnapshotReader::advance(std::string_view step, std::uint64_t& done,
                             std::uint64_t bytes) const {
  const std::uint64_t before = std::exchange(done, done + bytes);
  if (progress_ && (done == bolt_.bytes() || done / kReadStepBytes != before / kReadStepBytes)) {
    progress_(step, done, bolt_.bytes());
  }
}

Result<void> SnapshotReader::scan(std::string_view step, VisitRecord visit) const {
  HistoryDecoder history{bolt_, metadata_.compacted};
  std::uint64_t done = 0;
  const auto on_pair = [&](std::string_view key, std::string_view value) -> Result<void> {
    advance(step, done, key.size() + value.size());
    const auto record = history.next(key, value);
    QUORATE_RETURN_IF_ERROR(record);
    // A deletion without a key only tells etcdutl the revision (see SnapshotWriter::end_pass).
    const bool is_placeholder = record->change.tombstone && record->change.key.empty();
    if (is_placeholder) {
      return {};
    }
    return visit(*record);
  };
  QUORATE_RETURN_IF_ERROR(bolt_.scan(kKeyBucket, on_pair));
  advance(step, done, bolt_.bytes() - done);
  return {};
}

Result<SnapshotStatus> SnapshotReader::status() const {
  SnapshotStatus status{.total_size = bolt_.bytes(), .version = version_};
  HistoryDecoder history{bolt_, metadata_.compacted};
  absl::flat_hash_set<kv::KeyDigest> existing;
  std::uint64_t done = 0;
  bool in_keys = false;
  const auto on_bucket = [&](std::string_view name) {
    status.hash = crc32c(status.hash, name);
    in_keys = name == kKeyBucket;
  };
  const auto on_pair = [&](std::string_view key, std::string_view value) -> Result<void> {
    advance("checking", done, key.size() + value.size());
    status.hash = crc32c(crc32c(status.hash, key), value);
    if (!in_keys) {
      return {};
    }
    const auto record = history.next(key, value);
    QUORATE_RETURN_IF_ERROR(record);
    const kv::KeyChange& change = record->change;
    status.revision = change.revision.main;
    if (change.tombstone) {
      existing.erase(kv::digest_of_key(change.key));
    } else {
      existing.insert(kv::digest_of_key(change.key));
    }
    return {};
  };
  QUORATE_RETURN_IF_ERROR(bolt_.scan_all(on_bucket, on_pair));
  advance("checking", done, bolt_.bytes() - done);
  status.total_keys = existing.size();
  return status;
}

Result<kv::ImportedStore> SnapshotReader::import_into(kv::StorageEngine& engine,
                                                      std::int64_t bump) const {
  kv::StoreImporter importer{engine};
  QUORATE_RETURN_IF_ERROR(
      scan("restoring", [&](const EtcdRecord& record) { return importer.add(record.change); }));
  if (bump <= 0) {
    return importer.finish(metadata_);
  }
  const std::int64_t revision = std::max(importer.revision(), metadata_.compacted);
  if (bump > kHighestRevision / 2 - revision) {
    return invalid(
        fmt::format("--bump-revision: revision {} plus {} leaves too few revisions for later "
                    "changes; give less, such as 1000000000",
                    revision, bump));
  }
  kv::StoreMetadata bumped = metadata_;
  bumped.compacted = revision + bump;
  QUORATE_RETURN_IF_ERROR(importer.add({.revision = {bumped.compacted, 0}}));
  return importer.finish(bumped);
}

}  // namespace quorate::server
