#include "server/store/watch_history.h"

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <absl/container/btree_set.h>
#include "server/store/key_value.h"
#include "server/store/keyspace.h"
#include "server/store/record_format.h"

namespace quorate::kv {
namespace {

// Converts a record, which must be valid, into an event.
ChangeEvent event_of(const Bytes& record, Revision revision) {
  const Change change = decode_change(record.text()).value();
  return {.kind = change.tombstone ? EventKind::kDelete : EventKind::kPut,
          .revision = revision,
          .kv = key_value_of(record, change, revision),
          .previous_revision = change.previous,
          .previous = {}};
}

class ChunkReader {
 public:
  ChunkReader(const StoreView& view, const HistoryRequest& request, HistoryChunk& chunk)
      : view_(view), request_(request), chunk_(chunk) {}

  // Adds one change. Returns false if the chunk is full.
  bool add(std::string_view key, std::string_view record) {
    const auto stored = decode_stored_change(key, record);
    if (!stored) {
      failure_ = stored.error();
      return false;
    }
    const auto& [revision, change] = *stored;
    if (is_full() && revision.main != last_main_) {
      chunk_.next = revision;
      ended_ = true;
      return false;
    }
    last_main_ = revision.main;
    ++examined_;
    bytes_ += record.size();
    if (!KeyRange{request_.key, request_.range_end}.contains(change.key)) {
      return true;
    }
    if (revision.main == view_.compacted) {
      drop_obsolete(change.key);
    }
    if (!(change.tombstone ? request_.no_delete : request_.no_put)) {
      chunk_.events.push_back(event_of(Bytes::copy_of(record), revision));
    }
    return true;
  }

  Result<void> finish() {
    if (failure_) {
      return *failure_;
    }
    if (!ended_) {
      chunk_.done = true;
      chunk_.next = {view_.revision + 1, 0};
    }
    for (ChangeEvent& event : chunk_.events) {
      auto read =
          request_.prev_kv ? read_previous(*view_.engine, view_.compacted, event) : Result<void>{};
      if (!read) {
        return read;
      }
    }
    return {};
  }

 private:
  [[nodiscard]] bool is_full() const {
    return examined_ > 0 && (bytes_ >= request_.max_bytes || examined_ >= request_.max_changes);
  }

  // If the compacted revision has changed the key several times, keeps only the event of the last
  // change. On other members, the cleaner may already have removed the earlier changes, and all
  // members must send the same events.
  void drop_obsolete(std::string_view key) {
    if (!changed_at_compacted_.emplace(key).second) {
      std::erase_if(chunk_.events, [&](const ChangeEvent& event) {
        return event.revision.main == view_.compacted && event.kv.key.text() == key;
      });
    }
  }

  const StoreView& view_;
  const HistoryRequest& request_;
  HistoryChunk& chunk_;
  absl::btree_set<std::string, std::less<>> changed_at_compacted_;
  std::int64_t last_main_ = 0;
  std::size_t examined_ = 0;
  std::size_t bytes_ = 0;
  bool ended_ = false;
  std::optional<Error> failure_;
};

}  // namespace

Result<HistoryChunk> read_history(const StoreView& view, const HistoryRequest& request) {
  HistoryChunk chunk;
  if (request.from.main < view.compacted) {
    chunk.compacted = true;
    return chunk;
  }
  ChunkReader reading{view, request, chunk};
  const auto scanned = view.engine->scan(
      change_key(request.from), change_key({view.revision + 1, 0}),
      [&](std::string_view key, std::string_view record) { return reading.add(key, record); });
  if (!scanned) {
    return scanned.error();
  }
  const auto finished = reading.finish();
  return finished ? Result<HistoryChunk>{std::move(chunk)} : finished.error();
}

Result<void> read_previous(const EngineReader& engine, std::int64_t compacted, ChangeEvent& event) {
  if (event.previous_revision.main == 0 || event.revision.main <= compacted) {
    return {};
  }
  const auto record = read_record(engine, event.previous_revision);
  if (!record) {
    return record.error();
  }
  const auto change = decode_change(record->text());
  if (!change) {
    return change.error();
  }
  event.previous = key_value_of(*record, *change, event.previous_revision);
  return {};
}

}  // namespace quorate::kv
