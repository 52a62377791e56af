// Saves the intact keys of a damaged store, for `quorate snapshot extract --skip-damaged`.
//
// The new store has the newest value of each key, but no history, because watches could not notice
// the holes in it. A key whose value is lost first gets a placeholder with its old revisions. So
// the transactions in the rest of the log take the same branches as they did on the member, unless
// they compare this value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/store/storage_engine.h"
#include "server/store/store.h"

namespace quorate::kv {

// A lease whose record is lost gets this TTL, in seconds.
inline constexpr std::int64_t kTtlOfLostLease = 3600;

struct StoreLosses {
  struct Revisions {
    std::int64_t first = 0;
    std::optional<std::int64_t> last;  // nullopt if the revision of the store is lost too
    friend bool operator==(const Revisions&, const Revisions&) = default;
  };

  std::vector<std::string> keys;  // whose newest value cannot be read
  // Changes of unknown keys may be lost in these revisions. Such a key is missing, has an older
  // value, or exists although it was deleted.
  std::vector<Revisions> revisions;
  bool auth = false;    // all users and roles are lost, and authentication is disabled
  bool leases = false;  // the TTLs of some leases are lost
  // The rest of the log cannot be applied. The store has lost its position in the log, or a value
  // that a transaction compares.
  bool log = false;
};

// Copies what can be read into an engine that a Store can then open. It needs about 100 bytes of
// memory for each key. Requires: `into` is open and empty.
Result<StoreLosses> salvage_store(const EngineReader& damaged, StorageEngine& into);

// Returns whether the command is a transaction that compares a lost value. The result of this
// comparison is unknown, so the caller must stop applying the log before this command.
Result<bool> compares_lost_value(Store& store, const StoreLosses& losses, std::string_view command);

// Deletes the placeholders from the salvaged store, and compacts it. Keys that a later command has
// overwritten or deleted are removed from `losses`.
Result<void> remove_placeholders(Store& store, StoreLosses& losses);

}  // namespace quorate::kv
