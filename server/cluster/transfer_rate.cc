#include "server/cluster/transfer_rate.h"

#include <algorithm>
#include <vector>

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
    set_rate(now - measured_->appended, distance_, measured_->log_growth, now);
    measured_.reset();
  }
}

void TransferRate::on_round_trip(NodeId peer, Duration time) {
  Duration& shortest = round_trips_.try_emplace(peer, time).first->second;
  shortest = std::min(shortest, time);
  std::vector<Duration> all;
  for (const auto& [each, round_trip] : round_trips_) {
    all.push_back(round_trip);
  }
  std::ranges::sort(all);
  distance_ = all[(all.size() - 1) / 2];
}

void TransferRate::set_rate(Duration latency, Duration of_distance, std::uint64_t log_growth,
                            Instant now) {
  const auto per_second = [](std::uint64_t bytes, Duration time) {
    return bytes * kTicksPerSecond /
           static_cast<std::uint64_t>(std::max(time, Duration{1}).count());
  };
  bytes_per_second_.store(std::max({kMinRate, per_second(kBytesPerWrite, latency - of_distance),
                                    per_second(kLeadOverLog * log_growth, latency)}),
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
