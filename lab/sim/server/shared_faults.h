// SharedFaults: faults that hit several or all members at once, and then pass, as on shared storage
// or in one data center. None of them destroys data.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "env/sim/faults.h"
#include "lab/sim/server/lost_volumes.h"
#include "lab/sim/server/simulated_server.h"

namespace quorate::storesim {

class SharedFaults {
 public:
  // The faults hit `machines`. All arguments must outlive this object.
  SharedFaults(simenv::World& world, Shared& shared, const std::vector<simenv::Machine*>& machines)
      : world_(world), shared_(shared), machines_(machines) {}

  void add_faults_to(simenv::Faults& faults);
  // Returns whether all of these faults have passed.
  [[nodiscard]] bool idle() const { return active_ == 0; }

  // Makes all reads of the files whose paths contain `path` fail, while writes work.
  void fail_reads(simenv::Machine& machine, const std::string& path, Duration length);
  // Restarts the machine with an empty mount point, and after `length` with its volume.
  // Requires: this is the first call for the machine.
  void unmount(simenv::Machine& machine, Duration length);

  [[nodiscard]] bool lacks_volume(const simenv::Machine& machine) const {
    return without_volume_.contains(&machine);
  }
  // Returns the files that no machine uses: a missing volume, or the content of its mount point.
  [[nodiscard]] const std::map<const simenv::Machine*, Volume>& hidden() const { return hidden_; }
  // Restarts the machine with its hidden files, and hides its present ones.
  void switch_files(simenv::Machine& machine);

 private:
  using Strike = std::function<void(simenv::Machine&, Duration length)>;

  // Calls `strike` for several machines, at nearly the same time and for nearly the same length.
  void spread(simenv::Faults::Fault& fault, const Strike& strike);
  void add_disk_faults_to(simenv::Faults& faults);
  void restart_during(simenv::Machine& machine, Duration length, Random& random);
  void clear_disk_faults_after(Duration length, simenv::Machine& machine);
  void after(Duration time, std::function<void()> what);

  simenv::World& world_;
  Shared& shared_;
  const std::vector<simenv::Machine*>& machines_;
  std::size_t active_ = 0;  // the number of steps that after() has not run yet
  bool had_long_errors_ = false;
  bool had_missing_volumes_ = false;
  std::set<const simenv::Machine*> without_volume_;
  std::map<const simenv::Machine*, Volume> hidden_;
};

}  // namespace quorate::storesim
