// Checks the requests on keys. The server calls check() before it proposes a command. The store
// calls it again when it applies the command, because it can execute only valid requests.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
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

// The most work for the comparisons of a writing transaction, for the values that its puts keep,
// and for deletions of ranges that overlap its earlier deletions. Other commands wait for this work
// on every member. The limit decides whether a command has an effect, so a change of it needs a new
// version of commands.
inline constexpr ReadBudget kTxnWorkLimit{
    .keys = 1'000'000, .values = 10'000, .bytes = std::size_t{32} << 20U, .waits_for_disk = true};

bool key_exists(const Keyspace& keys, std::string_view key);
// Returns whether a comparison is true for one pair of its range, or for a range without keys.
bool holds_for(const Compare& compare, const KeyValue& pair);
bool holds_without_keys(const Compare& compare);
// Evaluates the comparisons, and subtracts their work from the budget. Returns nullopt if it does
// not suffice. All members count the same work.
Result<std::optional<TxnPath>> choose_path(const Keyspace& keys, const TxnRequest& request,
                                           ReadBudget& budget);
// Returns kNone if all operations on the path can be executed. Checks that the keys for
// `ignore_value` and `ignore_lease` exist, that leases exist, that revisions can be read, and that
// the budget suffices for the writes.
StoreRefusal check_path(const Keyspace& keys, const Leases& leases, const TxnRequest& request,
                        const TxnPath& path, ReadBudget budget);
// Checks only the revisions, for a store with this current and this compacted revision.
StoreRefusal check_revisions(const TxnRequest& request, const TxnPath& path, std::int64_t current,
                             std::int64_t compacted);

}  // namespace quorate::kv
