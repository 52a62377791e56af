#include "lab/sim/server/store_faults.h"

#include <string>
#include <utility>

namespace quorate::storesim {
namespace {

// More faults could make a member stop, because its repair keeps recurring.
constexpr int kMaxStoreFaults = 2;
// With longer round trips, the comparisons of the stores can time out.
constexpr Duration kMaxRoundTripToCompare = std::chrono::milliseconds{300};

}  // namespace

void StoreFaults::add_faults_to(simenv::Faults& faults, bool may_differ) {
  add(faults, "store damaged at the start", &StoreFaults::damage_at_start);
  add(faults, "store damaged for the applier", &StoreFaults::damage_for_applier);
  if (delays_.round_trip() <= kMaxRoundTripToCompare) {
    add(faults, "store damaged for a reader", &StoreFaults::damage_for_reader);
    if (may_differ) {
      add(faults, "differing store", &StoreFaults::make_differ);
    }
  }
}

void StoreFaults::add(simenv::Faults& faults, const char* kind, Strike strike) {
  faults.add(kind, 1, [this, strike, &faults](simenv::Faults::Fault& fault) {
    simenv::Machine& machine = *world_.machines()[damaged_];
    fault.victim = &machine;
    fault.happened = strikes_ < kMaxStoreFaults &&
                     SimulatedEnvironment::member(machine) != nullptr &&
                     (this->*strike)(machine, fault);
    if (!fault.happened) {
      return;
    }
    ++strikes_;
    shared_.may_reject_store.insert(machine.name());
    if (fault.random.one_in(2)) {
      const Duration delay = fault.random.between(Duration{0}, Duration{std::chrono::seconds{1}});
      world_.after(delay, [&faults, &machine, random = fault.random] {
        faults.crash_again(machine, 3, random);
      });
    }
  });
}

bool StoreFaults::damage_at_start(simenv::Machine& machine, simenv::Faults::Fault& fault) {
  machine.crash(simenv::Survival::kAny);
  world_.start_after(fault.length, machine);
  machine.disk().damage_somewhere(std::string{"/store/"} + kImageFile);
  return true;
}

bool StoreFaults::damage_for_applier(simenv::Machine& machine, simenv::Faults::Fault& /*fault*/) {
  shared_.failing_store = &machine;
  return true;
}

bool StoreFaults::damage_for_reader(simenv::Machine& machine, simenv::Faults::Fault& /*fault*/) {
  SimulatedServer* const member = SimulatedEnvironment::member(machine);
  if (!member->has_store()) {
    return false;
  }
  member->report_damage();
  return true;
}

bool StoreFaults::make_differ(simenv::Machine& machine, simenv::Faults::Fault& /*fault*/) {
  if (std::exchange(has_differed_, true)) {
    return false;  // three different stores could leave no majority
  }
  SimulatedEnvironment::member(machine)->apply_outside_of_log();
  return true;
}

bool StoreFaults::is_healthy(const simenv::Machine& machine) const {
  SimulatedServer* const member = SimulatedEnvironment::member(machine);
  if (member == nullptr) {
    return shared_.have_left.contains(machine.name());
  }
  const server::StoreCondition store = member->backend().store_condition();
  return store.files == server::StoreCondition::Files::kReadable && !store.is_outvoted() &&
         !store.is_rebuilding;
}

void StoreFaults::heal() {
  shared_.failing_store = nullptr;
  const Instant deadline = world_.now() + std::chrono::minutes{1} + 100 * delays_.round_trip();
  while (strikes_ > 0 && !is_healthy(*world_.machines()[damaged_])) {
    if (world_.now() >= deadline) {
      shared_.note("a member does not repair its store after the faults have ended");
      return;
    }
    world_.run_for(std::chrono::milliseconds{100});
    world_.heal();
  }
}

}  // namespace quorate::storesim
