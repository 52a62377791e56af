// ClusterObserver: observes all nodes of a simulated cluster. It counts rare events, checks that a
// term has one leader, and writes the trace.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/trace_record.h"
#include "lab/sim/linearizable.h"
#include "lab/sim/runtime/cluster.h"

namespace quorate::simenv {

inline constexpr GroupId kSimulatedGroup{1};

inline std::string name_of_node(NodeId id) { return "n" + std::to_string(id.value()); }

class ClusterObserver final : public RuntimeObserver {
 public:
  // The constructor does not use `world`, which may be constructed later.
  ClusterObserver(const ClusterSetup& setup, const World* world,
                  std::map<std::string, std::size_t>& counts)
      : setup_(setup), world_(world), counts_(counts) {
    for (const char* name :
         {"election", "snapshot installed", "quiescent group", "repaired log", "refused request",
          "rejected command", "unknown outcome", "slow leader"}) {
      counts_[name] = 0;
    }
  }

  void on_state_change(GroupId group, const BasicStatus& at, StateChange what) override {
    if (group != kSimulatedGroup) {
      return;
    }
    // A node can win an election and learn of a later term in the same turn.
    if (what == StateChange::kBecameLeader && at.role == Role::kLeader) {
      const NodeId first = leaders_.emplace(at.term, at.id).first->second;
      // Late votes can elect a node after a later term already has a leader, which keeps leading.
      if (at.term == leaders_.rbegin()->first) {
        ++counts_["election"];
      }
      if (first != at.id) {
        bug("two leaders in one term: " + name_of_node(first) + " and " + describe(at));
      }
    }
    if (what == StateChange::kSnapshotInstalled && setup_.keeps_whole_log) {
      bug("a member has needed a snapshot, although the log has room: " + describe(at));
    }
    counts_["snapshot installed"] += what == StateChange::kSnapshotInstalled ? 1 : 0;
    counts_["slow leader"] += what == StateChange::kSteppedDownSlow ? 1 : 0;
    counts_["quiescent group"] += what == StateChange::kBecameQuiescent ? 1 : 0;
  }
  void note(const std::string& text) {
    if (setup_.trace && !traces_json()) {
      setup_.trace("log: " + text);
    }
    if (text.contains("a bug") || text.contains("have committed different entries")) {
      bug(text);
    }
    counts_["repaired log"] += text.contains("the log is repaired") ? 1 : 0;
  }
  void on_runtime_event(const RuntimeEvent& event) override {
    if (!event.is_progress()) {
      note((event.group == GroupId{} ? "" : describe(event.group) + ": ") + event.text());
    }
    if (event.kind == NodeEvent::Kind::kStalled) {
      ++counts_["stalled replica"];
    }
    if (event.kind == NodeEvent::Kind::kFenced && event.group == kSimulatedGroup &&
        event.node != kNoNode && traces_json()) {
      trace_note(event.node, "fenced");
    }
  }
  [[nodiscard]] bool traces() const override { return setup_.trace != nullptr; }
  // Traces the step with the simulator's time, because the clocks of the nodes differ and jump.
  void on_step(GroupId group, Instant /*now*/, const BasicStatus& before, const BasicStatus& after,
               const Event* event, const Output& output) override {
    const auto other = group == kSimulatedGroup ? std::nullopt : std::optional{group};
    for (const std::string& line :
         trace(setup_.trace_format, world_->now(), before, after, event, output, other)) {
      setup_.trace(line);
    }
  }
  // Adds a fault that affects all nodes at one moment.
  void trace_fault(const char* name) const {
    if (setup_.trace) {
      setup_.trace(traces_json() ? TraceRecord{world_->now(), "fault", name}.text() : name);
    }
  }
  void trace_note(NodeId node, const std::string& what) const {
    if (setup_.trace) {
      setup_.trace(raft::trace_note(setup_.trace_format, world_->now(), node, {}, what));
    }
  }
  void trace_call(NodeId node, const sim::Operation& operation) const {
    static constexpr std::array kNames{"get", "put", "append", "swap"};
    if (traces_json()) {
      TraceRecord call{operation.call, "call", kNames.at(static_cast<std::size_t>(operation.act))};
      call.with("node", node.value()).with("client", operation.client).with("key", operation.key);
      if (operation.act != sim::Act::kGet) {
        call.with("value", operation.argument);
      }
      setup_.trace(call.text());
    }
  }
  void trace_return(const sim::Operation& operation, quorate::OutcomeStatus status) const {
    if (traces_json()) {
      const bool done = status == quorate::OutcomeStatus::kDone;
      TraceRecord answer{world_->now(), "return",
                         done                                         ? "done"
                         : status == quorate::OutcomeStatus::kUnknown ? "unknown"
                                                                      : "refused"};
      if (done && (operation.act == sim::Act::kGet || operation.act == sim::Act::kSwap)) {
        answer.with("result", operation.result);
      }
      setup_.trace(answer.with("client", operation.client).text());
    }
  }
  [[nodiscard]] bool traces_json() const {
    return setup_.trace && setup_.trace_format == TraceFormat::kJson;
  }

  // Returns the leader of the newest term, or kNoNode.
  [[nodiscard]] NodeId leader() const {
    return leaders_.empty() ? kNoNode : leaders_.rbegin()->second;
  }
  [[nodiscard]] NodeId leader_of(Term term) const {
    return leaders_.contains(term) ? leaders_.at(term) : kNoNode;
  }
  [[nodiscard]] const std::string& first_bug() const { return bug_; }
  void bug(const std::string& text) {
    if (bug_.empty() && traces_json()) {
      setup_.trace(violation_record(text));
    }
    bug_ = bug_.empty() ? text : bug_;
  }

 private:
  const ClusterSetup& setup_;
  const World* world_;
  std::map<std::string, std::size_t>& counts_;
  std::map<Term, NodeId> leaders_;
  std::string bug_;
};

// NodeProgram: the process of a simulated node. It reports its end to the observer.
class NodeProgram final : public Program {
 public:
  NodeProgram(NodeId id, std::unique_ptr<Runtime> node, const ClusterObserver& observer)
      : id_(id), node_(std::move(node)), observer_(observer) {}
  ~NodeProgram() override {
    node_.reset();
    observer_.trace_note(id_, "crashed");
  }
  Runtime& node() { return *node_; }

 private:
  NodeId id_;
  std::unique_ptr<Runtime> node_;
  const ClusterObserver& observer_;
};

}  // namespace quorate::simenv
