#include "server/store/watch_history.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include <absl/container/btree_map.h>
#include "server/store/key_value.h"
#include "server/store/keyspace.h"
#include "server/store/record_format.h"
#include "server/store/summary_pages.h"

namespace quorate::kv {
namespace {

constexpr std::size_t kMinRecordBytes = 1024;  // smaller records take as long to read
// The size of previous values is unknown until some are read, so the first read is short.
constexpr std::size_t kFirstReadEvents = 4;

Result<ChangeEvent> event_of(const Bytes& record, Revision revision) {
  const auto change = decode_change(record.text());
  QUORATE_RETURN_IF_ERROR(change);
  return ChangeEvent{.kind = change->tombstone ? EventKind::kDelete : EventKind::kPut,
                     .revision = revision,
                     .kv = key_value_of(record, *change, revision),
                     .previous_revision = change->previous,
                     .previous = {}};
}

Result<std::vector<ChangeEvent>> read_events(const EngineReader& engine,
                                             std::span<const Revision> revisions) {
  const auto records = read_records(engine, revisions);
  QUORATE_RETURN_IF_ERROR(records);
  std::vector<ChangeEvent> events;
  events.reserve(revisions.size());
  for (const Bytes& record : *records) {
    auto event = event_of(record, revisions[events.size()]);
    QUORATE_RETURN_IF_ERROR(event);
    events.push_back(std::move(*event));
  }
  return events;
}

std::size_t previous_size_of(const ChangeEvent& event) {
  return event.previous ? event.previous->value.size() : 0;
}

// Reads the events of these changes, a few at a time, until `visit` returns false.
Result<void> read_each(const StoreView& view, const HistoryRequest& request,
                       std::span<const Revision> rest,
                       absl::FunctionRef<bool(ChangeEvent&)> visit) {
  std::size_t count = request.prev_kv ? kFirstReadEvents : rest.size();
  while (!rest.empty()) {
    auto events =
        read_events(*view.engine,
                    rest.first(std::min({count, rest.size(), request.previous.records_per_read})));
    QUORATE_RETURN_IF_ERROR(events);
    if (request.prev_kv) {
      QUORATE_RETURN_IF_ERROR(
          read_previous(*view.engine, view.compacted, *events, {.bytes = SIZE_MAX}));
    }
    std::size_t largest = 1;
    for (ChangeEvent& event : *events) {
      largest = std::max(largest, previous_size_of(event));
      if (!visit(event)) {
        return {};
      }
    }
    rest = rest.subspan(events->size());
    count = std::max<std::size_t>(request.previous.bytes / largest, 1);
  }
  return {};
}

class ChunkReader {
 public:
  ChunkReader(const StoreView& view, const HistoryRequest& request, HistoryChunk& chunk)
      : view_(view), request_(request), chunk_(chunk) {}

  // Adds one change. Returns false if the chunk is full.
  bool add(const Summary& change) {
    const Revision revision = change.info.revision();
    if (is_full() && revision.main != last_main_) {
      chunk_.next = revision;
      ended_ = true;
      return false;
    }
    last_main_ = revision.main;
    ++examined_;
    if (!KeyRange{request_.key, request_.range_end}.contains(change.key)) {
      return true;
    }
    if (revision.main == view_.compacted) {
      drop_obsolete(change);
    }
    if (!(change.info.is_tombstone() ? request_.no_delete : request_.no_put)) {
      wanted_.push_back(revision);
      bytes_ += change.info.record_size;
    }
    return true;
  }

  Result<void> finish() {
    if (!ended_) {
      chunk_.done = true;
      chunk_.next = {view_.revision + 1, 0};
    }
    const auto keep_event = [this](ChangeEvent& event) { return keep(std::move(event)); };
    QUORATE_RETURN_IF_ERROR(read_each(view_, request_, wanted_, keep_event));
    if (chunk_.events.size() < wanted_.size()) {
      shorten();
    }
    return {};
  }

 private:
  // Adds an event to the chunk. Returns whether the next wanted change fits into it, too.
  bool keep(ChangeEvent event) {
    const std::int64_t main = event.revision.main;
    previous_bytes_ += previous_size_of(event);
    memory_ += kMinRecordBytes + event.kv.key.size() + event.kv.value.size();
    chunk_.events.push_back(std::move(event));
    const std::size_t next = chunk_.events.size();
    const bool continues_revision = next < wanted_.size() && wanted_[next].main == main;
    return memory_ + previous_bytes_ < request_.previous.bytes &&
           (continues_revision || previous_bytes_ < request_.max_bytes);
  }

  // Ends the chunk with the revision of its last event, and leaves the rest of it unread.
  void shorten() {
    const Revision end{chunk_.events.back().revision.main + 1, 0};
    const auto later = std::ranges::lower_bound(wanted_, end);
    chunk_.unread.assign(wanted_.begin() + std::ssize(chunk_.events), later);
    if (later != wanted_.end()) {
      chunk_.next = end;
      chunk_.done = false;
    }
  }

  [[nodiscard]] bool is_full() const {
    return examined_ > 0 && (bytes_ >= request_.max_bytes || examined_ >= request_.max_changes);
  }

  // If the compacted revision has changed the key several times, keeps only the event of the last
  // change. The cleaner may already have removed the earlier changes, and all
  // members must send the same events.
  void drop_obsolete(const Summary& change) {
    const Revision revision = change.info.revision();
    const auto [last, is_first] = changed_at_compacted_.emplace(change.key, revision);
    if (!is_first) {
      std::erase(wanted_, std::exchange(last->second, revision));
    }
  }

  const StoreView& view_;
  const HistoryRequest& request_;
  HistoryChunk& chunk_;
  std::vector<Revision> wanted_;  // the changes that become events
  absl::btree_map<std::string, Revision, std::less<>> changed_at_compacted_;
  std::int64_t last_main_ = 0;
  std::size_t examined_ = 0;
  std::size_t bytes_ = 0;           // of the wanted changes
  std::size_t memory_ = 0;          // of the events in the chunk, without previous values
  std::size_t previous_bytes_ = 0;  // of their previous values
  bool ended_ = false;
};

}  // namespace

Result<HistoryChunk> read_history(const StoreView& view, const HistoryRequest& request) {
  HistoryChunk chunk;
  if (request.from.main < view.compacted) {
    chunk.compacted = true;
    return chunk;
  }
  ChunkReader reading{view, request, chunk};
  const auto scanned = scan_summaries(*view.engine, request.from,
                                      [&](const Summary& change) { return reading.add(change); });
  QUORATE_RETURN_IF_ERROR(scanned);
  QUORATE_RETURN_IF_ERROR(reading.finish());
  return chunk;
}

Result<void> visit_events(const StoreView& view, const HistoryRequest& request,
                          const HistoryChunk& chunk,
                          absl::FunctionRef<bool(const ChangeEvent&)> visit) {
  if (!std::ranges::all_of(chunk.events, visit)) {
    return {};
  }
  return read_each(view, request, chunk.unread, visit);
}

Result<std::size_t> read_previous(const EngineReader& engine, std::int64_t compacted,
                                  std::span<ChangeEvent> events, PreviousBudget budget) {
  std::size_t next = 0;
  for (std::size_t bytes = 0; next < events.size() && bytes < budget.bytes;) {
    std::vector<ChangeEvent*> replacing;
    std::vector<Revision> revisions;
    for (; next < events.size() && revisions.size() < budget.records_per_read; ++next) {
      ChangeEvent& event = events[next];
      if (lacks_previous(event, compacted)) {
        replacing.push_back(&event);
        revisions.push_back(event.previous_revision);
      }
    }
    const auto records = read_records(engine, revisions);
    QUORATE_RETURN_IF_ERROR(records);
    for (std::size_t i = 0; i < revisions.size(); ++i) {
      auto previous = event_of(records.value()[i], revisions[i]);
      QUORATE_RETURN_IF_ERROR(previous);
      replacing[i]->previous = std::move(previous->kv);
      bytes += std::max(records.value()[i].size(), kMinRecordBytes);
    }
  }
  return next;
}

}  // namespace quorate::kv
