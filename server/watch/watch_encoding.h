// Encodes the events of a watch as responses. Any thread may call these functions.
//
// The events of one revision are in one response, which is split into fragments if the client
// supports them.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "server/api/settings.h"
#include "server/proto/watch.pb.h"
#include "server/store/watch_history.h"

namespace quorate::server {

struct WatchFormat {
  etcdserverpb::WatchResponse head;  // the header and the id, with which each message begins
  bool prev_kv = false;
  bool fragment = false;
};

std::vector<Bytes> encode_events(WatchFormat format, const WatchLimits& limits,
                                 std::span<const kv::ChangeEvent* const> events);

// A chunk of history, ready to be sent.
struct EncodedChunk {
  // These three fields are those of kv::HistoryChunk.
  bool compacted = false;
  kv::Revision next;
  bool done = false;
  bool is_too_large = false;         // a response would exceed the limit, so there are no messages
  std::size_t largest_response = 0;  // in bytes; only a lower bound if `is_too_large`
  std::vector<Bytes> messages = {};
  std::size_t events = 0;

  // Returns the size of all messages.
  [[nodiscard]] std::size_t bytes() const;
};

// Reads and encodes the next chunk. A large revision is in memory only as its messages. No response
// has more than `max_response_bytes` in all its fragments.
Result<EncodedChunk> encode_history(env::Env& env, WatchFormat format, const WatchLimits& limits,
                                    const kv::StoreView& view, const kv::HistoryRequest& request,
                                    std::size_t max_response_bytes);

}  // namespace quorate::server
