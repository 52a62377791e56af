// Statistics of a measurement (rate, latency, CPU time), and their output as text and JSON.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"

namespace quorate::bench {

// The latencies of many operations.
class Latencies {
 public:
  void add(double micros) { all_.push_back(static_cast<float>(micros)); }
  [[nodiscard]] std::size_t count() const { return all_.size(); }
  // Returns a percentile in thousandths: 99 % of the operations take at most permille(990). Returns
  // 0 if there were no operations.
  double permille(std::uint32_t of_a_thousand);

 private:
  std::vector<float> all_;
};

struct Figures {
  double rate = 0;  // operations per second
  double p50_us = 0;
  double p99_us = 0;
  double p999_us = 0;
  double cpu_us_per_op = 0;  // CPU time of all processes
  double ops_per_fsync = 0;
};
Figures figures_of(Latencies& latencies, double elapsed_us, double cpu_us, std::uint64_t syncs);
// Returns the round with the median rate, or the slower one of two middle rounds.
Figures median(std::vector<Figures> rounds);

// The measurements of one member, from its answer to the request `load` (member.h).
struct LoadAnswer {
  double operations = 0;
  double elapsed_us = 0;
  double cpu_us = 0;  // CPU time of the member's process
  double syncs = 0;
  double p50_us = 0;
  double p99_us = 0;
  double p999_us = 0;
};
Result<LoadAnswer> parse_load_answer(const std::string& text);
// Combines the measurements of members that worked at the same time. Adds the rates. Percentiles
// cannot be added, so each latency is that of the slowest member. Each member syncs the entries of
// all groups, so the number of syncs is an average. `cpu_us` is the CPU time of all processes.
Figures together(const std::vector<LoadAnswer>& members, double cpu_us);

// Builds a JSON object on one line, with the fields in the order of the calls of add().
class JsonLine {
 public:
  JsonLine& add(const std::string& name, const std::string& value);
  JsonLine& add(const std::string& name, const char* value) {
    return add(name, std::string{value});
  }
  JsonLine& add(const std::string& name, std::uint64_t value);
  // Adds a number with at least four significant digits, or null if it is not finite.
  JsonLine& add(const std::string& name, double value);
  // Adds all fields of Figures. Their names begin with the prefix.
  JsonLine& add(const Figures& figures, const std::string& prefix = "");
  [[nodiscard]] std::string text() const { return "{" + fields_ + "}"; }

 private:
  JsonLine& raw(const std::string& name, const std::string& value);
  std::string fields_;
};

// Returns a number with three significant digits, such as 1.23 M, 45.6 k, 789 and 0.42.
std::string short_number(double value);

// The CPU time and memory that this process uses.
struct Usage {
  double cpu_us = 0;  // CPU time of all threads since the start, in user mode and in the kernel
  std::uint64_t resident_bytes = 0;
  std::uint64_t peak_resident_bytes = 0;
};

Usage usage_now();

}  // namespace quorate::bench
