#include "server/store/compaction_cleanup.h"

#include <optional>
#include <string>

#include "base/assert.h"
#include "server/store/record_format.h"
#include "wire/encoder.h"

namespace quorate::kv {
namespace {

// Removes the changes that `change` replaced. Also removes `change` itself if it is a deletion and
// no watch can start at its revision any more. If the index does not contain the key, earlier steps
// have removed all of its changes.
void remove_obsolete(Keyspace& keys, Revision revision, const Change& change, EngineBatch& batch) {
  IndexedKey* key = keys.index().find(change.key);
  if (key == nullptr) {
    return;
  }
  key->remove_before(revision,
                     [&](const ChangeInfo& info) { batch.remove(change_key(info.revision())); });
  if (change.tombstone && revision.main < keys.compacted()) {
    if (key->newest().revision() == revision) {
      batch.remove(change_key(revision));
      keys.index().remove(*key);
    } else {
      // A later put created the key again, so only the deletion is removed.
      key->remove_before({revision.main, revision.sub + 1}, [&](const ChangeInfo& info) {
        batch.remove(change_key(info.revision()));
      });
    }
  }
}

}  // namespace

Result<bool> clean(Keyspace& keys, StorageEngine& engine, std::size_t budget) {
  QUORATE_ASSERT(!keys.is_clean());
  EngineBatch batch;
  Revision reached{keys.compacted(), 0};
  std::size_t examined = 0;
  bool more = false;
  std::optional<Error> failure;
  const auto scanned =
      engine.scan(change_key(keys.cleaned()), change_key({keys.compacted() + 1, 0}),
                  [&](std::string_view key, std::string_view record) {
                    const auto stored = decode_stored_change(key, record);
                    if (!stored) {
                      failure = stored.error();
                      return false;
                    }
                    const auto& [revision, change] = *stored;
                    // A step must not end at the first change of the compacted revision, because
                    // this position means that cleaning is complete.
                    if (examined >= budget && examined > 0 && revision != reached) {
                      more = true;
                      reached = revision;
                      return false;
                    }
                    ++examined;
                    remove_obsolete(keys, revision, change, batch);
                    return true;
                  });
  if (!scanned || failure) {
    return scanned ? *failure : scanned.error();
  }
  const std::size_t removed = batch.operations().size();
  std::string number;
  // After a restart, cleaning resumes at the start of a revision. So a revision that is only partly
  // clean must not be stored as clean.
  wire::append(number, reached.sub == 0 ? reached.main : reached.main - 1);
  batch.put(std::string{kCleanedKey}, Bytes::copy_of(std::string_view{number}));
  QUORATE_RETURN_IF_ERROR(engine.write(batch));
  keys.set_cleaned(reached);
  keys.tally().cleaned += removed;
  return more;
}

}  // namespace quorate::kv
