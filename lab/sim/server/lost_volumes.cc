#include "lab/sim/server/lost_volumes.h"

#include <algorithm>

namespace quorate::storesim {
namespace {

// The leader refuses further replacements of one member within an hour.
constexpr int kMaxLosses = 3;
// The longest time until an old volume comes back, and for which it stays.
constexpr Duration kLongestReturn = std::chrono::seconds{5};

}  // namespace

void LostVolumes::add_faults_to(simenv::Faults& faults, std::optional<std::size_t> only) {
  faults.add("lost volume", 6, [this, only](simenv::Faults::Fault& fault) {
    if (only) {
      fault.victim = world_.machines()[*only].get();
    }
    lose(*fault.victim, fault);
  });
}

bool LostVolumes::is_incomplete(const simenv::Machine& machine) const {
  return !shared_.have_published.contains(machine.name()) || with_two_volumes_.contains(&machine);
}

std::size_t LostVolumes::count_incomplete() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      world_.machines(), [this](const auto& machine) { return is_incomplete(*machine); }));
}

// A majority always keeps its data. A member may lose its disk again before it has caught up.
void LostVolumes::lose(simenv::Machine& machine, simenv::Faults::Fault& fault) {
  const bool was_complete = !is_incomplete(machine);
  const std::size_t incomplete = count_incomplete() + (was_complete ? 1 : 0);
  fault.happened = 2 * incomplete < world_.machines().size() &&
                   !with_two_volumes_.contains(&machine) && losses_[&machine] < kMaxLosses;
  if (!fault.happened) {
    return;
  }
  ++losses_[&machine];
  const Volume old = exchange_volume(machine, std::make_shared<simenv::SimulatedDisk>(0), shared_);
  if (was_complete && fault.random.one_in(2)) {
    with_two_volumes_.insert(&machine);
    const Duration length = fault.random.between(Duration{0}, kLongestReturn);
    const Duration longest = fault.random.one_in(2) ? kLongestReturn : kLongestReturn / 100;
    world_.after(fault.random.between(Duration{0}, longest),
                 [this, &machine, old, length] { bring_back(machine, old, length); });
  }
}

// The member on the old volume continues if it was not replaced yet, and stops otherwise.
void LostVolumes::bring_back(simenv::Machine& machine, const Volume& old, Duration length) {
  shared_.may_be_removed.insert(machine.name());
  const Volume replacement = exchange_volume(machine, old, shared_);
  world_.after(length, [this, &machine, replacement] {
    counts_["old volumes that have stopped"] += shared_.have_left.count(machine.name());
    exchange_volume(machine, replacement, shared_);
    shared_.may_be_removed.erase(machine.name());
    with_two_volumes_.erase(&machine);
  });
}

Volume exchange_volume(simenv::Machine& machine, const Volume& next, Shared& shared) {
  machine.kill();
  const Volume previous = std::make_shared<simenv::SimulatedDisk>(0);
  previous->copy_from(machine.disk());
  machine.disk().copy_from(*next);
  shared.have_published.erase(machine.name());
  shared.have_left.erase(machine.name());
  shared.last_errors.erase(machine.name());
  machine.start();
  return previous;
}

}  // namespace quorate::storesim
