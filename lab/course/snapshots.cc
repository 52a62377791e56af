// Part D of the MIT labs: the peers take snapshots, which keep their logs short. A peer that lags
// behind receives a snapshot.
#include "lab/course/scenario.h"

namespace quorate::lab {
namespace {

constexpr std::uint64_t kInterval = 10;  // each peer takes a snapshot after this number of entries
constexpr std::size_t kMaxState = 2000;

enum class Trouble : std::uint8_t { kNone, kDisconnect, kCrash };

// Returns a number between 5 and 14. So only some rounds cause a snapshot.
std::uint64_t some_commands(Tester& t) { return kInterval / 2 + t.below(kInterval); }

// Runs thirty rounds. In each round, one peer is disconnected or crashed while the others commit
// commands, and then returns.
Task<> snapshots(Tester& t, Trouble trouble) {
  constexpr int kRounds = 30;
  co_await t.one(t.random_command(), t.size());
  Peer leader = co_await t.one_leader();
  for (int round = 0; round < kRounds; ++round) {
    const bool leader_misses = round % 3 == 1;
    const Peer victim = leader_misses ? leader : t.after(leader, 1);
    const Peer sender = leader_misses ? t.after(leader, 1) : leader;
    const std::size_t present = trouble == Trouble::kNone ? t.size() : t.size() - 1;
    if (trouble == Trouble::kDisconnect) {
      t.disconnect(victim);
    }
    if (trouble == Trouble::kCrash) {
      t.crash(victim);
    }
    if (trouble != Trouble::kNone) {
      co_await t.one(t.random_command(), present);
    }
    t.start_many(sender, some_commands(t));
    co_await t.one(t.random_command(), present);
    t.expect_state_below(kMaxState);
    if (trouble == Trouble::kNone) {
      continue;
    }
    if (trouble == Trouble::kCrash) {
      t.restart(victim);
    }
    t.connect(victim);
    co_await t.one(t.random_command(), t.size());
    leader = co_await t.one_leader();
  }
}

Task<> snapshot_basic(Tester& t) { return snapshots(t, Trouble::kNone); }
Task<> snapshot_install(Tester& t) { return snapshots(t, Trouble::kDisconnect); }
Task<> snapshot_install_crash(Tester& t) { return snapshots(t, Trouble::kCrash); }

// Restarts all peers at the same time. New commands must get the indexes after the last one.
Task<> snapshot_all_crash(Tester& t) {
  constexpr int kRounds = 5;
  co_await t.one(t.random_command(), t.size());
  for (int round = 0; round < kRounds; ++round) {
    for (std::uint64_t i = some_commands(t); i > 0; --i) {
      co_await t.one(t.random_command(), t.size());
    }
    const Index before = co_await t.one(t.random_command(), t.size());
    for (Peer peer = 0; peer < t.size(); ++peer) {
      t.crash(peer);
    }
    t.restart_and_connect_all();
    const Index after = co_await t.one(t.random_command(), t.size());
    t.expect(after > before, "after all peers had restarted, a command got " + text(after) +
                                 "; the last one before had " + text(before));
  }
}

// Checks that a peer keeps its snapshot when it writes its state after a restart.
Task<> snapshot_init(Tester& t) {
  co_await t.one(t.random_command(), t.size());
  for (std::uint64_t i = 0; i < kInterval + 1; ++i) {
    co_await t.one(t.random_command(), t.size());
  }
  for (int restart = 0; restart < 2; ++restart) {
    for (Peer peer = 0; peer < t.size(); ++peer) {
      t.crash(peer);
    }
    t.restart_and_connect_all();
    co_await t.one(t.random_command(), t.size());
  }
}

}  // namespace

std::vector<Scenario> snapshot_scenarios() {
  constexpr Shape kGood = {.peers = 3, .reliable = true, .snapshots = true};
  constexpr Shape kBad = {.peers = 3, .reliable = false, .snapshots = true};
  return {
      {"SnapshotBasic2D", kGood, snapshot_basic},
      {"SnapshotInstall2D", kGood, snapshot_install},
      {"SnapshotInstallUnreliable2D", kBad, snapshot_install},
      {"SnapshotInstallCrash2D", kGood, snapshot_install_crash},
      {"SnapshotInstallUnCrash2D", kBad, snapshot_install_crash},
      {"SnapshotAllCrash2D", kGood, snapshot_all_crash},
      {"SnapshotInit3D", kBad, snapshot_init},
  };
}

}  // namespace quorate::lab
