// RenewalCache: what the renewal of a lease needs from the store: the current revision, and whether
// the user may write all keys of the lease. So a renewal does not wait for the applier, which a
// hanging disk can block. The applier updates the cache before it answers a command. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include <absl/container/flat_hash_map.h>
#include "env/mutex.h"
#include "server/store/apply_listener.h"
#include "server/store/store.h"

namespace quorate::server {

class RenewalCache {
 public:
  // ---- Called by the applier

  // Starts again with a store that was just opened or replaced.
  void begin(const kv::Store& store);
  // Removes the permissions that the batch has ended.
  void applied(const kv::AppliedBatch& applied, const kv::Auth& auth);
  // Records a permission, which replaces that of another user. Requires: the lease exists, and the
  // user may write all its keys.
  void permit(const std::string& user, std::int64_t lease);

  // ---- Called by any thread

  // Returns false if only the store can decide whether the user may renew the lease.
  [[nodiscard]] bool permits(const std::string& user, std::int64_t lease) const;
  [[nodiscard]] std::int64_t revision() const { return revision_.load(); }

 private:
  std::atomic<std::int64_t> revision_{kv::kFirstRevision};
  mutable Mutex mutex_;
  absl::flat_hash_map<std::int64_t, std::string> users_ QUORATE_GUARDED_BY(mutex_);  // by lease
};

}  // namespace quorate::server
