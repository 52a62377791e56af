#include "c/memory_storage.h"

#include "base/assert.h"
#include "base/little_endian.h"
#include "raft/persist_in_memory.h"
#include "wire/checksum.h"

namespace quorate::abi {
namespace {

constexpr std::size_t kSnapshotChecksum = 8;
constexpr std::size_t kMaxEntryOverhead = 60;  // the overhead of an entry (quorate/c.h)

std::uint64_t checksum_for(NodeId self, const Bytes& snapshot) {
  return wire::checksum_of(snapshot.text()) ^ self.value() * 0x9e3779b97f4a7c15U;
}

}  // namespace

MemoryStorage::MemoryStorage(NodeId self, Configuration bootstrap)
    : self_(self), changes_{.state = true, .snapshot = false} {
  state_.snapshot.configuration = std::move(bootstrap);
}

// ---- State and snapshot as bytes

Result<MemoryStorage> MemoryStorage::from(NodeId self, const Bytes& state, Bytes snapshot) {
  auto kept = decode_kept_state(state);
  QUORATE_RETURN_IF_ERROR(kept);
  wire::PersistentState& found = kept->state;
  const std::uint64_t checksum = kept->snapshot_checksum;
  for (const NodeId member : found.snapshot.configuration.members()) {
    if (member != self && checksum == checksum_for(member, snapshot)) {
      return invalid("state: it is that of member " + std::to_string(member.value()) + ", not of " +
                     std::to_string(self.value()) +
                     "; use the state that this member has persisted");
    }
  }
  if (checksum != checksum_for(self, snapshot)) {
    const std::string wanted = found.snapshot.last.index == Index{}
                                   ? "the state has none"
                                   : "the state belongs to that at index " +
                                         std::to_string(found.snapshot.last.index.value());
    return corrupt("snapshot: " + wanted + ", and these " + std::to_string(snapshot.size()) +
                   " bytes do not match it; give the snapshot that was persisted with the state");
  }
  return MemoryStorage{self, std::move(found), std::move(snapshot)};
}

Result<KeptState> decode_kept_state(const Bytes& bytes) {
  if (bytes.size() <= kSnapshotChecksum) {
    return corrupt("state: cut short, " + std::to_string(bytes.size()) + " bytes");
  }
  const std::size_t size = bytes.size() - kSnapshotChecksum;
  auto state = wire::decode_state(bytes.part(0, size));
  QUORATE_RETURN_IF_ERROR(state);
  return KeptState{std::move(*state), read_little_endian(bytes.text().substr(size))};
}

std::string MemoryStorage::encode_state() const {
  // Reserves the memory for all entries, because growing the string can take longer than encoding.
  std::size_t max_bytes = 1024;
  for (const Entry& entry : state_.entries) {
    max_bytes += entry.payload.size() + kMaxEntryOverhead;
  }
  std::string out;
  out.reserve(max_bytes);
  wire::encode(state_, out);
  append_little_endian(out, checksum_for(self_, snapshot_), kSnapshotChecksum);
  return out;
}

// ---- Writes

const Bytes& MemoryStorage::content_of(const SnapshotMeta& meta) const {
  if (meta.last == state_.snapshot.last) {
    return snapshot_;
  }
  const auto staged = staged_.find(meta.last.index);
  QUORATE_ASSERT(staged != staged_.end(), "no content for the snapshot " + describe(meta));
  return staged->second;
}

void MemoryStorage::write(const Persist& persist) {
  changes_.state = true;
  apply_persist(persist, state_, [this](const SnapshotMeta& meta) {
    snapshot_ = content_of(meta);
    changes_.snapshot = true;
  });
}

}  // namespace quorate::abi
