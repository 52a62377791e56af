// Checker: checks the safety properties of a cluster after each step (Raft paper, Figure 3).
//
//   Election Safety       a term has at most one leader, and a node votes for at most one candidate
//                         in a term, also after a restart
//   Log Matching          entries with the same index and term are equal, and follow equal entries
//   Leader Append-Only    is checked by raft/invariants.h
//   Leader Completeness   a new leader has all entries that earlier leaders have committed
//   State Machine Safety  all nodes commit the same entry at an index, and have the same state
//                         after they have applied it
//   Commit                a leader commits by counting entries of its own term only (5.4.2), and a
//                         quorum has them on disk
//   Durability            a node does not send a term, a vote or an acknowledgement before it is
//                         on disk
//   Fresh reads           a linearizable read includes all entries that were committed anywhere
//                         before it began
//   Answers               each request gets exactly one answer; an accepted proposal is one entry
//                         with its payload, and a refused one is none
//
// Lease reads may be stale if the clocks drift too much, which the checker does not know. So it
// only counts stale lease reads.
//
// The fingerprint includes everything that can influence a later check. The cost of a check depends
// only on the changes of the step.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/fingerprint.h"
#include "lab/explorer/copy_on_write.h"
#include "lab/explorer/node.h"
#include "quorate/raft/output.h"
#include "quorate/raft/status.h"

namespace quorate::sim {

using Nodes = std::vector<Cow<Node>>;

// Counters of events. If one of them stays at 0, the run has not tested this event.
struct Counters {
  std::uint64_t elections = 0;   // leaders that were elected
  std::uint64_t step_downs = 0;  // leaders that stepped down in their own term
  std::uint64_t truncations = 0;
  std::uint64_t snapshot_installs = 0;
  std::uint64_t joint_configurations = 0;  // how often a leader entered one
  std::uint64_t removals = 0;
  std::uint64_t restarts = 0;
  std::uint64_t appended = 0;
  std::uint64_t reads_ready = 0;
  std::uint64_t lease_reads_stale = 0;
  std::uint64_t handed_over = 0;
};

class Checker {
 public:
  // Nullopt, or a description of the violated property.
  using Verdict = std::optional<std::string>;

  // ---- Events that the cluster reports

  // Checks one step of `node`. `before` is the status of the node before this step.
  Verdict stepped(const Nodes& nodes, const Node& node, const BasicStatus& before,
                  const Output& output);
  // Checks that an accepted proposal has appended exactly one entry, and a refused one none.
  // Together with Log Matching, this proves that no acknowledged command is missing or duplicate.
  static Verdict proposed(const Node& node, const BasicStatus& before, const Propose& request,
                          const Output& output);
  // Checks a message that `node` is about to send.
  Verdict leaves(const Nodes& nodes, const Node& node, const Message& message);
  // Checks the state of a node's state machine after it has applied a batch.
  Verdict applied(const Node& node);
  // Record that `node` has received a request. `lease` allows a lease read, which may be stale.
  void asked(NodeId node, RequestId id);
  void asked_to_read(NodeId node, RequestId id, bool lease);
  // Records that the core has rejected an invalid request, which counts as its answer.
  void rejected(RequestId id);
  // Checks that a stopped node has answered all requests.
  Verdict stopped(NodeId node) const;
  void crashed(NodeId node);
  void restarted() { ++counters_.restarts; }
  // Forgets the entries up to this index. Requires: no disk has them any more.
  void forget(Index upto);

  // ---- Results

  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] Index committed() const { return committed_base_ + committed_.size(); }
  // Returns the leader of this term, or kNoNode.
  [[nodiscard]] NodeId leader_of(Term term) const;
  [[nodiscard]] std::size_t unanswered() const { return requests_.size(); }
  void fingerprint(Fingerprint& into, const Nodes& nodes) const;

 private:
  struct KnownLeader {
    Term term;
    NodeId node;
  };
  struct Known {  // an entry that some node had in its log
    LogPosition position;
    Term previous;
    std::uint64_t content = 0;
  };
  struct Committed {
    Term term;
    Term by;                   // the term of the leader that committed it first
    std::uint64_t digest = 0;  // 0 until a state machine has applied this entry
  };
  struct Vote {
    NodeId voter;
    HardState given;
  };
  struct Request {
    RequestId id;
    NodeId node;
    bool read = false;
    bool lease = false;
    Index fresh;  // for a read: the smallest index that is not stale
  };

  Verdict new_leader(const Node& node, const BasicStatus& after);
  Verdict new_entries(const Node& node, const std::vector<Entry>& entries);
  Verdict new_commits(const Nodes& nodes, const Node& node, const BasicStatus& before,
                      const BasicStatus& after);
  Verdict commits_by_leader(const Nodes& nodes, const Node& node, const BasicStatus& before,
                            Index index) const;
  Verdict vote_leaves(NodeId voter, Term term, NodeId candidate);
  Verdict acknowledgement_leaves(const Nodes& nodes, const Node& node, const Message& message,
                                 Index match) const;
  Verdict answered(const Node& node, const Answer& answer);
  void count(const BasicStatus& before, const BasicStatus& after, const Output& output);
  [[nodiscard]] const Committed* committed_at(Index index) const;

  std::vector<KnownLeader> leaders_;  // sorted by term
  std::vector<Known> known_;          // sorted by index and term
  std::vector<Committed> committed_;  // the entries after committed_base_
  Index committed_base_;
  std::vector<Vote> votes_;  // the last vote that each node has sent, in the order of the nodes
  std::vector<Request> requests_;  // requests without an answer, the oldest first
  Counters counters_;
};

}  // namespace quorate::sim
