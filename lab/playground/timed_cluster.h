// TimedCluster: the explorer's CoreCluster with a clock. It decides when a message arrives, when a
// write is complete, and when a timer fires. It contains no rule of Raft. A copy is an independent
// cluster in the same state.
//
// Each event takes one microsecond, so no two events have the same time. Therefore a time
// identifies both an event and the state after it.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "lab/explorer/core_cluster.h"
#include "lab/playground/action.h"
#include "lab/playground/json.h"

namespace quorate::playground {

struct ClusterOptions {
  std::uint64_t members = 5;  // the other nodes are down until the user starts them
  std::uint64_t seed = 1;
  // Disables CheckQuorum and the empty entry of a new leader, which section 5 of the paper lacks.
  bool basic_raft = false;
  // The additional time of each message on a slow link, and of each write to a slow disk.
  Duration slow_link = std::chrono::milliseconds{120};
  Duration slow_disk = std::chrono::milliseconds{120};
};

// The functions that execute events add a description of them to `records`, in the format that
// web/run/run.ts defines. web/playground/core.ts defines the format of state().
class TimedCluster {
 public:
  explicit TimedCluster(const ClusterOptions& options);

  // Returns the time of the last event.
  [[nodiscard]] Instant now() const { return now_; }
  // Returns the time of the next event. It is kNever after a violation, or if nothing is due.
  [[nodiscard]] Instant next_event() const;
  // Executes the next event. Returns false if it has not happened at a node, but has only moved or
  // lost a message. Requires: next_event() != kNever.
  bool execute_next(JsonArray& records);
  // Returns an error if the action is impossible in this state.
  [[nodiscard]] Result<void> check(const UserAction& action) const;
  // Executes an action. Requires: check() accepts it, and now() < at <= next_event().
  void execute(Instant at, const UserAction& action, JsonArray& records);

  [[nodiscard]] const std::optional<std::string>& violation() const { return violation_; }
  [[nodiscard]] JsonObject state() const;
  [[nodiscard]] const sim::CoreCluster& cores() const { return cluster_; }

 private:
  struct Transit {  // a message in flight
    std::shared_ptr<const sim::InFlight> content;
    Instant sent;
    Instant arrives;
    bool past_middle = false;  // a cut takes effect in the middle of the link
  };
  struct Interval {
    Instant from{};
    Instant until = kNever;
  };
  struct Host {                   // the machine of a node
    bool started = false;         // false until the node has run for the first time
    std::deque<Interval> writes;  // outstanding, oldest first
    Interval timer;
    // The messages to each other node arrive in order, unless the fault of the link changes.
    std::array<Instant, kMaxNodes> last_arrival{};
  };
  struct Due {
    enum class Kind : std::uint8_t { kWrite, kTimer, kMessage };
    Instant at = kNever;
    Kind kind = Kind::kTimer;
    NodeId node;              // for a write or a timer
    std::size_t transit = 0;  // for a message
  };

  Host& host(NodeId id) { return hosts_[id.value() - 1]; }
  [[nodiscard]] const Host& host(NodeId id) const { return hosts_[id.value() - 1]; }
  [[nodiscard]] bool has_fault(Fault::Kind kind, NodeId node, NodeId peer = kNoNode) const;
  [[nodiscard]] bool has_link_fault(Fault::Kind kind, const Message& message) const;

  [[nodiscard]] Due first_due() const;
  bool move_message(std::size_t index, JsonArray& records);
  void execute_step(NodeId node, const sim::Action& action, JsonArray& records);
  void set_fault(const SetFault& change, JsonArray& records);
  void schedule_messages(JsonArray& records);
  void schedule_writes_and_timer(NodeId node);
  Duration draw_duration(Duration delay, Duration low, Duration high);

  [[nodiscard]] JsonObject new_record(std::string_view kind) const;
  [[nodiscard]] JsonObject state_of(NodeId id) const;
  static JsonObject describe_transit(const Transit& transit);

  ClusterOptions options_;
  sim::CoreCluster cluster_;
  // The trace lines of the current step. All copies share this buffer.
  std::shared_ptr<std::vector<std::string>> trace_;
  Random random_;
  Instant now_{};
  std::array<Host, kMaxNodes> hosts_;
  std::vector<Transit> transits_;
  std::vector<Fault> faults_;
  std::optional<std::string> violation_;
};

}  // namespace quorate::playground
