// GroupTable: owns the running replicas of a node, and decides which of them get a turn: those with
// events, and those whose timer has expired. An idle replica costs no time. Each turn is
// subject to the node's budget for memory, and to the windows of its peers.
#pragma once

#include <cstddef>
#include <memory>
#include <queue>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/vector_reuse.h"
#include "runtime/driver/driver_context.h"
#include "runtime/driver/memory_budget.h"
#include "runtime/driver/peer_windows.h"
#include "runtime/replica/replica.h"

namespace quorate {

class GroupTable {
 public:
  GroupTable(const DriverContext& context, DriverTurn& turn) : context_(context), turn_(turn) {}

  // Requires: the table has no replica of this group.
  Replica& add(std::shared_ptr<Replica> replica);
  // Removes and returns the replica of a group, or returns null. Requires: it is not scheduled.
  std::shared_ptr<Replica> remove(GroupId group);
  [[nodiscard]] Replica* find(GroupId group) const {
    const auto found = groups_.find(group);
    return found != groups_.end() ? found->second.get() : nullptr;
  }
  [[nodiscard]] bool contains(GroupId group) const { return groups_.contains(group); }
  // Returns all replicas, in the order in which they were added.
  [[nodiscard]] const std::vector<Replica*>& all() const { return replicas_; }

  // Gives the replica a turn in the next run_scheduled(). Each replica with events needs one.
  void schedule(Replica& replica) {
    if (!std::exchange(replica.is_scheduled, true)) {
      scheduled_.push_back(&replica);
    }
  }
  // Adds an event that is not a request, and schedules the replica.
  void add_event(Replica& replica, Event&& event) {
    replica.add_event(std::move(event));
    schedule(replica);
  }
  // Schedules each replica whose timer has expired.
  void run_due_timers();
  // Calls `run` with each scheduled replica, and then with each one for which a peer's window has
  // room again. Sets their timers. Requires: `run` calls Replica::turn(), and schedules no replica.
  template <class Run>
  void run_scheduled(Run run) {
    turn_.timestamp.reset();
    const std::size_t count = scheduled_.size();
    const auto give_turn = [&](Replica& replica) {
      begin_turn(replica);
      run(replica);
      QUORATE_ASSERT(scheduled_.size() == count);
      end_turn(replica);
    };
    for (Replica* replica : scheduled_) {
      give_turn(*replica);
    }
    while (Replica* replica = windows_.admit_next()) {
      give_turn(*replica);
    }
    turn_.event_queues.clear();
    recycle(scheduled_);
    enforce_budgets();
  }
  [[nodiscard]] Instant next_timer() const { return timers_.empty() ? kNever : timers_.top().at; }

  // Releases memory after many groups have become quiescent. Returns the time of the next necessary
  // call.
  Instant release_memory_when_idle();

 private:
  struct GroupTimer {
    Instant at;
    GroupId group;
    friend bool operator<(const GroupTimer& a, const GroupTimer& b) {
      return a.at != b.at ? a.at > b.at : a.group > b.group;
    }
  };

  void begin_turn(Replica& replica);
  void end_turn(Replica& replica);
  void enforce_budgets();
  void set_timer(Replica& replica);

  const DriverContext& context_;
  DriverTurn& turn_;

  std::unordered_map<GroupId, std::shared_ptr<Replica>> groups_;
  std::vector<Replica*> replicas_;
  std::vector<Replica*> scheduled_;
  std::priority_queue<GroupTimer> timers_;
  MemoryBudget memory_{context_.limits.budgets.cache_bytes};
  PeerWindows windows_{context_.limits.budgets};
  // How many groups became quiescent since memory was last released, and when the last one did.
  std::size_t newly_quiescent_ = 0;
  Instant last_quiescent_;
};

}  // namespace quorate
