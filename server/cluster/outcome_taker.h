// OutcomeTaker: takes the outcomes of commands from the store, and tells the store how much memory
// the taken ones still occupy. So a burst of writes cannot pile up the values of its responses.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "server/api/range_encoding.h"
#include "server/grpc/async_reply.h"
#include "server/store/store.h"

namespace quorate::server {

class OutcomeTaker {
 public:
  // Has the same requirements as Store::take_outcome().
  kv::StoreOutcome take(kv::Store& store, Index index) {
    kv::StoreOutcome outcome = store.take_outcome(index);
    const std::size_t bytes = max_size_without_unread(outcome.response);
    if (bytes > store.keys().limits().small_response_bytes) {
      outcome.ticket = std::make_shared<rpc::PendingRequest>(queued_bytes_, bytes);
    }
    store.set_queued_response_bytes(queued_bytes_->load());
    return outcome;
  }

 private:
  const std::shared_ptr<std::atomic<std::size_t>> queued_bytes_ =
      std::make_shared<std::atomic<std::size_t>>(0);
};

}  // namespace quorate::server
