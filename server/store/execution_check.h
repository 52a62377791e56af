// The checks that a command must pass before the store executes it: its caller has permission, no
// alarm forbids it, and the quota has room for it.
#pragma once

#include <cstdint>

#include "server/store/auth.h"
#include "server/store/cluster_settings.h"
#include "server/store/command.h"
#include "server/store/keyspace.h"
#include "server/store/leases.h"
#include "server/store/refusal.h"

namespace quorate::kv {

// Returns kNone if the caller has permission. A transaction needs permission for all operations of
// both branches, including nested transactions. To revoke a lease, or to attach a key to it, the
// caller needs write permission for every key that the lease already has.
StoreRefusal check_permission(const Auth& auth, const Leases& leases, const Caller& caller,
                              const Request& request);
StoreRefusal check_permission(const Auth& auth, const Caller& caller, const RangeRequest& request);
StoreRefusal check_permission(const Auth& auth, const Leases& leases, const Caller& caller,
                              const TxnRequest& request);

// Returns the refusal if an active alarm forbids the request, or kNone. `cost` is its cost_of().
StoreRefusal check_alarms(const ClusterSettings& settings, const Request& request,
                          std::uint64_t cost);

// Returns how many bytes the request may add to the store, as etcd estimates them. Only the larger
// branch of a transaction counts. The quota never refuses a request that adds 0 bytes.
// Unlike in etcd, the value that a put with `ignore_value` copies counts, too.
std::uint64_t cost_of(const Keyspace& keys, const Request& request);

}  // namespace quorate::kv
