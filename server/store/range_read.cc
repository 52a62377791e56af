#include "server/store/range_read.h"

#include <algorithm>
#include <utility>
#include <variant>

#include <absl/container/inlined_vector.h>
#include "base/assert.h"
#include "server/store/record_format.h"

namespace quorate::kv {
namespace {

bool passes(const RangeRequest& request, const ChangeInfo& info) {
  const auto within = [](std::int64_t value, std::int64_t low, std::int64_t high) {
    return (low == 0 || value >= low) && (high == 0 || value <= high);
  };
  return within(info.main, request.min_mod_revision, request.max_mod_revision) &&
         within(info.create_revision, request.min_create_revision, request.max_create_revision);
}

bool filters(const RangeRequest& request) {
  return request.min_mod_revision != 0 || request.max_mod_revision != 0 ||
         request.min_create_revision != 0 || request.max_create_revision != 0;
}

// As in etcd, a request that sorts by anything but the key sorts in ascending order by default.
SortOrder order_of(const RangeRequest& request) {
  const bool unordered = request.sort_order == SortOrder::kNone;
  return unordered && request.sort_target != SortTarget::kKey ? SortOrder::kAscend
                                                              : request.sort_order;
}

// Sorts a list that is in key order. Elements with equal values stay in key order.
template <class List, class Value>
void sort_by(List& list, SortOrder order, Value value) {
  if (order == SortOrder::kAscend) {
    std::stable_sort(list.begin(), list.end(),
                     [&](const auto& a, const auto& b) { return value(a) < value(b); });
  } else if (order == SortOrder::kDescend) {
    std::stable_sort(list.begin(), list.end(),
                     [&](const auto& a, const auto& b) { return value(b) < value(a); });
  }
}

bool is_in_key_order(const RangeRequest& request) {
  return request.sort_target == SortTarget::kKey && request.sort_order != SortOrder::kDescend;
}

// Returns how many of the first keys of the range can be part of the response.
std::size_t max_candidates(const RangeRequest& request) {
  if (request.limit <= 0) {
    return SIZE_MAX;
  }
  const auto limit = static_cast<std::size_t>(request.limit);
  if (is_in_key_order(request)) {
    return limit;
  }
  // If the request has a sort target but no order, etcd sorts only the first keys.
  return request.sort_order == SortOrder::kNone && !filters(request) ? limit + 1 : SIZE_MAX;
}

std::int64_t rank_of(const ChangeInfo& info, SortTarget target) {
  switch (target) {
    case SortTarget::kVersion:
      return info.version;
    case SortTarget::kCreate:
      return info.create_revision;
    default:
      return info.main;
  }
}

// Removes the elements beyond the limit.
template <class List>
void keep_limit(List& list, std::int64_t limit) {
  if (limit > 0 && std::ssize(list) > limit) {
    list.erase(list.begin() + limit, list.end());
  }
}

// Reads records on the applier, which also sees the changes of the current batch.
Result<std::vector<Bytes>> current_records(const Keyspace& keys,
                                           std::span<const Revision> revisions,
                                           bool waits_for_disk) {
  std::vector<Bytes> records;
  records.reserve(revisions.size());
  for (const Revision revision : revisions) {
    if (auto cached = keys.cached_record(revision)) {
      records.push_back(std::move(*cached));
      continue;
    }
    if (!waits_for_disk) {
      return Error{ErrorCode::kIo, "not cached"};
    }
    auto record = keys.record(revision);
    QUORATE_RETURN_IF_ERROR(record);
    records.push_back(std::move(*record));
  }
  return records;
}

// Reads records from a view. A single one enters the engine's cache, because clients often read the
// same key again. The values of a list would only displace others.
Result<std::vector<Bytes>> stored_records(const EngineReader& engine,
                                          std::span<const Revision> revisions) {
  if (revisions.size() != 1) {
    return read_records(engine, revisions);
  }
  return read_record(engine, revisions.front()).transform([](const Bytes& record) {
    return std::vector{record};
  });
}

void collect_readers(const auto& response, std::vector<RangeReader*>& readers) {
  const auto collect = [&readers](const auto* operation) {
    if (operation != nullptr && operation->unread) {
      readers.push_back(operation->unread.get());
    }
  };
  collect(std::get_if<RangeResponse>(&response));
  collect(std::get_if<PutResponse>(&response));
  collect(std::get_if<DeleteRangeResponse>(&response));
  if (const auto* txn = std::get_if<TxnResponse>(&response)) {
    for (const ResponseOp& each : txn->responses) {
      collect_readers(each.response, readers);
    }
  }
}

}  // namespace

RangeReader::RangeReader(const KeyIndex& index, ReadSlice slice, const RangeRequest& request,
                         Revision next_change)
    : index_(&index),
      slice_(slice),
      request_(request),
      from_(std::exchange(request_.key, {})),
      end_(std::exchange(request_.range_end, {})),
      next_change_(request.revision > 0 ? Revision{request.revision + 1, 0} : next_change),
      wanted_keys_(max_candidates(request)) {}

Result<RangeResponse> RangeReader::begin(const Keyspace& keys, const RangeRequest& request,
                                         Revision next_change, ReadBudget& budget,
                                         const std::shared_ptr<RangeCountCache>& counts) {
  RangeReader reader{keys.index(), keys.limits().read_slice, request, next_change};
  if (counts && request.limit > 0 && is_in_key_order(request) && !filters(request)) {
    QUORATE_ASSERT(reader.next_change_.sub == 0);
    reader.counts_ = counts;
    reader.known_count_ =
        counts->take({request.key, request.range_end}, reader.next_change_.main - 1);
  }
  RangeResponse response;
  response.revision = keys.revision();
  if (budget.keys > 0) {
    reader.find(budget.keys);
    budget.keys -= reader.examined_;
  }
  if (!reader.has_found_all()) {
    // Thousands of readers can wait. So an unfinished one begins again, instead of keeping its
    // first keys and a copy of the next one, which can be large.
    response.unread = pinned(keys.pin(), reader.slice_, request, next_change);
    response.unread->counts_ = reader.counts_;
    response.unread->known_count_ = reader.known_count_;
    return response;
  }
  if (reader.charge(budget)) {
    const std::size_t all_bytes = reader.unread_bytes_;
    const auto read_records = [&](std::span<const Revision> revisions) {
      return current_records(keys, revisions, budget.waits_for_disk);
    };
    auto pairs = reader.read_with(read_records, SIZE_MAX);
    if (pairs || budget.waits_for_disk) {
      QUORATE_RETURN_IF_ERROR(pairs);
      response.kvs = std::move(*pairs);
      response.more = reader.more();
      response.count = reader.count();
      return response;
    }
    // A value is not cached, or damaged. Another thread reads all values again. So a damaged table
    // fails only this response, and not the command to which it belongs.
    reader.next_ = 0;
    reader.unread_bytes_ = all_bytes;
  }
  reader.pin_ = keys.pin();
  response.unread = std::make_shared<RangeReader>(std::move(reader));
  return response;
}

std::shared_ptr<RangeReader> RangeReader::pinned(std::shared_ptr<const IndexPin> pin,
                                                 ReadSlice slice, const RangeRequest& request,
                                                 Revision next_change) {
  RangeReader reader{*pin->index, slice, request, next_change};
  reader.pin_ = std::move(pin);
  return std::make_shared<RangeReader>(std::move(reader));
}

void RangeReader::unpin() {
  QUORATE_ASSERT(is_in_key_order(request_) && !filters(request_));
  if (unread_pairs() > 0) {
    if (std::exchange(has_found_all_, false)) {
      known_count_ = count();  // so that the keys beyond the limit are counted only once
    }
    from_ = found_[next_].key->key();
    wanted_keys_ += unread_pairs();
    count_ = static_cast<std::int64_t>(max_candidates(request_) - wanted_keys_);
    more_ = false;
  }
  found_.clear();
  next_ = unread_bytes_ = 0;
  index_ = nullptr;
  pin_.reset();
}

void RangeReader::repin(std::shared_ptr<const IndexPin> pin) {
  index_ = pin->index.get();
  pin_ = std::move(pin);
}

// Subtracts the cost of reading the found keys from the budget, or returns false if it is too high.
bool RangeReader::charge(ReadBudget& budget) const {
  if (found_.size() > budget.values) {
    return false;
  }
  std::size_t bytes = 0;
  for (const FoundKey& each : found_) {
    bytes += each.key->before(next_change_)->record_size;
  }
  if (bytes > budget.bytes) {
    return false;
  }
  budget.values -= found_.size();
  budget.bytes -= bytes;
  return true;
}

IndexLock RangeReader::lock_index() const { return pin_ ? index_->lock() : IndexLock{}; }

bool RangeReader::needs_values() const {
  return !request_.keys_only || request_.sort_target == SortTarget::kValue;
}

void RangeReader::find(std::size_t max_keys) {
  QUORATE_ASSERT(!has_found_all_);
  {
    const auto lock = lock_index();
    const IndexedKey* unexamined = nullptr;
    index_->scan({from_, end_}, [&](const IndexedKey& key) {
      if (max_keys-- == 0) {
        unexamined = &key;
        return false;
      }
      examine(key);
      return !(more_ && known_count_);
    });
    if (unexamined != nullptr) {
      from_ = unexamined->key();
      return;
    }
  }
  finish_finding();
}

void RangeReader::examine(const IndexedKey& key) {
  ++examined_;
  const ChangeInfo* info = key.before(next_change_);
  if (info == nullptr) {
    return;
  }
  ++count_;
  if (request_.count_only || !passes(request_, *info)) {
    return;
  }
  if (wanted_keys_ == 0) {
    more_ = true;
    return;
  }
  --wanted_keys_;
  const auto bytes =
      needs_values() ? info->record_size : static_cast<std::uint32_t>(key.key().size());
  found_.push_back({&key, rank_of(*info, request_.sort_target), bytes});
  unread_bytes_ += bytes;
}

// Sorts and limits the keys, or stores the count for the next page. The names of the found keys
// never change, so this function needs no lock.
void RangeReader::finish_finding() {
  has_found_all_ = true;
  std::string{}.swap(from_);  // frees its memory
  if (is_in_key_order(request_)) {
    if (counts_ && more_ && !found_.empty()) {
      const std::string next_page = std::string{found_.back().key->key()} + '\0';
      counts_->add({next_page, end_}, next_change_.main - 1, count() - request_.limit);
    }
    return;
  }
  more_ = request_.limit > 0 && std::ssize(found_) > request_.limit;
  if (request_.sort_target == SortTarget::kValue) {
    return;  // read() sorts when it has the values
  }
  if (request_.sort_target == SortTarget::kKey) {
    std::ranges::reverse(found_);
  } else {
    sort_by(found_, order_of(request_), [](const FoundKey& each) { return each.rank; });
  }
  keep_limit(found_, request_.limit);
  found_.shrink_to_fit();
  unread_bytes_ = 0;
  for (const FoundKey& each : found_) {
    unread_bytes_ += each.bytes;
  }
}

Result<std::vector<KeyValue>> RangeReader::read(const EngineReader& engine, std::size_t max_bytes) {
  return read_with(
      [&engine](std::span<const Revision> revisions) { return stored_records(engine, revisions); },
      max_bytes);
}

Result<std::vector<KeyValue>> RangeReader::read_with(ReadRecords read_records,
                                                     std::size_t max_bytes) {
  QUORATE_ASSERT(has_found_all_ || is_in_key_order(request_));
  const bool sorts_by_value = request_.sort_target == SortTarget::kValue;
  if (sorts_by_value) {
    max_bytes = SIZE_MAX;
  }
  std::vector<KeyValue> pairs;
  while (unread_pairs() > 0 && max_bytes > 0) {
    QUORATE_RETURN_IF_ERROR(read_slice(read_records, max_bytes, pairs));
  }
  if (next_ >= unread_pairs()) {  // a stream must not accumulate the keys that it has sent
    found_.erase(found_.begin(), found_.begin() + static_cast<std::ptrdiff_t>(next_));
    next_ = 0;
  }
  if (sorts_by_value) {
    sort_by(pairs, order_of(request_), [](const KeyValue& pair) { return pair.value.text(); });
    keep_limit(pairs, request_.limit);
  }
  if (request_.keys_only) {
    for (KeyValue& pair : pairs) {
      pair.value = {};
    }
  }
  return pairs;
}

// Appends the next pairs, and subtracts their size from `max_bytes`. The index is not locked while
// the storage engine reads.
Result<void> RangeReader::read_slice(ReadRecords read_records, std::size_t& max_bytes,
                                     std::vector<KeyValue>& pairs) {
  absl::InlinedVector<Revision, 4> revisions;
  absl::InlinedVector<std::size_t, 4> positions;  // in `pairs`, for each of the revisions
  {
    const auto lock = lock_index();
    for (std::size_t i = 0; i < slice_.pairs && unread_pairs() > 0 && max_bytes > 0; ++i) {
      const FoundKey& found = found_[next_++];
      const ChangeInfo* info = found.key->before(next_change_);
      QUORATE_ASSERT(info != nullptr, "the cleaner has removed a change that a reader needs");
      unread_bytes_ -= found.bytes;
      // The index lacks two things: the values, and the leases of old changes.
      const bool needs_record = needs_values() || info != &found.key->newest();
      max_bytes -= std::min<std::size_t>(max_bytes, needs_record ? info->record_size : found.bytes);
      if (needs_record) {
        revisions.push_back(info->revision());
        positions.push_back(pairs.size());
        pairs.emplace_back();
      } else {
        pairs.push_back({.key = Bytes::copy_of(found.key->key()),
                         .create_revision = info->create_revision,
                         .mod_revision = info->main,
                         .version = info->version,
                         .value = {},
                         .lease = found.key->lease()});
      }
    }
  }
  const auto records = read_records(revisions);
  QUORATE_RETURN_IF_ERROR(records);
  for (std::size_t i = 0; i < revisions.size(); ++i) {
    const Bytes& record = (*records)[i];
    const auto change = decode_change(record.text());
    QUORATE_RETURN_IF_ERROR(change);
    pairs[positions[i]] = key_value_of(record, *change, revisions[i]);
  }
  return {};
}

std::vector<RangeReader*> unread_ranges(const Response& response) {
  std::vector<RangeReader*> readers;
  collect_readers(response, readers);
  return readers;
}

std::optional<std::int64_t> RangeCountCache::take(KeyRange range, std::int64_t revision) {
  const MutexLock lock{mutex_};
  const auto found = std::ranges::find_if(entries_, [&](const CachedCount& list) {
    return list.revision == revision && list.first == range.first && list.end == range.end;
  });
  if (found == entries_.end()) {
    return std::nullopt;
  }
  const std::int64_t count = found->count;
  entries_.erase(found);
  return count;
}

void RangeCountCache::add(KeyRange range, std::int64_t revision, std::int64_t count) {
  const MutexLock lock{mutex_};
  if (entries_.size() == capacity_) {
    entries_.erase(entries_.begin());
  }
  entries_.push_back({std::string{range.first}, std::string{range.end}, revision, count});
}

}  // namespace quorate::kv
