// Hashes of the store's content, by which members detect that their data differs.
//
// The hash at a revision covers the changes that a reader at this revision or later can see. So it
// does not depend on how many obsolete changes a member has already removed. The hash is a sum over
// records, so that a record can be subtracted when a later one makes it obsolete.
//
// The functions need only a view of the store, so any thread may call them. They read the whole
// store. If `cancelled` becomes true, they return an error.
#pragma once

#include <atomic>
#include <cstdint>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "server/store/watch_history.h"

namespace quorate::kv {

inline const std::atomic<bool> kNeverCancelled{false};

// A hash of 128 bits. It stands for a key in tables whose size must not depend on the key's length.
using KeyDigest = std::pair<std::uint64_t, std::uint64_t>;
KeyDigest digest_of_key(std::string_view key);
std::uint64_t hash_of_record(std::string_view key, std::string_view value);

// Returns the hash of all changes up to `revision`. Requires: the revision is neither compacted nor
// newer than the view.
Result<std::uint64_t> hash_at(const StoreView& view, std::int64_t revision,
                              const std::atomic<bool>& cancelled = kNeverCancelled);
// Returns the hash of all keys, leases, users, roles, alarms, settings and facts.
Result<std::uint64_t> hash_all(const StoreView& view,
                               const std::atomic<bool>& cancelled = kNeverCancelled);

}  // namespace quorate::kv
