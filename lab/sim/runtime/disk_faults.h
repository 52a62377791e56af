// DiskFaults: makes the disks of a simulated cluster fail, fill up or slow down, and damages data
// without an error.
//
// It damages data only on one node. So the other nodes have a complete copy, and all nodes must
// recover without a loss. The other faults can affect any node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "env/sim/faults.h"

namespace quorate::simenv {

class DiskFaults {
 public:
  // `damaged` is the index of the only machine whose data is damaged.
  DiskFaults(World& world, std::size_t damaged) : world_(world), damaged_(damaged) {}

  // The next four functions add kinds of faults to `faults`, which injects them at random times.

  // Adds failed reads and writes, full disks and slow disks.
  void add_failures_to(Faults& faults);
  // Adds flipped bits in the log, which the node must always repair.
  void add_log_corruption_to(Faults& faults, std::uint32_t segment_bytes);
  // Adds the corruption of one of the last entries, after `make_leader` has requested that the
  // damaged node leads.
  void add_recent_corruption_to(Faults& faults, const std::function<void()>& make_leader);
  // Adds misdirected writes and corrupt snapshots, after which the node may refuse to start.
  void add_lost_data_to(Faults& faults);

  // Flips a bit in each segment. Spares the newest segment, unless `newest` is set. Returns the
  // number of flipped bits.
  static std::size_t flip_bits(SimulatedDisk& disk, Random& random, std::uint32_t segment_bytes,
                               bool newest);
  // Returns false while the last write on the machine's disk is a misdirected one. After a crash,
  // this write would look like a torn one (docs/library/guarantees.md).
  [[nodiscard]] bool may_crash(const Machine& machine) const;
  // Flips a bit in the last 4 KiB of the damaged machine's log. These entries may not be committed
  // yet, or only the damaged machine may have them. Changes nothing if it finds no place where the
  // damage differs from a torn write. Requires: the machine is down.
  void corrupt_recent_entry(Random& random);
  // Ends all disk faults, and restarts the nodes that they have stopped.
  void heal();
  // Damages pages of every file on every node, except the newest segment of each log. The nodes
  // cannot repair all of this.
  void damage_all(Random& random);

 private:
  Machine& damaged() { return *world_.machines()[damaged_]; }
  void fail_a_write(Faults::Fault& fault);
  void fill_up(Faults::Fault& fault);
  void slow_down(Faults::Fault& fault);
  void misdirect(Faults::Fault& fault);
  void watch_misdirected(std::uint64_t as_of);
  void corrupt_a_snapshot(Faults::Fault& fault);
  void restart_after(const Faults::Fault& fault, Machine& machine);
  void restart(Machine& machine, bool power_cut);

  World& world_;
  std::size_t damaged_;
  Instant unsafe_until_;
  std::vector<Machine*> stopped_;  // a fault has stopped them, and they must be restarted
};

}  // namespace quorate::simenv
