// The results of a run as text, as JSON, and as charts.
#pragma once

#include <cmath>
#include <string>
#include <vector>

#include "lab/bench/bench.h"
#include "lab/bench/fleet/recorder.h"
#include "lab/bench/fleet/schedule.h"

namespace quorate::bench {

inline double in_mib(double bytes) { return bytes / (1 << 20); }

struct StepResult {
  FleetStep step;
  double start_s = 0;  // since the start of the load
  double seconds = 0;  // the measured time
  double took_s = 0;   // the part of it that the disturbance needed
  StepCounts counts;
  ReadCounts reads;
  // These figures belong to the measured time, whenever their writes were planned.
  double writes = 0;
  double events = 0;
  double cpu_us = 0;  // of all members
  double client_cpu_us = 0;
  double peak_memory_bytes = 0;  // of the largest member
  double anonymous_bytes = 0;    // of the largest member, at the end
  double disk_bytes = 0;
  std::uint64_t elections = 0;
  std::uint64_t compactions = 0;
  std::uint64_t evictions = 0;  // of files from the page cache
  std::uint64_t delayed_reads = 0;
  std::uint64_t delayed_syncs = 0;
  std::string error;  // why the disturbance failed
};

struct ServerResult {
  std::string server;
  std::vector<StepResult> steps;
  Timeline timeline;
};

// Formats a figure for a cell of the table or of the summary.
std::string cell(double value);
// Returns the start of a JSON line of this kind.
JsonLine fleet_json(const ServerResult& result, const char* kind);
std::string step_table_head();
// Describes the last step, and compares it with the last undisturbed step at the same rate.
Finding describe_last_step(const ServerResult& result);
void describe_timeline(const ServerResult& result, const Find& find);

// Returns an SVG image of latency, rate, memory and disk space over time.
std::string draw_chart(const std::string& title, const std::vector<ServerResult>& results);
// Returns an SVG image with bars that compare the servers in each step.
std::string draw_summary(const std::string& title, const std::vector<ServerResult>& results);

}  // namespace quorate::bench
