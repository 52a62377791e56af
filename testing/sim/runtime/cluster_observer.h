// ClusterObserver: observes all nodes of a simulated cluster. It counts rare events, checks that a
// term has one leader, and writes the trace.
#pragma once

#include <map>
#include <string>

#include "testing/sim/runtime/cluster.h"

namespace quorate::simenv {

inline constexpr GroupId kSimulatedGroup{1};

inline std::string name_of_node(NodeId id) { return "n" + std::to_string(id.value()); }

class ClusterObserver final : public RuntimeObserver {
 public:
  ClusterObserver(const ClusterSetup& setup, std::map<std::string, std::size_t>& counts)
      : setup_(setup), counts_(counts) {
    for (const char* name : {"election", "snapshot installed", "quiescent group", "repaired log",
                             "refused request", "rejected command", "unknown outcome"}) {
      counts_[name] = 0;
    }
  }

  void on_state_change(GroupId group, const BasicStatus& at, StateChange what) override {
    if (group != kSimulatedGroup) {
      return;
    }
    // A node can win an election and learn of a later term in the same turn.
    if (what == StateChange::kBecameLeader && at.role == Role::kLeader) {
      ++counts_["election"];
      const NodeId first = leaders_.emplace(at.term, at.id).first->second;
      if (first != at.id) {
        bug("two leaders in one term: " + name_of_node(first) + " and " + describe(at));
      }
    }
    counts_["snapshot installed"] += what == StateChange::kSnapshotInstalled ? 1 : 0;
    counts_["quiescent group"] += what == StateChange::kBecameQuiescent ? 1 : 0;
  }
  void note(const std::string& text) override {
    if (text.find("a bug") != std::string::npos) {
      bug(text);
    }
    counts_["repaired log"] += text.find("the log is repaired") != std::string::npos ? 1 : 0;
  }
  [[nodiscard]] bool traces() const override { return setup_.trace != nullptr; }
  void on_step(Instant now, const BasicStatus& before, const BasicStatus& after, const Event* event,
               const Output& output) override {
    for (const std::string& line : trace(setup_.trace_format, now, before, after, event, output)) {
      setup_.trace(line);
    }
  }

  // Returns the leader of the newest term, or kNoNode.
  [[nodiscard]] NodeId leader() const {
    return leaders_.empty() ? kNoNode : leaders_.rbegin()->second;
  }
  [[nodiscard]] const std::string& first_bug() const { return bug_; }
  void bug(const std::string& text) { bug_ = bug_.empty() ? text : bug_; }

 private:
  const ClusterSetup& setup_;
  std::map<std::string, std::size_t>& counts_;
  std::map<Term, NodeId> leaders_;
  std::string bug_;
};

}  // namespace quorate::simenv
