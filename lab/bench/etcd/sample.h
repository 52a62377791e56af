// The results of the comparison with etcd. There is one sample for each benchmark, turn and server.
// The table compares the medians.
#pragma once

#include <string>
#include <vector>

#include "lab/bench/bench.h"
#include "lab/bench/figures.h"

namespace quorate::bench {

struct Sample {
  std::string work;  // the name of the benchmark
  // The result of a benchmark with a single value, such as the memory in MiB. `unit` is empty if
  // the benchmark is a load.
  std::string unit;
  double value = 0;
  // The results of a load.
  double rate = 0;  // operations per second
  double p50_ms = 0;
  double p99_ms = 0;
  double cpu_us_per_op = 0;
  // The latencies of a second load, with etcd's rate in the same turn. Below 0: not measured.
  double held_p50_ms = -1;
  double held_p99_ms = -1;
};

Sample load_sample(std::string work, Latencies& latencies, double elapsed_us, double cpu_us);

// Returns a sample in which each value is the median of this value in all turns.
Sample median_of(const std::vector<Sample>& turns);

Finding compare(const Sample& quorate, const Sample& etcd);
std::string comparison_head();

}  // namespace quorate::bench
