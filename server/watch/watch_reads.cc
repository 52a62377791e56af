#include "server/watch/watch_reads.h"

#include <utility>

#include "server/api/client_errors.h"

namespace quorate::server {
namespace {

// Returns whether a key is known to be unchanged since a revision. If so, a watch of this key need
// not read the changes of all keys. Returns false for revisions before a compaction, because the
// index no longer contains all of their changes.
bool is_unchanged(const kv::Keyspace& keys, const std::string& key, const kv::Revision& since) {
  const kv::IndexedKey* const known = keys.index().find(key);
  return since.main >= keys.compacted() && (known == nullptr || known->newest().revision() < since);
}

}  // namespace

WatchSnapshot take_watch_snapshot(Backend& backend, kv::Store& store,
                                  std::vector<WaitingWatch> waiters) {
  auto view = store.view();
  if (!view) {
    return {backend.report_store_failure(view.error()), {}, {}};
  }
  for (WaitingWatch& each : waiters) {
    each.status = status_of(still_permitted(store.auth(), each.identity, {each.first, each.end},
                                            kv::PermissionKind::kRead));
    if (each.status.ok() && each.end.empty() && is_unchanged(store.keys(), each.first, each.next)) {
      each.next = {view->revision + 1, 0};
    }
  }
  return {{}, std::move(*view), std::move(waiters)};
}

std::vector<WatchKey> find_denied_watches(const kv::Auth& auth,
                                          std::span<const WatchAccess> watches) {
  std::vector<WatchKey> denied;
  for (const WatchAccess& each : watches) {
    if (auth.enabled() &&
        !auth.has_access(each.user, {each.first, each.end}, kv::PermissionKind::kRead)) {
      denied.push_back(each.key);
    }
  }
  return denied;
}

HistoryResults read_chunks(env::Env& env, std::span<const HistoryRead> reads,
                           const WatchLimits& limits) {
  HistoryResults chunks;
  for (std::size_t bytes = 0; chunks.size() < reads.size() && bytes < limits.round_bytes;) {
    const HistoryRead& read = reads[chunks.size()];
    chunks.push_back(
        encode_history(env, read.format, limits, read.view, read.request, read.max_response_bytes));
    if (!chunks.back() || chunks.back()->is_too_large) {
      break;
    }
    bytes += chunks.back()->bytes();
  }
  return chunks;
}

}  // namespace quorate::server
