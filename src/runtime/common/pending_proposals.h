// PendingProposals: the proposals whose entries this member has not applied yet. This member has
// either appended them as the leader, or forwarded them to the leader, which has appended them. The
// outcome is never a guess (rule 10). It depends on what this member applies at the index of the
// proposal:
//
//     the entry with the proposal's term     done, with the machine's result
//     a joint configuration with this term   done when the final configuration is applied
//     an entry with another term             failed
//     a snapshot, or nothing in time         unknown
//
// A membership change waits here as a batch of one.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "base/ring.h"
#include "base/time.h"
#include "quorate/raft/entry.h"
#include "runtime/common/command_batch.h"

namespace quorate {

class PendingProposals {
 public:
  // Adds a batch. Requires: it has a position, and the applier has not received an entry at this
  // index yet.
  void wait(CommandBatch batch);
  // Moves the proposals for these entries to `due`, in order, so that the applier completes them.
  // Other proposals at the same indexes fail. Requires: these are the next entries that the applier
  // receives.
  void take_applied(std::span<const Entry> entries, std::vector<CommandBatch>& due);
  // Completes the current membership change. Called when a later configuration has removed this
  // node, because the node will not receive the final configuration of the change.
  void on_removed() { change_.end(done_at({})); }
  // Ends the proposals up to `index` with an unknown outcome. A snapshot replaces their entries.
  void on_snapshot(Index index);
  // Ends the proposals whose deadline has passed. Committed proposals have no deadline, because
  // they only wait for the state machine. `ready` is the last committed entry. If `over`, the final
  // configuration of the membership change is committed.
  void expire(Instant now, Index ready, bool over);
  // Returns the time by which expire() must be called.
  [[nodiscard]] Instant deadline() const;
  // Ends all waiting proposals with an unknown outcome, for the reason `why`.
  void abandon(const std::string& why);

  [[nodiscard]] std::size_t size() const { return count_ + change_.size(); }
  [[nodiscard]] bool empty() const { return size() == 0; }

 private:
  // Removes the proposals up to the index `last`, and calls `take` with each batch of them.
  template <class Take>
  void take_up_to(Index last, const Take& take);
  void take_change(std::span<const Entry> entries, std::vector<CommandBatch>& due);

  // Sorted by their first index. After a truncation, batches of different terms can overlap.
  Ring<CommandBatch> waiting_;
  std::size_t count_ = 0;      // the proposals in `waiting_`
  Instant deadline_ = kNever;  // no proposal in `waiting_` has an earlier deadline
  // The membership change whose joint configuration was applied. It is not done before the final
  // configuration is applied, because the old voters are needed until then.
  CommandBatch change_;
  Instant change_deadline_ = kNever;
};

}  // namespace quorate
