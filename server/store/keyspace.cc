#include "server/store/keyspace.h"

#include <algorithm>
#include <optional>
#include <vector>

#include <fmt/format.h>

#include "base/assert.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::kv {

void QuotaUsage::put(std::int64_t main, std::uint64_t cost, std::uint64_t replaced) {
  bytes_ += cost;
  if (replaced > 0) {
    at(main).replaced += replaced;
  }
}

void QuotaUsage::tombstone(std::int64_t main, std::uint64_t cost, std::uint64_t replaced) {
  bytes_ += cost;
  Obsolete& sums = at(main);
  sums.replaced += replaced;
  sums.tombstones += cost;
}

void QuotaUsage::put_after_deletion(std::int64_t main, std::uint64_t cost,
                                    std::uint64_t tombstone) {
  put(main, cost, tombstone);
  at(main).tombstones -= tombstone;
}

void QuotaUsage::compact(std::int64_t main) {
  const auto after = std::upper_bound(
      obsolete_.begin(), obsolete_.end(), main,
      [](std::int64_t revision, const Obsolete& sums) { return revision < sums.main; });
  if (after == obsolete_.begin()) {
    return;
  }
  const auto last = std::prev(after);
  // Readers can still see the deletions at the compacted revision itself, so these still count for
  // the quota.
  std::uint64_t tombstones = last->tombstones;
  if (last->main == main) {
    tombstones = last == obsolete_.begin() ? 0 : std::prev(last)->tombstones;
  }
  const std::uint64_t due = std::max(subtracted_, last->replaced + tombstones);
  QUORATE_ASSERT(bytes_ >= due - subtracted_);
  bytes_ -= due - subtracted_;
  subtracted_ = due;
}

// Keeps the last entry before `main`, because compact() may need its sums.
void QuotaUsage::forget(std::int64_t main) {
  while (obsolete_.size() > 1 && obsolete_[1].main < main) {
    obsolete_.pop_front();
  }
}

QuotaUsage::Obsolete& QuotaUsage::at(std::int64_t main) {
  if (obsolete_.empty() || obsolete_.back().main != main) {
    QUORATE_ASSERT(obsolete_.empty() || obsolete_.back().main < main);
    Obsolete sums = obsolete_.empty() ? Obsolete{} : obsolete_.back();
    sums.main = main;
    obsolete_.push_back(sums);
  }
  return obsolete_.back();
}

namespace {

Error missing_change(Revision revision) {
  return corrupt(
      fmt::format("the change at revision {} is missing from the store; replace this member",
                  describe(revision)));
}

Result<KeyValue> pair_in(const Bytes& record, Revision revision) {
  const auto change = decode_change(record.text());
  QUORATE_RETURN_IF_ERROR(change);
  return key_value_of(record, *change, revision);
}

}  // namespace

Result<void> Keyspace::load(Leases& leases) {
  index_ = std::make_shared<KeyIndex>();  // readers may still use the previous one
  usage_ = QuotaUsage{};
  live_keys_ = 0;
  revision_ = kFirstRevision;
  cleaned_ = {};
  const auto compacted = read_number(engine_, kCompactedKey, kNeverCompacted);
  const auto cleaned = read_number(engine_, kCleanedKey, 0);
  QUORATE_RETURN_IF_ERROR(compacted);
  QUORATE_RETURN_IF_ERROR(cleaned);
  compacted_ = *compacted;
  pins_ = {std::make_shared<IndexPin>(IndexPin{index_, compacted_})};
  cleaned_ = {*cleaned, 0};
  pages_ = SummaryPages{limits_.pages};
  const auto key_count = read_number(engine_, kKeyCountKey, 0);
  QUORATE_RETURN_IF_ERROR(key_count);
  KeyIndexBuilder builder{index(), static_cast<std::size_t>(*key_count)};
  const auto loaded = pages_.load(engine_, [&](std::span<const Summary> page) {
    for (const Summary& summary : page) {
      builder.prefetch(summary.key);
    }
    for (const Summary& summary : page) {
      load_change(builder, summary);
    }
  });
  QUORATE_RETURN_IF_ERROR(loaded);
  builder.finish([&](IndexedKey& key) {
    if (!key.is_live() && key.newest().revision() < cleaned_) {
      pages_.add_stale(1);
      return false;
    }
    const std::int64_t lease = key.lease();
    key.attach(0);
    leases.attach(key, lease);
    return true;
  });
  // The cleaner may have removed the newest change. Then the compacted revision is the newest one.
  revision_ = std::max(revision_, compacted_);
  usage_.compact(compacted_);
  return {};
}

// Adds a stored change to the index. If the cleaner has already examined the change, the earlier
// summaries of its key are stale.
void Keyspace::load_change(KeyIndexBuilder& builder, const Summary& summary) {
  const ChangeInfo& info = summary.info;
  IndexedKey* known = builder.find(summary.key);
  const bool is_examined = info.revision() < cleaned_;
  const bool was_live = known != nullptr && known->is_live();
  const bool was_removed = known != nullptr && !was_live && known->newest().revision() < cleaned_;
  if (!is_examined) {
    count(info, known != nullptr ? &known->newest() : nullptr);
  } else if (!info.is_tombstone()) {
    count(info, nullptr);
  }
  if (is_examined && was_live) {
    usage_.revert_put(cost_of(known->newest().record_size));
    --live_keys_;
  }
  IndexedKey& key = builder.add(known, summary.key, info);
  key.attach(summary.lease);
  if (is_examined || was_removed) {
    index_->remove_before(key, info.revision(), [this](const ChangeInfo&) { pages_.add_stale(1); });
  }
  revision_ = info.main;
}

StoreRefusal Keyspace::check_readable(std::int64_t revision) const {
  if (revision > revision_) {
    return StoreRefusal::kFutureRevision;
  }
  return revision > 0 && revision < compacted_ ? StoreRefusal::kCompacted : StoreRefusal::kNone;
}

Result<Bytes> Keyspace::record(Revision revision) const {
  if (const Bytes* record = pending_.find(revision)) {
    return *record;
  }
  return read_record(engine_, revision);
}

std::optional<Bytes> Keyspace::cached_record(Revision revision) const {
  if (const Bytes* record = pending_.find(revision)) {
    return *record;
  }
  return engine_.get_cached(change_key(revision));
}

Result<KeyValue> Keyspace::pair(Revision revision) const {
  const auto found = record(revision);
  QUORATE_RETURN_IF_ERROR(found);
  return pair_in(*found, revision);
}

std::optional<KeyValue> Keyspace::cached_pair(Revision revision) const {
  const auto found = cached_record(revision);
  if (!found) {
    return std::nullopt;
  }
  auto decoded = pair_in(*found, revision);
  return decoded ? std::optional{std::move(*decoded)} : std::nullopt;
}

StoreRefusal Keyspace::compact(std::int64_t revision) {
  if (revision <= compacted_) {
    return StoreRefusal::kCompacted;
  }
  if (revision > revision_) {
    return StoreRefusal::kFutureRevision;
  }
  compacted_ = revision;
  pins_.push_back(std::make_shared<IndexPin>(IndexPin{index_, compacted_}));
  drop_unused_pins();
  usage_.compact(revision);
  std::string number;
  wire::append(number, revision);
  pending_.put(std::string{kCompactedKey}, number);
  return StoreRefusal::kNone;
}

void Keyspace::drop_unused_pins() {
  while (pins_.size() > 1 && pins_.front().use_count() == 1) {
    if (cleaned_.main == cleanable()) {
      cleaned_.sub = 0;  // the deletions at this revision can be removed now
    }
    pins_.pop_front();
  }
}

IndexedKey& Keyspace::change(IndexedKey* known, Revision revision, const Change& change,
                             Bytes record) {
  const Summary summary = summary_of(revision, change, record.size());
  const ChangeInfo& info = summary.info;
  if (pages_.add(summary, pending_.batch())) {
    // With this number, load() avoids growing the hash table, which takes a quarter of its time.
    std::string number;
    wire::append(number, index().size());
    pending_.put_local(std::string{kKeyCountKey}, number);
  }
  count(info, known != nullptr ? &known->newest() : nullptr);
  IndexedKey& key = index_->add(known, change.key, info);
  constexpr std::size_t kChangeOverhead = 400;  // its event, and its entries in the batch
  tally_.batch_memory += kChangeOverhead + record.size();
  pending_.add_change(revision, std::move(record));
  return key;
}

// Counts a change for the quota and for the number of keys. `before` is the previous change of the
// key. If a put follows a deletion in the same revision, the deletion no longer counts. Any other
// deletion counts until a later revision is compacted.
void Keyspace::count(const ChangeInfo& info, const ChangeInfo* before) {
  const std::uint64_t cost = cost_of(info.record_size);
  const bool was_live = before != nullptr && !before->is_tombstone();
  const std::uint64_t replaced = was_live ? cost_of(before->record_size) : 0;
  live_keys_ += info.is_tombstone() ? 0 : 1;
  live_keys_ -= was_live ? 1 : 0;
  if (info.is_tombstone()) {
    usage_.tombstone(info.main, cost, replaced);
  } else if (before != nullptr && before->is_tombstone() && before->main == info.main) {
    usage_.put_after_deletion(info.main, cost, cost_of(before->record_size));
  } else {
    usage_.put(info.main, cost, replaced);
  }
}

Result<Bytes> read_record(const EngineReader& engine, Revision revision) {
  auto found = engine.get(change_key(revision));
  QUORATE_RETURN_IF_ERROR(found);
  if (!found.value()) {
    return missing_change(revision);
  }
  return std::move(*found.value());
}

Result<std::vector<Bytes>> read_records(const EngineReader& engine,
                                        std::span<const Revision> revisions) {
  std::vector<std::string> keys(revisions.size());
  std::ranges::transform(revisions, keys.begin(), change_key);
  auto found = engine.get_many(keys);
  QUORATE_RETURN_IF_ERROR(found);
  std::vector<Bytes> records;
  records.reserve(revisions.size());
  for (std::optional<Bytes>& record : *found) {
    if (!record) {
      return missing_change(revisions[records.size()]);
    }
    records.push_back(std::move(*record));
  }
  return records;
}

Result<std::int64_t> read_number(const EngineReader& engine, std::string_view key,
                                 std::int64_t otherwise) {
  const auto found = engine.get(key);
  QUORATE_RETURN_IF_ERROR(found);
  if (!found.value()) {
    return otherwise;
  }
  wire::Decoder in{*found.value(), key};
  std::int64_t number = 0;
  in("revision", number);
  in.expect_end();
  if (in.failed()) {
    return corrupt(in.error().message);
  }
  return number;
}

}  // namespace quorate::kv
