// PendingProposals: the proposals whose entries this member has not applied yet. This member has
// either appended them as the leader, or forwarded them to the leader, which has appended them. The
// outcome is never a guess (rule 10). It depends on what this member applies at the index of the
// proposal:
//
//     the entry with the proposal's term     done, with the machine's result
//     a joint configuration with this term   done when the final configuration is applied
//     an entry with another term             failed
//     a snapshot, or nothing in time         unknown
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/ring.h"
#include "quorate/raft/entry.h"
#include "quorate/time.h"
#include "runtime/common/request_outcome.h"

namespace quorate {

class PendingProposals {
 public:
  // A proposal that is done when the entry at this position is applied.
  struct AppliedProposal {
    LogPosition position;
    ResultCallback callback;
  };

  // Adds a proposal. Requires: the applier has not received an entry at this index yet.
  void wait(LogPosition position, Instant deadline, ResultCallback callback);
  // Moves the proposals for these entries to `due`, so that the applier completes them. Other
  // proposals at the same indexes fail. Requires: these are the next entries that the applier
  // receives.
  void take_applied(std::span<const Entry> entries, std::vector<AppliedProposal>& due);
  // Completes the current membership change. Called when a later configuration has removed this
  // node, because the node will not receive the final configuration of the change.
  void on_removed();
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

  [[nodiscard]] std::size_t size() const { return waiting_.size() + (change_ ? 1 : 0); }
  [[nodiscard]] bool empty() const { return size() == 0; }

 private:
  struct WaitingProposal {
    LogPosition position;
    Instant deadline;
    ResultCallback callback;
  };

  static void end_unknown(WaitingProposal& waiting, std::string why);
  void end_change_unknown(std::string why);

  // Sorted by index. After a truncation, two proposals can have the same index. The older is first.
  Ring<WaitingProposal> waiting_;
  Instant deadline_ = kNever;  // no proposal has an earlier deadline
  // The membership change whose joint configuration was applied. It is not done before the final
  // configuration is applied, because the old voters are needed until then.
  std::optional<WaitingProposal> change_;
};

}  // namespace quorate
