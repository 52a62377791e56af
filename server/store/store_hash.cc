#include "server/store/store_hash.h"

#include <xxhash.h>

#include <optional>
#include <string>
#include <utility>

#include <absl/container/flat_hash_map.h>
#include "server/store/record_format.h"

namespace quorate::kv {
namespace {

Error cancellation() { return invalid("the calculation of the hash was cancelled"); }

class HashSum {
 public:
  explicit HashSum(std::int64_t compacted) : compacted_(compacted) {}

  void add(std::string_view key, const StoredChange& stored, std::string_view record) {
    const auto& [revision, change] = stored;
    const std::uint64_t hash = hash_of_record(key, record);
    sum_ += hash;
    if (revision.main > compacted_) {
      return;
    }
    // Of all changes of a key up to the compacted revision, readers can see only the last one. If
    // it is a deletion, they can see it only at the compacted revision itself.
    const bool seen = !change.tombstone || revision.main == compacted_;
    std::uint64_t& last = last_[digest_of_key(change.key)];
    sum_ -= last;
    last = seen ? hash : 0;
    sum_ -= seen ? 0 : hash;
  }
  [[nodiscard]] std::uint64_t sum() const { return sum_; }

 private:
  std::int64_t compacted_;
  std::uint64_t sum_ = 0;
  absl::flat_hash_map<KeyDigest, std::uint64_t> last_;
};

}  // namespace

std::uint64_t hash_of_record(std::string_view key, std::string_view value) {
  return XXH3_64bits_withSeed(value.data(), value.size(), XXH3_64bits(key.data(), key.size()));
}

KeyDigest digest_of_key(std::string_view key) {
  const XXH128_hash_t name = XXH3_128bits(key.data(), key.size());
  return {name.low64, name.high64};
}

Result<std::uint64_t> hash_at(const StoreView& view, std::int64_t revision,
                              const std::atomic<bool>& cancelled) {
  HashSum sum{view.compacted};
  std::optional<Error> failure;
  const auto scanned =
      view.engine->scan(std::string(1, kChangeSpace), change_key({revision + 1, 0}),
                        [&](std::string_view key, std::string_view record) {
                          const auto stored = decode_stored_change(key, record);
                          if (!stored) {
                            failure = stored.error();
                            return false;
                          }
                          sum.add(key, *stored, record);
                          return !cancelled.load(std::memory_order_relaxed);
                        });
  if (cancelled.load()) {
    return cancellation();
  }
  QUORATE_RETURN_IF_ERROR(scanned);
  if (failure) {
    return *failure;
  }
  return sum.sum();
}

Result<std::uint64_t> hash_all(const StoreView& view, const std::atomic<bool>& cancelled) {
  auto changes = hash_at(view, view.revision, cancelled);
  if (!changes) {
    return changes;
  }
  std::uint64_t sum = *changes;
  const auto add = [&](std::string_view key, std::string_view value) {
    // The hash omits these records and the pages of summaries, because they can differ between
    // stores with the same content.
    const bool own = key == kPositionKey || key == kProgressKey || key == kCopiedKey ||
                     key == kDisputedKey || key == kCleanedKey || key == kKeyCountKey;
    sum += own ? 0 : hash_of_record(key, value);
    return !cancelled.load(std::memory_order_relaxed);
  };
  auto scanned = view.engine->scan({}, std::string(1, kChangeSpace), add);
  if (scanned) {
    scanned = view.engine->scan(std::string(1, kPageSpace + 1), "\xff", add);
  }
  if (cancelled.load()) {
    return cancellation();
  }
  QUORATE_RETURN_IF_ERROR(scanned);
  return sum;
}

}  // namespace quorate::kv
