#include "server/store/store_transfer.h"

#include <algorithm>

#include "base/assert.h"
#include "server/store/keyspace.h"
#include "server/store/record_format.h"
#include "server/store/store_progress.h"
#include "wire/encoder.h"

namespace quorate::kv {

Result<StoreMetadata> read_metadata(const StoreView& view) {
  BatchChanges unused;
  Leases leases{unused};
  Auth auth{unused};
  QUORATE_RETURN_IF_ERROR(leases.load(*view.engine));
  QUORATE_RETURN_IF_ERROR(auth.load(*view.engine));
  StoreMetadata metadata{view.compacted, {}, auth.rules()};
  for (const std::int64_t id : leases.all()) {
    metadata.leases[id] = *leases.find(id);
  }
  return metadata;
}

Result<bool> ChangeScanner::step(Values values, Visit visit) {
  if (phase_ == Phase::kNew) {
    QUORATE_RETURN_IF_ERROR(begin());
  }
  if (phase_ == Phase::kFindingObsolete) {
    auto more = read(view_.compacted, [this](const StoredChange& each) { note_obsolete(each); });
    if (!more || *more) {
      return more;
    }
    phase_ = Phase::kVisiting;
  }
  const auto visit_bump_mark_up_to = [&](std::int64_t revision) {
    if (bump_mark_ != 0 && bump_mark_ <= revision && !std::exchange(visited_bump_mark_, true)) {
      visit({.revision = {bump_mark_, 0}});
    }
  };
  auto more = read(view_.revision, [&](const StoredChange& stored) {
    const auto& [revision, change] = stored;
    visit_bump_mark_up_to(revision.main);
    if (!is_obsolete(stored)) {
      visit({.revision = revision,
             .tombstone = change.tombstone,
             .create_revision = change.create_revision,
             .version = change.version,
             .lease = change.lease,
             .key = change.key,
             .value = values == Values::kIncluded ? change.value : std::string_view{},
             .value_size = change.value.size()});
    }
  });
  if (more && !*more) {
    visit_bump_mark_up_to(view_.revision);
    visited_bump_mark_ = false;
  }
  return more;
}

Result<void> ChangeScanner::begin() {
  const auto cleaned = read_number(*view_.engine, kCleanedKey, 0);
  const auto bump_mark = read_number(*view_.engine, kBumpMarkKey, 0);
  QUORATE_RETURN_IF_ERROR(cleaned);
  QUORATE_RETURN_IF_ERROR(bump_mark);
  next_ = {*cleaned, 0};
  bump_mark_ = *bump_mark;
  phase_ = Phase::kFindingObsolete;
  return {};
}

// Visits the next changes up to the revision `last`. Returns false and rewinds at their end.
Result<bool> ChangeScanner::read(std::int64_t last,
                                 absl::FunctionRef<void(const StoredChange&)> visit) {
  std::uint64_t bytes = 0;
  Result<bool> more = false;
  const auto on_record = [&](std::string_view key, std::string_view record) {
    const auto stored = decode_stored_change(key, record);
    if (!stored) {
      more = stored.error();
      return false;
    }
    if (bytes >= view_.step_bytes) {
      next_ = stored->revision;
      more = true;
      return false;
    }
    bytes += cost_of(record.size());
    visit(*stored);
    return true;
  };
  const std::string from = change_key(std::exchange(next_, {}));
  QUORATE_RETURN_IF_ERROR(view_.engine->scan(from, change_key({last + 1, 0}), on_record));
  return more;
}

// Remembers the change that a compacted change has replaced.
void ChangeScanner::note_obsolete(const StoredChange& stored) {
  const auto& [revision, change] = stored;
  if (change.previous.main != 0) {
    replaced_.emplace(change.previous.main, change.previous.sub);
  }
  // A transaction can both put and delete a key. The second change does not refer to the first.
  if (std::exchange(noted_main_, revision.main) != revision.main) {
    noted_subs_.clear();
  }
  const auto [last, is_first] = noted_subs_.try_emplace(digest_of_key(change.key), revision.sub);
  if (!is_first) {
    replaced_.emplace(revision.main, std::exchange(last->second, revision.sub));
  }
}

bool ChangeScanner::is_obsolete(const StoredChange& stored) const {
  const auto& [revision, change] = stored;
  return (change.tombstone && revision.main < view_.compacted) ||
         replaced_.contains({revision.main, revision.sub});
}

Result<void> StoreImporter::add(const KeyChange& change) {
  QUORATE_ASSERT(change.revision > last_ && change.value.size() == change.value_size);
  last_ = change.revision;
  if (change.is_bump_mark()) {
    put_number(kBumpMarkKey, change.revision.main);
    return write();
  }
  revision_ = change.revision.main;
  const auto [newest, is_new] = newest_puts_.try_emplace(digest_of_key(change.key));
  if (!is_new || change.tombstone) {
    clean_up_to_ = std::min(clean_up_to_, change.revision.main - 1);
  }
  const Change stored{.tombstone = change.tombstone,
                      .previous = std::exchange(newest->second, change.revision),
                      .create_revision = change.create_revision,
                      .version = change.version,
                      .lease = change.lease,
                      .key = change.key,
                      .value = change.value};
  Bytes record = encode_change(stored);
  pages_.add(summary_of(change.revision, stored, record.size()), pending_.batch());
  if (change.tombstone) {
    newest_puts_.erase(newest);
  }
  pending_bytes_ += cost_of(record.size());
  pending_.add_change(change.revision, std::move(record));
  if (pending_bytes_ >= StoreLimits{}.transfer_step_bytes) {
    return write();
  }
  return {};
}

Result<ImportedStore> StoreImporter::finish(const StoreMetadata& metadata) {
  pending_.put(std::string{kFormatKey}, kStoreFormat);
  put_number(kKeyCountKey, std::ssize(newest_puts_));
  if (metadata.compacted != kNeverCompacted) {
    put_number(kCompactedKey, metadata.compacted);
    put_number(kCleanedKey, std::min(clean_up_to_, metadata.compacted));
  }
  StoreProgress{std::max(revision_, metadata.compacted), newest_puts_.size()}.add_to(
      pending_.batch());
  Leases leases{pending_};
  for (const auto& [id, terms] : metadata.leases) {
    leases.add(id, terms);
  }
  Auth{pending_}.import_rules(metadata.auth);
  QUORATE_RETURN_IF_ERROR(write());
  return ImportedStore{std::max(last_.main, metadata.compacted), hash_};
}

void StoreImporter::put_number(std::string_view key, std::int64_t number) {
  std::string value;
  wire::append(value, number);
  pending_.put(std::string{key}, value);
}

Result<void> StoreImporter::write() {
  for (const EngineBatch::Operation& each : pending_.batch().operations()) {
    hash_ += hash_of_record(each.key, each.value.text());
  }
  QUORATE_RETURN_IF_ERROR(engine_.write(pending_.batch()));
  pending_.clear();
  pending_bytes_ = 0;
  return {};
}

}  // namespace quorate::kv
