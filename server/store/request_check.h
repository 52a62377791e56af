// Checks the requests on keys. The server calls check() before it proposes a command. The store
// calls it again when it applies the command, because it can execute only valid requests.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/store/command.h"
#include "server/store/keyspace.h"
#include "server/store/leases.h"
#include "server/store/refusal.h"

namespace quorate::kv {

StoreRefusal check(const RangeRequest& request);
StoreRefusal check(const PutRequest& request);
StoreRefusal check(const DeleteRangeRequest& request);
// Refuses a transaction with more than `max_operations` operations. Their number is the length of
// the longest list (`compare`, `success` or `failure`), plus the number in the largest nested
// transaction. With its nested transactions, it must not have more reads than three full lists.
// Also refuses a transaction that could put a key twice, or both put and delete it.
StoreRefusal check(const TxnRequest& request, std::size_t max_operations);

// Returns true if no branch of the transaction can change a key.
bool only_reads(const TxnRequest& request);

// ---- Transactions. All comparisons see the state before the transaction, and all operations are
// checked before the first one is executed. So a transaction is executed completely or not at all.

// The branches that a transaction executes: true for `success`, false for `failure`. There is one
// element for the transaction and one for each nested transaction in these branches, in the order
// of execution.
using TxnPath = std::vector<bool>;

bool key_exists(const Keyspace& keys, std::string_view key);
Result<TxnPath> choose_path(const Keyspace& keys, const TxnRequest& request);
// Returns kNone if all operations on the path can be executed. Checks that the keys for
// `ignore_value` and `ignore_lease` exist, that leases exist, and that revisions can be read.
StoreRefusal check_path(const Keyspace& keys, const Leases& leases, const TxnRequest& request,
                        const TxnPath& path);

}  // namespace quorate::kv
