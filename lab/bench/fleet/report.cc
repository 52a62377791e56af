#include "lab/bench/fleet/report.h"

#include <fmt/format.h>

namespace quorate::bench {
namespace {

constexpr std::string_view kRow =
    "{:17} {:>7} {:>8} {:>7} {:>7} {:>7} {:>8} {:>6} {:>8} {:>7} {:>8} {:>9}";

// Returns a line for each unusual event of a step.
std::string remarks(const StepResult& step) {
  const StepCounts& counts = step.counts;
  std::string text;
  if (!step.error.empty()) {
    text += "\n    FAILED: " + step.error;
  }
  if (counts.refused + counts.timed_out > 0 || step.step.kind == StepKind::kOverload) {
    text += fmt::format("\n    writes: {} acknowledged, {} refused, {} timed out", counts.writes,
                        counts.refused, counts.timed_out);
  }
  if (counts.retries > 0) {
    text += fmt::format("\n    retries: {}, the last after {}", counts.retries,
                        counts.last_retry_reason);
  }
  if (counts.failed_health + counts.failed_renewals > 0 || step.step.kind == StepKind::kOverload) {
    text += fmt::format("\n    failed health probes: {1} of {0}; failed lease renewals: {2} of {0}",
                        counts.probes, counts.failed_health, counts.failed_renewals);
  }
  if (step.compactions > 0) {
    text += fmt::format("\n    compactions: {}", step.compactions);
  }
  if (const LargeShares& large = step.step.large; large.percent(kPods) < 100) {
    text +=
        fmt::format("\n    values: {} % of 64 KiB, {} % of 1 MiB", large.of_64_kib, large.of_1_mib);
  }
  if (step.step.evictions_per_second + step.delayed_reads + step.delayed_syncs > 0) {
    text += fmt::format("\n    disk: {} evictions of files, {} delayed reads, {} delayed syncs",
                        step.evictions, step.delayed_reads, step.delayed_syncs);
  }
  return text;
}

// Returns whether `other` is an undisturbed step with the load of `step`. In a steady step, cold
// files count as the disturbance.
bool is_baseline(const FleetStep& other, const FleetStep& step) {
  const std::uint32_t evictions = step.kind == StepKind::kSteady ? 0 : step.evictions_per_second;
  return other.kind == StepKind::kSteady && other.rate == step.rate && other.large == step.large &&
         other.compact_every == Duration{0} && other.evictions_per_second == evictions;
}

}  // namespace

std::string cell(double value) {
  if (!std::isfinite(value)) {
    return "-";
  }
  return value >= 100 || value == 0 ? fmt::format("{:.0f}", value) : short_number(value);
}

JsonLine fleet_json(const ServerResult& result, const char* kind) {
  return JsonLine{}.add("server", result.server).add("kind", kind);
}

std::string step_table_head() {
  return fmt::format(kRow, "step", "took s", "writes/s", "p50 ms", "p99 ms", "max ms", "x steady",
                     "CPU s", "us/write", "RSS MiB", "disk MiB", "elections");
}

Finding describe_last_step(const ServerResult& result) {
  const StepResult& last = result.steps.back();
  const StepCounts& counts = last.counts;
  const double p50 = counts.latencies.milliseconds(0.5);
  const double p99 = counts.latencies.milliseconds(0.99);
  const double max = counts.latencies.milliseconds(1);
  double p99_ratio = NAN;
  for (const StepResult& other : result.steps) {
    if (is_baseline(other.step, last.step)) {
      p99_ratio = p99 / other.counts.latencies.milliseconds(0.99);
    }
  }
  JsonLine json = fleet_json(result, "step");
  json.add("step", last.step.name)
      .add("error", last.error)
      .add("start_s", last.start_s)
      .add("seconds", last.seconds)
      .add("took_s", last.took_s)
      .add("rate", last.writes / last.seconds)
      .add("event_rate", last.events / last.seconds)
      .add("p50_ms", p50)
      .add("p99_ms", p99)
      .add("max_ms", max)
      .add("p99_over_steady", p99_ratio)
      .add("cpu_s", last.cpu_us / 1e6)
      .add("cpu_us_per_write", last.cpu_us / last.writes)
      .add("value_bytes_per_write",
           static_cast<double>(counts.value_bytes) / static_cast<double>(counts.writes))
      .add("client_cpu_us_per_write", last.client_cpu_us / last.writes)
      .add("peak_resident_mib", in_mib(last.peak_memory_bytes))
      .add("anonymous_mib", in_mib(last.anonymous_bytes))
      .add("disk_mib", in_mib(last.disk_bytes))
      .add("elections", last.elections)
      .add("compactions", last.compactions)
      .add("evictions", last.evictions)
      .add("delayed_reads", last.delayed_reads)
      .add("delayed_syncs", last.delayed_syncs)
      .add("writes", counts.writes)
      .add("refused", counts.refused)
      .add("timed_out", counts.timed_out)
      .add("retries", counts.retries)
      .add("probes", counts.probes)
      .add("failed_health_probes", counts.failed_health)
      .add("failed_renewals", counts.failed_renewals)
      .add("slowest_probe_ms", in_seconds(counts.slowest_probe) * 1000);
  std::string row =
      fmt::format(kRow, last.step.name, cell(last.took_s), cell(last.writes / last.seconds),
                  cell(p50), cell(p99), cell(max), cell(p99_ratio), cell(last.cpu_us / 1e6),
                  cell(last.cpu_us / last.writes), cell(in_mib(last.peak_memory_bytes)),
                  cell(in_mib(last.disk_bytes)), last.elections);
  if (const auto reads = static_cast<double>(last.reads.latencies.count()); reads > 0) {
    json.add("read_rate", reads / last.took_s)
        .add("read_p50_ms", last.reads.latencies.milliseconds(0.5))
        .add("read_p99_ms", last.reads.latencies.milliseconds(0.99))
        .add("value_bytes_per_read", static_cast<double>(last.reads.value_bytes) / reads)
        .add("cpu_us_per_read", last.cpu_us / reads);
    row += fmt::format("\n    reads: {} per second, p50 {} ms, p99 {} ms, {} us/read",
                       cell(reads / last.took_s), cell(last.reads.latencies.milliseconds(0.5)),
                       cell(last.reads.latencies.milliseconds(0.99)), cell(last.cpu_us / reads));
  }
  return {json, row + remarks(last)};
}

void describe_timeline(const ServerResult& result, const Find& find) {
  const double width = in_seconds(result.timeline.width);
  Duration start{0};
  for (const Timeline::Interval& interval : result.timeline.intervals) {
    JsonLine json = fleet_json(result, "interval");
    json.add("start_ms", in_seconds(start) * 1000)
        .add("rate", static_cast<double>(interval.writes) / width)
        .add("p50_ms", interval.latencies.milliseconds(0.5))
        .add("p99_ms", interval.latencies.milliseconds(0.99));
    if (interval.memory_bytes > 0) {
      json.add("anonymous_mib", in_mib(interval.memory_bytes))
          .add("disk_mib", in_mib(interval.disk_bytes));
    }
    find({json, ""});
    start += result.timeline.width;
  }
}

}  // namespace quorate::bench
