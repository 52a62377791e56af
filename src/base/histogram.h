// Histogram counts durations in buckets. The upper bound of each bucket is twice that of the
// previous one. PrometheusWriter writes a histogram in the format of Prometheus.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/time.h"

namespace quorate {

class Histogram {
 public:
  Histogram(Duration first, std::size_t bounds) : counts_(bounds) {
    for (std::size_t i = 0; i < bounds; ++i, first *= 2) {
      bounds_.push_back(first);
    }
  }

  void add(Duration time) {
    const auto bound = std::ranges::lower_bound(bounds_, time);
    if (bound != bounds_.end()) {
      ++counts_[static_cast<std::size_t>(bound - bounds_.begin())];
    }
    ++count_;
    sum_ += time;
  }

  [[nodiscard]] const std::vector<Duration>& bounds() const { return bounds_; }
  // Returns how many durations are at most bounds()[place] and greater than the previous bound.
  [[nodiscard]] std::uint64_t between(std::size_t place) const { return counts_[place]; }
  [[nodiscard]] std::uint64_t count() const { return count_; }
  [[nodiscard]] Duration sum() const { return sum_; }

 private:
  std::vector<Duration> bounds_;
  std::vector<std::uint64_t> counts_;
  std::uint64_t count_ = 0;
  Duration sum_{0};
};

}  // namespace quorate
