#include "lab/sim/server/life_cycle.h"

#include <algorithm>

#include "lab/sim/runtime/liveness.h"

namespace quorate::storesim {
namespace {

constexpr Duration kShortDowntime = std::chrono::milliseconds{100};
// A member notices within this time that its store has stalled.
constexpr Duration kStallNoticed = std::chrono::seconds{7};

// Returns the highest term among the running members.
Term newest_term(const std::vector<simenv::Machine*>& machines) {
  Term newest;
  for (const simenv::Machine* machine : machines) {
    if (SimulatedServer* member = SimulatedEnvironment::member(*machine)) {
      newest = std::max(newest, member->backend().term());
    }
  }
  return newest;
}

}  // namespace

// ---- Faults

void LifeCycle::add_faults_to(simenv::Faults& faults) {
  faults.add("graceful restart", 2, [this](simenv::Faults::Fault& fault) {
    fault.happened = restart(*fault.victim, fault.length);
  });
  faults.add("rolling restart", 1,
             [this](simenv::Faults::Fault& /*fault*/) { restart_in_turn(cluster_.machines()); });
  // The disks stop one after the other, so some members may have entries that others lack.
  faults.add("all disks hang", 1, [this](simenv::Faults::Fault& fault) {
    for (simenv::Machine* machine : cluster_.machines()) {
      const Duration delay = fault.random.between(Duration{0}, kShortDowntime);
      world_.after(delay, [this, machine] { machine->hang_disk(!is_healed_); });
      world_.after(delay + fault.length, [machine] { machine->hang_disk(false); });
    }
  });
  faults.add("stalled store", 1, [this](simenv::Faults::Fault& fault) {
    fault.happened = shared_.stalled_store == nullptr;
    if (fault.happened) {
      fault.length += fault.random.one_in(2) ? kStallNoticed : Duration{0};
      shared_.stalled_store = fault.victim;
      world_.after(fault.length, [this] {
        if (!is_healed_) {
          shared_.stalled_store = nullptr;
        }
      });
    }
  });
}

bool LifeCycle::restart(const simenv::Machine& machine, Duration downtime) {
  const auto found = shared_.servers.find(&machine);
  if (found == shared_.servers.end()) {
    return false;
  }
  found->second->restart(downtime);
  return true;
}

// Like a careless script, this does not wait until the previous member has caught up.
void LifeCycle::restart_in_turn(std::vector<simenv::Machine*> machines) {
  if (machines.empty() || is_healed_) {
    return;
  }
  if (all_are_ready()) {
    restart(*machines.back(), kShortDowntime);
    machines.pop_back();
  }
  world_.after(kShortDowntime, [this, machines] { restart_in_turn(machines); });
}

void LifeCycle::heal() {
  is_healed_ = true;
  shared_.stalled_store = nullptr;
  wait_until_ready();
}

bool LifeCycle::all_are_ready() const {
  return std::ranges::all_of(cluster_.machines(), [this](const simenv::Machine* machine) {
    return SimulatedEnvironment::member(*machine) != nullptr ||
           shared_.have_left.contains(machine->name());
  });
}

// A member may first have to finish a stop, and then wait for the timeout of a discovery.
void LifeCycle::wait_until_ready() {
  const Instant deadline = world_.now() + 2 * kDiscoveryTimeout + 50 * delays_.round_trip();
  while (!all_are_ready()) {
    if (world_.now() >= deadline) {
      shared_.note("a member does not start after the faults have ended");
      return;
    }
    world_.run_for(kShortDowntime);
    world_.heal();
  }
}

// ---- Checks

void LifeCycle::check_rolling_restart() {
  // The members first replace the connections that the last fault has broken.
  world_.run_for(simenv::time_to_recover({}, delays_) - simenv::time_to_elect({}, delays_));
  // On slow links or disks, the followers can time out before a handover is complete.
  const bool is_fast = delays_.round_trip() == Duration{0};
  for (simenv::Machine* machine : cluster_.machines()) {
    const bool leads = machine == cluster_.leader();
    const Term term = newest_term(cluster_.machines());
    shared_.unanswered_calls = 0;
    restart(*machine, kShortDowntime);
    const Duration limit = std::chrono::seconds{10} + 20 * delays_.round_trip();
    if (!world_.run_until([machine] { return machine->down(); }, limit)) {
      shared_.note(machine->name() + " does not stop");
    } else if (shared_.unanswered_calls > 0) {
      shared_.note(machine->name() + " has stopped without answering all calls");
    }
    // Without a handover, an election begins only after the stop. The successor may win later,
    // because the votes must first reach the disks.
    const bool has_successor = newest_term(cluster_.machines()) > term;
    world_.run_for(kShortDowntime);
    wait_until_ready();
    world_.run_for(std::chrono::seconds{1});
    if (is_fast && leads && !(has_successor && shared_.leaders.contains(term.next()))) {
      shared_.note(machine->name() + " has stopped without handing its leadership over");
    }
  }
}

void LifeCycle::check_stalled_leader() {
  simenv::Machine* const leader = cluster_.leader();
  shared_.stalled_store = leader;
  // The store needs an entry at which it can stall. This one changes no key.
  SimulatedEnvironment::member(*leader)->backend().propose(
      {server::server_caller(), kv::FactRequest{"simulator", "stall"}},
      [](const rpc::Status&, const kv::StoreOutcome&) {});
  const Duration limit = kStallNoticed + simenv::time_to_elect({}, delays_);
  if (!world_.run_until([&] { return cluster_.leader() != leader; }, limit)) {
    shared_.note(leader->name() + " remains the leader although its store has stalled");
  }
  shared_.stalled_store = nullptr;
}

}  // namespace quorate::storesim
