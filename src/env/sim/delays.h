// Delays: the latency of the links and the duration of disk syncs, for simulated clusters in which
// they are long. They last longer than those that faults cause.
#pragma once

#include <algorithm>

#include "base/random.h"
#include "base/time.h"
#include "env/sim/world.h"

namespace quorate::simenv {

struct Delays {
  Duration latency{0};  // the longest one-way latency between two machines; 0: a fast network
  Duration sync{0};     // the longest duration of a disk sync; 0: fast disks

  // Returns long delays for one cluster in four, and none for the others.
  static Delays draw(Random& random, Duration longest_latency, Duration longest_sync) {
    constexpr Duration kShortest = std::chrono::milliseconds{20};
    Delays delays;
    const std::uint64_t kind = random.below(12);
    if (kind == 0 || kind == 1) {
      delays.latency = random.between(kShortest, longest_latency);
    }
    if (kind == 1 || kind == 2) {
      delays.sync = random.between(kShortest, longest_sync);
    }
    return delays;
  }

  // Returns the time in which a message is sent, written to disk and answered.
  [[nodiscard]] Duration round_trip() const { return 2 * latency + sync; }

  // Makes the disks of all machines as slow as `sync` says, or fast.
  void set_slow_disks(World& world, bool are_slow) const {
    for (const auto& machine : world.machines()) {
      if (sync > Duration{0}) {
        machine->disk().behavior().sync = are_slow ? Latency{sync / 2, sync} : DiskBehavior{}.sync;
      }
    }
  }

  // Slows down the disk of a new machine, and its links to the existing machines. Each pair of
  // machines has its own latency.
  void apply_to(World& world, Machine& machine) const {
    if (sync > Duration{0}) {
      machine.disk().behavior().sync = {sync / 2, sync};
    }
    for (const auto& other : world.machines()) {
      if (latency > Duration{0} && other.get() != &machine) {
        const Duration longest = world.random().between(latency / 4, latency);
        const Latency drawn{longest * 9 / 10, longest};
        world.network().link(machine, *other).latency = drawn;
        world.network().link(*other, machine).latency = drawn;
      }
    }
  }
};

}  // namespace quorate::simenv
