// LeaderHistory: the latest leader changes and their reasons, for the console.
//
// No single member knows the whole reason. The new leader knows why it has campaigned, and the
// previous leader knows why it has given up. So members exchange their histories, and merge them.
#pragma once

#include <map>

#include "base/time.h"
#include "quorate/raft/output.h"
#include "quorate/types.h"
#include "server/proto/console.pb.h"

namespace quorate::server {

class LeaderHistory {
 public:
  using Reason = quoratepb::LeaderChange::Reason;
  using Changes = google::protobuf::RepeatedPtrField<quoratepb::LeaderChange>;

  // Handles a change of this member's role in `term`.
  void on_state_change(Term term, raft::StateChange what);
  // Returns the last leader that this member has known, or kNoNode.
  [[nodiscard]] NodeId last_leader() const { return last_leader_; }
  // Returns why this member has campaigned. `reaches_last_leader` is true if it is connected to
  // last_leader().
  [[nodiscard]] Reason reason_of_campaign(bool reaches_last_leader) const;
  // Records that this member has learned of a leader.
  void add(Term term, NodeId leader, Reason reason, Instant now);
  // Records why the leader of `term` has given up the leadership.
  void set_end(Term term, Reason end);

  // Returns the changes for merge() on another member, the oldest first.
  [[nodiscard]] Changes report(Instant now) const;
  // Adds the changes and the reasons that another member knows.
  void merge(const Changes& changes, Instant now);
  // Returns the changes with the most specific reason for each, the oldest first.
  [[nodiscard]] Changes explained(Instant now) const;

 private:
  struct Leadership {
    NodeId leader;
    Instant since;
    Reason reason = quoratepb::LeaderChange::UNKNOWN;
    Reason end = quoratepb::LeaderChange::UNKNOWN;
  };
  void insert(Term term, const Leadership& leadership);

  std::map<Term, Leadership> leaderships_;
  NodeId last_leader_;
  bool is_pre_candidate_ = false;
  bool is_handover_ = false;  // the last campaign has skipped the PreVote
};

}  // namespace quorate::server
