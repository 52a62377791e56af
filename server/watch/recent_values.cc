#include "server/watch/recent_values.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace quorate::server {

void RecentValues::exchange(std::span<kv::ChangeEvent> events, std::int64_t compacted,
                            Instant now) {
  for (kv::ChangeEvent& event : events) {
    QUORATE_ASSERT(puts_.empty() || puts_.back().revision < event.revision);
    const auto replaced =
        std::ranges::lower_bound(puts_, event.previous_revision, {}, &RecentPut::revision);
    if (replaced != puts_.end() && replaced->revision == event.previous_revision &&
        event.revision.main > compacted) {
      event.previous = take(*replaced);
    }
    if (event.kind == kv::EventKind::kPut && event.kv.value.size() <= limits_.value_bytes) {
      puts_.push_back({event.revision, now, event.kv});
      pair_bytes_ += event.kv.key.size() + event.kv.value.size();
    }
  }
  while (!puts_.empty() && (!puts_.front().pair || puts_.front().time + limits_.age < now ||
                            bytes() > limits_.bytes)) {
    take(puts_.front());
    puts_.pop_front();
  }
}

void RecentValues::clear() {
  puts_.clear();
  pair_bytes_ = 0;
}

std::optional<kv::KeyValue> RecentValues::take(RecentPut& put) {
  if (put.pair) {
    pair_bytes_ -= put.pair->key.size() + put.pair->value.size();
  }
  return std::exchange(put.pair, std::nullopt);
}

}  // namespace quorate::server
