#include "server/store/compaction_cleanup.h"

#include <string>

#include "server/store/record_format.h"
#include "wire/encoder.h"

namespace quorate::kv {
namespace {

// Pruning this many summaries takes about as long as examining one change.
constexpr std::size_t kPrunedPerChange = 4;

// Removes the changes that `change` replaced. Also removes `change` itself if it is a deletion and
// no watch can start at its revision any more. If the index does not contain the key, earlier steps
// have removed all of its changes.
void remove_obsolete(Keyspace& keys, const Summary& change, EngineBatch& batch) {
  const Revision revision = change.info.revision();
  IndexedKey* key = keys.index().find(change.key);
  if (key == nullptr) {
    return;
  }
  keys.index().remove_before(
      *key, revision, [&](const ChangeInfo& info) { batch.remove(change_key(info.revision())); });
  if (change.info.is_tombstone() && revision.main < keys.cleanable()) {
    if (key->newest().revision() == revision) {
      batch.remove(change_key(revision));
      keys.index().remove(*key);
    } else {
      // A later put created the key again, so only the deletion is removed.
      keys.index().remove_before(
          *key, {revision.main, revision.sub + 1},
          [&](const ChangeInfo& info) { batch.remove(change_key(info.revision())); });
    }
  }
}

Result<void> remove_changes(Keyspace& keys, StorageEngine& engine, std::size_t budget) {
  const Revision end{keys.cleanable(), 0};
  QUORATE_RETURN_IF_ERROR(keys.pages().store_until(end.main, engine));
  EngineBatch batch;
  Revision reached = end;
  std::size_t examined = 0;
  const auto scanned = scan_summaries(engine, keys.cleaned(), [&](const Summary& change) {
    const Revision revision = change.info.revision();
    if (revision.main > end.main) {
      return false;
    }
    // A step must not end at the first change of the compacted revision, because this position
    // means that cleaning is complete.
    if (examined >= budget && examined > 0 && revision != end) {
      reached = revision;
      return false;
    }
    ++examined;
    remove_obsolete(keys, change, batch);
    return true;
  });
  QUORATE_RETURN_IF_ERROR(scanned);
  const std::size_t removed = batch.operations().size();
  std::string number;
  // After a restart, cleaning resumes at the start of a revision. So a revision that is only partly
  // clean must not be stored as clean.
  wire::append(number, reached.sub == 0 ? reached.main : reached.main - 1);
  batch.put(std::string{kCleanedKey}, Bytes::copy_of(std::string_view{number}));
  QUORATE_RETURN_IF_ERROR(engine.write(batch));
  keys.set_cleaned(reached);
  keys.tally().cleaned += removed;
  keys.pages().add_stale(removed);
  if (keys.is_clean()) {
    keys.pages().prune_if_due(end.main);
  }
  return {};
}

}  // namespace

Result<bool> clean(Keyspace& keys, StorageEngine& engine, std::size_t budget) {
  if (!keys.is_clean()) {
    QUORATE_RETURN_IF_ERROR(remove_changes(keys, engine, budget));
  }
  if (keys.pages().is_pruning()) {
    QUORATE_RETURN_IF_ERROR(keys.pages().prune(keys.index(), engine, kPrunedPerChange * budget));
  }
  return !keys.is_clean() || keys.pages().is_pruning();
}

}  // namespace quorate::kv
