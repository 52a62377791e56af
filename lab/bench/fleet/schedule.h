// The steps of a run, and their notation in --steps.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"

namespace quorate::bench {

enum class StepKind : std::uint8_t {
  kSteady,
  kSaturate,
  kOverload,
  kReads,
  kCompact,
  kCount,
  kPages,
  kList,
  kStream,
  kOldWatch,
  kHash,
  kBackup,
  kJoin,
  kRestart,
  kKillLeader,
  kStopLeader,
  kConnections,
  kWatches,
  kLeases,
  kExpiry,
};

// The kinds of objects. These are the indexes of Resources.
enum ResourceKind : std::uint8_t {
  kLeaseObjects,
  kPods,
  k64KibObjects,
  k1MibObjects,
  kResourceKinds
};

// The percentages of the writes and of the single reads that go to large objects.
struct LargeShares {
  std::uint32_t of_64_kib = 0;
  std::uint32_t of_1_mib = 0;

  bool operator==(const LargeShares&) const = default;
  // Returns the percentage of a kind of large objects, or that of all small objects together.
  [[nodiscard]] std::uint32_t percent(ResourceKind kind) const;
  // Returns the kind of the request with this number. It is `small` unless the request is large.
  [[nodiscard]] ResourceKind choose(std::uint64_t request, ResourceKind small) const;
};

struct FleetStep {
  std::string name;  // as the user has written it
  StepKind kind = StepKind::kSteady;
  std::uint32_t number = 0;  // the number after `=`, or its default
  // The settings that precede the step.
  std::uint32_t rate = 0;
  Duration length = std::chrono::seconds{10};
  Duration compact_every{0};
  std::uint32_t evictions_per_second = 0;
  LargeShares large;
};

// Parses a text such as `steady,rate=500,pages=100`. The steps before the first `rate=` have
// `rate`.
Result<std::vector<FleetStep>> parse_steps(const std::string& text, std::uint32_t rate);

}  // namespace quorate::bench
