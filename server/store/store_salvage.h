// Saves the intact keys of a damaged store, for `quorate snapshot extract --skip-damaged`.
//
// The new store has the newest value of each key, but no history, because watches could not notice
// the holes in it. A key whose value is lost first gets a placeholder with its old revisions. So
// the transactions in the rest of the log take the same branches as they did on the member, unless
// they compare this value. The log is applied up to the first command that reads anything lost.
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
  bool leases = false;  // some leases are lost, or at least their TTLs
  // The quotas of the member also counted these amounts, which the new store lacks.
  std::uint64_t history_bytes = 0;
  std::uint64_t index_growth = 0;
  bool position = false;  // it is unknown which entries of the log the store contains
};

// Copies what can be read into an engine that a Store can then open. It needs about 100 bytes of
// memory for each key. Requires: `into` is open and empty.
Result<StoreLosses> salvage_store(const EngineReader& damaged, StorageEngine& into);

// Returns whether the member may have decided this command by something that the salvaged store
// lacks. The log also contains refused commands, so the caller must stop before such a command.
Result<bool> depends_on_losses(Store& store, const StoreLosses& losses, std::string_view command);
// Returns whether the command may change users, roles, or whether authentication is enabled.
[[nodiscard]] bool changes_auth(std::string_view command);

// Deletes the placeholders from the salvaged store, and compacts it. Keys that a later command has
// overwritten or deleted are removed from `losses`.
Result<void> remove_placeholders(Store& store, StoreLosses& losses);

}  // namespace quorate::kv
