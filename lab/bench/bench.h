// The benchmarks of the runtime. Each function puts load on nodes, and reports its measurements.
// They start three members in separate processes (member.h).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "lab/bench/figures.h"

namespace quorate::bench {

// The settings of all benchmarks.
struct Setting {
  std::string directory;                           // where the members store data
  const std::atomic<bool>* interrupted = nullptr;  // when true, the benchmark returns an error
  // Called before each step of a benchmark, with its name, its number, and the number of all steps.
  std::function<void(const std::string& now, std::size_t done, std::size_t all)> progress;
  bool uses_tls = false;  // affects only the comparison with etcd
};

// Waits for this time. Returns an error if the benchmark is interrupted.
Result<void> pause(const Setting& setting, Duration length);

// ---- node: one group under load, compared with the I/O baseline (io_baseline.h)

// The benchmark combines every payload size with every number of outstanding proposals.
struct NodeWork {
  std::vector<std::uint32_t> payloads = {16, 256, 4096};  // bytes
  std::vector<std::uint32_t> outstanding = {1, 10, 100, 1000, 10'000};
  Duration length = std::chrono::seconds{1};  // the length of each round
  std::uint32_t rounds = 3;                   // the result is the median round
  bool baseline = true;                       // whether to measure the baseline, too
};

struct NodeResult {
  std::uint32_t payload = 0;
  std::uint32_t outstanding = 0;
  Figures node{};
  std::optional<Figures> baseline{};
};
std::string json(const NodeResult& result);

// Runs the benchmark. Calls `each` with every result at once.
Result<void> bench_node(const Setting& setting, const NodeWork& work,
                        const std::function<void(const NodeResult&)>& each);

// One line of results, as JSON and as text.
struct Finding {
  JsonLine json;
  std::string text;
};
using Find = std::function<void(const Finding&)>;

// ---- node --groups: many groups that are idle, then busy, lose a member, and get it back

struct GroupsWork {
  std::vector<std::uint32_t> groups;
  std::uint32_t payload = 256;
  std::uint32_t outstanding = 100;          // of all members together
  std::uint32_t megabytes = 500;            // written with all members, and again while one is away
  Duration busy = std::chrono::seconds{3};  // length of the load
  Duration idle = std::chrono::seconds{60};  // length of the measurement without load
};
Result<void> bench_groups(const Setting& setting, const GroupsWork& work, const Find& find);

}  // namespace quorate::bench
