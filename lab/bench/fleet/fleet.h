// `quorate-lab bench fleet`: the load of a large Kubernetes cluster
// (docs/internals/benchmarks.md).
//
//     the caller's thread   runs the steps (fleet.cc), which disturb the cluster (disturbances.h)
//     FleetLoad's thread    writes and watches, and checks every response (resource.h)
//     Monitor's threads     probe the members, and measure their memory and disk space
//     slow_disk.h's threads evict files from the page cache, and delay syncs
//
// The Recorder collects the measurements of all threads, and report.h presents them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "lab/bench/bench.h"

namespace quorate::bench {

struct FleetOptions {
  std::vector<std::string> servers = {"etcd", "quorate"};  // these names, or paths
  std::uint32_t members = 3;
  std::uint32_t clients = 3;
  std::uint32_t nodes = 10'000;
  std::uint32_t pods = 50'000;
  std::uint32_t pod_bytes = 4000;
  std::uint32_t large_mib = 64;  // of each size of large objects
  std::uint32_t read_delay_us = 0;
  std::uint32_t sync_delay_us = 0;
  std::string steps = "steady,compact,count,pages,list,kill-leader";
  std::vector<std::string> flags;  // for all servers
  std::string output;              // the path of the result files without their endings, or empty
};

// Returns one line of help for each step.
std::string describe_fleet_steps();

// Measures one server after the other, and calls `find` with each result at once. Results that
// appear only in JSON have no text. Returns an error if a write or an event was lost.
Result<void> bench_fleet(const Setting& setting, const FleetOptions& options, const Find& find);

}  // namespace quorate::bench
