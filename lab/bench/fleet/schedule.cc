#include "lab/bench/fleet/schedule.h"

#include <algorithm>
#include <array>
#include <sstream>

#include <fmt/format.h>

#include "base/text.h"
#include "lab/bench/fleet/fleet.h"

namespace quorate::bench {
namespace {

struct StepSyntax {
  std::string_view name;
  StepKind kind;
  std::string_view help;
  std::uint32_t default_number = 0;  // 0: the step takes no number
  std::string_view needs{};          // a step that must come earlier
};

constexpr auto kSteps = std::to_array<StepSyntax>({
    {"steady", StepKind::kSteady, "only the load; later steps are compared with it"},
    {"saturate", StepKind::kSaturate, "the highest rate with N writes at a time", 1000},
    {"overload", StepKind::kOverload, "N times the rate of `saturate`", 2, "saturate"},
    {"reads", StepKind::kReads, "linearizable reads of single pods, N at a time", 100},
    {"compact", StepKind::kCompact, "compact the history, and wait until it is removed"},
    {"count", StepKind::kCount, "count all pods"},
    {"pages", StepKind::kPages, "list all pods in pages of N", 10'000},
    {"list", StepKind::kList, "list all pods in one response"},
    {"stream", StepKind::kStream, "list all pods with RangeStream"},
    {"old-watch", StepKind::kOldWatch, "watch the Lease objects from the last compaction"},
    {"hash", StepKind::kHash, "compare the hashes of all members"},
    {"backup", StepKind::kBackup, "download a snapshot"},
    {"join", StepKind::kJoin, "add a learner, and wait until it has caught up"},
    {"restart", StepKind::kRestart, "kill -9 a follower, and wait until it serves again"},
    {"kill-leader", StepKind::kKillLeader, "kill -9 the leader, and wait for the next one"},
    {"stop-leader", StepKind::kStopLeader, "stop the leader with SIGTERM, and start it again"},
    {"connections", StepKind::kConnections, "open N connections, and keep them", 10'000},
    {"watches", StepKind::kWatches, "watch N single pods, and keep the watches", 100'000},
    {"leases", StepKind::kLeases, "grant N leases with one key each", 1'000'000},
    {"expiry", StepKind::kExpiry, "let these leases expire together", 0, "leases"},
});

// Returns false if `name` is not a setting.
bool apply_setting(std::string_view name, std::uint32_t number, FleetStep& step) {
  if (name == "rate") {
    step.rate = number;
  } else if (name == "seconds") {
    step.length = std::chrono::seconds{number};
  } else if (name == "compact-every") {
    step.compact_every = std::chrono::seconds{number};
  } else if (name == "cold") {
    step.evictions_per_second = number;
  } else if (name == "64kb") {
    step.large.of_64_kib = number;
  } else if (name == "1mb") {
    step.large.of_1_mib = number;
  } else {
    return false;
  }
  return true;
}

}  // namespace

std::uint32_t LargeShares::percent(ResourceKind kind) const {
  switch (kind) {
    case k64KibObjects:
      return of_64_kib;
    case k1MibObjects:
      return of_1_mib;
    default:
      return 100 - of_64_kib - of_1_mib;
  }
}

ResourceKind LargeShares::choose(std::uint64_t request, ResourceKind small) const {
  // Any 100 consecutive requests have all positions. The factor spreads the large requests evenly.
  const std::uint64_t position = request * 61 % 100;
  if (position < of_64_kib) {
    return k64KibObjects;
  }
  return position < of_64_kib + of_1_mib ? k1MibObjects : small;
}

std::string describe_fleet_steps() {
  std::string text;
  for (const StepSyntax& step : kSteps) {
    if (step.default_number == 0) {
      text += fmt::format("  {:17}{}\n", step.name, step.help);
    } else {
      text += fmt::format("  {:17}{}; default: {}\n", fmt::format("{}[=N]", step.name), step.help,
                          step.default_number);
    }
  }
  return text +
         "Settings for the steps after them:\n"
         "  rate=N           writes per second; default: 11 for 100 nodes\n"
         "  seconds=N        length of steady, saturate, overload, reads, connections and "
         "watches; default: 10\n"
         "  compact-every=N  seconds between compactions in steady, saturate and overload; "
         "default: never\n"
         "  cold=N           evict the store from the page cache N times per second; not for etcd; "
         "default: 0\n"
         "  64kb=N, 1mb=N    percentage of the writes and of `reads` with values of this size; "
         "default: 0\n";
}

Result<std::vector<FleetStep>> parse_steps(const std::string& text, std::uint32_t rate) {
  std::vector<FleetStep> steps;
  FleetStep step;
  step.rate = rate;
  for (std::istringstream words{text}; std::getline(words, step.name, ',');) {
    const std::size_t equals = step.name.find('=');
    const std::string name = step.name.substr(0, equals);
    const bool has_number = equals != std::string::npos;
    const auto number =
        parse_integer<std::uint32_t>(has_number ? step.name.substr(equals + 1) : "");
    if (number && apply_setting(name, *number, step)) {
      continue;
    }
    const auto* syntax = std::ranges::find(kSteps, name, &StepSyntax::name);
    if (syntax == kSteps.end() ||
        (has_number && (number.value_or(0) == 0 || syntax->default_number == 0))) {
      return invalid(fmt::format("--steps: `{}` is not a step; --help lists the steps", step.name));
    }
    const auto is_needed = [&](const FleetStep& earlier) {
      return earlier.name.starts_with(syntax->needs);
    };
    if (!syntax->needs.empty() && std::ranges::none_of(steps, is_needed)) {
      return invalid(fmt::format("--steps: put `{}` before `{}`", syntax->needs, name));
    }
    if (std::uint64_t{step.large.of_64_kib} + step.large.of_1_mib > 100) {
      return invalid(
          fmt::format("--steps: 64kb={} and 1mb={} exceed 100 percent; lower one before `{}`",
                      step.large.of_64_kib, step.large.of_1_mib, name));
    }
    step.kind = syntax->kind;
    step.number = number.value_or(syntax->default_number);
    steps.push_back(step);
  }
  return steps;
}

}  // namespace quorate::bench
