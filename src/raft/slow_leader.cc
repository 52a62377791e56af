#include "raft/slow_leader.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <memory>
#include <utility>

#include "raft/core.h"
#include "raft/speed_tester.h"

namespace quorate::raft {
namespace {

// A busy leader is not slow, so each entry may add this time to a sample.
constexpr Duration kTimePerEntry{100};
// The factor by which the writes of a speed test must be faster than the leader.
constexpr int kSpeedup = 4;
// How often the pause between the speed tests of a slow leader doubles.
constexpr int kMaxTestDoublings = 3;
// After this many recent handovers, a slow leader waits until the backoff has ended.
constexpr std::uint64_t kHandoversBeforeBackoff = 4;
constexpr std::uint64_t kMaxBackoffDoublings = 10;
// The members forget earlier handovers this many times handover_backoff after the backoff's end.
constexpr int kBackoffsUntilForgotten = 48;

// The durations of the rule. All of them derive from Options::persist_timeout.
struct Durations {
  explicit Durations(const Core& core) : patience(core.options.persist_timeout) {}

  // A leader with this much delay is slow. If it has committed nothing meanwhile, it is blocked.
  Duration patience;
  // A speed test takes half of the patience, so a leader that may be blocked requests it this
  // early.
  Duration early_test = patience / 2;
  // The pause after the first speed test, and the time for which a result counts.
  Duration test_interval = patience;
  // The limit of the sum of the delays, so that a leader that recovers soon counts as healthy.
  Duration max_total = 2 * patience;
  // A leader without commands for this long is idle, and its late heartbeats delay nobody.
  Duration idle = 2 * patience;
  // A leader that is slow this soon after a handover has been slow from the start.
  Duration inheritance = 3 * patience;
  // The leader forgets its delays if none has followed for this long.
  Duration memory = patience * (1 << kMaxTestDoublings);
};

// Returns whether the peers that meet the condition are a majority, with or without the leader.
bool are_majority(const Core& core, const Leader& leader, bool with_leader, auto condition) {
  const auto counts = [&](const Progress& peer) { return condition(peer) ? 1 : 0; };
  return reached(core, leader, with_leader ? 1 : 0, counts) == 1;
}

// ---- The backoff

// The handover of a blocked leader neither begins nor extends the backoff for slow leaders.
void record_handover(Core& core, SlowLeaderRecord record) {
  const bool was_slow = record.notice.handovers > 0;
  const std::uint64_t doublings =
      was_slow ? std::min(record.notice.handovers - 1, kMaxBackoffDoublings) : 0;
  record.backoff_until = record.at + core.options.handover_backoff * (1 << doublings);
  if (!was_slow && core.working_slow_leader != nullptr) {
    record.backoff_until = std::max(record.backoff_until, core.working_slow_leader->backoff_until);
  }
  core.slow_leader = std::make_shared<const SlowLeaderRecord>(record);
  core.working_slow_leader = was_slow ? core.slow_leader : core.working_slow_leader;
}

std::uint64_t recent_handovers(const Core& core) {
  const SlowLeaderRecord* last = core.working_slow_leader.get();
  const Duration memory = kBackoffsUntilForgotten * core.options.handover_backoff;
  return last != nullptr && core.now < last->backoff_until + memory ? last->notice.handovers : 0;
}

bool is_backing_off(const Core& core) {
  return recent_handovers(core) >= kHandoversBeforeBackoff &&
         core.now < core.working_slow_leader->backoff_until;
}

// Returns whether this leader has been slow ever since it replaced a slow one. The delays then
// follow the role, for example because all members have the same CPU limit.
bool has_inherited_delays(const Core& core) {
  const SlowLeaderRecord* last = core.slow_leader.get();
  return last != nullptr && last->leader != core.self() && last->notice.handovers > 0 &&
         last->notice.handovers < kHandoversBeforeBackoff &&
         core.now < last->at + Durations{core}.inheritance;
}

void back_off(Core& core) {
  SlowLeaderRecord record = *core.slow_leader;
  record.notice.handovers = kHandoversBeforeBackoff;
  record_handover(core, record);
}

// ---- The handover

bool may_succeed(const Core& core, const Progress& peer) {
  return core.configuration().is_voter(peer.id()) && !core.is_witness(peer.id()) && peer.applied();
}

// Returns whether the peer's log can win an election without the leader's vote. Another voter that
// is ahead would win instead, but a witness cannot, so its entries in flight count, too.
bool can_win(const Core& core, const Leader& leader, const Progress& candidate) {
  const auto votes = [&](const Progress& peer) {
    return (core.is_witness(peer.id()) ? peer.next().previous() : peer.match()) <=
           candidate.match();
  };
  return may_succeed(core, candidate) && are_majority(core, leader, /*with_leader=*/false, votes);
}

// Returns whether this follower has also caused the last handover. It may then be the slow member.
bool has_reported_before(const Core& core, NodeId follower) {
  const SlowLeaderRecord* last = core.slow_leader.get();
  return last != nullptr && last->notice.follower == follower &&
         core.now < last->backoff_until + kBackoffsUntilForgotten * core.options.handover_backoff;
}

// A follower's report shows that its link to the leader is bad, but not which end is at fault. So a
// third voter succeeds, if one keeps up. Otherwise, the tester does.
NodeId choose_successor(const Core& core, const Leader& leader, const ObservedDelays& delays) {
  const NodeId tried =
      has_reported_before(core, delays.observer) ? core.slow_leader->leader : kNoNode;
  const Progress* best = nullptr;
  for (const Progress& peer : leader.peers) {
    const bool is_suitable = delays.observer != core.self() && peer.id() != delays.observer &&
                             peer.id() != tried && may_succeed(core, peer) &&
                             peer.pace() == ProgressState::kReplicate &&
                             core.now < peer.heard() + core.options.election_timeout;
    if (is_suitable && (best == nullptr || peer.applied() > best->applied())) {
      best = &peer;
    }
  }
  return best != nullptr ? best->id() : delays.tester;
}

// Steps down as soon as the successor has all entries. At the deadline, it steps down anyway if any
// peer can win an election. The entries that only the leader has are not committed, and are lost.
// If no peer can win, the leader waits a while longer for one to catch up, and then continues.
void continue_handover(Core& core, Leader& leader, Output& output) {
  const SlowHandover handover = *leader.health.handover;
  const Progress* successor = find_peer(leader, handover.successor);
  const bool is_ready = successor != nullptr && successor->match() == core.log.last().index;
  if (!is_ready && core.now < handover.deadline) {
    return;
  }
  if (successor == nullptr || !can_win(core, leader, *successor)) {
    const auto found = std::ranges::find_if(
        leader.peers, [&](const Progress& peer) { return can_win(core, leader, peer); });
    successor = found != leader.peers.end() ? &*found : nullptr;
  }
  if (successor == nullptr || (core.transfer && core.transfer->sent)) {
    if (handover.deadline + 3 * core.options.transfer_timeout <= core.now) {
      leader.health.handover.reset();
    }
    return;
  }
  record_handover(core, {core.self(), core.term(), handover.notice, core.now});
  for (const Progress& peer : leader.peers) {
    send(core, output, peer.id(), handover.notice);
  }
  send(core, output, successor->id(), TimeoutNow{});
  step_down(core, output, StateChange::kSteppedDownSlow);
}

// ---- Speed tests

// Returns how long a test write of this size may take. It stands for a part of a larger delay.
Duration limit_of_test_write(Delay delay, std::uint64_t test_bytes) {
  const std::uint64_t parts = std::max<std::uint64_t>(delay.bytes / test_bytes, 1);
  return delay.time / kSpeedup / static_cast<Duration::rep>(parts);
}

// Returns whether the last speed test has shown that the others would avoid this delay. A delay
// that the distance to the tester explains does not count. After a pause, TCP needs one more round
// trip for each doubling of the data.
bool are_others_faster(const Core& core, const ObservedDelays& delays, Delay delay) {
  if (delays.result_expires <= core.now) {
    return false;
  }
  const SpeedTestPassed& result = delays.result;
  const int slow_start = std::bit_width(delay.bytes / kMinTestBytes);
  return result.slowest <= limit_of_test_write(delay, result.bytes) &&
         result.round_trip <= delay.time / (kSpeedup + slow_start);
}

// Returns whether no majority exists until a voter has received a snapshot or old entries. Each new
// leader would begin this transfer again, so it would never end.
bool waits_for_catch_up(const Core& core, const Leader& leader) {
  const auto needs_disk = [&](const Progress& peer) {
    return peer.pace() == ProgressState::kSnapshot || peer.next() < core.log.window_first();
  };
  const auto is_ready = [&](const Progress& peer) {
    return !needs_disk(peer) && core.now < peer.heard() + core.options.election_timeout;
  };
  return std::ranges::any_of(leader.peers, needs_disk) &&
         !are_majority(core, leader, /*with_leader=*/true, is_ready) && !core.disk_hangs();
}

// Requests a speed test from all possible successors. If a follower has observed the delays, only
// this follower is asked, because it may be the slow member itself.
void request_speed_test(Core& core, const Leader& leader, ObservedDelays& delays, Delay delay,
                        Output& output) {
  delays.tested_at = core.now;
  delays.tests = std::min(delays.tests + 1, kMaxTestDoublings + 1);
  const bool others_are_majority =
      are_majority(core, leader, /*with_leader=*/false, [](const Progress&) { return true; });
  const std::uint64_t bytes = std::clamp(delay.bytes, kMinTestBytes, kMaxTestBytes);
  for (const Progress& peer : leader.peers) {
    const bool is_asked = delays.observer == core.self() || delays.observer == peer.id();
    if (others_are_majority && is_asked && may_succeed(core, peer)) {
      send(core, output, peer.id(), SpeedTest{bytes, limit_of_test_write(delay, bytes)});
    }
  }
}

// Takes the next step of the rule, after the delay `latest` was added to `delays`.
void react_to_delay(Core& core, Leader& leader, ObservedDelays& delays, Delay latest,
                    Output& output) {
  if (leader.health.handover || waits_for_catch_up(core, leader)) {
    return;
  }
  const Durations durations{core};
  const Delay blockade{std::max(latest.time, delays.blocked), latest.bytes};
  const bool is_slow = delays.total >= durations.patience && core.options.slow_leader_handover;
  const bool may_leave = is_slow && !is_backing_off(core);
  const Duration since_test = core.now - std::max(delays.tested_at, core.now - durations.memory);
  const auto hand_over = [&](Delay delay, std::uint64_t handovers) {
    const NodeId follower = delays.observer != core.self() ? delays.observer : kNoNode;
    leader.health.handover = {
        choose_successor(core, leader, delays),
        core.now + core.options.transfer_timeout,
        {delays.symptom, delay.time, delays.result.slowest, handovers, follower}};
    leader.health.next_check = core.now;
    delays.result_expires = Instant::min();
  };
  if (delays.blocked >= durations.patience && are_others_faster(core, delays, blockade)) {
    hand_over(blockade,
              has_reported_before(core, delays.observer) ? recent_handovers(core) + 1 : 0);
  } else if (may_leave && are_others_faster(core, delays, delays.typical)) {
    if (has_inherited_delays(core)) {
      back_off(core);
    } else {
      hand_over(delays.typical, recent_handovers(core) + 1);
    }
  } else if (delays.blocked >= durations.early_test && since_test >= durations.test_interval) {
    request_speed_test(core, leader, delays, blockade, output);
  } else if (may_leave && since_test >= durations.test_interval * (1 << delays.tests) / 2) {
    request_speed_test(core, leader, delays, delays.typical, output);
  }
  if (is_slow && is_backing_off(core) && delays.blocked < durations.early_test &&
      !std::exchange(leader.health.has_reported_backoff, true)) {
    output.state_changes.push_back(StateChange::kSlowLeaderStays);
  }
}

// ---- Delays

// Adds a delay that lasts until now, and returns the observer's record. The same commands may be
// reported again and again while they wait, so each moment is counted only once.
ObservedDelays& add_delay(const Core& core, LeaderHealth& health, NodeId observer, Delay delay,
                          bool still_waits) {
  const auto found = std::ranges::find(health.delays, observer, &ObservedDelays::observer);
  const Instant began = core.now - delay.time;
  ObservedDelays& delays = found != health.delays.end()
                               ? *found
                               : health.delays.emplace_back(
                                     ObservedDelays{.observer = observer, .counted_until = began});
  if (began > delays.counted_until) {
    delays.total -= std::min(delays.total, (began - delays.counted_until) / 4);
  }
  const Duration added = core.now - std::max(began, delays.counted_until);
  const double weight = added / std::chrono::duration<double>{delays.total + added + Duration{1}};
  const auto blend = [weight]<class Number>(Number average, Number value) {
    return static_cast<Number>((1 - weight) * static_cast<double>(average)) +
           static_cast<Number>(weight * static_cast<double>(value));
  };
  delays.typical = {Duration{blend(delays.typical.time.count(), delay.time.count())},
                    blend(delays.typical.bytes, delay.bytes)};
  delays.total = std::min(delays.total + added, Durations{core}.max_total);
  if (still_waits) {
    delays.blocked += std::min(added, core.now - health.progress_at);
  }
  delays.counted_until = core.now;
  return delays;
}

// Returns whether commands that have waited for this time are delayed. `last` is the last entry on
// which the leader has worked meanwhile.
bool is_delay(const Core& core, const LeaderHealth& health, Duration time, Index last) {
  const Duration tolerated = tolerated_delay(core.options.heartbeat_interval);
  const auto entries = static_cast<Duration::rep>(last - std::min(health.sample.first, last));
  return time > tolerated + entries * kTimePerEntry;
}

void record_progress(const Core& core, LeaderHealth& health) {
  const Index completed = std::min(core.log.committed(), core.log.stable());
  if (completed > health.completed) {
    health.completed = completed;
    health.progress_at = core.now;
    for (ObservedDelays& delays : health.delays) {
      delays.blocked = Duration{0};
    }
  }
  std::erase_if(health.delays, [&](const ObservedDelays& delays) {
    return delays.counted_until + Durations{core}.memory <= core.now;
  });
}

// Entries of earlier terms are left out while there is none of this term, because the leader cannot
// commit them yet (Options::empty_entry). On a node with many groups, the entries also wait behind
// those of the other groups.
LeaderHealth::Sample begin_sample(const Core& core, Index completed) {
  const Index last = core.log.last().term == core.term() ? core.log.last().index : completed;
  return {core.now, completed, last, core.persistence.last_issued(),
          std::max(core.log.cost(completed.next(), last), core.node_uncommitted_bytes)};
}

// Counts the current sample if it is late, and begins the next one if it has ended. A sample also
// needs an answer from a majority. So it is late even without entries if the leader loses packets
// or its process does not run, which makes requests wait before they reach the core.
void measure(Core& core, Leader& leader, Output& output) {
  LeaderHealth& health = leader.health;
  record_progress(core, health);
  const LeaderHealth::Sample sample = health.sample;
  const bool lacks_write =
      core.persistence.durable() < sample.write || core.log.stable() < sample.last;
  const bool has_work = lacks_write || health.completed < sample.last;
  const auto has_answered = [&](const Progress& peer) { return peer.heard() > sample.began; };
  const bool is_pending =
      has_work ||
      (sample.began != kNever && !are_majority(core, leader, /*with_leader=*/true, has_answered));
  if (health.checked_at < core.now - tolerated_delay(core.options.heartbeat_interval)) {
    health.waits_for = Symptom::kLateTimers;
  } else if (is_pending) {
    health.waits_for = lacks_write ? Symptom::kSlowDisk : Symptom::kSlowReplication;
  }
  health.checked_at = core.now;
  const Delay delay{core.now - std::min(sample.began, core.now), sample.bytes};
  const bool is_blocked = has_work && std::max(sample.began, health.progress_at) <
                                          core.now - Durations{core}.early_test;
  const bool is_idle =
      !has_work && leader.idle_since < core.now - delay.time - Durations{core}.idle;
  if (is_blocked || (!is_idle && is_delay(core, health, delay.time, sample.last))) {
    ObservedDelays& delays = add_delay(core, health, core.self(), delay, has_work);
    if (2 * delay.time >= delays.typical.time) {  // a short delay may have another cause
      delays.symptom = health.waits_for;
    }
    react_to_delay(core, leader, delays, delay, output);
  }
  if (has_work) {
    return;
  }
  const LeaderHealth::Sample next = begin_sample(core, health.completed);
  if (!is_pending || next.last > health.completed) {
    health.sample = next;
  } else {
    health.next_check =
        core.now;  // otherwise, the answer could go unnoticed until the next heartbeat
  }
}

}  // namespace

// The leader needs no timer for these checks, because it wakes up in each heartbeat interval.
[[gnu::noinline]] void check_health(Core& core, Leader& leader, Output& output) {
  if (leader.quiescent) {
    return;
  }
  if (!leader.health.handover) {
    leader.health.next_check = core.now + core.options.heartbeat_interval / 8;
    measure(core, leader, output);
  }
  if (leader.health.handover) {
    continue_handover(core, leader, output);
  }
}

Duration head_start_of_others(const Core& core, const Leader& leader) {
  const bool was_delayed = std::ranges::any_of(leader.health.delays, [&](const auto& delays) {
    return delays.total >= Durations{core}.patience;
  });
  return was_delayed ? 3 * core.options.election_timeout + leader.election_took : Duration{0};
}

// During the backoff, the reports of the last slow leader and of the follower that has reported it
// do not count. Otherwise, bad links could move the leadership back and forth.
void on_forwarding_delay(Core& core, Leader& leader, NodeId follower, Delay delay, Output& output) {
  LeaderHealth& health = leader.health;
  record_progress(core, health);
  const SlowLeaderRecord* last = core.slow_leader.get();
  const bool was_slow_leader = last != nullptr &&
                               (last->leader == follower || last->notice.follower == follower) &&
                               core.now < last->backoff_until;
  if (!was_slow_leader && find_peer(leader, follower) != nullptr &&
      is_delay(core, health, delay.time, core.log.last().index)) {
    ObservedDelays& delays = add_delay(core, health, follower, delay, /*still_waits=*/true);
    delays.symptom = Symptom::kSlowForwarding;
    react_to_delay(core, leader, delays, delay, output);
  }
}

// The result expires soon, because the other disks may begin to hang after the test (ADR 33). Among
// several testers, the first one is the fastest. Lost packets can delay all round trips of one
// test, so the shortest one of all tests counts.
void on_speed_test_passed(const MessageContext& context, Leader& leader,
                          const SpeedTestPassed& result) {
  const Core& core = context.core;
  const NodeId tester = context.message.from;
  const Progress* peer = find_peer(leader, tester);
  if (peer == nullptr || !may_succeed(core, *peer)) {
    return;
  }
  for (ObservedDelays& delays : leader.health.delays) {
    const bool was_asked = delays.observer == core.self() || delays.observer == tester;
    if (was_asked && !are_others_faster(core, delays, delays.typical)) {
      const Duration earlier = delays.tester == tester ? delays.result.round_trip : Duration::max();
      delays.tester = tester;
      delays.result = {result.bytes, result.slowest, std::min(result.round_trip, earlier)};
      delays.result_expires = core.now + Durations{core}.test_interval;
    }
  }
}

void on_slow_leader(const MessageContext& context, const SlowLeader& notice) {
  Core& core = context.core;
  const Message& message = context.message;
  if (core.slow_leader == nullptr || core.slow_leader->term < message.term) {
    record_handover(core, {message.from, message.term, notice, core.now});
    context.output.state_changes.push_back(StateChange::kLeaderWasSlow);
  }
}

}  // namespace quorate::raft
