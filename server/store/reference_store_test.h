// ReferenceStore: a simple reference implementation of the store, for comparison with the real one.
// It keeps a list of all changes, and searches the whole list for every request.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/store/command.h"
#include "server/store/key_value.h"
#include "server/store/record_format.h"
#include "server/store/request_check.h"
#include "server/store/response.h"
#include "server/store/watch_history.h"

namespace quorate::kv {

class ReferenceStore {
 public:
  struct RecordedChange {
    Revision revision;
    std::string key;
    bool tombstone = false;
    std::string value;
    std::int64_t create = 0;
    std::int64_t version = 0;
    std::int64_t lease = 0;
  };

  std::int64_t revision = kFirstRevision;
  std::int64_t compacted = kNeverCompacted;
  std::vector<RecordedChange> all;
  std::map<std::int64_t, std::int64_t> leases;

  // Returns the last change of the key up to revision `main`, or null if it is a deletion.
  [[nodiscard]] const RecordedChange* at(std::string_view key, std::int64_t main) const {
    const RecordedChange* found = nullptr;
    for (const RecordedChange& each : all) {
      if (each.key == key && each.revision.main <= main) {
        found = &each;
      }
    }
    return found != nullptr && !found->tombstone ? found : nullptr;
  }
  [[nodiscard]] std::vector<const RecordedChange*> live(KeyRange range, std::int64_t main) const {
    std::map<std::string, const RecordedChange*> last;
    for (const RecordedChange& each : all) {
      if (each.revision.main <= main && range.contains(each.key)) {
        last[each.key] = &each;
      }
    }
    std::vector<const RecordedChange*> found;
    for (const auto& [key, change] : last) {
      if (!change->tombstone) {
        found.push_back(change);
      }
    }
    return found;
  }
  static KeyValue pair_of(const RecordedChange& change) {
    return {.key = Bytes::copy_of(change.key),
            .create_revision = change.create,
            .mod_revision = change.revision.main,
            .version = change.version,
            .value = Bytes::copy_of(change.value),
            .lease = change.lease};
  }
  [[nodiscard]] StoreRefusal check_readable(std::int64_t at) const {
    if (at > revision) {
      return StoreRefusal::kFutureRevision;
    }
    return at > 0 && at < compacted ? StoreRefusal::kCompacted : StoreRefusal::kNone;
  }

  StoreOutcome apply(const StoreCommand& command) {
    begun_ = revision;
    StoreOutcome outcome =
        std::visit([this](const auto& request) { return run(request); }, command.request);
    outcome.revision = revision;
    return outcome;
  }
  StoreOutcome range(const RangeRequest& request) const {
    StoreOutcome outcome{
        .refusal = check_readable(request.revision), .revision = revision, .response = {}};
    if (outcome.ok()) {
      outcome.response = ranged(request);
    }
    return outcome;
  }

  // Returns the changes that a reader at the compacted revision or later can see, in order.
  [[nodiscard]] std::vector<RecordedChange> visible() const {
    std::vector<RecordedChange> seen;
    for (std::size_t i = 0; i < all.size(); ++i) {
      const bool replaced =
          std::any_of(all.begin() + static_cast<std::ptrdiff_t>(i) + 1, all.end(),
                      [&](const RecordedChange& later) {
                        return later.key == all[i].key && later.revision.main <= compacted;
                      });
      const bool gone = all[i].tombstone && all[i].revision.main < compacted;
      if (!replaced && !gone) {
        seen.push_back(all[i]);
      }
    }
    return seen;
  }
  [[nodiscard]] Revision previous_of(const RecordedChange& change) const {
    const RecordedChange* before = at(change.key, change.revision.main - 1);
    return before != nullptr ? before->revision : Revision{};
  }
  [[nodiscard]] std::uint64_t bytes() const {
    std::uint64_t sum = 0;
    for (const RecordedChange& each : visible()) {
      sum += cost_of(encode_change({.tombstone = each.tombstone,
                                    .previous = previous_of(each),
                                    .create_revision = each.create,
                                    .version = each.version,
                                    .lease = each.lease,
                                    .key = each.key,
                                    .value = each.value})
                         .size());
    }
    return sum;
  }
  // Returns the events that a watch for this request must receive.
  [[nodiscard]] std::vector<ChangeEvent> events(const HistoryRequest& request) const {
    std::vector<ChangeEvent> reported;
    for (const RecordedChange& each : visible()) {
      const bool unwanted = each.tombstone ? request.no_delete : request.no_put;
      if (each.revision < request.from || unwanted ||
          !KeyRange{request.key, request.range_end}.contains(each.key)) {
        continue;
      }
      reported.push_back(event_of(each));
      const RecordedChange* before = at(each.key, each.revision.main - 1);
      if (request.prev_kv && before != nullptr && each.revision.main > compacted) {
        reported.back().previous = pair_of(*before);
      }
    }
    return reported;
  }
  [[nodiscard]] ChangeEvent event_of(const RecordedChange& change) const {
    return {.kind = change.tombstone ? EventKind::kDelete : EventKind::kPut,
            .revision = change.revision,
            .kv = pair_of(change),
            .previous_revision = previous_of(change),
            .previous = {}};
  }

 private:
  static StoreOutcome refused(StoreRefusal refusal) {
    return {.refusal = refusal, .revision = 0, .response = {}};
  }
  Revision next() {
    const bool first = revision == begun_;
    revision = begun_ + 1;
    return {revision, first ? 0 : all.back().revision.sub + 1};
  }

  PutResponse put(const PutRequest& request) {
    const RecordedChange* old = at(request.key, revision);
    PutResponse response;
    if (old != nullptr && request.prev_kv) {
      response.previous = pair_of(*old);
    }
    RecordedChange now{.revision = {},
                       .key = std::string{request.key},
                       .tombstone = false,
                       .value = request.ignore_value ? old->value : std::string{request.value},
                       .create = old != nullptr ? old->create : begun_ + 1,
                       .version = old != nullptr ? old->version + 1 : 1,
                       .lease = request.ignore_lease ? old->lease : request.lease};
    now.revision = next();
    all.push_back(std::move(now));
    response.revision = revision;
    return response;
  }
  DeleteRangeResponse erase(const DeleteRangeRequest& request) {
    DeleteRangeResponse response;
    std::vector<std::string> keys;
    for (const RecordedChange* each : live({request.key, request.range_end}, revision)) {
      keys.push_back(each->key);
      if (request.prev_kv) {
        response.previous.push_back(pair_of(*each));
      }
    }
    for (const std::string& key : keys) {
      const Revision at = next();
      all.push_back({.revision = at, .key = key, .tombstone = true, .value = {}});
    }
    response.deleted = static_cast<std::int64_t>(keys.size());
    response.revision = revision;
    return response;
  }
  RangeResponse ranged(const RangeRequest& request) const {
    RangeResponse response;
    response.revision = revision;
    std::vector<KeyValue> found;
    for (const RecordedChange* each : live({request.key, request.range_end},
                                           request.revision > 0 ? request.revision : revision)) {
      found.push_back(pair_of(*each));
    }
    response.count = static_cast<std::int64_t>(found.size());
    if (request.count_only) {
      return response;
    }
    const bool filtered = request.min_mod_revision != 0 || request.max_mod_revision != 0 ||
                          request.min_create_revision != 0 || request.max_create_revision != 0;
    const auto limit = static_cast<std::size_t>(std::max<std::int64_t>(request.limit, 0));
    if (limit > 0 && request.sort_order == SortOrder::kNone && !filtered &&
        found.size() > limit + 1) {
      found.resize(limit + 1);
    }
    std::erase_if(found, [&](const KeyValue& kv) {
      const auto outside = [](std::int64_t value, std::int64_t low, std::int64_t high) {
        return (low != 0 && value < low) || (high != 0 && value > high);
      };
      return outside(kv.mod_revision, request.min_mod_revision, request.max_mod_revision) ||
             outside(kv.create_revision, request.min_create_revision, request.max_create_revision);
    });
    sort(found, request);
    if (limit > 0 && found.size() > limit) {
      found.resize(limit);
      response.more = true;
    }
    for (KeyValue& kv : found) {
      kv.value = request.keys_only ? Bytes{} : kv.value;
    }
    response.kvs = std::move(found);
    return response;
  }
  static void sort(std::vector<KeyValue>& found, const RangeRequest& request) {
    const auto before = [&](const KeyValue& a, const KeyValue& b) {
      switch (request.sort_target) {
        case SortTarget::kKey:
          return a.key.text() < b.key.text();
        case SortTarget::kVersion:
          return a.version < b.version;
        case SortTarget::kCreate:
          return a.create_revision < b.create_revision;
        case SortTarget::kMod:
          return a.mod_revision < b.mod_revision;
        default:
          return a.value.text() < b.value.text();
      }
    };
    if (request.sort_order == SortOrder::kDescend) {
      std::stable_sort(found.begin(), found.end(),
                       [&](const KeyValue& a, const KeyValue& b) { return before(b, a); });
    } else {
      std::stable_sort(found.begin(), found.end(), before);
    }
  }

  [[nodiscard]] bool holds(const Compare& compare) const {
    const auto met = [&](const auto& actual, const auto& given) {
      switch (compare.result) {
        case CompareResult::kEqual:
          return actual == given;
        case CompareResult::kGreater:
          return actual > given;
        case CompareResult::kLess:
          return actual < given;
        default:
          return actual != given;
      }
    };
    const auto met_by = [&](const RecordedChange& each) {
      switch (compare.target) {
        case CompareTarget::kVersion:
          return met(each.version, compare.number);
        case CompareTarget::kCreate:
          return met(each.create, compare.number);
        case CompareTarget::kMod:
          return met(each.revision.main, compare.number);
        case CompareTarget::kLease:
          return met(each.lease, compare.number);
        default:
          return met(std::string_view{each.value}, compare.value);
      }
    };
    const auto found = live({compare.key, compare.range_end}, revision);
    if (found.empty()) {
      return compare.target != CompareTarget::kValue && met_by(RecordedChange{});
    }
    return std::all_of(found.begin(), found.end(),
                       [&](const RecordedChange* each) { return met_by(*each); });
  }
  void choose(const TxnRequest& request, std::vector<bool>& path) const {
    path.push_back(std::all_of(request.compare.begin(), request.compare.end(),
                               [this](const Compare& each) { return holds(each); }));
    for (const RequestOp& each : path.back() ? request.success : request.failure) {
      if (const auto* nested = std::get_if<TxnRequest>(&each.request)) {
        choose(*nested, path);
      }
    }
  }
  static void list(const TxnRequest& request, std::size_t& step, const std::vector<bool>& path,
                   std::vector<const RequestOp*>& done) {
    for (const RequestOp& each : path[step++] ? request.success : request.failure) {
      if (const auto* nested = std::get_if<TxnRequest>(&each.request)) {
        list(*nested, step, path, done);
      } else {
        done.push_back(&each);
      }
    }
  }
  StoreRefusal refusal_of(const TxnRequest& request, const std::vector<bool>& path) const {
    std::vector<const RequestOp*> done;
    std::size_t step = 0;
    list(request, step, path, done);
    std::vector<std::string_view> there;
    for (const RecordedChange* each :
         live({std::string_view{"\0", 1}, std::string_view{"\0", 1}}, revision)) {
      there.push_back(each->key);
    }
    for (const RequestOp* each : done) {
      if (const auto* gone = std::get_if<DeleteRangeRequest>(&each->request)) {
        std::erase_if(there, [&](std::string_view key) {
          return KeyRange{gone->key, gone->range_end}.contains(key);
        });
      } else if (const auto* put = std::get_if<PutRequest>(&each->request)) {
        if ((put->ignore_value || put->ignore_lease) &&
            std::ranges::find(there, put->key) == there.end()) {
          return StoreRefusal::kKeyNotFound;
        }
        if (put->lease != 0 && !leases.contains(put->lease)) {
          return StoreRefusal::kLeaseNotFound;
        }
      }
    }
    for (const RequestOp* each : done) {
      const auto* range = std::get_if<RangeRequest>(&each->request);
      if (range != nullptr && check_readable(range->revision) != StoreRefusal::kNone) {
        return check_readable(range->revision);
      }
    }
    return StoreRefusal::kNone;
  }
  TxnResponse done(const TxnRequest& request, std::size_t& step, const std::vector<bool>& path) {
    TxnResponse response;
    response.succeeded = path[step++];
    for (const RequestOp& each : response.succeeded ? request.success : request.failure) {
      if (const auto* nested = std::get_if<TxnRequest>(&each.request)) {
        response.responses.push_back({done(*nested, step, path)});
      } else if (const auto* put_one = std::get_if<PutRequest>(&each.request)) {
        response.responses.push_back({put(*put_one)});
      } else if (const auto* range = std::get_if<RangeRequest>(&each.request)) {
        response.responses.push_back({ranged(*range)});
      } else {
        response.responses.push_back({erase(std::get<DeleteRangeRequest>(each.request))});
      }
    }
    return response;
  }

  StoreOutcome run(const PutRequest& request) {
    if (const StoreRefusal refusal = check(request); refusal != StoreRefusal::kNone) {
      return refused(refusal);
    }
    if (request.lease != 0 && !leases.contains(request.lease)) {
      return refused(StoreRefusal::kLeaseNotFound);
    }
    if ((request.ignore_value || request.ignore_lease) && at(request.key, revision) == nullptr) {
      return refused(StoreRefusal::kKeyNotFound);
    }
    return {.response = put(request)};
  }
  StoreOutcome run(const DeleteRangeRequest& request) { return {.response = erase(request)}; }
  StoreOutcome run(const TxnRequest& request) {
    if (const StoreRefusal refusal = check(request, 1000); refusal != StoreRefusal::kNone) {
      return refused(refusal);
    }
    std::vector<bool> path;
    choose(request, path);
    if (const StoreRefusal refusal = refusal_of(request, path); refusal != StoreRefusal::kNone) {
      return refused(refusal);
    }
    std::size_t step = 0;
    TxnResponse response = done(request, step, path);
    response.revision = revision;
    return {.response = std::move(response)};
  }
  StoreOutcome run(const CompactRequest& request) {
    if (request.revision <= compacted) {
      return refused(StoreRefusal::kCompacted);
    }
    if (request.revision > revision) {
      return refused(StoreRefusal::kFutureRevision);
    }
    compacted = request.revision;
    return {};
  }
  StoreOutcome run(const LeaseGrantRequest& request) {
    if (leases.contains(request.id)) {
      return refused(StoreRefusal::kLeaseExists);
    }
    leases[request.id] = request.ttl;
    return {.response = LeaseGrantResponse{request.id, request.ttl}};
  }
  StoreOutcome run(const LeaseRevokeRequest& request) {
    if (leases.erase(request.id) == 0) {
      return refused(StoreRefusal::kLeaseNotFound);
    }
    for (const RecordedChange* each :
         live({std::string_view{"\0", 1}, std::string_view{"\0", 1}}, revision)) {
      if (each->lease == request.id) {
        doomed_.push_back(each->key);
      }
    }
    for (const std::string& key : std::exchange(doomed_, {})) {
      erase({.key = key, .range_end = {}});
    }
    return {};
  }
  StoreOutcome run(const auto& /*request*/) { return {}; }

  std::int64_t begun_ = 0;
  std::vector<std::string> doomed_;
};

}  // namespace quorate::kv
