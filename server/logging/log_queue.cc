#include "server/logging/log_queue.h"

#include <utility>

#include "base/assert.h"

namespace quorate::server {

void LogQueue::push(std::shared_ptr<const LogLine> line) {
  constexpr std::size_t kBatchBytes = std::size_t{64} << 10U;
  const std::size_t limit = line->severity == Severity::kError ? 2 * max_bytes_ : max_bytes_;
  if (bytes_ >= limit) {
    if (batches_.empty() || !batches_.back().lines.empty()) {
      batches_.emplace_back().dropped_since = line->time;
    }
    ++batches_.back().dropped;
    ++dropped_;
    return;
  }
  if (batches_.empty() || batches_.back().bytes >= kBatchBytes) {
    batches_.emplace_back();
  }
  const std::size_t bytes = line->bytes();
  bytes_ += bytes;
  batches_.back().bytes += bytes;
  batches_.back().lines.push_back(std::move(line));
}

LogQueue::Batch LogQueue::pop() {
  QUORATE_ASSERT(!empty());
  Batch batch = std::move(batches_.front());
  batches_.pop_front();
  bytes_ -= batch.bytes;
  return batch;
}

void LogQueue::mark_lost(const Batch& batch) {
  if (batches_.empty()) {
    batches_.emplace_back();
  }
  Batch& next = batches_.front();
  next.dropped += batch.dropped + batch.lines.size();
  next.dropped_since = batch.dropped > 0 ? batch.dropped_since : batch.lines.front()->time;
  dropped_ += batch.lines.size();
}

}  // namespace quorate::server
