// Executes one command, from the permission check to the response.
#pragma once

#include <cstdint>
#include <functional>

#include "base/result.h"
#include "server/store/apply_listener.h"
#include "server/store/auth.h"
#include "server/store/cluster_settings.h"
#include "server/store/command.h"
#include "server/store/keyspace.h"
#include "server/store/leases.h"
#include "server/store/range_read.h"
#include "server/store/request_check.h"
#include "server/store/response.h"

namespace quorate::kv {

// The parts of the store that a command reads and changes.
struct StoreState {
  Keyspace& keys;
  Leases& leases;
  Auth& auth;
  ClusterSettings& settings;
  AppliedBatch* applied = nullptr;                     // null: do not collect events and notices
  std::function<Result<void>()> write_slice = {};      // Store::write_slice(); empty for a read
  ReadBudget read_budget = keys.limits().read_budget;  // for the pairs of the response
};

// OperationExecutor: executes the operations of one command. All of its changes get the same main
// revision.
//
// The first change takes the next revision of the store. A command that changes nothing does not
// take a revision. Every operation sees the changes of the previous ones. The caller must have
// checked the operations, so only a failure of the storage engine can cause an error.
class OperationExecutor {
 public:
  explicit OperationExecutor(StoreState& state) : state_(state) {}

  // These two functions treat the previous pairs like a range. So large ones are read only by the
  // member that answers the client, and never during a replay of the log.
  Result<PutResponse> put(const PutRequest& request);
  Result<DeleteRangeResponse> delete_range(const DeleteRangeRequest& request);
  // If the range is large, leaves the read to another thread (range_read.h). A read of one current
  // key without its value needs only the index, and is always complete.
  Result<RangeResponse> range(const RangeRequest& request);
  // Executes the branches that choose_path() selected (request_check.h).
  Result<TxnResponse> txn(const TxnRequest& request, const TxnPath& path);

  // Returns the revision of the store after the operations so far.
  [[nodiscard]] std::int64_t revision() const { return begun_at_ + (changes_ > 0 ? 1 : 0); }

 private:
  Result<TxnResponse> txn(const TxnRequest& request, TxnPath::const_iterator& step);
  // Reads the range as it is now, or leaves it to another thread if the budget does not suffice.
  Result<RangeResponse> read(const RangeRequest& request, ReadBudget& budget);
  Result<void> delete_key(IndexedKey& key);
  Revision next();
  // Reports the change in the applied batch, if the caller wants events.
  void add_event(const Change& change, Revision revision, const Bytes& record);

  StoreState& state_;
  Keyspace& keys_ = state_.keys;
  const std::int64_t begun_at_ = keys_.revision();
  std::uint32_t changes_ = 0;
  ReadBudget budget_ = state_.read_budget;
  std::uint64_t slice_begin_ = keys_.tally().batch_memory;
  bool has_written_slice_ = false;
};

// Returns an error only if the storage engine fails. A refused command is a normal outcome.
Result<StoreOutcome> execute(StoreState& state, const StoreCommand& command);
// Executes a transaction that only reads, without writing it to the log.
Result<StoreOutcome> execute_read(StoreState& state, const Caller& caller,
                                  const TxnRequest& request);

}  // namespace quorate::kv
