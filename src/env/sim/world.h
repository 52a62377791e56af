// World: simulates machines, the network between them, and time. The real log, runtime and
// transport run on its machines. All random decisions derive from one seed, so the same seed gives
// the same run, bit for bit.
//
//   World world{seed};
//   Machine& a = world.add("n1");
//   Machine& b = world.add("n2");
//   a.run(...); b.run(...); a.start(); b.start();
//   world.after(1s, [&] { world.network().cut(a, b); });
//   EXPECT_TRUE(world.run_until([&] { return agreed(); }, 10s));
//   EXPECT_TRUE(world.violations().empty());
//
// The simulation runs on one thread. A test acts between two events. For example, it wakes an actor
// or crashes a machine. This takes no simulated time.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "base/time.h"
#include "env/sim/event_queue.h"
#include "env/sim/machine.h"
#include "env/sim/network.h"

namespace quorate::simenv {

class World {
 public:
  explicit World(std::uint64_t seed);
  // Crashes all machines.
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  // Adds a machine with an empty disk. Other machines connect to it by its name. At first, its
  // clock shows a random time between 0 and 1 hour.
  Machine& add(const std::string& name);
  [[nodiscard]] const std::vector<std::unique_ptr<Machine>>& machines() const { return machines_; }
  // Requires: there is a machine with this name.
  [[nodiscard]] Machine& machine(const std::string& name) const;
  Network& network() { return network_; }

  // Returns the simulated time, which does not depend on the clock of any machine.
  [[nodiscard]] Instant now() const { return event_queue_.now(); }
  void run_until(Instant end);
  void run_for(Duration time) { run_until(now() + time); }
  // Runs until the condition is true, and checks it after each event. Returns false if this takes
  // longer than `limit`.
  bool run_until(const std::function<bool()>& condition, Duration limit);
  // Calls the function at this time.
  void at(Instant when, std::function<void()> what);
  void after(Duration time, std::function<void()> what) { at(now() + time, std::move(what)); }
  // Starts the machine after this time. Does nothing if it already runs then.
  void start_after(Duration time, Machine& machine);
  // Repairs all links, resumes hanging disks and paused machines, and starts the machines that are
  // down.
  void heal();

  // Returns the random generator for code that controls the simulation, such as faults and
  // workloads. Its use does not change what the machines do.
  Random& random() { return random_; }
  // Returns a fingerprint of everything that happened, such as turns of actors, file calls, data on
  // streams, and crashes.
  [[nodiscard]] std::uint64_t hash() const;
  // Returns the exceptions that no program has caught. If there is one, the test must fail.
  [[nodiscard]] const std::vector<Violation>& violations() const { return event_queue_.violations; }

 private:
  std::uint64_t seed_;
  EventQueue event_queue_;
  Random random_;
  Network network_;
  std::vector<std::unique_ptr<Machine>> machines_;
};

}  // namespace quorate::simenv
