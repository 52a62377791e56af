#include "server/store/range_read.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <variant>

#include "server/store/keyspace.h"
#include "server/store/record_format.h"

namespace quorate::kv {
namespace {

constexpr std::size_t kAny = std::numeric_limits<std::size_t>::max();

struct FoundKey {
  const IndexedKey* key;
  const ChangeInfo* info;
};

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

void sort_found(std::vector<FoundKey>& found, SortTarget target, SortOrder order) {
  switch (target) {
    case SortTarget::kKey:
      if (order == SortOrder::kDescend) {
        std::reverse(found.begin(), found.end());
      }
      return;
    case SortTarget::kVersion:
      sort_by(found, order, [](const FoundKey& each) { return each.info->version; });
      return;
    case SortTarget::kCreate:
      sort_by(found, order, [](const FoundKey& each) { return each.info->create_revision; });
      return;
    case SortTarget::kMod:
      sort_by(found, order, [](const FoundKey& each) { return each.info->main; });
      return;
    case SortTarget::kValue:
      return;  // fetch_range() sorts when it has read the values
  }
}

// Removes the elements beyond the limit. Returns true if there were any.
template <class List>
bool keep_limit(List& list, std::int64_t limit) {
  if (limit <= 0 || static_cast<std::int64_t>(list.size()) <= limit) {
    return false;
  }
  list.erase(list.begin() + limit, list.end());
  return true;
}

// Returns the keys that the request selects, and sets `count` to the number of keys in the range.
// If the caller already knows this number and passes it as `known`, the scan can end early.
std::vector<FoundKey> collect(const KeyIndex& index, const RangeRequest& request, std::int64_t at,
                              std::optional<std::int64_t> known, std::int64_t& count) {
  std::vector<FoundKey> found;
  // Without a sort order and filters, the first `limit` keys are enough, plus one that shows that
  // there are more. If the request has a sort target but no order, only these keys are sorted, as
  // in etcd.
  const bool all = request.limit <= 0 || request.sort_order != SortOrder::kNone || filters(request);
  const auto enough = static_cast<std::size_t>(request.limit > 0 ? request.limit : 0) + 1;
  index.scan({request.key, request.range_end}, [&](const IndexedKey& key) {
    if (const ChangeInfo* info = key.at(at)) {
      ++count;
      if (!request.count_only && (all || found.size() < enough) && passes(request, *info)) {
        found.push_back({&key, info});
      }
    }
    return !known || all || found.size() < enough;
  });
  count = known.value_or(count);
  return found;
}

// Returns true if the index is sufficient for this key, so that its record need not be read. The
// index lacks two things: the values, and the leases of old changes.
bool knows_without_value(const RangeRequest& request, const FoundKey& found) {
  return request.keys_only && found.info == &found.key->newest() &&
         request.sort_target != SortTarget::kValue;
}

Result<void> read_unread(TxnResponse& response, ReadRecord read) {
  for (ResponseOp& each : response.responses) {
    if (auto* nested = std::get_if<TxnResponse>(&each.response)) {
      QUORATE_RETURN_IF_ERROR(read_unread(*nested, read));
    }
    if (auto* range = std::get_if<RangeResponse>(&each.response); range && range->unread) {
      auto fetched = fetch_range(std::move(*range->unread), read);
      if (!fetched) {
        return fetched.error();
      }
      *range = std::move(*fetched);
    }
  }
  return {};
}

}  // namespace

RangePlan plan_range(const KeyIndex& index, const RangeRequest& request, std::int64_t now,
                     std::optional<std::int64_t> count) {
  RangePlan plan;
  plan.response.revision = now;
  const std::int64_t at = request.revision > 0 ? request.revision : now;
  std::vector<FoundKey> found = collect(index, request, at, count, plan.response.count);
  const SortOrder order = order_of(request);
  sort_found(found, request.sort_target, order);
  if (request.sort_target == SortTarget::kValue) {
    plan.by_value = order;
    plan.limit = request.limit;
  } else {
    const bool in_order = order == SortOrder::kNone && !filters(request);
    const auto kept = static_cast<std::size_t>(std::max<std::int64_t>(request.limit, 0));
    if (in_order && kept > 0 && found.size() > kept) {
      plan.rest = found[kept - 1].key->key();
      plan.rest.push_back('\0');  // the smallest key after this page
      plan.rest_count = plan.response.count - request.limit;
    }
    plan.response.more = keep_limit(found, request.limit);
  }
  plan.drop_values = request.keys_only;
  const bool known = std::all_of(found.begin(), found.end(), [&](const FoundKey& each) {
    return knows_without_value(request, each);
  });
  for (const FoundKey& each : found) {
    if (known) {
      plan.response.kvs.push_back({.key = Bytes::copy_of(each.key->key()),
                                   .create_revision = each.info->create_revision,
                                   .mod_revision = each.info->main,
                                   .version = each.info->version,
                                   .value = {},
                                   .lease = each.key->lease()});
    } else {
      plan.missing.push_back(each.info->revision());
    }
  }
  return plan;
}

Result<bool> fetch_first(RangePlan& plan, ReadBudget& budget, ReadRecord read) {
  if (plan.missing.size() > budget.values) {
    return false;
  }
  std::vector<KeyValue>& kvs = plan.response.kvs;
  kvs.reserve(kvs.size() + plan.missing.size());
  auto next = plan.missing.begin();
  for (; next != plan.missing.end() && budget.bytes > 0; ++next) {
    const auto record = read(*next);
    if (!record) {
      return record.error();
    }
    const auto change = decode_change(record->text());
    if (!change) {
      return change.error();
    }
    kvs.push_back(key_value_of(*record, *change, *next));
    budget.bytes -= std::min(budget.bytes, record->size());
    --budget.values;
  }
  plan.missing.erase(plan.missing.begin(), next);
  return budget.bytes > 0;
}

Result<RangeResponse> fetch_range(RangePlan plan, ReadRecord read) {
  ReadBudget whole{kAny, kAny};
  QUORATE_RETURN_IF_ERROR(fetch_first(plan, whole, read));
  RangeResponse response = std::move(plan.response);
  if (plan.by_value != SortOrder::kNone) {
    sort_by(response.kvs, plan.by_value, [](const KeyValue& kv) { return kv.value.text(); });
    response.more = keep_limit(response.kvs, plan.limit);
  }
  if (plan.drop_values) {
    for (KeyValue& kv : response.kvs) {
      kv.value = {};
    }
  }
  return response;
}

bool has_unread_ranges(const TxnResponse& response) {
  return std::ranges::any_of(response.responses, [](const ResponseOp& each) {
    const auto* nested = std::get_if<TxnResponse>(&each.response);
    const auto* range = std::get_if<RangeResponse>(&each.response);
    return nested != nullptr ? has_unread_ranges(*nested) : range != nullptr && range->unread;
  });
}

Result<void> read_unread_ranges(StoreOutcome& outcome) {
  auto* txn = std::get_if<TxnResponse>(&outcome.response);
  return txn == nullptr || !outcome.view
             ? Result<void>{}
             : read_unread(*txn, [&](Revision at) { return read_record(*outcome.view, at); });
}

std::optional<std::int64_t> RangeCountCache::find(const RangeRequest& request,
                                                  std::int64_t now) const {
  const std::int64_t revision = request.revision > 0 ? request.revision : now;
  const auto* known = std::ranges::find_if(entries_, [&](const CachedCount& list) {
    return list.revision == revision && list.first == request.key && list.end == request.range_end;
  });
  return known != entries_.end() ? std::optional{known->count} : std::nullopt;
}

// Stores the count for the next page in place of the entry for this page. So a long list occupies
// only one entry.
void RangeCountCache::add(const RangeRequest& request, const RangePlan& plan) {
  if (plan.rest.empty()) {
    return;
  }
  const std::int64_t revision = request.revision > 0 ? request.revision : plan.response.revision;
  auto* place = std::ranges::find_if(entries_, [&](const CachedCount& list) {
    return list.revision == revision && list.first == request.key && list.end == request.range_end;
  });
  if (place == entries_.end()) {
    place = &entries_[next_];
    next_ = (next_ + 1) % kLists;
  }
  *place = CachedCount{plan.rest, std::string{request.range_end}, revision, plan.rest_count};
}

}  // namespace quorate::kv
