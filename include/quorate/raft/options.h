// Options and InitialState: the arguments of Raft::create().
#pragma once

#include <cstdint>
#include <vector>

#include "quorate/export.h"
#include "quorate/raft/clock.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "quorate/result.h"
#include "quorate/types.h"

namespace quorate::raft {

// Terms and indexes must be smaller than this, so that sums of them do not overflow.
inline constexpr std::uint64_t kEndOfCounts = std::uint64_t{1} << 62U;

// See Options::compaction_tail. Only a node can use this value.
inline constexpr std::uint64_t kUnlimitedTail = UINT64_MAX;

// The defaults suit members in one data center.
struct QUORATE_API Options {
  NodeId id;  // the id of this member

  Duration heartbeat_interval = std::chrono::milliseconds{50};
  // A follower that hears no leader campaigns after a random time between `election_timeout` and
  // `election_timeout + election_jitter`. A member that has heard a leader gives no vote for
  // `election_timeout`. With `check_quorum`, a leader that hears no majority for `election_timeout`
  // steps down.
  Duration election_timeout = std::chrono::milliseconds{250};
  Duration election_jitter = std::chrono::milliseconds{250};
  // A message to a peer counts as lost when it is not answered within this time, or within twice
  // the peer's last answer time if that is longer. Snapshots may take `snapshot_timeout`.
  Duration resend_timeout = std::chrono::milliseconds{250};
  Duration snapshot_timeout = std::chrono::seconds{60};
  // A slow leader hands over if its commands were delayed for this time, and a speed test shows
  // that the others commit much faster without it. The cause may be its disk, its links or its CPU.
  // A member also does not campaign while a write to its disk takes longer than this time, or than
  // four times its slowest recent write, up to eight seconds.
  Duration persist_timeout = std::chrono::seconds{1};
  // If this is false, a slow leader hands over only if it can't commit at all.
  bool slow_leader_handover = true;
  // After the handover of a slow leader, a node ignores priorities for this time, which doubles
  // with each further handover of a slow leader. From the fourth on, a slow leader waits as long,
  // too. A handover that did not help counts as the fourth. Blocked leaders don't count.
  Duration handover_backoff = std::chrono::seconds{75};
  // After a message to a peer, the leader may wait for this time, so that the next message contains
  // more entries. It delays only
  //   - a few entries, while an earlier append is not acknowledged or the state machine is busy,
  //   - entries for peers that are not needed for a majority, and
  //   - commit indexes.
  // If a client waits at the peer (Propose::waiting_peer), the leader delays only the first kind. 0
  // disables all delays.
  Duration batch_delay{0};
  // Reads and transfers that cannot be completed within these times are refused. If the target of a
  // transfer answers slowly, the leader waits up to eight times as long.
  Duration read_timeout = std::chrono::milliseconds{500};
  Duration transfer_timeout = std::chrono::milliseconds{250};

  // If this is false, the member votes, but never campaigns. A witness needs this.
  bool may_lead = true;
  // If this member was removed from the group and has deleted its log: the last entry of that log.
  // The member may have acknowledged this entry, so it votes for no candidate whose log is less up
  // to date, not even for itself.
  LogPosition deleted_log_end = {};
  // If this is true, a leader that hears no majority steps down (CheckQuorum).
  bool check_quorum = true;
  // A new leader appends an empty entry, because earlier entries only commit together with one of
  // its own term (Raft paper, 5.4.2). If this is false, the leader refuses reads and membership
  // changes (Refusal::kNotReady) until the first command of its term is committed.
  bool empty_entry = true;
  // Allows reads that the leader answers without asking its peers (dissertation, 6.4.1). Such a
  // read may be stale if the speeds of two clocks differ by more than `lease_drift_permille`.
  // Requires: all members have the same `election_timeout`, and `quiesce_after` is 0.
  bool lease_reads = false;
  std::uint32_t lease_drift_permille = 100;
  // The time after which an idle group becomes quiescent: no heartbeats are sent until the next
  // request. 0 disables quiescence. Requires: `check_quorum`, so that a member that
  // is still awake cannot replace the leader.
  Duration quiesce_after{0};

  // The limits of one append message, and of all messages to one peer that are not acknowledged.
  std::uint64_t max_append_bytes = 1U << 20U;
  std::uint64_t max_inflight_bytes = 8U << 20U;
  std::uint32_t max_inflight_messages = 256;
  // The limit for uncommitted commands. Further commands are refused as Refusal::kBusy.
  std::uint64_t max_uncommitted_bytes = 64U << 20U;
  // The maximum size of a batch for the state machine. One batch can wait while another is applied.
  std::uint64_t max_apply_bytes = 1U << 20U;
  // The limit for the log in memory. The application reads older entries from its disk
  // (LoadEntries).
  std::uint64_t log_window_bytes = 16U << 20U;
  // The limit for reads that are not answered yet. Further reads are refused as Refusal::kBusy.
  std::uint64_t max_pending_reads = 65536;
  // The number of entries that remain in the log after a snapshot, for peers that lag a little.
  // With kUnlimitedTail, all entries remain until the node needs their disk space.
  std::uint64_t compaction_tail = 1000;
  // Sends the snapshot to a peer without entries, even if the log still begins at index 1. The peer
  // then also receives data that the state machine had before the first entry.
  bool snapshot_for_empty_peers = false;

  // Must be a new number after each restart. With it, the core ignores answers to reads that it
  // sent before the restart.
  std::uint64_t run_id = 1;
  // The seed for random election timeouts. Members may have the same seed.
  std::uint64_t seed = 1;

  // Sets the heartbeat interval and the election timeout, and adjusts the other timeouts to them.
  // For example, a read on a slow network must not time out before its answer arrives.
  // `persist_timeout` becomes at least twice the election timeout.
  void set_timeouts(Duration heartbeat, Duration election);
  // Returns an error that names the first invalid field.
  [[nodiscard]] Result<void> validate() const;
};

// A configuration, and the index of its entry in the log.
struct ConfigurationAt {
  Index index;
  Configuration configuration;

  bool operator==(const ConfigurationAt&) const = default;
};

// The state with which a member begins. new_group() creates it for a new member, and from_entries()
// from the content of a disk.
struct QUORATE_API InitialState {
  HardState hard_state;
  SnapshotMeta snapshot;       // without a snapshot: index 0 and the first configuration
  LogPosition base;            // the log begins after this position; at or before the snapshot
  std::vector<TermRun> terms;  // the terms of the whole log, in order
  Index last;                  // the last index of the log; the index of `base` if the log is empty
  std::vector<ConfigurationAt> configurations;  // all configuration entries after the snapshot
  std::vector<Entry> tail;  // the newest entries, as many as are to stay in memory
  Index applied;            // the state machine has applied the entries up to here

  // Returns the state of a member of a new group. With an empty configuration, the member waits
  // until a leader adds it.
  static InitialState new_group(Configuration members);
  // Returns the state of a member that has its whole log in `entries`. The first entry follows
  // `base`.
  static Result<InitialState> from_entries(HardState hard_state, SnapshotMeta snapshot,
                                           LogPosition base, std::vector<Entry> entries,
                                           Index applied);
  // Returns an error that names the contradiction if the state is not consistent.
  [[nodiscard]] Result<void> validate() const;
};

}  // namespace quorate::raft
