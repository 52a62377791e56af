#include "server/store/request_check.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "server/store/key_set.h"
#include "server/store/key_value.h"

namespace quorate::kv {
namespace {

StoreRefusal check_size_and_fields(const TxnRequest& request, std::size_t max_operations);

struct CheckOperation {
  std::size_t left;
  StoreRefusal operator()(const TxnRequest& nested) const {
    return check_size_and_fields(nested, left);
  }
  StoreRefusal operator()(const auto& request) const { return check(request); }
};

StoreRefusal check_operations(const std::vector<RequestOp>& operations, std::size_t left) {
  for (const RequestOp& each : operations) {
    const StoreRefusal refusal = std::visit(CheckOperation{left}, each.request);
    if (refusal != StoreRefusal::kNone) {
      return refusal;
    }
  }
  return StoreRefusal::kNone;
}

StoreRefusal check_size_and_fields(const TxnRequest& request, std::size_t max_operations) {
  const std::size_t size =
      std::max({request.compare.size(), request.success.size(), request.failure.size()});
  if (size > max_operations) {
    return StoreRefusal::kTooManyOperations;
  }
  for (const Compare& compare : request.compare) {
    if (compare.key.empty()) {
      return StoreRefusal::kEmptyKey;
    }
  }
  const std::size_t left = max_operations - size;
  const StoreRefusal refusal = check_operations(request.success, left);
  if (refusal != StoreRefusal::kNone) {
    return refusal;
  }
  return check_operations(request.failure, left);
}

// Counts the operations and comparisons that read values or ranges, including nested ones. Their
// cost depends on the store, and not on their own size.
std::size_t count_reads(const TxnRequest& request) {
  std::size_t reads = 0;
  for (const Compare& each : request.compare) {
    reads += each.target == CompareTarget::kValue || !each.range_end.empty() ? 1 : 0;
  }
  for (const auto* operations : {&request.success, &request.failure}) {
    for (const RequestOp& each : *operations) {
      if (const auto* nested = std::get_if<TxnRequest>(&each.request)) {
        reads += count_reads(*nested);
      } else if (const auto* deletion = std::get_if<DeleteRangeRequest>(&each.request)) {
        reads += deletion->range_end.empty() ? 0 : 1;
      } else if (std::holds_alternative<RangeRequest>(each.request)) {
        ++reads;
      }
    }
  }
  return reads;
}

// The keys that one branch puts and deletes, including its nested transactions.
struct Touched {
  KeySet puts;
  KeySet deletes;  // as in etcd, omits deletions without an upper bound

  void merge(Touched other) {
    puts.merge(std::move(other.puts));
    deletes.merge(std::move(other.deletes));
  }
};

bool touch(const std::vector<RequestOp>& operations, Touched& touched);

// Adds the keys of a nested transaction. Its two branches may put the same key, because only one of
// them is executed. Returns false if two operations conflict.
bool touch_nested(const TxnRequest& request, Touched& touched) {
  Touched then;
  Touched otherwise;
  if (!touch(request.success, then) || !touch(request.failure, otherwise)) {
    return false;
  }
  then.merge(std::move(otherwise));
  if (touched.puts.intersects(then.puts) || touched.deletes.intersects(then.puts)) {
    return false;
  }
  touched.merge(std::move(then));
  return true;
}

// Returns false if a key is put twice, or put and deleted. As in etcd, considers the deletions of
// the list first, then the nested transactions, and then the puts.
bool touch(const std::vector<RequestOp>& operations, Touched& touched) {
  for (const RequestOp& each : operations) {
    if (const auto* request = std::get_if<DeleteRangeRequest>(&each.request)) {
      if (const KeyRange range{request->key, request->range_end}; !range.is_unbounded()) {
        touched.deletes.add(range);
      }
    }
  }
  for (const RequestOp& each : operations) {
    const auto* request = std::get_if<TxnRequest>(&each.request);
    if (request != nullptr && !touch_nested(*request, touched)) {
      return false;
    }
  }
  for (const RequestOp& each : operations) {
    if (const auto* request = std::get_if<PutRequest>(&each.request)) {
      const KeyRange key{request->key, {}};
      if (touched.puts.covers(key) || touched.deletes.covers(key)) {
        return false;
      }
      touched.puts.add(key);
    }
  }
  return true;
}

bool only_reads(const std::vector<RequestOp>& operations) {
  return std::all_of(operations.begin(), operations.end(), [](const RequestOp& each) {
    const auto* nested = std::get_if<TxnRequest>(&each.request);
    return nested != nullptr ? only_reads(*nested)
                             : std::holds_alternative<RangeRequest>(each.request);
  });
}

}  // namespace

StoreRefusal check(const RangeRequest& request) {
  return request.key.empty() ? StoreRefusal::kEmptyKey : StoreRefusal::kNone;
}

StoreRefusal check(const PutRequest& request) {
  if (request.key.empty()) {
    return StoreRefusal::kEmptyKey;
  }
  if (request.ignore_value && !request.value.empty()) {
    return StoreRefusal::kValueProvided;
  }
  return request.ignore_lease && request.lease != 0 ? StoreRefusal::kLeaseProvided
                                                    : StoreRefusal::kNone;
}

StoreRefusal check(const DeleteRangeRequest& request) {
  return request.key.empty() ? StoreRefusal::kEmptyKey : StoreRefusal::kNone;
}

StoreRefusal check(const TxnRequest& request, std::size_t max_operations) {
  const StoreRefusal refusal = check_size_and_fields(request, max_operations);
  if (refusal != StoreRefusal::kNone) {
    return refusal;
  }
  constexpr std::size_t kLists = 3;  // of a transaction without nesting
  if ((count_reads(request) + kLists - 1) / kLists > max_operations) {
    return StoreRefusal::kTooManyOperations;
  }
  Touched then;
  Touched otherwise;
  return touch(request.success, then) && touch(request.failure, otherwise)
             ? StoreRefusal::kNone
             : StoreRefusal::kDuplicateKey;
}

bool only_reads(const TxnRequest& request) {
  return only_reads(request.success) && only_reads(request.failure);
}

namespace {

template <class T>
bool compares(CompareResult result, const T& actual, const T& given) {
  switch (result) {
    case CompareResult::kEqual:
      return actual == given;
    case CompareResult::kGreater:
      return actual > given;
    case CompareResult::kLess:
      return actual < given;
    case CompareResult::kNotEqual:
      return actual != given;
  }
  return false;
}

std::int64_t number_of(CompareTarget target, const KeyValue& pair) {
  switch (target) {
    case CompareTarget::kVersion:
      return pair.version;
    case CompareTarget::kCreate:
      return pair.create_revision;
    case CompareTarget::kMod:
      return pair.mod_revision;
    default:
      return pair.lease;
  }
}

// WorkMeter: subtracts the work of a transaction from a budget.
class WorkMeter {
 public:
  WorkMeter(const Keyspace& keys, ReadBudget& budget) : keys_(keys), budget_(budget) {}

  [[nodiscard]] bool is_exceeded() const { return is_exceeded_; }
  // Counts a key of the index, and returns false if the budget is exceeded. A key whose deletion is
  // compacted does not count, because the cleaners of some members have removed it already.
  bool count_key(const IndexedKey& key) {
    return spend(budget_.keys, key.is_live() || key.newest().main > keys_.compacted() ? 1 : 0);
  }
  // Does the same for the current value of a key.
  bool count_value(const IndexedKey& key) {
    return spend(budget_.values, 1) && spend(budget_.bytes, key.newest().record_size);
  }
  // Counts and reads the current pair of a key. Returns an empty pair if the budget is exceeded.
  Result<KeyValue> read_pair(const IndexedKey& key) {
    if (!count_value(key)) {
      return KeyValue{};
    }
    if (budget_.waits_for_disk) {
      return keys_.pair(key.newest().revision());
    }
    auto cached = keys_.cached_pair(key.newest().revision());
    is_exceeded_ = !cached;
    return std::move(cached).value_or(KeyValue{});
  }

 private:
  bool spend(std::size_t& left, std::size_t amount) {
    is_exceeded_ = is_exceeded_ || amount > left;
    left -= std::min(left, amount);
    return !is_exceeded_;
  }

  const Keyspace& keys_;
  ReadBudget& budget_;
  bool is_exceeded_ = false;
};

// The result has no meaning if the work exceeds the budget.
Result<bool> is_true(const Keyspace& keys, const Compare& compare, WorkMeter& work) {
  bool any = false;
  Result<bool> held = true;
  keys.index().scan({compare.key, compare.range_end}, [&](const IndexedKey& key) {
    if (!work.count_key(key) || !key.is_live()) {
      return !work.is_exceeded();
    }
    any = true;
    const ChangeInfo& info = key.newest();
    if (compare.target != CompareTarget::kValue) {
      held =
          holds_for(compare, {{}, info.create_revision, info.main, info.version, {}, key.lease()});
    } else {
      held = work.read_pair(key).transform(
          [&](const KeyValue& pair) { return holds_for(compare, pair); });
    }
    return held.has_value() && held.value();
  });
  return any ? held : holds_without_keys(compare);
}

Result<bool> are_true(const Keyspace& keys, const std::vector<Compare>& compares, WorkMeter& work) {
  for (const Compare& each : compares) {
    auto held = is_true(keys, each, work);
    if (!held || !held.value()) {
      return held;
    }
  }
  return true;
}

Result<void> choose(const Keyspace& keys, const TxnRequest& request, TxnPath& path,
                    WorkMeter& work) {
  const auto held = are_true(keys, request.compare, work);
  QUORATE_RETURN_IF_ERROR(held);
  path.push_back(*held);
  for (const RequestOp& each : held.value() ? request.success : request.failure) {
    if (const auto* nested = std::get_if<TxnRequest>(&each.request)) {
      QUORATE_RETURN_IF_ERROR(choose(keys, *nested, path, work));
    }
  }
  return {};
}

// Calls `visitor` for each operation that the transaction executes, and returns the first refusal.
template <class Visitor>
StoreRefusal check_each(const TxnRequest& request, TxnPath::const_iterator& step,
                        Visitor& visitor) {
  const bool held = *step++;
  for (const RequestOp& each : held ? request.success : request.failure) {
    const auto* nested = std::get_if<TxnRequest>(&each.request);
    const StoreRefusal refusal =
        nested != nullptr ? check_each(*nested, step, visitor) : std::visit(visitor, each.request);
    if (refusal != StoreRefusal::kNone) {
      return refusal;
    }
  }
  return StoreRefusal::kNone;
}

struct CheckWrite {
  const Keyspace& keys;
  const Leases& leases;
  WorkMeter work;
  // Ranges that earlier operations delete. A later put in them has no value or lease to keep.
  KeySet deleted;

  StoreRefusal operator()(const PutRequest& request) {
    if ((request.ignore_value || request.ignore_lease) &&
        (!key_exists(keys, request.key) || deleted.covers({request.key, {}}))) {
      return StoreRefusal::kKeyNotFound;
    }
    if (request.ignore_value && !work.count_value(*keys.index().find(request.key))) {
      return StoreRefusal::kTooCostly;
    }
    return request.lease != 0 && leases.find(request.lease) == nullptr
               ? StoreRefusal::kLeaseNotFound
               : StoreRefusal::kNone;
  }
  StoreRefusal operator()(const DeleteRangeRequest& request) {
    const KeyRange range{request.key, request.range_end};
    KeySet deleting;
    deleting.add(range);
    if (deleted.intersects(deleting)) {  // only a repeated walk over the same keys counts
      keys.index().scan(range, [this](const IndexedKey& key) { return work.count_key(key); });
    }
    deleted.merge(std::move(deleting));
    return work.is_exceeded() ? StoreRefusal::kTooCostly : StoreRefusal::kNone;
  }
  StoreRefusal operator()(const auto& /*request*/) const { return StoreRefusal::kNone; }
};

struct CheckRange {
  std::int64_t current;
  std::int64_t compacted;

  // As in etcd, a transaction refuses negative revisions below the compacted revision, which is -1
  // before the first compaction. Other negative revisions mean the current one.
  StoreRefusal operator()(const RangeRequest& request) const {
    if (request.revision > current) {
      return StoreRefusal::kFutureRevision;
    }
    return request.revision != 0 && request.revision < compacted ? StoreRefusal::kCompacted
                                                                 : StoreRefusal::kNone;
  }
  StoreRefusal operator()(const auto& /*request*/) const { return StoreRefusal::kNone; }
};

}  // namespace

bool key_exists(const Keyspace& keys, std::string_view key) {
  const IndexedKey* known = keys.index().find(key);
  return known != nullptr && known->is_live();
}

bool holds_for(const Compare& compare, const KeyValue& pair) {
  return compare.target == CompareTarget::kValue
             ? compares(compare.result, pair.value.text(), compare.value)
             : compares(compare.result, number_of(compare.target, pair), compare.number);
}

bool holds_without_keys(const Compare& compare) {
  return compare.target != CompareTarget::kValue &&
         compares(compare.result, std::int64_t{0}, compare.number);
}

Result<std::optional<TxnPath>> choose_path(const Keyspace& keys, const TxnRequest& request,
                                           ReadBudget& budget) {
  TxnPath path;
  WorkMeter work{keys, budget};
  QUORATE_RETURN_IF_ERROR(choose(keys, request, path, work));
  return work.is_exceeded() ? std::nullopt : std::optional{std::move(path)};
}

StoreRefusal check_path(const Keyspace& keys, const Leases& leases, const TxnRequest& request,
                        const TxnPath& path, ReadBudget budget) {
  // Checks all puts before the first range, to return the same error as etcd.
  CheckWrite check_write{keys, leases, {keys, budget}, {}};
  auto step = path.begin();
  const StoreRefusal refusal = check_each(request, step, check_write);
  if (refusal != StoreRefusal::kNone) {
    return refusal;
  }
  return check_revisions(request, path, keys.revision(), keys.compacted());
}

StoreRefusal check_revisions(const TxnRequest& request, const TxnPath& path, std::int64_t current,
                             std::int64_t compacted) {
  CheckRange check_range{current, compacted};
  auto step = path.begin();
  return check_each(request, step, check_range);
}

}  // namespace quorate::kv
