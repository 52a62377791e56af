// The reads of the store that watches need. They run on the applier or on a worker, so they receive
// copies of their input, and share no state with the event loop.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "server/auth/credentials.h"
#include "server/cluster/backend.h"
#include "server/watch/watch_encoding.h"
#include "server/watch/watch_set.h"

namespace quorate::server {

// A watch that waits for a snapshot.
struct WaitingWatch {
  ClientIdentity identity;
  std::string first;
  std::string end;
  kv::Revision next;   // the first change that the watch may lack
  rpc::Status status;  // whether the user may read the range
};
struct WatchSnapshot {
  rpc::Status status;
  kv::StoreView view;
  std::vector<WaitingWatch> waiters;
};
// Creates a snapshot, and updates `next` and `status` of the waiting watches. Runs on the applier,
// which has already sent all earlier batches to the event loop. So the watches miss no change
// between these batches and the snapshot.
WatchSnapshot take_watch_snapshot(Backend& backend, kv::Store& store,
                                  std::vector<WaitingWatch> waiters);

struct WatchAccess {
  WatchKey key = 0;
  std::string user;
  std::string first;
  std::string end;
};
// Returns the watches whose users may not read their ranges. Runs on the applier.
std::vector<WatchKey> find_denied_watches(const kv::Auth& auth,
                                          std::span<const WatchAccess> watches);

struct HistoryRead {
  WatchFormat format;
  kv::StoreView view;
  kv::HistoryRequest request;
  std::size_t max_response_bytes = 0;
};
using HistoryResults = std::vector<Result<EncodedChunk>>;
// Returns the chunks for the first reads, in order, up to the size of a round. Runs on the worker.
HistoryResults read_chunks(env::Env& env, std::span<const HistoryRead> reads,
                           const WatchLimits& limits);

}  // namespace quorate::server
