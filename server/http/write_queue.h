// WriteQueue: measures the queue of writes, and decides which writes an overloaded member refuses.
//
//     arrived -> (waits in its connection) -> accepted -> (waits for log and store) -> answered
//
// If the event loop is the bottleneck, writes wait in the first place. If a disk, the store or the
// leader is, they wait in the second. The length of the queue is the sum of both. Input that still
// waits is not parsed yet, so its writes cannot be counted. Instead, this class counts how many
// other writes it has accepted between the arrival of a write and its turn.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "quorate/time.h"
#include "server/grpc/async_reply.h"
#include "server/http/options.h"

namespace quorate::http {

// The sums over pending requests. The requests can end on any thread, also after the server.
struct PendingTotals {
  using Total = std::atomic<std::size_t>;

  std::shared_ptr<Total> bytes = std::make_shared<Total>(0);
  std::shared_ptr<Total> writes = std::make_shared<Total>(0);
};

class WriteQueue {
 public:
  explicit WriteQueue(const HttpOptions& options) : options_(options) {}

  // Returns the number of writes that were accepted so far.
  [[nodiscard]] std::uint64_t accepted() const { return accepted_; }
  // Counts a write as pending, also in `client`, until the last copy of the ticket is destroyed.
  // Returns null if the write is refused. `arrival` is the value of accepted() at its arrival.
  [[nodiscard]] rpc::RequestTicket admit(const PendingTotals& client, std::size_t bytes,
                                         std::uint64_t arrival, Instant now);
  // Ends the overload if few writes are pending. Requires: no input waits for its turn.
  void on_input_drained();

 private:
  bool refuses(const PendingTotals& client, std::uint64_t ahead_in_input, Instant now);
  [[nodiscard]] bool has_few_writes(const PendingTotals& totals) const;

  const HttpOptions& options_;
  PendingTotals pending_;  // the writes of all clients
  std::uint64_t accepted_ = 0;
  // The first and the last time at which a write of the current burst has found a long queue.
  Instant long_since_ = kNever;
  Instant last_long_;
};

}  // namespace quorate::http
