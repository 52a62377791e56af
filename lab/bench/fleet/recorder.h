// Recorder collects the measurements of a run, by step and by time. Its memory does not grow with
// the length of the run. All of its functions are thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/time.h"
#include "env/mutex.h"

namespace quorate::bench {

inline double in_seconds(Duration time) { return std::chrono::duration<double>{time}.count(); }

// Estimates percentiles in constant memory. An estimate is at most 2 % too high.
class Percentiles {
 public:
  void add(Duration latency);
  void merge(const Percentiles& other);
  [[nodiscard]] std::uint64_t count() const { return count_; }
  // Returns the time within which this share of the operations ended, or NaN if there were none.
  [[nodiscard]] double milliseconds(double share) const;

 private:
  static constexpr double kGrowth = 1.02;
  std::array<std::uint32_t, 1000> counts_{};  // bucket i ends at kGrowth^i microseconds
  std::uint64_t count_ = 0;
};

enum class WriteOutcome : std::uint8_t { kAcknowledged, kRefused, kTimedOut };

// The writes that were planned during a step, and the probes that began during it.
struct StepCounts {
  Percentiles latencies;          // of all writes that were not refused
  std::uint64_t pending = 0;      // writes and probes that have not ended
  std::uint64_t writes = 0;       // acknowledged writes
  std::uint64_t value_bytes = 0;  // of these writes
  std::uint64_t refused = 0;
  std::uint64_t timed_out = 0;
  std::uint64_t retries = 0;
  std::string last_retry_reason;
  std::uint64_t probes = 0;  // each is a request of /health and the renewal of a lease
  std::uint64_t failed_health = 0;
  std::uint64_t failed_renewals = 0;
  Duration slowest_probe{0};
};

// The reads of the step `reads`.
struct ReadCounts {
  Percentiles latencies;
  std::uint64_t value_bytes = 0;
};

struct Timeline {
  static constexpr std::size_t kMaxIntervals = 512;
  struct Interval {
    Percentiles latencies;     // of the writes that were planned in the interval
    std::uint64_t writes = 0;  // that were acknowledged in the interval
    double memory_bytes = 0;   // 0: not measured
    double disk_bytes = 0;
  };

  // Returns the interval of this time since the start. Doubles the width if necessary.
  Interval& at(Duration time);

  Duration width = std::chrono::milliseconds{250};
  std::vector<Interval> intervals;
};

class Recorder {
 public:
  // Identifies a step, or the time between two steps, by its start.
  using Step = Instant;

  explicit Recorder(Instant start) : start_(start), steps_{{start, StepCounts{}}} {}

  // Ends the current step, and begins the next one.
  Step begin_step(Instant now);
  // Notes a write or a probe, and returns the step to which it belongs.
  Step on_planned(Instant planned);
  void on_write_ended(Step step, Instant planned, Instant now, WriteOutcome outcome,
                      std::size_t value_bytes = 0);
  void on_retry(Step step, const std::string& reason);
  void on_probe_ended(Step step, Duration latency, bool healthy, bool renewed);
  void on_usage(Instant now, double memory_bytes, double disk_bytes);

  [[nodiscard]] Instant start() const { return start_; }
  [[nodiscard]] StepCounts counts(Step step) const;
  [[nodiscard]] Timeline timeline() const;

 private:
  const Instant start_;
  mutable Mutex mutex_;
  std::map<Step, StepCounts> steps_ QUORATE_GUARDED_BY(mutex_);
  Timeline timeline_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::bench
