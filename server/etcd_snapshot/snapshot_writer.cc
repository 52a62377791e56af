#include "server/etcd_snapshot/snapshot_writer.h"

#include "base/assert.h"

namespace quorate::server {

Result<void> SnapshotWriter::next(std::string& piece) {
  QUORATE_ASSERT(!done());
  if (phase_ == Phase::kDigest) {
    digest_.add(extras_.trailer);
    piece = extras_.trailer + digest_.finish();
    phase_ = Phase::kDone;
    return {};
  }
  const auto values = phase_ == Phase::kSizing ? kv::Values::kOmitted : kv::Values::kIncluded;
  const auto more = changes_.step(values, [this](const kv::KeyChange& change) { add(change); });
  QUORATE_RETURN_IF_ERROR(more);
  if (!*more) {
    QUORATE_RETURN_IF_ERROR(end_pass());
  }
  bolt_.take_output(piece);
  digest_.add(piece);
  return {};
}

void SnapshotWriter::add(const kv::KeyChange& change) {
  const EtcdRecord record = codec_.encode(change);
  bolt_.add(record.key, record.value, record.value_size);
  last_revision_ = change.revision.main;
}

Result<void> SnapshotWriter::end_pass() {
  // etcdutl takes the revision from the last record, but a compaction in an old etcd may have
  // removed this record. A deletion replaces it, because that does not change HashKV.
  if (last_revision_ < view_.revision) {
    add({.revision = {view_.revision, 0}, .tombstone = true});
  }
  last_revision_ = kv::kFirstRevision;
  bolt_.end_bucket(kKeyBucket);
  const auto metadata = kv::read_metadata(view_);
  QUORATE_RETURN_IF_ERROR(metadata);
  for (auto& [name, pairs] : encode_metadata(*metadata)) {
    pairs.insert(extras_.pairs[name].begin(), extras_.pairs[name].end());
    for (const auto& [key, value] : pairs) {
      bolt_.add(key, value, value.size());
    }
    bolt_.end_bucket(name);
  }
  const BoltLayout layout = bolt_.finish();
  if (phase_ == Phase::kSizing) {
    layout_ = layout;
    bolt_ = BoltWriter{layout};
    phase_ = Phase::kWriting;
  } else {
    QUORATE_ASSERT(layout == layout_);
    phase_ = Phase::kDigest;
  }
  return {};
}

}  // namespace quorate::server
