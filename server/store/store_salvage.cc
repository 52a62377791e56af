#include "server/store/store_salvage.h"

#include <algorithm>
#include <concepts>
#include <map>
#include <utility>
#include <variant>

#include <absl/container/flat_hash_map.h>
#include <absl/functional/function_ref.h>

#include "base/assert.h"
#include "server/store/command_codec.h"
#include "server/store/execution_check.h"
#include "server/store/record_format.h"
#include "server/store/store_progress.h"
#include "server/store/store_transfer.h"
#include "server/store/summary_pages.h"

namespace quorate::kv {
namespace {

constexpr std::string_view kPlaceholder = "quorate: the value of this key cannot be read";
constexpr std::int64_t kNoLastRevision = INT64_MAX / 2;

// ---- Scans that continue after damage

// Returns false to end the scan. A scan of summaries passes no values.
using Visit = absl::FunctionRef<bool(const Summary& summary, std::string_view value)>;
using Scan = Result<void> (*)(const EngineReader& engine, Revision from, Visit visit);

Result<void> scan_records(const EngineReader& engine, Revision from, Visit visit) {
  Result<void> decoded;
  const auto on_record = [&](std::string_view key, std::string_view record) {
    const auto stored = decode_stored_change(key, record);
    if (!stored) {
      decoded = stored.error();
      return false;
    }
    return visit(summary_of(stored->revision, stored->change, record.size()), stored->change.value);
  };
  QUORATE_RETURN_IF_ERROR(engine.scan(change_key(from), page_key({}), on_record));
  return decoded;
}

Result<void> scan_only_summaries(const EngineReader& engine, Revision from, Visit visit) {
  return scan_summaries(engine, from, [&](const Summary& summary) { return visit(summary, {}); });
}

// Returns a number in (after, limit] at which `holds` becomes true, or else `limit`. The search
// begins near `after`, because most damage is small.
std::int64_t first_that(absl::FunctionRef<bool(std::int64_t)> holds, std::int64_t after,
                        std::int64_t limit) {
  for (std::int64_t step = 1; step < limit - after; step *= 2) {
    if (holds(after + step)) {
      limit = after + step;
      break;
    }
    after += step;
  }
  while (limit - after > 1) {
    const std::int64_t middle = after + (limit - after) / 2;
    (holds(middle) ? limit : after) = middle;
  }
  return limit;
}

// The revisions from `begin` up to, but not including, `end`, which a scan could not read.
struct Gap {
  Revision begin;
  Revision end;
};

bool contains(const std::vector<Gap>& gaps, Revision revision) {
  const auto gap = std::ranges::upper_bound(gaps, revision, {}, &Gap::end);
  return gap != gaps.end() && gap->begin <= revision;
}

// Returns the revision after `failed` from which a scan works again, or the one after `last`.
Revision end_of_gap(const EngineReader& engine, Scan scan, Revision failed, std::int64_t last) {
  constexpr std::int64_t kSubs = std::int64_t{UINT32_MAX} + 1;
  const auto can_read = [&](std::int64_t main, std::int64_t sub) {
    const Revision from{main, static_cast<std::uint32_t>(sub)};
    return scan(engine, from, [](const Summary&, std::string_view) { return false; }).has_value();
  };
  const std::int64_t main =
      first_that([&](std::int64_t each) { return can_read(each, 0); }, failed.main, last + 1);
  // The damage may end within the transaction before.
  const std::int64_t sub = first_that([&](std::int64_t each) { return can_read(main - 1, each); },
                                      main - 1 == failed.main ? failed.sub : 0, kSubs);
  return sub == kSubs ? Revision{main, 0} : Revision{main - 1, static_cast<std::uint32_t>(sub)};
}

// Visits everything up to the revision `last` that can be read, and returns the gaps in order.
Result<std::vector<Gap>> scan_around_damage(const EngineReader& engine, Scan scan,
                                            std::int64_t last, Visit visit) {
  std::vector<Gap> gaps;
  for (Revision next; next.main <= last; next = gaps.back().end) {
    const auto scanned = scan(engine, next, [&](const Summary& summary, std::string_view value) {
      next = {summary.info.main, summary.info.sub + 1};
      return summary.info.main <= last && visit(summary, value);
    });
    if (scanned) {
      break;
    }
    if (!is_damage(scanned.error())) {
      return scanned.error();
    }
    gaps.push_back({next, end_of_gap(engine, scan, next, last)});
  }
  return gaps;
}

// Returns whether a read has met damage. Other errors remain errors.
template <class Value>
Result<bool> is_lost(const Result<Value>& read) {
  if (!read && !is_damage(read.error())) {
    return read.error();
  }
  return !read;
}

// ---- The salvage

class Salvage {
 public:
  Salvage(const EngineReader& damaged, StorageEngine& into)
      : damaged_(damaged), into_(into), importer_(into) {}

  Result<StoreLosses> run() {
    QUORATE_RETURN_IF_ERROR(copy_position_and_settings());
    QUORATE_RETURN_IF_ERROR(read_leases_and_auth());
    QUORATE_RETURN_IF_ERROR(find_newest_changes());
    QUORATE_RETURN_IF_ERROR(import_newest_changes());
    QUORATE_RETURN_IF_ERROR(importer_.finish(metadata_));
    QUORATE_RETURN_IF_ERROR(into_.flush());
    return std::move(losses_);
  }

 private:
  // A put in a gap of the records, as its summary describes it.
  struct SkippedPut {
    ChangeInfo info;
    std::int64_t lease = 0;
    std::string key;
  };

  // Commands in the log have their old effect only with the old cluster version and alarms.
  Result<void> copy_position_and_settings() {
    EngineBatch batch;
    const auto copy = [&](std::string_view from, const std::string& to) {
      return damaged_.scan(from, to, [&](std::string_view key, std::string_view value) {
        batch.put(std::string{key}, Bytes::copy_of(value));
        return true;
      });
    };
    const auto read_all = [&]() -> Result<void> {
      const auto progress = StoreProgress::read(damaged_);
      QUORATE_RETURN_IF_ERROR(progress);
      last_ = metadata_.compacted = progress->revision;
      losses_.index_growth = progress->index_growth;
      for (const std::string_view key : {kPositionKey, kSettingsKey}) {
        QUORATE_RETURN_IF_ERROR(copy(key, std::string{key} + '\0'));
      }
      return copy(std::string(1, kAlarmSpace), std::string(1, kAlarmSpace + 1));
    };
    const auto lost = is_lost(read_all());
    QUORATE_RETURN_IF_ERROR(lost);
    losses_.position = *lost;
    if (*lost) {
      return {};
    }
    return into_.write(batch);
  }

  Result<void> read_leases_and_auth() {
    BatchChanges unused;
    Leases leases{unused};
    Auth auth{unused};
    const auto lost_leases = is_lost(leases.load(damaged_));
    const auto lost_auth = is_lost(auth.load(damaged_));
    QUORATE_RETURN_IF_ERROR(lost_leases);
    QUORATE_RETURN_IF_ERROR(lost_auth);
    for (const std::int64_t id : leases.all()) {
      metadata_.leases[id] = *leases.find(id);
    }
    losses_.leases = *lost_leases;
    // Incomplete users and roles could lock everyone out, so any damage drops all of them.
    losses_.auth = *lost_auth;
    metadata_.auth = losses_.auth ? Auth{unused}.rules() : auth.rules();
    return {};
  }

  // The summaries name the keys of the records that cannot be read.
  Result<void> find_newest_changes() {
    const auto note = [this](const Summary& summary, std::string_view /*value*/) {
      Revision& newest = newest_[digest_of_key(summary.key)];
      const bool is_newer = summary.info.revision() > newest;
      if (is_newer) {
        losses_.history_bytes += cost_of(summary.info.record_size);
        skipped_.erase(std::exchange(newest, summary.info.revision()));
        metadata_.compacted = std::max(metadata_.compacted, summary.info.main);
      }
      if (is_newer && !summary.info.is_tombstone() && contains(gaps_, newest)) {
        skipped_[newest] = {summary.info, summary.lease, std::string{summary.key}};
      }
      return true;
    };
    auto gaps = scan_around_damage(damaged_, scan_records, last_, note);
    QUORATE_RETURN_IF_ERROR(gaps);
    gaps_ = std::move(*gaps);
    const auto gaps_of_summaries = scan_around_damage(damaged_, scan_only_summaries, last_, note);
    QUORATE_RETURN_IF_ERROR(gaps_of_summaries);
    for (const Gap& records : gaps_) {
      for (const Gap& summaries : *gaps_of_summaries) {
        note_unknown(
            {std::max(records.begin, summaries.begin), std::min(records.end, summaries.end)});
      }
    }
    return {};
  }

  void note_unknown(const Gap& gap) {
    const std::int64_t last = gap.end.sub == 0 ? gap.end.main - 1 : gap.end.main;
    if (gap.begin < gap.end) {
      losses_.revisions.push_back({std::max(gap.begin.main, kFirstRevision),
                                   last == kNoLastRevision ? std::nullopt : std::optional{last}});
    }
  }

  Result<void> import_newest_changes() {
    Result<void> imported;
    const auto on_record = [&](const Summary& summary, std::string_view value) {
      const Revision revision = summary.info.revision();
      imported = import_skipped_before(revision);
      skipped_.erase(revision);  // a read error has passed
      if (imported && !summary.info.is_tombstone() &&
          newest_[digest_of_key(summary.key)] == revision) {
        imported = import(summary, value);
      }
      return imported.has_value();
    };
    const auto gaps = scan_around_damage(damaged_, scan_records, last_, on_record);
    QUORATE_RETURN_IF_ERROR(gaps);
    QUORATE_RETURN_IF_ERROR(imported);
    for (const Gap& gap : *gaps) {
      const auto includes = [&](const Gap& known) {
        return known.begin <= gap.begin && gap.end <= known.end;
      };
      if (std::ranges::none_of(gaps_, includes)) {
        note_unknown(gap);  // the disk has failed only in this second scan
      }
    }
    return import_skipped_before({INT64_MAX, 0});
  }

  // A scan merges all tables, so it also fails for records next to the damage. get() can read them.
  Result<void> import_skipped_before(Revision end) {
    while (!skipped_.empty() && skipped_.begin()->first < end) {
      const SkippedPut put = std::move(skipped_.extract(skipped_.begin()).mapped());
      const auto record = damaged_.get(change_key(put.info.revision()));
      QUORATE_RETURN_IF_ERROR(is_lost(record));
      const Bytes bytes = record.value_or(std::nullopt).value_or(Bytes{});
      const auto change = decode_change(bytes.text());
      if (!change) {
        losses_.keys.push_back(put.key);
      }
      QUORATE_RETURN_IF_ERROR(
          import({put.info, put.lease, put.key}, change ? change->value : kPlaceholder));
    }
    return {};
  }

  Result<void> import(const Summary& summary, std::string_view value) {
    losses_.history_bytes -= std::min<std::uint64_t>(losses_.history_bytes, value.size());
    if (summary.lease != 0 &&
        metadata_.leases.try_emplace(summary.lease, LeaseTerms{kTtlOfLostLease}).second) {
      losses_.leases = true;
    }
    return importer_.add({.revision = summary.info.revision(),
                          .create_revision = summary.info.create_revision,
                          .version = summary.info.version,
                          .lease = summary.lease,
                          .key = summary.key,
                          .value = value,
                          .value_size = value.size()});
  }

  const EngineReader& damaged_;
  StorageEngine& into_;
  StoreImporter importer_;
  StoreMetadata metadata_;
  StoreLosses losses_;
  std::int64_t last_ = kNoLastRevision;  // later changes belong to an incomplete batch
  std::vector<Gap> gaps_;                // of the records
  absl::flat_hash_map<KeyDigest, Revision> newest_;
  std::map<Revision, SkippedPut> skipped_;  // only those that are the newest change of their key
};

Result<StoreOutcome> execute_as_server(Store& store, Request request) {
  Caller caller;
  caller.server = true;
  const std::string encoded = encode(StoreCommand{caller, std::move(request)});
  const std::string_view command = encoded;
  std::vector<StoreOutcome> outcomes;
  QUORATE_RETURN_IF_ERROR(store.execute_batch({&command, 1}, "", outcomes));
  return std::move(outcomes.front());
}

Compare is_placeholder(std::string_view key) {
  Compare compare;
  compare.key = key;
  compare.target = CompareTarget::kValue;
  compare.value = kPlaceholder;
  return compare;
}

template <class T, class... Candidates>
concept OneOf = (std::same_as<T, Candidates> || ...);

template <class T>
concept AuthChange =
    OneOf<T, AuthEnableRequest, AuthDisableRequest, UserAddRequest, UserDeleteRequest,
          UserChangePasswordRequest, UserGrantRoleRequest, UserRevokeRoleRequest, RoleAddRequest,
          RoleDeleteRequest, RoleGrantPermissionRequest, RoleRevokePermissionRequest>;

// Returns for each kind of request whether its effect depends on something that is lost. If changes
// of unknown keys are lost, no key's state is certain, nor which keys a lease has.
class LostInputs {
 public:
  LostInputs(Store& store, const StoreLosses& losses)
      : store_(store), losses_(losses), has_unknown_keys_(!losses.revisions.empty()) {}

  Result<bool> operator()(const PutRequest& put) const {
    const bool needs_keys = put.lease != 0 || put.ignore_value || put.ignore_lease;
    return (needs_keys && has_unknown_keys_) ||
           (put.lease != 0 && losses_.leases && store_.leases().find(put.lease) == nullptr);
  }
  // A read of the history, which the salvaged store lacks, would make its transaction fail.
  Result<bool> operator()(const RangeRequest& range) const { return range.revision > 0; }
  Result<bool> operator()(const TxnRequest& txn) const {
    for (const Compare& compare : txn.compare) {
      if (auto found = compares_lost_data(compare); !found || *found) {
        return found;
      }
    }
    for (const auto* branch : {&txn.success, &txn.failure}) {
      for (const RequestOp& op : *branch) {
        if (auto found = std::visit(*this, op.request); !found || *found) {
          return found;
        }
      }
    }
    return false;
  }
  Result<bool> operator()(const LeaseRevokeRequest& /*revoke*/) const { return has_unknown_keys_; }
  template <class Other>
  Result<bool> operator()(const Other& /*request*/) const {
    return AuthChange<Other> && losses_.auth;
  }

 private:
  [[nodiscard]] Result<bool> compares_lost_data(const Compare& compare) const {
    Caller caller;
    caller.server = true;
    for (const std::string& key : losses_.keys) {
      if (compare.target == CompareTarget::kValue &&
          KeyRange{compare.key, compare.range_end}.contains(key)) {
        const auto outcome = store_.range(caller, RangeRequest{.key = key, .range_end = {}});
        QUORATE_RETURN_IF_ERROR(outcome);
        const auto* const found = std::get_if<RangeResponse>(&outcome->response);
        if (found == nullptr ||
            (!found->kvs.empty() && found->kvs.front().value.text() == kPlaceholder)) {
          return true;
        }
      }
    }
    return has_unknown_keys_;
  }

  Store& store_;
  const StoreLosses& losses_;
  const bool has_unknown_keys_;
};

// Returns whether a quota may have refused the request, although it fits into the smaller store.
bool may_exceed_quota(const Store& store, const StoreLosses& losses, const Request& request) {
  const ClusterSettings& settings = store.settings();
  const std::uint64_t cost = cost_of(store.keys(), request);
  return cost > 0 && !settings.is_active(AlarmKind::kNoSpace) &&
         ((settings.quota() > 0 &&
           store.bytes() + losses.history_bytes + cost > settings.quota()) ||
          store.keys().index_growth() + losses.index_growth >= settings.index_quota().growth);
}

}  // namespace

Result<StoreLosses> salvage_store(const EngineReader& damaged, StorageEngine& into) {
  return Salvage{damaged, into}.run();
}

Result<bool> depends_on_losses(Store& store, const StoreLosses& losses, std::string_view command) {
  const auto decoded = decode_command(command);
  if (!decoded) {
    return losses.position;
  }
  if (losses.position || (losses.auth && !decoded->caller.server) ||
      may_exceed_quota(store, losses, decoded->request)) {
    return true;
  }
  return std::visit(LostInputs{store, losses}, decoded->request);
}

bool changes_auth(std::string_view command) {
  const auto decoded = decode_command(command);
  return decoded && std::visit([]<class T>(const T&) { return AuthChange<T>; }, decoded->request);
}

Result<void> remove_placeholders(Store& store, StoreLosses& losses) {
  for (const Alarm& alarm : store.settings().alarms()) {  // they would refuse the deletions
    QUORATE_RETURN_IF_ERROR(execute_as_server(store, AlarmRequest{false, alarm}));
  }
  for (const std::string& key : std::exchange(losses.keys, {})) {
    const RequestOp deletion{DeleteRangeRequest{.key = key, .range_end = {}}};
    const auto outcome =
        execute_as_server(store, TxnRequest{{is_placeholder(key)}, {deletion}, {}});
    QUORATE_RETURN_IF_ERROR(outcome);
    QUORATE_ASSERT(outcome->refusal == StoreRefusal::kNone);
    if (std::get<TxnResponse>(outcome->response).succeeded) {
      losses.keys.push_back(key);
    }
  }
  std::ranges::sort(losses.keys);
  QUORATE_RETURN_IF_ERROR(execute_as_server(store, CompactRequest{store.keys().revision()}));
  return {};
}

}  // namespace quorate::kv
