#include "server/cluster/transfer_rate.h"

#include <algorithm>

namespace quorate::server {
namespace {

constexpr std::uint64_t kTicksPerSecond = Duration::period::den;

}  // namespace

void TransferRate::on_leader_entries(std::span<const raft::Entry> entries, Instant now) {
  if (entries.empty()) {
    return;
  }
  if (!measured_) {
    measured_ = MeasuredEntry{entries.front().index, now};
  }
  for (const raft::Entry& entry : entries) {
    measured_->log_growth += entry.cost();
  }
}

void TransferRate::on_applied(Index applied, Instant now) {
  if (measured_ && measured_->index <= applied) {
    set_rate(now - measured_->appended, measured_->log_growth, now);
    measured_.reset();
  }
}

void TransferRate::set_rate(Duration latency, std::uint64_t log_growth, Instant now) {
  const std::uint64_t bytes = std::max(kBytesPerWrite, kLeadOverLog * log_growth);
  const auto ticks = static_cast<std::uint64_t>(std::max(latency, Duration{1}).count());
  bytes_per_second_.store(std::max(kMinRate, bytes * kTicksPerSecond / ticks),
                          std::memory_order_relaxed);
  valid_until_.store(now + kValidity, std::memory_order_relaxed);
}

Duration TransferRate::pause_after(std::uint64_t bytes, Instant now) const {
  if (now >= valid_until_.load(std::memory_order_relaxed)) {
    return Duration{0};
  }
  return Duration{bytes * kTicksPerSecond / bytes_per_second_.load(std::memory_order_relaxed)};
}

}  // namespace quorate::server
