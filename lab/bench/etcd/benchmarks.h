// The benchmarks that compare Quorate with etcd (compare.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "lab/bench/bench.h"
#include "lab/bench/etcd/sample.h"
#include "lab/bench/fleet/server_cluster.h"
#include "quorate/time.h"

namespace quorate::bench {

// ---- Benchmarks that put load on a running cluster. Its store has its keys already.

// The cluster and the settings of a benchmark.
struct BenchmarkContext {
  const Setting& setting;
  ServerCluster& cluster;
  std::size_t leader = 0;
  std::uint32_t keys = 0;  // the number of keys in the store
  Duration length;         // the length of the load
  double etcd_rate = 0;    // etcd's rate in the same turn; 0 if it is not known
};

std::vector<std::string> steady_works();
Result<Sample> run_steady_work(const BenchmarkContext& context, const std::string& work);

// ---- Benchmarks that kill and restart servers

// Measures how long no put succeeds after the leader was lost. Repeats this `kills` times with kill
// -9, and `kills` times with SIGSTOP, which leaves connections open, like a network that drops all
// packets. Returns one sample for each of the two signals.
Result<std::vector<Sample>> run_kills(const Setting& setting, ServerKind kind, std::uint32_t kills);

// Measures a store with many keys: the time to write them, the memory and disk space of a member,
// and how long a killed member needs until it answers a linearizable read again.
Result<std::vector<Sample>> run_many_keys(const Setting& setting, ServerKind kind,
                                          std::uint32_t keys);

}  // namespace quorate::bench
