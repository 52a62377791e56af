// WaitingRequests: the requests of one group whose callbacks have not been called yet.
//
//     open --+--> proposal, until its entry is committed ------+--> applier
//            +--> read, until its index is committed ----------+
//
// A request is open until the core answers it. In each state, it can also end with an error.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "quorate/raft/raft.h"
#include "runtime/common/pending_proposals.h"
#include "runtime/replica/driver_turn.h"

namespace quorate {

class WaitingRequests {
 public:
  // `delivered` is the last entry that was passed to the applier.
  WaitingRequests(GroupId group, Index delivered) : group_(group), delivered_(delivered) {}

  // Handles and removes the answers in the turn's output. If the core has not answered the request
  // `pending` with the id `current` yet, keeps its callback. `end_reason` explains why the replica
  // has stopped, or is null.
  void handle_answers(ReplicaEvent& pending, RequestId current, const std::string* end_reason,
                      DriverTurn& turn);
  // Passes a read to the applier as soon as the applier has received the entry at `index`.
  void serve_read(Completion completion, Index index, DriverTurn& turn);
  // Serves the reads that have waited for entries up to `delivered`.
  void on_delivered(Index delivered, DriverTurn& turn);
  // Ends the requests whose entries have not arrived in time, for example because the leader has
  // failed.
  void expire(const BasicStatus& at, Instant now);
  // Returns the time by which expire() must be called.
  [[nodiscard]] Instant deadline() const;
  // Ends all requests with an unknown outcome.
  void abandon(const std::string& why);

  [[nodiscard]] PendingProposals& proposals() { return proposals_; }
  [[nodiscard]] std::size_t reads() const { return reads_.size(); }
  [[nodiscard]] bool empty() const { return proposals_.empty() && open_.empty() && reads_.empty(); }

 private:
  void handle_answer(Answer& answer, Completion& completion, const std::string* end_reason,
                     DriverTurn& turn);
  // Returns the first read that waits for an entry after `ready_`. Earlier reads only wait for the
  // applier, and never time out. All timeouts are equal, so no other deadline is much earlier.
  [[nodiscard]] auto next_read() const { return reads_.upper_bound(ready_); }
  [[nodiscard]] Instant reads_until() const {
    return next_read() == reads_.end() ? kNever : next_read()->second.deadline;
  }

  GroupId group_;
  Index delivered_;
  Index ready_;
  std::map<RequestId, Completion> open_;
  PendingProposals proposals_;
  std::multimap<Index, Completion> reads_;
};

}  // namespace quorate
