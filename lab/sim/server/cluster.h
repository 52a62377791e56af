// Simulates a cluster of servers. Clients record their results while faults disturb the members,
// and then all results are checked. A run depends only on its seed.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "env/sim/delays.h"
#include "env/sim/faults.h"
#include "raft/trace.h"
#include "raft/using_raft.h"

namespace quorate::storesim {

struct StoreSetup {
  std::uint64_t seed = 1;
  std::size_t members = 3;
  Duration length = std::chrono::seconds{15};  // the time with clients and faults
  // The average time between two requests of a client that reads and writes keys.
  Duration pause = std::chrono::milliseconds{60};
  // The number of users besides root. 0 disables authentication.
  std::size_t users = 0;
  bool replaces_members = false;
  // The members run with --self-heal, and lose their disks. Requires: !replaces_members.
  bool self_heals = false;
  bool faults = true;
  // Some faults outlast the time limit of LivenessCheck.
  bool long_faults = false;
  // One member has this sickness while the faults happen.
  simenv::Sickness sickness = simenv::Sickness::kNone;
  // Disks fail, fill up and are slow, and bits in the log of one member are flipped.
  bool disk_faults = false;
  bool uses_tls = false;  // between the members
  simenv::Delays delays = {};
  std::uint64_t snapshot_after_bytes = 20'000;
  // If set, only the faults with these numbers happen.
  std::optional<std::vector<std::uint64_t>> only_faults = {};
  // Receives a line for each fault and for each step of each core. May be empty.
  std::function<void(const std::string&)> trace = {};
  TraceFormat trace_format = TraceFormat::kText;
};

simenv::RunReport run_store(const StoreSetup& setup);

}  // namespace quorate::storesim
