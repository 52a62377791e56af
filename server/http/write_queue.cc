#include "server/http/write_queue.h"

#include <chrono>

namespace quorate::http {
namespace {

// A queue that is long for less than this time is a burst, and not an overload.
constexpr Duration kMaxWriteBurst = std::chrono::seconds{1};

class PendingWrite final : public rpc::PendingRequest {
 public:
  PendingWrite(const PendingTotals& connection, const PendingTotals& all, std::size_t bytes,
               bool uses_permit)
      : PendingRequest(connection.bytes, bytes),
        connection_writes_(connection.writes, 1),
        all_bytes_(all.bytes, uses_permit ? 0 : bytes),
        all_writes_(all.writes, 1) {}

  void release() override {
    PendingRequest::release();
    connection_writes_.release();
    all_bytes_.release();
    all_writes_.release();
  }

 private:
  PendingRequest connection_writes_;
  PendingRequest all_bytes_;
  PendingRequest all_writes_;
};

}  // namespace

rpc::RequestTicket WriteQueue::admit(PendingTotals& connection, const ArrivedWrite& write,
                                     Instant now) {
  if (refuses(connection, write.arrival, now)) {
    return nullptr;
  }
  ++pending_.accepted_writes;
  ++connection.accepted_writes;
  const bool needs_permit = !write.has_permit && *pending_.bytes >= options_.max_write_bytes / 2;
  auto ticket = std::make_shared<PendingWrite>(connection, pending_, write.bytes + kRequestOverhead,
                                               write.has_permit || needs_permit);
  ticket->needs_permit = needs_permit;
  return ticket;
}

bool WriteQueue::refuses(const PendingTotals& connection, const AcceptedWrites& arrival,
                         Instant now) {
  const std::uint64_t ahead_in_input = pending_.accepted_writes - arrival.of_port;
  if (ahead_in_input + *pending_.writes < options_.max_queued_writes) {
    return false;
  }
  if (long_since_ == kNever || now - last_long_ > kMaxWriteBurst) {
    long_since_ = now;
  }
  last_long_ = now;
  // Any connection can wait long for a turn, so lateness alone doesn't show that it sends much. The
  // allowance is small, because each of many busy connections gets it.
  const std::uint64_t own_ahead = connection.accepted_writes - arrival.of_connection;
  const bool has_backlog =
      ahead_in_input >= options_.max_queued_writes && own_ahead * 100 >= options_.max_queued_writes;
  const bool sends_little = !has_backlog && has_few_writes(connection);
  return now - long_since_ >= kMaxWriteBurst && !sends_little;
}

bool WriteQueue::has_few_writes(const PendingTotals& totals) const {
  return *totals.writes * 10 < options_.max_queued_writes;
}

void WriteQueue::on_input_drained() {
  if (has_few_writes(pending_)) {
    long_since_ = kNever;
  }
}

}  // namespace quorate::http
