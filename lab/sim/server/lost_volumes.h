// LostVolumes: empties the disks of members that run with --self-heal. Sometimes the old volume
// comes back for a while, before, during or after the replacement of its member.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "env/sim/faults.h"
#include "lab/sim/server/simulated_server.h"

namespace quorate::storesim {

using Volume = std::shared_ptr<simenv::SimulatedDisk>;

// Restarts the machine with other files, and returns its previous files. The other files hold
// another member, so the function forgets what the previous member has done.
Volume exchange_volume(simenv::Machine& machine, const Volume& next, Shared& shared);

class LostVolumes {
 public:
  LostVolumes(simenv::World& world, Shared& shared) : world_(world), shared_(shared) {}

  // If `only` is set, only the machine with this index loses its volume.
  void add_faults_to(simenv::Faults& faults, std::optional<std::size_t> only);
  // Returns whether all members have caught up, and no old volume will come back.
  [[nodiscard]] bool idle() const { return count_incomplete() == 0; }
  [[nodiscard]] const std::map<std::string, std::size_t>& counts() const { return counts_; }

 private:
  void lose(simenv::Machine& machine, simenv::Faults::Fault& fault);
  void bring_back(simenv::Machine& machine, const Volume& old, Duration length);
  [[nodiscard]] bool is_incomplete(const simenv::Machine& machine) const;
  [[nodiscard]] std::size_t count_incomplete() const;

  simenv::World& world_;
  Shared& shared_;
  std::map<const simenv::Machine*, int> losses_;
  std::set<const simenv::Machine*> with_two_volumes_;
  std::map<std::string, std::size_t> counts_;
};

}  // namespace quorate::storesim
