// WriteQueue: measures the queue of writes, and decides which writes an overloaded member refuses.
//
//     arrived -> (waits in its connection) -> accepted -> (waits for log and store) -> answered
//
// If the event loop is the bottleneck, writes wait in the first place. If a disk, the store or the
// leader is, they wait in the second. The length of the queue is the sum of both. Input that still
// waits is not parsed yet, so its writes cannot be counted. Instead, this class counts how many
// other writes it has accepted between the arrival of a write and its turn. A connection with few
// writes of its own in both places is never refused for the length of the queue.
//
// Half of the queue's memory is for writes with a permit (server/grpc/message_memory.h). A write
// without a permit uses the other half, or waits for a permit if that half is full.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "base/time.h"
#include "server/grpc/async_reply.h"
#include "server/http/options.h"

namespace quorate::http {

// The approximate memory of a pending request without its message.
inline constexpr std::size_t kRequestOverhead = 1024;

// The sums over pending requests. The requests can end on any thread, also after the server.
struct PendingTotals {
  using Total = std::atomic<std::size_t>;

  std::shared_ptr<Total> bytes = std::make_shared<Total>(0);
  std::shared_ptr<Total> writes = std::make_shared<Total>(0);
  std::uint64_t accepted_writes = 0;  // including those that have ended
};

// The numbers of writes that were accepted up to some moment.
struct AcceptedWrites {
  std::uint64_t of_port = 0;
  std::uint64_t of_connection = 0;
};

struct ArrivedWrite {
  std::size_t bytes = 0;
  AcceptedWrites arrival = {};  // the value of WriteQueue::accepted() when the write arrived
  bool has_permit = false;
};

class WriteQueue {
 public:
  explicit WriteQueue(const HttpOptions& options) : options_(options) {}

  [[nodiscard]] AcceptedWrites accepted(const PendingTotals& connection) const {
    return {pending_.accepted_writes, connection.accepted_writes};
  }
  // Counts a write as pending, also for its connection, until the last copy of the ticket is
  // destroyed. Returns null if the write is refused. The ticket says whether it needs a permit.
  [[nodiscard]] rpc::RequestTicket admit(PendingTotals& connection, const ArrivedWrite& write,
                                         Instant now);
  // Ends the overload if few writes are pending. Requires: no input waits for its turn.
  void on_input_drained();

 private:
  bool refuses(const PendingTotals& connection, const AcceptedWrites& arrival, Instant now);
  [[nodiscard]] bool has_few_writes(const PendingTotals& totals) const;

  const HttpOptions& options_;
  PendingTotals pending_;  // the number of all writes, and the bytes of those without a permit
  // The first and the last time at which a write of the current burst has found a long queue.
  Instant long_since_ = kNever;
  Instant last_long_;
};

}  // namespace quorate::http
