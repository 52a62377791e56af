#include "env/sim/world.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quorate::simenv {

namespace {

constexpr std::uint64_t kHour = 3'600'000'000U;

}  // namespace

World::World(std::uint64_t seed)
    : seed_(seed), event_queue_(seed), random_(seed), network_(event_queue_, seed) {}

World::~World() {
  for (const auto& machine : machines_) {
    machine->crash(Survival::kNone);
  }
}

Machine& World::add(const std::string& name) {
  const std::size_t index = machines_.size();
  Random random{seed_ * 0x9e3779b97f4a7c15U + 1000 + index};
  machines_.push_back(
      std::make_unique<Machine>(event_queue_, network_, name, index, random.next()));
  Machine& machine = *machines_.back();
  machine.jump_clock(Duration{static_cast<Duration::rep>(random.below(kHour))});
  network_.add_name(name, machine);
  return machine;
}

Machine& World::machine(const std::string& name) const {
  return **std::ranges::find(machines_, name, [](const auto& machine) { return machine->name(); });
}

void World::run_until(Instant end) {
  while (event_queue_.step(end)) {
  }
}

bool World::run_until(const std::function<bool()>& condition, Duration limit) {
  const Instant end = now() + limit;
  while (!condition()) {
    if (!event_queue_.step(end)) {
      return condition();
    }
  }
  return true;
}

void World::at(Instant when, std::function<void()> what) {
  event_queue_.schedule(when, std::move(what));
}

void World::start_after(Duration time, Machine& machine) {
  after(time, [&machine] {
    if (machine.down()) {
      machine.start();
    }
  });
}

void World::heal() {
  network_.heal();
  for (const auto& machine : machines_) {
    machine->hang_disk(false);
    machine->set_sickness(Sickness::kNone);
    machine->resume();
    if (machine->down()) {
      machine->start();
    }
  }
}

std::uint64_t World::hash() const {
  Fingerprint all = event_queue_.hash;
  for (const auto& machine : machines_) {
    all.add(machine->disk().hash());
  }
  return all.value();
}

}  // namespace quorate::simenv
