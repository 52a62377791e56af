// Replica: the part of this node that belongs to one group. It contains the Raft core, and the
// requests that wait for a result. Only the Raft driver uses it.
//
// Events are queued until the driver's next turn. Then turn() passes all of them to the core and
// calls collect() once. However many events there were, the result is at most one write, one frame
// for each peer, and one batch for the state machine.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/assert.h"
#include "base/ring.h"
#include "base/vector_reuse.h"
#include "env/env.h"
#include "quorate/raft/codec.h"
#include "quorate/raft/output.h"
#include "raft/fail_stop.h"
#include "raft/successor.h"
#include "runtime/common/members.h"
#include "runtime/common/pending_proposals.h"
#include "runtime/peers/peer_messages.h"
#include "runtime/replica/apply_stall_detector.h"
#include "runtime/replica/command_timer.h"
#include "runtime/workers/actor_tasks.h"
#include "runtime/workers/machine_versions.h"
#include "wal/wal.h"

namespace quorate {

// The callback of a request, and its deadline.
struct Completion {
  ResultCallback callback;
  Instant deadline;
};
// The member that has forwarded a command, and the number that the response must repeat.
struct ForwardedBy {
  NodeId peer = kNoNode;
  std::uint64_t number = 0;
};
// An event for the core, with the arguments of Replica::add_event().
struct ReplicaEvent {
  Event event;
  Completion completion{};
  ForwardedBy forwarded_by{};
  Bytes entries = {};             // the encoded entries of a received append
  Term term = {};                 // RequestConditions::term
  bool is_timed = false;          // RequestConditions::is_timed
  std::uint32_t min_version = 0;  // RequestConditions::min_version
};

// EventQueues: a queue of events for each group. All queues share one piece of memory, and are
// emptied together at the end of a turn.
//
// The events of ten thousand groups wait here. If each group had a queue with memory of its own,
// idle groups would leave the heap fragmented.
class EventQueues {
 public:
  static constexpr std::uint32_t kNone = ~std::uint32_t{0};

  // The state of one queue. It is invalid after clear().
  struct Queue {
    std::uint32_t first = kNone;
    std::uint32_t last = kNone;
  };

  void add(Queue& queue, ReplicaEvent&& event) {
    const auto at = static_cast<std::uint32_t>(links_.size());
    links_.emplace_back(std::move(event));
    (queue.first == kNone ? queue.first : links_[queue.last].next) = at;
    queue.last = at;
  }
  // Calls `take` with each event of a queue, in order. Requires: nothing is added meanwhile.
  template <class Take>
  void each(const Queue& queue, Take take) {
    const std::size_t count = links_.size();
    for (std::uint32_t at = queue.first; at != kNone; at = links_[at].next) {
      take(links_[at].event);
      QUORATE_ASSERT(links_.size() == count);
    }
  }
  void clear() { recycle(links_); }

 private:
  struct QueuedEvent {
    explicit QueuedEvent(ReplicaEvent&& queued) : event(std::move(queued)) {}
    ReplicaEvent event;
    std::uint32_t next = kNone;
  };
  std::vector<QueuedEvent> links_;
};

// EncodedEntries: consecutive entries of one group in encoded form. Messages and the log use the
// same encoding (quorate/raft/codec.h). So the Raft driver encodes entries at most once in a turn.
// For received entries, it uses the received bytes.
class EncodedEntries {
 public:
  void clear() { *this = {}; }
  // Stores the encoded form of these entries, in place of earlier ones.
  void set(std::span<const Entry> entries, Bytes bytes) {
    QUORATE_ASSERT(!entries.empty());
    first_ = entries.front().index;
    last_ = entries.back().position();
    bytes_ = std::move(bytes);
  }
  // Returns the encoded form if it is stored, and otherwise no bytes. The first index and the last
  // position identify the entries, because of Raft's log matching property (section 5.3 of the
  // paper).
  [[nodiscard]] Bytes find(std::span<const Entry> entries) const {
    const bool same = !entries.empty() && !bytes_.empty() && entries.front().index == first_ &&
                      entries.back().position() == last_;
    return same ? bytes_ : Bytes{};
  }
  // Returns the encoded form of the entries. Encodes them only if no encoded form is stored.
  [[nodiscard]] Bytes encode(std::span<const Entry> entries) {
    Bytes bytes = find(entries);
    if (bytes.empty() && !entries.empty()) {
      bytes = raft::encode(entries);
      set(entries, bytes);
    }
    return bytes;
  }

 private:
  Index first_;
  LogPosition last_;
  Bytes bytes_;
};

// The events that wait for the driver's turn, and the results of the turn, for all groups.
struct DriverTurn {
  // Returns the time of day. Reads the clock only once in a turn.
  Timestamp wall_clock() { return timestamp ? *timestamp : timestamp.emplace(env->wall_clock()); }

  env::Env* env = nullptr;
  // True during a turn. Also true before the first turn, because no group exists yet.
  bool is_running = true;
  Instant now;
  std::optional<Timestamp> timestamp;
  EventQueues event_queues;
  Output output;           // reused for each group
  EncodedEntries encoded;  // reused for each group
  Outbox outbox;
  std::vector<wal::GroupWrite> writes;
  std::vector<RepairTask> repairs;
  std::vector<ApplierTask> applier;
  std::vector<DiskReaderTask> reader;
  std::vector<SnapshotterTask> snapshots;
  std::vector<PeerResponseTask> responses;  // sent before the messages that contain the entries
};

class Replica {
 public:
  // `history` records events for bug reports. All groups share it.
  Replica(GroupId id, Raft raft, std::shared_ptr<FlightRecorder> history, RuntimeObserver* observer,
          bool is_witness = false, std::uint32_t machine_version = 0);

  [[nodiscard]] GroupId id() const { return id_; }
  [[nodiscard]] const Raft& raft() const { return core_.raft(); }
  [[nodiscard]] bool poisoned() const { return core_.poisoned(); }
  [[nodiscard]] std::string report() const { return core_.report(); }
  [[nodiscard]] MachineVersions& versions() { return versions_; }
  [[nodiscard]] const MachineVersions& versions() const { return versions_; }

  // Sets where events are queued. Requires: no event was added yet.
  void set_event_queues(EventQueues& event_queues) {
    QUORATE_ASSERT(events_.first == EventQueues::kNone);
    event_queues_ = &event_queues;
  }

  // Adds an event, which the next turn() handles. If the event is a request, the caller passes
  // `completion`, or `by` if another member has forwarded the request. Each request is completed
  // exactly once. turn() sets its id.
  void add_event(Event event, Completion completion = {}, ForwardedBy by = {}, Bytes entries = {}) {
    event_queues_->add(events_, {std::move(event), std::move(completion), by, std::move(entries)});
  }
  void add_request(ReplicaEvent&& request) { event_queues_->add(events_, std::move(request)); }
  // Serves a read of this member's state as soon as it has applied the entry at `index`.
  void read_after(Index index, Completion completion, DriverTurn& turn) {
    pending_work();
    serve_read(std::move(completion), index, turn);
  }
  // Lets the applier take a snapshot (RequestSnapshotTask).
  void request_snapshot(Index reaching, Done done, DriverTurn& turn) const;
  Result<void> set_durations(const Options& options) { return core_.set_durations(options); }
  // Stops or continues passing committed entries and received snapshots to the applier.
  void set_paused(bool paused);
  // Sets the time at which the next timer of the state machine expires.
  void set_command_timer(std::optional<Timestamp> due);
  // Calls the completion when this member has applied the entry at `position`. The leader has
  // appended this entry for a command that this member had forwarded.
  void await(LogPosition position, Completion completion);

  void turn(DriverTurn& turn);
  // Completes all waiting requests with an unknown outcome.
  void abandon(const std::string& why);
  // Calls abandon(), and refuses all later commands and reads with the reason `why`. If the state
  // machine has failed at a command, the core continues, but does not accept leadership from
  // another member. resume() ends this state.
  void end(const std::string& why, CommandId failed_command = {});
  void resume();
  // Returns why the replica is fenced, or null. A fenced replica must not even serve local reads.
  [[nodiscard]] const std::string* fence_reason() const {
    return is_fenced_ ? end_reason_.get() : nullptr;
  }
  // Returns the command at which the state machine has failed, or index 0.
  [[nodiscard]] CommandId failed_command() const { return failed_command_; }

  // Returns how many proposals wait until the applier receives their entries.
  [[nodiscard]] std::size_t waiting() const;
  // Returns how many reads wait until the applier receives the entries before them.
  [[nodiscard]] std::size_t reads_waiting() const;
  // Returns the time by which the next turn must follow.
  [[nodiscard]] Instant wake_at() const;
  // Returns the known leader as of the last turn, or kNoNode.
  [[nodiscard]] NodeId leader() const { return leader_; }
  // Returns the members of the current configuration, with their addresses.
  [[nodiscard]] Members members() const;
  // Returns the peer that should lead next. Returns kNoNode if there is none, or if this member
  // does not lead.
  [[nodiscard]] NodeId best_successor(const raft::SuccessorConditions& conditions) const;
  [[nodiscard]] Index configuration_index() const { return configuration_index_; }

  // Used by the driver: the earliest timer of this group, and whether the group has a turn soon.
  Instant timer_at = kNever;
  bool is_scheduled = false;

 private:
  struct SnapshotWrite {
    WriteNumber number;
    LogPosition last;
  };
  // The unfinished requests and unsent messages of the group.
  struct PendingWork {
    PendingProposals proposals;
    std::map<RequestId, Completion> open;  // requests that the core has not answered yet
    // Reads whose index is known. They are served when the applier has received the entries up to
    // this index.
    std::multimap<Index, Completion> ready_reads;
    Ring<DeferredMessage> deferred;  // messages that wait for a write
    std::vector<SnapshotWrite> snapshot_writes;

    ApplyStallDetector stall_detector;

    Index ready;  // the last entry that can be passed to the applier, as of the last turn

    // Returns the first read that waits for an entry after `ready`. Earlier reads only wait for the
    // applier, and never time out. All timeouts are equal, so no other deadline is much earlier.
    [[nodiscard]] auto next_read() const { return ready_reads.upper_bound(ready); }
    [[nodiscard]] Instant reads_until() const {
      return next_read() == ready_reads.end() ? kNever : next_read()->second.deadline;
    }
    [[nodiscard]] bool empty() const {
      return proposals.empty() && open.empty() && ready_reads.empty() && deferred.empty() &&
             snapshot_writes.empty();
    }
  };

  // The state of a leader's attempts to transfer the leadership to a voter with a higher priority.
  struct Handover {
    Term term;
    Instant next;
    Duration pause{0};
    // The commit index at the last check. A voter whose log reaches it counts as caught up.
    Index committed;
  };

  // The work for the applier that has accumulated during a pause. It is small, because the core
  // delivers at most two batches before the applier reports progress.
  struct Pause {
    bool has_ended = false;
    std::optional<SnapshotMeta> snapshot;
    std::vector<Entry> entries;  // they follow the snapshot
  };

  void step(ReplicaEvent& pending, DriverTurn& turn);
  Result<void> step_core(Event&& event, DriverTurn& turn);
  bool raise_version(std::uint32_t version, RequestId command, DriverTurn& turn);
  void check_own_role(Index leader_commit, DriverTurn& turn);
  void fence(const std::string& why, DriverTurn& turn);
  void handle_answers(ReplicaEvent& pending, RequestId current, DriverTurn& turn);
  void handle_answer(Answer& answer, Completion& completion, DriverTurn& turn);
  static void respond(const Answer& answer, ForwardedBy by, DriverTurn& turn);
  PendingWork& pending_work();
  void carry_out(DriverTurn& turn);
  void send(Message& message, DriverTurn& turn);
  void persist(DriverTurn& turn);
  void send_durable(DriverTurn& turn);
  void on_write_durable(WriteNumber number, DriverTurn& turn);
  void deliver(DriverTurn& turn);
  bool hold_back(Output& output);
  void serve_read(Completion completion, Index index, DriverTurn& turn);
  void serve_ready_reads(DriverTurn& turn);
  void expire_reads(DriverTurn& turn);
  [[nodiscard]] bool may_promote() const;
  void promote_learners(DriverTurn& turn);
  void prefer_better_leader(DriverTurn& turn);
  void hand_over_if_stalled(const BasicStatus& at, DriverTurn& turn);
  void expire_command_timer(DriverTurn& turn);
  [[nodiscard]] Instant next_leader_duty() const;
  void update_configuration();
  void notify_observer(DriverTurn& turn);
  RequestId assign_request_id(Event& event);

  GroupId id_;
  FailStopRaft core_;
  RuntimeObserver* observer_;
  bool traced_;
  bool is_witness_;
  std::uint32_t group_version_ = 0;  // Members::version() of the current configuration
  MachineVersions versions_;
  EventQueues* event_queues_ = nullptr;
  EventQueues::Queue events_;
  std::uint64_t requests_ = 0;
  std::unique_ptr<PendingWork> pending_work_;  // null while the group is quiescent
  WriteNumber durable_;
  Index delivered_;  // the last entry that was passed to the applier
  Instant wake_at_ = kNever;
  Index configuration_index_;
  Index role_checked_at_;  // the last configuration that check_own_role() has checked
  NodeId leader_;
  Term reported_leader_term_;  // the term of the last reported leader; 0: none
  Term ready_term_;            // the term of the last event kLeaderReady
  Index committed_;            // as last reported to the observer, like `applied_`
  Index applied_;
  std::unique_ptr<const std::string> end_reason_;  // the argument of end(), or null
  CommandId failed_command_;
  bool is_fenced_ = false;
  bool has_new_skips_ = false;            // the applier must be notified of newly skipped commands
  bool has_learners_to_promote_ = false;  // whether learners shall become voters
  bool is_read_only_ = false;             // Members::is_read_only() of the current configuration
  std::unique_ptr<Pause> pause_;          // null unless the state machine is paused
  Instant next_promotion_ = Instant::min();
  Instant round_began_ = Instant::min();  // when the promotion round began (see promote_learners)
  std::unique_ptr<CommandTimer> command_timer_;  // null while the state machine has no timer
  std::unique_ptr<Handover> handover_;           // null unless another member has a higher priority
  Index round_target_;                           // the commit index when the round began
};

}  // namespace quorate
