#include "server/http/write_queue.h"

#include <chrono>

namespace quorate::http {
namespace {

// A queue that is long for less than this time is a burst, and not an overload.
constexpr Duration kMaxWriteBurst = std::chrono::seconds{1};

class PendingWrite final : public rpc::PendingRequest {
 public:
  PendingWrite(const PendingTotals& client, const PendingTotals& all, std::size_t bytes)
      : PendingRequest(client.bytes, bytes),
        client_writes_(client.writes, 1),
        all_bytes_(all.bytes, bytes),
        all_writes_(all.writes, 1) {}

  void release() override {
    PendingRequest::release();
    client_writes_.release();
    all_bytes_.release();
    all_writes_.release();
  }

 private:
  PendingRequest client_writes_;
  PendingRequest all_bytes_;
  PendingRequest all_writes_;
};

}  // namespace

rpc::RequestTicket WriteQueue::admit(const PendingTotals& client, std::size_t bytes,
                                     std::uint64_t arrival, Instant now) {
  if (refuses(client, accepted_ - arrival, now)) {
    return nullptr;
  }
  ++accepted_;
  return std::make_shared<PendingWrite>(client, pending_, bytes);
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
