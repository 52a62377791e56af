// TransferRate: decides how fast this member sends snapshots, old log entries and backups.
//
// These transfers share the disk, the network and the processors with the clients' writes. So the
// rate follows the latency of the writes: the longer they take, the slower the transfers become.
// The part of the latency that is due to the distance between the members does not count.
// Without recent writes, there is no limit. This also holds if the writes cannot be committed
// before a transfer is complete (ADR 41).
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <span>

#include "base/time.h"
#include "quorate/raft/entry.h"

namespace quorate::server {

class TransferRate {
 public:
  // A write competes with about this many bytes of transfers.
  static constexpr std::uint64_t kBytesPerWrite = std::uint64_t{512} << 10U;
  // The rate is never lower than this many bytes per second, so every transfer ends.
  static constexpr std::uint64_t kMinRate = std::uint64_t{8} << 20U;
  // Nor is it lower than this multiple of the log's growth, so every member catches up.
  static constexpr std::uint64_t kLeadOverLog = 4;
  // A measurement limits the rate for this time.
  static constexpr Duration kValidity = std::chrono::seconds{1};

  // ---- Only on the event loop

  // A leader measures its entries, because the clients may send their writes to other members.
  void on_leader_entries(std::span<const raft::Entry> entries, Instant now);
  void on_applied(Index applied, Instant now);
  // A follower measures the writes of its own clients, which take two round trips.
  void on_forwarded_write(Duration latency, Instant now) {
    set_rate(latency, 2 * distance_, 0, now);
  }
  void on_round_trip(NodeId peer, Duration time);
  void on_peer_down(NodeId peer) { round_trips_.erase(peer); }

  // Returns for how long a sender must pause after it has sent `bytes`. Thread-safe.
  [[nodiscard]] Duration pause_after(std::uint64_t bytes, Instant now) const;

 private:
  struct MeasuredEntry {
    Index index;
    Instant appended;
    std::uint64_t log_growth = 0;  // in bytes, since then
  };
  void set_rate(Duration latency, Duration of_distance, std::uint64_t log_growth, Instant now);

  std::optional<MeasuredEntry> measured_;
  // The shortest round trip to each connected peer. Longer ones may be due to a transfer.
  std::map<NodeId, Duration> round_trips_;
  Duration distance_{0};  // the round trip within which a majority answers
  std::atomic<std::uint64_t> bytes_per_second_{kMinRate};
  std::atomic<Instant> valid_until_{Instant::min()};
};

}  // namespace quorate::server
