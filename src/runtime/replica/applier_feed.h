// ApplierFeed: passes the committed entries and the received snapshots of one group to the applier,
// in order. It holds them back during a pause, and notices when the applier makes no progress.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "quorate/raft/raft.h"
#include "runtime/common/members.h"
#include "runtime/replica/apply_stall_detector.h"
#include "runtime/replica/driver_turn.h"
#include "runtime/replica/waiting_requests.h"

namespace quorate {

class ApplierFeed {
 public:
  explicit ApplierFeed(Index applied) : delivered_(applied) {}

  // Notes whether the configuration at `index` skips commands. The applier learns of them when this
  // configuration is committed.
  void on_configuration(Index index, const Members& members);
  void set_paused(bool paused);
  // Passes on the work in the turn's output, together with the requests that wait for it.
  void deliver(GroupId group, const Raft& raft, WaitingRequests& requests, DriverTurn& turn);
  // Returns the last entry that was passed to the applier.
  [[nodiscard]] Index delivered() const { return delivered_; }

  // Must be called in each turn, and at next_stall_check(). A state machine that is paused or has
  // ended does not count as stalled.
  ApplyStallDetector::Stall check_stall(const BasicStatus& at, bool has_ended, Instant now) {
    const bool should_apply = pause_ == nullptr && !has_ended && !at.stopped;
    return stall_detector_.check(should_apply ? at.committed : at.applied, at.applied, now);
  }
  [[nodiscard]] Instant next_stall_check() const { return stall_detector_.next_check(); }

 private:
  // The work for the applier that has accumulated during a pause. It is small, because the core
  // delivers at most two batches before the applier reports progress.
  struct Pause {
    bool has_ended = false;
    std::optional<SnapshotMeta> snapshot;
    std::vector<Entry> entries;  // they follow the snapshot
  };

  bool hold_back(Output& output);

  Index delivered_;
  std::optional<Index> new_skips_at_;  // the configuration whose skips the applier does not know
  std::unique_ptr<Pause> pause_;       // null unless the state machine is paused
  ApplyStallDetector stall_detector_;
};

}  // namespace quorate
