// EarlyRequests: the watch requests that arrive before the store contains all changes from before a
// restart. They wait in one queue, because clients match responses to requests by their order.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "server/watch/watch_streams.h"

namespace quorate::server {

class EarlyRequests {
 public:
  using Request = WatchStreams::Request;

  void add(Request request) {
    ++counts_[request.stream];
    queue_.push_back(std::move(request));
  }
  // Removes the first request. Returns nullopt if it was dropped.
  std::optional<Request> take() {
    QUORATE_ASSERT(!empty());
    Request first = std::move(queue_.front());
    queue_.pop_front();
    const auto count = counts_.find(first.stream);
    if (count == counts_.end()) {
      --dropped_;
      return std::nullopt;
    }
    --count->second;
    return first;
  }
  // Drops the requests of a stream. They keep their places for a while, so that one pass over the
  // queue serves many streams.
  void drop(WatchStreamId stream) {
    if (const auto count = counts_.extract(stream)) {
      dropped_ += count.mapped();
    }
    if (dropped_ > queue_.size() / 2) {
      std::erase_if(queue_, [this](const Request& each) { return !counts_.contains(each.stream); });
      dropped_ = 0;
    }
  }
  [[nodiscard]] std::size_t size() const { return queue_.size(); }
  [[nodiscard]] bool empty() const { return queue_.empty(); }

 private:
  std::deque<Request> queue_;
  std::map<WatchStreamId, std::size_t> counts_;  // the requests of each stream that still exists
  std::size_t dropped_ = 0;                      // the other requests in the queue
};

}  // namespace quorate::server
