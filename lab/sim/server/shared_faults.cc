#include "lab/sim/server/shared_faults.h"

#include <array>
#include <cstdint>
#include <utility>

#include "base/assert.h"

namespace quorate::storesim {
namespace {

using simenv::Machine;
using Fault = simenv::Faults::Fault;

// The machines notice a shared fault, and its end, at most this far apart.
constexpr Duration kMaxSkew = std::chrono::milliseconds{300};
// A member takes read errors for damage if they last a minute.
constexpr Duration kLongReadErrors = std::chrono::seconds{70};
constexpr Duration kLongestUnmount = std::chrono::seconds{15};

// Returns a part of the paths of some files, or of all files.
std::string draw_files(Random& random) {
  constexpr std::array kParts{"/", "/", "/log/", "/snapshots/", "/store/", "/store/"};
  return kParts[random.below(kParts.size())];
}

}  // namespace

void SharedFaults::add_faults_to(simenv::Faults& faults) {
  add_disk_faults_to(faults);
  faults.add("shared pause", 2, [this](Fault& fault) {
    spread(fault, [this](Machine& machine, Duration length) {
      machine.pause();
      after(length, [&machine] { machine.resume(); });
    });
  });
  faults.add("shared power cut", 2, [this](Fault& fault) {
    spread(fault, [this](Machine& machine, Duration length) {
      machine.crash(simenv::Survival::kAny);
      world_.start_after(length, machine);
    });
  });
  faults.add("missing volumes", 2, [this](Fault& fault) {
    fault.happened = !std::exchange(had_missing_volumes_, true);
    if (fault.happened) {
      spread(fault, [this](Machine& machine, Duration length) {
        unmount(machine, world_.random().between(length, length + kLongestUnmount));
      });
    }
  });
}

void SharedFaults::add_disk_faults_to(simenv::Faults& faults) {
  faults.add("shared read errors", 6, [this](Fault& fault) {
    const bool is_long = fault.random.one_in(8) && !std::exchange(had_long_errors_, true);
    fault.length += is_long ? kLongReadErrors : Duration{0};
    spread(fault,
           [this, is_long, path = draw_files(fault.random)](Machine& machine, Duration length) {
             if (is_long) {
               shared_.may_reject_store.insert(machine.name());
             }
             fail_reads(machine, path, length);
             restart_during(machine, length, world_.random());
           });
  });
  faults.add("shared write errors", 3, [this](Fault& fault) {
    const auto call = fault.random.one_in(2) ? simenv::Call::kWrite : simenv::Call::kSync;
    spread(fault, [this, call, path = draw_files(fault.random)](Machine& machine, Duration length) {
      machine.disk().inject({.call = call, .path = path, .times = UINT32_MAX});
      clear_disk_faults_after(length, machine);
    });
  });
  faults.add("shared full disk", 3, [this](Fault& fault) {
    spread(fault, [this](Machine& machine, Duration length) {
      machine.disk().set_quota(machine.disk().used_bytes() + 1);
      after(length, [&machine] { machine.disk().set_quota(0); });
      restart_during(machine, length, world_.random());
    });
  });
}

// Spares one machine in half of the cases.
void SharedFaults::spread(Fault& fault, const Strike& strike) {
  const std::size_t spared = fault.random.below(2 * machines_.size());
  for (Machine* machine : machines_) {
    if (machine->index() != spared) {
      fault.victim = machine;
      const Duration length = fault.length + fault.random.between(Duration{0}, kMaxSkew);
      after(fault.random.between(Duration{0}, kMaxSkew),
            [strike, length, &machine = *machine] { strike(machine, length); });
    }
  }
}

// Restarts the process in half of the cases, because a start reads and writes other files.
void SharedFaults::restart_during(Machine& machine, Duration length, Random& random) {
  if (random.one_in(2)) {
    after(random.between(Duration{0}, length), [&machine] {
      machine.kill();
      machine.start();
    });
  }
}

void SharedFaults::fail_reads(Machine& machine, const std::string& path, Duration length) {
  machine.disk().inject({.call = simenv::Call::kRead, .path = path, .times = UINT32_MAX});
  if (path == "/" || path == "/store/") {
    shared_.unreadable_stores.insert(&machine);
  }
  clear_disk_faults_after(length, machine);
}

void SharedFaults::clear_disk_faults_after(Duration length, Machine& machine) {
  after(length, [this, &machine] {
    machine.disk().clear_faults();
    shared_.unreadable_stores.erase(&machine);
  });
}

void SharedFaults::unmount(Machine& machine, Duration length) {
  QUORATE_ASSERT(!hidden_.contains(&machine));
  hidden_[&machine] = std::make_shared<simenv::SimulatedDisk>(0);
  without_volume_.insert(&machine);
  shared_.had_no_volume.insert(machine.name());
  switch_files(machine);
  after(length, [this, &machine] {
    without_volume_.erase(&machine);
    shared_.may_be_removed.insert(machine.name());  // an applicant may have replaced the member
    switch_files(machine);
  });
}

void SharedFaults::switch_files(Machine& machine) {
  hidden_.at(&machine) = exchange_volume(machine, hidden_.at(&machine), shared_);
}

void SharedFaults::after(Duration time, std::function<void()> what) {
  ++active_;
  world_.after(time, [this, what = std::move(what)] {
    what();
    --active_;
  });
}

}  // namespace quorate::storesim
