// Past changes, for a watch that starts at an old revision.
//
// read_history() reads changes from a view of the store, in chunks of limited size. When the watch
// has reached the revision of the view, it receives new changes from the listener
// (apply_listener.h). A chunk never ends within a revision. These functions need only a view, so
// any thread may call them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/result.h"
#include "server/store/key_value.h"
#include "server/store/storage_engine.h"
#include "server/store/store_limits.h"

namespace quorate::kv {

// A read-only view of the store at one revision. Any thread may read it. While it exists, the
// storage engine cannot free the space of removed changes.
struct StoreView {
  std::shared_ptr<const EngineReader> engine;
  std::int64_t revision = 0;
  std::int64_t compacted = kNeverCompacted;
  std::size_t step_bytes = StoreLimits{}.transfer_step_bytes;  // for scans of the whole view
};

struct HistoryRequest {
  std::string key;  // `key` and `range_end` have the same meaning as in RangeRequest
  std::string range_end;
  Revision from;  // first change to read
  bool no_put = false;
  bool no_delete = false;
  bool prev_kv = false;
  // A chunk ends after the revision in which it reaches one of these limits. Changes of other keys
  // count only for `max_changes`, because their values are not read. `max_bytes` applies once to
  // the changes, and once to their previous values.
  std::size_t max_bytes = std::size_t{1} << 20U;
  std::size_t max_changes = 10'000;
  PreviousBudget previous = {};
};

struct HistoryChunk {
  bool compacted = false;  // `from` is compacted, so there are no events
  std::vector<ChangeEvent> events;
  // The changes after `events`. One revision can be too large to hold all its events in memory.
  std::vector<Revision> unread;
  Revision next;      // `from` of the next chunk
  bool done = false;  // the whole view was read; `next` is the revision after it
};

Result<HistoryChunk> read_history(const StoreView& view, const HistoryRequest& request);
// Visits all events of a chunk in order, until `visit` returns false. Reads the unread ones, a few
// at a time.
Result<void> visit_events(const StoreView& view, const HistoryRequest& request,
                          const HistoryChunk& chunk,
                          absl::FunctionRef<bool(const ChangeEvent&)> visit);

// Returns whether the event has replaced a pair that is not compacted, but lacks this pair.
inline bool lacks_previous(const ChangeEvent& event, std::int64_t compacted) {
  return !event.previous && event.previous_revision.main != 0 && event.revision.main > compacted;
}

// Sets `previous` of each event to the key-value pair before it, unless it is set already or that
// pair is compacted. `compacted` is the compacted revision of the store. Stops soon after it has
// spent the budget, and returns the number of events that are complete.
Result<std::size_t> read_previous(const EngineReader& engine, std::int64_t compacted,
                                  std::span<ChangeEvent> events, PreviousBudget budget);

}  // namespace quorate::kv
