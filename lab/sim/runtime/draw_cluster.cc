// Draws the setup of a simulated cluster from its seed.
#include <algorithm>

#include "lab/explorer/random_walk.h"
#include "lab/sim/runtime/cluster.h"

namespace quorate::simenv {
namespace {

constexpr Duration kLongest = std::chrono::seconds{1};  // of the latencies and the syncs

// Makes a member sick either during the other faults, or after them.
void draw_sickness(ClusterSetup& setup, Random& random) {
  const Sickness sickness = kSicknesses.at(random.below(kSicknesses.size()));
  if (random.one_in(2)) {
    setup.sickness = sickness;
    return;
  }
  // A damaged node may stay down, and with the short backoff, a priority would undo the handover.
  if (!setup.disk_faults && !setup.corrupt_one_log && !setup.priorities) {
    const auto victim =
        random.one_in(3) ? SickPhase::Victim::kFollower : SickPhase::Victim::kLeader;
    setup.sick_phase = {sickness, victim, time_to_hand_over(sickness)};
    if (setup.witness) {
      // Each command may wait half an election timeout for the sick voter. With the lowest limits,
      // the leader has no room for the commands that arrive meanwhile.
      setup.core.max_uncommitted_bytes = Options{}.max_uncommitted_bytes;
    }
  }
}

// After the loss of the leader, the group needs the log of the lagging follower and the state
// machine of another one. So the backlog must not fill the log, and the other must be no witness.
bool may_have_lagging_follower(const ClusterSetup& setup) {
  return setup.segment_bytes == ClusterSetup{}.segment_bytes && !setup.side_groups &&
         !setup.witness;
}

}  // namespace

void draw_budgets(ClusterSetup& setup, Random& random) {
  setup.segment_bytes = 16U << 10U;
  setup.max_segments = static_cast<std::uint32_t>(random.between(2, 8));
  setup.budgets.cache_bytes = random.below(20'000);
  setup.budgets.window_bytes = random.between(2, 2000);
  setup.budgets.window_snapshots = random.between(2, 3);
  setup.budgets.log_snapshots = random.between(1, 3);
}

ClusterSetup draw_cluster(std::uint64_t seed, bool needs_disk_faults) {
  Random random{seed};
  ClusterSetup setup;
  setup.seed = seed;
  setup.nodes = random.one_in(3) ? 5 : 3;
  if (random.one_in(2)) {
    // NOLINTNEXTLINE(cppcoreguidelines-slicing): a whole node always uses PreVote
    setup.core = sim::draw_options(random);
    setup.core.snapshot_timeout = core_options().snapshot_timeout;
    setup.core.check_quorum = true;  // only users of the bare core can disable it
  } else {
    setup.core.set_timeouts(setup.core.heartbeat_interval, setup.core.election_timeout);
  }
  setup.core.compaction_tail = std::min<std::uint64_t>(setup.core.compaction_tail, 20);
  if (random.one_in(2)) {  // almost the largest drift that lease reads permit
    setup.drift_ppm = 450 * static_cast<std::int64_t>(setup.core.lease_drift_permille);
  }
  setup.durable_machine = random.one_in(2);
  const std::uint64_t trouble = random.below(needs_disk_faults ? 4 : 8);
  setup.corrupt_one_log = trouble < 2;
  setup.disk_faults = trouble == 2 || trouble == 3;
  setup.damage_all_disks_at_end = trouble == 4;
  setup.sessions = trouble == 5;
  if (trouble < 5) {  // small segments, so that there are old ones to damage
    setup.segment_bytes = 16U << 10U;
    setup.padding = 400;
  }
  setup.through_leader = random.one_in(2);
  setup.delays = Delays::draw(random, std::min(kLongest, 4 * setup.core.election_timeout),
                              std::min(kLongest, setup.core.persist_timeout));
  if (setup.delays.round_trip() > Duration{0}) {
    // With the lowest limits, a leader sends only one command per round trip. On a slow link, this
    // is less than the clients send.
    const Options defaults;
    setup.core.max_append_bytes = defaults.max_append_bytes;
    setup.core.max_inflight_bytes = defaults.max_inflight_bytes;
    setup.core.max_inflight_messages = defaults.max_inflight_messages;
  }
  if (setup.delays.sync > Duration{0}) {  // a slow disk needs seconds to begin a new segment
    setup.segment_bytes = ClusterSetup{}.segment_bytes;
  }
  const std::uint64_t feature = random.below(8);
  setup.typed = feature == 0 && !setup.sessions;
  setup.witness = feature == 1;
  setup.priorities = feature == 2 && !setup.disk_faults;  // the damaged node may stay down
  // Group faults are not combined with disk faults, because a temporary group has no second member
  // from which to repair its log.
  setup.group_faults = feature == 3 && trouble > 4;
  setup.long_faults = random.one_in(2);
  // On slow disks and links, side groups would delay the main group beyond its time limits.
  const bool is_fast = setup.delays.round_trip() == Duration{0};
  setup.side_groups = random.one_in(2) && trouble > 4 && is_fast && !setup.witness;
  setup.apply_threads = random.one_in(2) ? 1 : random.between(2, 3);
  if (setup.side_groups && random.one_in(2)) {
    draw_budgets(setup, random);
  }
  // A node keeps its entries until its budget is used up. The other runs transfer more snapshots.
  if (random.one_in(3)) {
    setup.core.compaction_tail = raft::kUnlimitedTail;
    setup.keeps_whole_log = trouble > 4 && !setup.group_faults && !setup.side_groups;
  }
  setup.pipelining = !random.one_in(4);
  setup.max_batch_commands = random.between(1, 5);
  setup.core.handover_backoff = std::chrono::milliseconds{100};  // ends within a run
  if (is_fast && random.one_in(4)) {
    draw_sickness(setup, random);
  }
  setup.lagging_follower = is_fast && may_have_lagging_follower(setup) && !random.one_in(4);
  return setup;
}

}  // namespace quorate::simenv
