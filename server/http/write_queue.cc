#include "server/http/write_queue.h"

#include <chrono>

namespace quorate::http {
namespace {

// A queue that is long for less than this time is a burst, and not an overload.
constexpr Duration kMaxWriteBurst = std::chrono::seconds{1};

struct PendingWrite {
  PendingWrite(const PendingTotals& client, const PendingTotals& all, std::size_t bytes)
      : client_bytes(client.bytes, bytes),
        client_writes(client.writes, 1),
        all_bytes(all.bytes, bytes),
        all_writes(all.writes, 1) {}

  rpc::PendingRequest client_bytes;
  rpc::PendingRequest client_writes;
  rpc::PendingRequest all_bytes;
  rpc::PendingRequest all_writes;
};

}  // namespace

rpc::RequestTicket WriteQueue::admit(const PendingTotals& client, std::size_t bytes,
                                     std::uint64_t arrival, Instant now) {
  if (refuses(client, accepted_ - arrival, now)) {
    return nullptr;
  }
  ++accepted_;
  const auto write = std::make_shared<PendingWrite>(client, pending_, bytes);
  return {write, &write->client_bytes};
}

bool WriteQueue::refuses(const PendingTotals& client, std::uint64_t ahead_in_input, Instant now) {
  const bool is_full = *pending_.bytes >= options_.max_write_bytes;
  if (ahead_in_input + *pending_.writes < options_.max_queued_writes) {
    return is_full;
  }
  if (long_since_ == kNever || now - last_long_ > kMaxWriteBurst) {
    long_since_ = now;
  }
  last_long_ = now;
  // A client that sends little gets its turns early, and has few pending writes.
  const bool sends_little = ahead_in_input < options_.max_queued_writes && has_few_writes(client);
  return is_full || (now - long_since_ >= kMaxWriteBurst && !sends_little);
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
