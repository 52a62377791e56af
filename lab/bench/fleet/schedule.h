// The steps of a run, and their notation in --steps.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "quorate/time.h"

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

struct FleetStep {
  std::string name;  // as the user has written it
  StepKind kind = StepKind::kSteady;
  std::uint32_t number = 0;  // the number after `=`, or its default
  // The settings that precede the step.
  std::uint32_t rate = 0;
  Duration length = std::chrono::seconds{10};
  Duration compact_every{0};
};

// Parses a text such as `steady,rate=500,pages=100`. The steps before the first `rate=` have
// `rate`.
Result<std::vector<FleetStep>> parse_steps(const std::string& text, std::uint32_t rate);

}  // namespace quorate::bench
