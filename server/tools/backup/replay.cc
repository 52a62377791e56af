#include "server/tools/backup/replay.h"

#include <algorithm>

#include <fmt/format.h>

#include "server/auth/sha256.h"
#include "server/etcd_snapshot/bolt_writer.h"
#include "server/tools/backup/sample.h"

namespace quorate::backup {
namespace {

// The TTL of a lease that had ended before the recorder could ask for it.
constexpr std::int64_t kUnknownTtlSeconds = 60;

KeyState state_of(const kv::KeyChange& put) {
  return {put.revision, put.create_revision, put.version,
          put.lease,    put.value_size,      digest_of(put)};
}

// Returns whether the change can follow this state of its key. `before` is null if the key does not
// exist.
bool can_follow(const kv::KeyChange& change, const KeyState* before) {
  if (before == nullptr) {
    return !change.tombstone && change.version == 1 &&
           change.create_revision == change.revision.main;
  }
  return change.tombstone || (change.version == before->version + 1 &&
                              change.create_revision == before->create_revision);
}

// One of the two passes that write a snapshot (see BoltWriter).
class SnapshotPass {
 public:
  explicit SnapshotPass(server::BoltWriter bolt) : bolt_(std::move(bolt)) {}

  void add(const kv::KeyChange& change) {
    const server::EtcdRecord record = codec_.encode(change);
    bolt_.add(record.key, record.value, record.value_size);
    last_revision_ = change.revision.main;
  }

  server::BoltLayout finish(std::int64_t revision, bool is_raised,
                            const kv::StoreMetadata& metadata) {
    // etcdutl takes the revision from the last record. So a record without a key is added, which is
    // the mark of a raised revision, or else a deletion as in SnapshotWriter::end_pass().
    if (last_revision_ < revision) {
      add({.revision = {revision, 0}, .tombstone = !is_raised});
    }
    bolt_.end_bucket(server::kKeyBucket);
    for (const auto& [name, pairs] : server::encode_metadata(metadata)) {
      for (const auto& [key, value] : pairs) {
        bolt_.add(key, value, value.size());
      }
      bolt_.end_bucket(name);
    }
    return bolt_.finish();
  }

  void take_output(std::string& piece) { bolt_.take_output(piece); }

 private:
  server::BoltWriter bolt_;
  server::EtcdRecordCodec codec_;
  std::int64_t last_revision_ = kv::kFirstRevision;
};

kv::StoreMetadata metadata_at(const Replay& replay, std::int64_t revision) {
  kv::StoreMetadata metadata = replay.metadata();
  if (revision > kv::kFirstRevision) {
    metadata.compacted = revision;
  }
  for (const auto& [key, state] : replay.keys()) {
    if (state.lease != 0) {
      metadata.leases.try_emplace(state.lease);
    }
  }
  for (auto& [lease, terms] : metadata.leases) {
    terms = {.granted_ttl = replay.ttl_of(lease)};
  }
  return metadata;
}

}  // namespace

Result<Replay> Replay::open(env::Files& files, const SnapshotFile& snapshot,
                            const std::string& scratch_path, server::OnProgress progress) {
  const auto scratch = TemporaryFile::create(files, scratch_path);
  QUORATE_RETURN_IF_ERROR(scratch);
  const auto header = expand_snapshot(files, snapshot, scratch->get(), progress);
  QUORATE_RETURN_IF_ERROR(header);
  // The recorder has checked the SHA-256, and the checksums of the frames protect the file since.
  auto reader =
      server::SnapshotReader::open(files, scratch_path, server::DigestCheck::kSkipped, progress);
  if (!reader) {
    return damaged(snapshot, reader.error().message);
  }
  Replay replay{files, std::make_shared<server::SnapshotReader>(std::move(*reader)),
                std::move(progress)};
  if (const auto loaded = replay.load_snapshot(snapshot.revision); !loaded) {
    return damaged(snapshot, loaded.error().message);
  }
  if (replay.snapshot_revision_ != snapshot.revision) {
    return damaged(snapshot, fmt::format("it contains revision {}", replay.snapshot_revision_));
  }
  replay.cluster_id_ = header->sample().cluster_id();
  replay.reached_ = {snapshot.revision, std::min(time_of(header->complete_until()), snapshot.time)};
  return replay;
}

Result<Replay> Replay::open_plain(env::Files& files, Snapshot snapshot, const Moment& until) {
  Replay replay{files, std::move(snapshot), {}};
  QUORATE_RETURN_IF_ERROR(replay.load_snapshot(until.revision.value_or(server::kHighestRevision)));
  replay.reached_ = {replay.snapshot_revision_};
  return replay;
}

// Ignores the records after the revision `until`.
Result<void> Replay::load_snapshot(std::int64_t until) {
  for (const auto& [lease, terms] : metadata().leases) {
    ttls_[lease] = terms.granted_ttl;
  }
  snapshot_revision_ = std::max(snapshot_revision_, metadata().compacted);
  return snapshot_->scan("reading keys", [&](const server::EtcdRecord& record) -> Result<void> {
    const kv::KeyChange& change = record.change;
    if (change.revision.main > until) {
      return {};
    }
    snapshot_revision_ = std::max(snapshot_revision_, change.revision.main);
    if (change.tombstone) {
      keys_.erase(std::string{change.key});
    } else if (!change.is_bump_mark()) {
      keys_[std::string{change.key}] = state_of(change);
    }
    return {};
  });
}

Result<void> Replay::advance(const Interval& interval, const Moment& until) {
  const ChangeVisitor visitor{
      [&](const kv::KeyChange& change, Time /*time*/) { return apply(change); },
      [&](const recordingpb::Block& block) {
        for (const leasepb::Lease& lease : block.leases()) {
          ttls_[lease.id()] = lease.granted_ttl();
        }
      }};
  return read_changes(files_, interval, until, reached_, visitor, progress_);
}

Result<void> Replay::apply(const kv::KeyChange& change) {
  const auto [found, is_new] = keys_.try_emplace(std::string{change.key});
  if (!can_follow(change, is_new ? nullptr : &found->second)) {
    return corrupt(fmt::format("the change at revision {} contradicts the earlier state of its key",
                               change.revision.main));
  }
  if (change.tombstone) {
    keys_.erase(found);
  } else {
    found->second = state_of(change);
  }
  return {};
}

Result<void> Replay::visit_puts(const Interval& interval, std::vector<kv::Revision> revisions,
                                const OnPut& on_put) const {
  std::ranges::sort(revisions);
  auto next = revisions.begin();
  const auto visit = [&](const kv::KeyChange& change, Time /*time*/ = {}) -> Result<void> {
    if (next == revisions.end() || change.revision != *next) {
      return {};
    }
    ++next;
    return on_put(change);
  };
  const auto visit_record = [&](const server::EtcdRecord& record) -> Result<void> {
    if (record.change.revision.main > snapshot_revision_) {
      return {};
    }
    return visit(record.change);
  };
  QUORATE_RETURN_IF_ERROR(snapshot_->scan("reading values", visit_record));
  if (next != revisions.end()) {
    Reached reached{snapshot_revision_};
    QUORATE_RETURN_IF_ERROR(read_changes(files_, interval, {.revision = revisions.back().main},
                                         reached, {visit}, progress_));
  }
  if (next != revisions.end()) {
    return corrupt("the files of the backup have changed while they were read; rerun the command");
  }
  return {};
}

std::int64_t Replay::ttl_of(std::int64_t lease) const {
  const auto found = ttls_.find(lease);
  return found == ttls_.end() ? kUnknownTtlSeconds : found->second;
}

Result<void> write_snapshot(const Replay& replay, const Interval& interval, std::int64_t revision,
                            TemporaryFile& to) {
  const bool is_raised = revision > replay.reached().revision;
  const kv::StoreMetadata metadata = metadata_at(replay, revision);
  std::vector<const Replay::Keys::value_type*> keys;
  keys.reserve(replay.keys().size());
  for (const auto& key : replay.keys()) {
    keys.push_back(&key);
  }
  std::ranges::sort(keys, {}, [](const auto* key) { return key->second.revision; });

  SnapshotPass sizing{server::BoltWriter{}};
  std::vector<kv::Revision> revisions;
  for (const auto* key : keys) {
    const KeyState& state = key->second;
    sizing.add({state.revision,
                false,
                state.create_revision,
                state.version,
                state.lease,
                key->first,
                {},
                state.value_size});
    revisions.push_back(state.revision);
  }
  const server::BoltLayout layout = sizing.finish(revision, is_raised, metadata);

  SnapshotPass writing{server::BoltWriter{layout}};
  server::Sha256 digest;
  std::string piece;
  std::size_t unwritten_bytes = 0;
  const auto write_output = [&] {
    unwritten_bytes = 0;
    writing.take_output(piece);
    digest.add(piece);
    return to.append(piece);
  };
  QUORATE_RETURN_IF_ERROR(
      replay.visit_puts(interval, std::move(revisions), [&](const auto& put) -> Result<void> {
        constexpr std::size_t kPieceBytes = std::size_t{1} << 20U;
        writing.add(put);
        unwritten_bytes += put.key.size() + put.value_size;
        if (unwritten_bytes < kPieceBytes) {
          return {};
        }
        return write_output();
      }));
  const server::BoltLayout written = writing.finish(revision, is_raised, metadata);
  QUORATE_ASSERT(written == layout);
  QUORATE_RETURN_IF_ERROR(write_output());
  return to.append(digest.finish());
}

}  // namespace quorate::backup
