// Simulates a cluster of nodes: the real runtime, log and transport run on simulated machines.
// Clients send requests and record the results, while faults disturb the machines. After the last
// fault, the results and the nodes are checked. A run depends only on its seed.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "env/sim/delays.h"
#include "env/sim/faults.h"
#include "lab/sim/runtime/sick_members.h"
#include "raft/trace.h"
#include "runtime/runtime.h"

namespace quorate::simenv {

struct ClusterSetup {
  std::uint64_t seed = 1;
  std::size_t nodes = 3;
  std::size_t clients = 8;
  std::size_t keys = 10;
  Duration length = std::chrono::seconds{15};  // the time with clients and faults
  // The average time between two requests of a client.
  Duration pause = std::chrono::milliseconds{100};
  Options core = core_options();
  bool faults = true;
  // Some faults outlast the time limit of LivenessCheck.
  bool long_faults = false;
  // One member has this sickness while the faults happen.
  Sickness sickness = Sickness::kNone;
  // After the faults, members become sick (sick_members.h). Requires: fast disks and links.
  std::optional<SickPhase> sick_phase = {};
  // The state machine writes its state to a file, which is older than the log after a restart.
  bool durable_machine = false;
  // Clients use sessions, and repeat each command until they receive the result (session_client.h).
  bool sessions = false;
  // The state machine is typed, and each command starts a timer. The nodes' clocks are different.
  bool typed = false;
  // One node is a witness. If data is damaged during the run, it is the data of this node.
  bool witness = false;
  // Each member has its id as its priority, so the voter with the highest id must lead, unless its
  // state machine hangs.
  bool priorities = false;
  // The nodes remove groups and failed replicas, and join them again (group_faults.h).
  bool group_faults = false;
  // The nodes run more groups, which restore slowly (side_groups.h). Requires: no disk is damaged.
  bool side_groups = false;
  std::size_t apply_threads = 1;
  // The budget of the log suffices for the whole run, so no member may need a snapshot. Requires:
  // no disk is damaged, and no node removes the group.
  bool keeps_whole_log = false;
  // Any node accepts requests, and forwards them to the leader.
  bool through_leader = false;
  // Each node also has a client that does not wait for its outcomes (pipelining_clients.h).
  bool pipelining = false;
  // Bits in the log of one node are flipped during the run, except in the last write, because
  // damage to it looks like a torn write. The other nodes keep a copy of all committed entries.
  bool corrupt_one_log = false;
  // The group shrinks to two voters, and the other nodes never run again. One voter is the node
  // with the flipped bits, so it must repair its log without a leader. Requires: `corrupt_one_log`.
  bool two_voters = false;
  // At the end, all nodes are stopped, and bits in each segment of each node are flipped. All nodes
  // must recover.
  bool corrupt_all_logs_at_end = false;
  // Disks fail, fill up, are slow and misdirect writes, and snapshots become corrupt
  // (disk_faults.h). Only one node loses data, and it is the one with the flipped bits.
  bool disk_faults = false;
  // At the end, all nodes are stopped, and more data is damaged than they can repair. Then they may
  // refuse to start, but must not return wrong results.
  bool damage_all_disks_at_end = false;
  std::uint64_t snapshot_after_bytes = 20'000;
  std::uint32_t segment_bytes = 256U << 10U;  // small, so that segments end often
  std::uint32_t max_segments = wal::WalOptions{}.max_segments;
  Budgets budgets = {};
  std::size_t max_batch_commands = 3;  // small, so that a burst of commands needs several batches
  std::int64_t drift_ppm = 0;          // clocks run too fast or too slow by up to this much
  std::size_t padding = 0;             // bytes added to the values of puts
  Delays delays = {};
  // The state machine of one follower has a backlog of a minute when the leader is lost.
  bool lagging_follower = false;
  bool uses_tls = false;

  // If set, only the faults and requests with these numbers occur in the run.
  std::optional<std::vector<std::uint64_t>> only_faults = {};
  std::optional<std::vector<std::uint64_t>> only_requests = {};
  // Receives a line for each fault and for each step of each core. May be empty.
  std::function<void(const std::string&)> trace = {};
  TraceFormat trace_format = TraceFormat::kText;

  // ---- Planted bugs, which prove that the checks can fail
  bool ignores_syncs = false;    // syncs return success, but have no effect
  bool reads_are_local = false;  // nodes answer reads from their own state, without a quorum
};

RunReport run_cluster(const ClusterSetup& setup);

// Makes the budgets of the nodes so small that the main group and the side groups exceed them.
void draw_budgets(ClusterSetup& setup, Random& random);
// Returns a setup with random options, faults and limits, which depend only on the seed. Half of
// the setups have disk faults during the run, or all if `needs_disk_faults` is set.
ClusterSetup draw_cluster(std::uint64_t seed, bool needs_disk_faults = false);

}  // namespace quorate::simenv
