#include "lab/bench/fleet/recorder.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/assert.h"

namespace quorate::bench {

void Percentiles::add(Duration latency) {
  const double bucket =
      std::ceil(std::log(std::max(1.0, static_cast<double>(latency.count()))) / std::log(kGrowth));
  ++counts_[std::min(static_cast<std::size_t>(bucket), counts_.size() - 1)];
  ++count_;
}

void Percentiles::merge(const Percentiles& other) {
  for (std::size_t i = 0; i < counts_.size(); ++i) {
    counts_[i] += other.counts_[i];
  }
  count_ += other.count_;
}

double Percentiles::milliseconds(double share) const {
  double seen = 0;
  for (std::size_t i = 0; i < counts_.size(); ++i) {
    seen += counts_[i];
    if (seen > 0 && seen >= share * static_cast<double>(count_)) {
      return std::pow(kGrowth, i) / 1000;
    }
  }
  return NAN;
}

Timeline::Interval& Timeline::at(Duration time) {
  while (std::cmp_greater_equal(time / width, kMaxIntervals)) {
    std::vector<Interval> wider((intervals.size() + 1) / 2);
    for (std::size_t i = 0; i < intervals.size(); ++i) {
      Interval& both = wider[i / 2];
      both.latencies.merge(intervals[i].latencies);
      both.writes += intervals[i].writes;
      both.memory_bytes = std::max(both.memory_bytes, intervals[i].memory_bytes);
      both.disk_bytes = std::max(both.disk_bytes, intervals[i].disk_bytes);
    }
    intervals = std::move(wider);
    width *= 2;
  }
  const auto index = static_cast<std::size_t>(time / width);
  intervals.resize(std::max(intervals.size(), index + 1));
  return intervals[index];
}

Recorder::Step Recorder::begin_step(Instant now) {
  const MutexLock lock{mutex_};
  steps_.try_emplace(now);
  return now;
}

Recorder::Step Recorder::on_planned(Instant planned) {
  QUORATE_ASSERT(planned >= start_);
  const MutexLock lock{mutex_};
  auto& [step, counts] = *std::prev(steps_.upper_bound(planned));
  ++counts.pending;
  return step;
}

void Recorder::on_write_ended(Step step, Instant planned, Instant now, WriteOutcome outcome,
                              std::size_t value_bytes) {
  const MutexLock lock{mutex_};
  StepCounts& counts = steps_.at(step);
  --counts.pending;
  switch (outcome) {
    case WriteOutcome::kRefused:
      ++counts.refused;
      return;
    case WriteOutcome::kTimedOut:
      ++counts.timed_out;
      break;
    case WriteOutcome::kAcknowledged:
      ++counts.writes;
      counts.value_bytes += value_bytes;
      ++timeline_.at(now - start_).writes;
      break;
  }
  counts.latencies.add(now - planned);
  timeline_.at(planned - start_).latencies.add(now - planned);
}

void Recorder::on_retry(Step step, const std::string& reason) {
  const MutexLock lock{mutex_};
  ++steps_.at(step).retries;
  steps_.at(step).last_retry_reason = reason;
}

void Recorder::on_probe_ended(Step step, Duration latency, bool healthy, bool renewed) {
  const MutexLock lock{mutex_};
  StepCounts& counts = steps_.at(step);
  --counts.pending;
  ++counts.probes;
  counts.failed_health += healthy ? 0 : 1;
  counts.failed_renewals += renewed ? 0 : 1;
  counts.slowest_probe = std::max(counts.slowest_probe, latency);
}

void Recorder::on_usage(Instant now, double memory_bytes, double disk_bytes) {
  const MutexLock lock{mutex_};
  Timeline::Interval& interval = timeline_.at(now - start_);
  interval.memory_bytes = std::max(interval.memory_bytes, memory_bytes);
  interval.disk_bytes = std::max(interval.disk_bytes, disk_bytes);
}

StepCounts Recorder::counts(Step step) const {
  const MutexLock lock{mutex_};
  return steps_.at(step);
}

Timeline Recorder::timeline() const {
  const MutexLock lock{mutex_};
  return timeline_;
}

}  // namespace quorate::bench
