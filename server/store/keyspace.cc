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
  // Keeps `last` and the entry before it, because the next call may need their sums.
  obsolete_.erase(obsolete_.begin(), last == obsolete_.begin() ? last : std::prev(last));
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

ChangeInfo info_of(Revision revision, const Change& change, std::size_t record_size) {
  return {.main = revision.main,
          .create_revision = change.create_revision,
          .version = change.version,
          .sub = revision.sub,
          .record_size = static_cast<std::uint32_t>(record_size)};
}

}  // namespace

Result<void> Keyspace::load(Leases& leases) {
  index_.clear();
  usage_ = QuotaUsage{};
  live_keys_ = 0;
  revision_ = kFirstRevision;
  cleaned_ = {};
  const auto compacted = read_number(engine_, kCompactedKey, kNeverCompacted);
  const auto cleaned = read_number(engine_, kCleanedKey, 0);
  if (!compacted || !cleaned) {
    return compacted ? cleaned.error() : compacted.error();
  }
  compacted_ = *compacted;
  cleaned_ = {*cleaned, 0};
  KeyIndexBuilder builder;
  QUORATE_RETURN_IF_ERROR(read_changes(builder));
  build_index(builder, leases);
  // The cleaner may have removed the newest change. Then the compacted revision is the newest one.
  revision_ = std::max(revision_, compacted_);
  usage_.compact(compacted_);
  return {};
}

Result<void> Keyspace::read_changes(KeyIndexBuilder& builder) {
  std::optional<Error> failure;
  const auto scanned = engine_.scan_long(
      std::string(1, kChangeSpace), std::string(1, kChangeSpace + 1),
      [&](std::string_view key, std::string_view record) {
        const auto stored = decode_stored_change(key, record);
        if (!stored) {
          failure = stored.error();
          return false;
        }
        const auto& [revision, change] = *stored;
        builder.add(change.key, info_of(revision, change, record.size()), change.lease);
        revision_ = revision.main;
        return true;
      });
  return failure ? Result<void>{*failure} : scanned;
}

void Keyspace::build_index(KeyIndexBuilder& builder, Leases& leases) {
  struct Followed {
    ChangeInfo info;
    ChangeInfo before;
  };
  // QuotaUsage needs the changes sorted by revision, but the builder reports them sorted by key.
  std::vector<Followed> by_revision;
  builder.build(
      index_,
      [&](const ChangeInfo& info, const ChangeInfo* before) {
        if (before != nullptr || info.is_tombstone()) {
          by_revision.push_back({info, before != nullptr ? *before : ChangeInfo{}});
        } else {
          count(info, nullptr);
        }
      },
      [&](IndexedKey& key) {
        const std::int64_t lease = key.lease();
        key.attach(0);
        leases.attach(key, lease);
      });
  std::sort(by_revision.begin(), by_revision.end(), [](const Followed& a, const Followed& b) {
    return a.info.revision() < b.info.revision();
  });
  for (const Followed& each : by_revision) {
    count(each.info, &each.before);
  }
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

Result<KeyValue> Keyspace::pair(Revision revision) const {
  auto found = record(revision);
  if (!found) {
    return found.error();
  }
  const auto change = decode_change(found->text());
  if (!change) {
    return change.error();
  }
  return key_value_of(*found, *change, revision);
}

StoreRefusal Keyspace::compact(std::int64_t revision) {
  if (revision <= compacted_) {
    return StoreRefusal::kCompacted;
  }
  if (revision > revision_) {
    return StoreRefusal::kFutureRevision;
  }
  if (cleaned_.main == compacted_) {
    cleaned_.sub = 0;  // the deletions at the last compacted revision can be removed now
  }
  compacted_ = revision;
  usage_.compact(revision);
  std::string number;
  wire::append(number, revision);
  pending_.put(std::string{kCompactedKey}, number);
  return StoreRefusal::kNone;
}

IndexedKey& Keyspace::change(IndexedKey* known, Revision revision, const Change& change,
                             Bytes record) {
  const ChangeInfo info = info_of(revision, change, record.size());
  count(info, known != nullptr ? &known->newest() : nullptr);
  IndexedKey& key = index_.add(known, change.key, info);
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
  if (!found) {
    return found.error();
  }
  if (!found.value()) {
    return corrupt(
        fmt::format("the change at revision {} is missing from the store; replace this member's "
                    "data with that of another member",
                    describe(revision)));
  }
  return std::move(*found.value());
}

Result<std::int64_t> read_number(const EngineReader& engine, std::string_view key,
                                 std::int64_t otherwise) {
  const auto found = engine.get(key);
  if (!found) {
    return found.error();
  }
  if (!found.value()) {
    return otherwise;
  }
  wire::Decoder in{*found.value(), key};
  std::int64_t number = 0;
  in("revision", number);
  in.expect_end();
  return in.failed() ? corrupt(in.error().message) : Result<std::int64_t>{number};
}

}  // namespace quorate::kv
