#include "server/store/command_execution.h"

#include <limits>
#include <memory>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "server/store/execution_check.h"
#include "server/store/request_check.h"
#include "server/store/txn_read.h"

namespace quorate::kv {
namespace {

template <class T>
Result<ResponseOp> as_response(Result<T> done) {
  QUORATE_RETURN_IF_ERROR(done);
  return ResponseOp{std::move(*done)};
}

}  // namespace

Revision OperationExecutor::next() {
  const Revision revision{begun_at_ + 1, changes_++};
  keys_.advance(revision.main);
  return revision;
}

Result<PutResponse> OperationExecutor::put(const PutRequest& request) {
  ++keys_.tally().puts;
  IndexedKey* known = keys_.index().find(request.key);
  const bool exists = known != nullptr && known->is_live();
  QUORATE_ASSERT(exists || (!request.ignore_value && !request.ignore_lease));
  PutResponse response;
  if (exists && request.prev_kv) {
    auto previous = read({.key = request.key, .range_end = {}}, budget_);
    QUORATE_RETURN_IF_ERROR(previous);
    response.unread = std::move(previous->unread);
    if (!response.unread) {
      response.previous = std::move(previous->kvs.at(0));
    }
  }
  KeyValue old;
  if (request.ignore_value) {
    auto current = keys_.pair(known->newest().revision());
    QUORATE_RETURN_IF_ERROR(current);
    old = std::move(*current);
  }
  const ChangeInfo* before = known != nullptr ? known->at(begun_at_) : nullptr;
  const Change change{.previous = before != nullptr ? before->revision() : Revision{},
                      .create_revision = exists ? known->newest().create_revision : begun_at_ + 1,
                      .version = exists ? known->newest().version + 1 : 1,
                      .lease = request.ignore_lease ? known->lease() : request.lease,
                      .key = request.key,
                      .value = request.ignore_value ? old.value.text() : request.value};
  // A new key also pays for its deletion, which the store cannot refuse.
  keys_.index_growth() += kRevisionMemory + (exists ? 0 : kKeyMemory + request.key.size());
  const Revision revision = next();
  Bytes record = encode_change(change);
  add_event(change, revision, record);
  state_.leases.attach(keys_.change(known, revision, change, std::move(record)), change.lease);
  response.revision = revision.main;
  return response;
}

Result<DeleteRangeResponse> OperationExecutor::delete_range(const DeleteRangeRequest& request) {
  ++keys_.tally().deletes;
  DeleteRangeResponse response;
  const auto delete_next = [&](IndexedKey& key) -> Result<void> {
    if (response.deleted++ == 0 && request.prev_kv) {
      auto previous = read({.key = request.key, .range_end = request.range_end}, budget_);
      QUORATE_RETURN_IF_ERROR(previous);
      response.previous = std::move(previous->kvs);
      response.unread = std::move(previous->unread);
    }
    return delete_key(key);
  };
  Result<void> done;
  keys_.index().scan({request.key, request.range_end}, [&](IndexedKey& key) {
    if (key.is_live()) {
      done = delete_next(key);
    }
    return done.has_value();
  });
  QUORATE_RETURN_IF_ERROR(done);
  response.revision = revision();
  return response;
}

Result<void> OperationExecutor::delete_key(IndexedKey& key) {
  if (keys_.tally().batch_memory - slice_begin_ >= keys_.limits().batch_bytes) {
    QUORATE_RETURN_IF_ERROR(state_.write_slice());
    slice_begin_ = keys_.tally().batch_memory;
    has_written_slice_ = true;
  }
  const ChangeInfo* before = key.at(begun_at_);
  const Change change{.tombstone = true,
                      .previous = before != nullptr ? before->revision() : Revision{},
                      .key = key.key(),
                      .value = {}};
  const Revision revision = next();
  Bytes record = encode_change(change);
  add_event(change, revision, record);
  state_.leases.attach(key, 0);
  keys_.change(&key, revision, change, std::move(record));
  return {};
}

Result<RangeResponse> OperationExecutor::range(const RangeRequest& request) {
  ++keys_.tally().ranges;
  const bool is_lookup = request.range_end.empty() && request.keys_only && request.revision <= 0 &&
                         request.sort_target != SortTarget::kValue;
  ReadBudget unlimited = kUnlimitedBudget;
  return read(request, is_lookup ? unlimited : budget_);
}

Result<RangeResponse> OperationExecutor::read(const RangeRequest& request, ReadBudget& budget) {
  const ReadBudget before = budget;
  auto response = RangeReader::begin(keys_, request, {begun_at_ + 1, changes_}, budget);
  keys_.tally().batch_memory += sizeof(RangeReader) + (before.bytes - budget.bytes) +
                                (before.keys - budget.keys) * sizeof(KeyValue);
  return response;
}

Result<TxnResponse> OperationExecutor::txn(const TxnRequest& request, const TxnPath& path) {
  ++keys_.tally().txns;
  auto step = path.begin();
  auto response = txn(request, step);
  QUORATE_ASSERT(!response || step == path.end());
  if (response) {
    response->revision = revision();
  }
  return response;
}

Result<TxnResponse> OperationExecutor::txn(const TxnRequest& request,
                                           TxnPath::const_iterator& step) {
  struct Do {
    OperationExecutor& executor;
    TxnPath::const_iterator& step;
    Result<ResponseOp> operator()(const RangeRequest& request) const {
      return as_response(executor.range(request));
    }
    Result<ResponseOp> operator()(const PutRequest& request) const {
      return as_response(executor.put(request));
    }
    Result<ResponseOp> operator()(const DeleteRangeRequest& request) const {
      return as_response(executor.delete_range(request));
    }
    Result<ResponseOp> operator()(const TxnRequest& request) const {
      return as_response(executor.txn(request, step));
    }
  };
  TxnResponse response;
  response.succeeded = *step++;
  for (const RequestOp& each : response.succeeded ? request.success : request.failure) {
    auto done = std::visit(Do{*this, step}, each.request);
    QUORATE_RETURN_IF_ERROR(done);
    response.responses.push_back(std::move(*done));
  }
  return response;
}

void OperationExecutor::add_event(const Change& change, Revision revision, const Bytes& record) {
  AppliedBatch* const applied = state_.applied;
  if (applied == nullptr) {
    return;
  }
  ChangeEvent event{.kind = change.tombstone ? EventKind::kDelete : EventKind::kPut,
                    .revision = revision,
                    .kv = {},
                    .previous_revision = change.previous,
                    .previous = {}};
  // The event shares the memory of the record.
  event.kv = key_value_of(record, change, revision);
  if (!change.tombstone || !has_written_slice_) {
    applied->events.push_back(std::move(event));
  } else if (applied->omitted_deletions) {
    applied->omitted_deletions->include(event.kv.key);
  } else {
    applied->omitted_deletions = {event.kv.key, event.kv.key};
  }
}

namespace {

// The server limits the size of a transaction by a flag. The store must not, because the flag can
// differ between members.
constexpr std::size_t kAnySize = std::numeric_limits<std::size_t>::max();

// Returns the outcome of a command that has no response. `verdict` is kNone if it has succeeded.
StoreOutcome outcome_of(StoreRefusal verdict) {
  return {.refusal = verdict, .revision = 0, .response = {}};
}

StoreOutcome succeeded() { return {}; }

StoreOutcome refused(StoreRefusal refusal, std::int64_t revision = 0) {
  QUORATE_ASSERT(refusal != StoreRefusal::kNone);
  return {.refusal = refusal, .revision = revision, .response = {}};
}

template <class T>
Result<StoreOutcome> answered(Result<T> done) {
  QUORATE_RETURN_IF_ERROR(done);
  return StoreOutcome{.refusal = StoreRefusal::kNone, .revision = 0, .response = std::move(*done)};
}

Result<StoreOutcome> run(StoreState& state, const TxnRequest& request, ReadBudget budget) {
  const auto chosen = choose_path(state.keys, request, budget);
  QUORATE_RETURN_IF_ERROR(chosen);
  const std::optional<TxnPath>& path = *chosen;
  if (!path) {
    return refused(StoreRefusal::kTooCostly);
  }
  const StoreRefusal refusal = check_path(state.keys, state.leases, request, *path, budget);
  if (refusal != StoreRefusal::kNone) {
    return refused(refusal);
  }
  return answered(OperationExecutor{state}.txn(request, *path));
}

class CommandExecutor {
 public:
  CommandExecutor(StoreState& state, bool by_server) : state_(state), by_server_(by_server) {}

  Result<StoreOutcome> operator()(const PutRequest& request) {
    StoreRefusal refusal = check(request);
    if (refusal == StoreRefusal::kNone && request.lease != 0 &&
        state_.leases.find(request.lease) == nullptr) {
      refusal = StoreRefusal::kLeaseNotFound;
    }
    if (refusal == StoreRefusal::kNone && (request.ignore_value || request.ignore_lease) &&
        !key_exists(state_.keys, request.key)) {
      refusal = StoreRefusal::kKeyNotFound;
    }
    if (refusal != StoreRefusal::kNone) {
      return refused(refusal);
    }
    return answered(OperationExecutor{state_}.put(request));
  }
  Result<StoreOutcome> operator()(const DeleteRangeRequest& request) {
    const StoreRefusal refusal = check(request);
    if (refusal != StoreRefusal::kNone) {
      return refused(refusal);
    }
    return answered(OperationExecutor{state_}.delete_range(request));
  }
  Result<StoreOutcome> operator()(const TxnRequest& request) {
    const StoreRefusal refusal = check(request, kAnySize);
    // The server must be able to remove a client from the queue of a lock, however long it is.
    const ReadBudget limit = by_server_ ? kUnlimitedBudget : kTxnWorkLimit;
    if (refusal != StoreRefusal::kNone) {
      return refused(refusal);
    }
    return run(state_, request, limit);
  }
  Result<StoreOutcome> operator()(const CompactRequest& request) {
    return outcome_of(state_.keys.compact(request.revision));
  }

  Result<StoreOutcome> operator()(const LeaseGrantRequest& request) {
    const StoreRefusal refusal = state_.leases.grant(request);
    if (refusal != StoreRefusal::kNone) {
      return refused(refusal);
    }
    state_.keys.index_growth() += kLeaseMemory;
    add_notice({LeaseNotice::NoticeKind::kGranted, request.id, request.ttl});
    return answered(Result<LeaseGrantResponse>{LeaseGrantResponse{request.id, request.ttl}});
  }
  // Deletes all keys of the lease in one revision, in key order.
  Result<StoreOutcome> operator()(const LeaseRevokeRequest& request) {
    if (state_.leases.find(request.id) == nullptr) {
      return refused(StoreRefusal::kLeaseNotFound);
    }
    OperationExecutor deleting{state_};
    while (const IndexedKey* key = state_.leases.first_key(request.id)) {
      QUORATE_RETURN_IF_ERROR(deleting.delete_range({.key = key->key(), .range_end = {}}));
    }
    state_.leases.remove(request.id);
    add_notice({LeaseNotice::NoticeKind::kRevoked, request.id, 0});
    return succeeded();
  }
  Result<StoreOutcome> operator()(const LeaseCheckpointRequest& request) {
    for (const LeaseRemaining& each : request.leases) {
      if (state_.leases.checkpoint(each)) {
        add_notice({LeaseNotice::NoticeKind::kCheckpointed, each.id, each.ttl});
      }
    }
    return succeeded();
  }

  Result<StoreOutcome> operator()(const AlarmRequest& request) {
    return answered(
        Result<AlarmResponse>{AlarmResponse{state_.settings.set_alarm(request, by_server_)}});
  }
  Result<StoreOutcome> operator()(const ClusterVersionRequest& request) {
    return outcome_of(state_.settings.set_cluster_version(request));
  }
  Result<StoreOutcome> operator()(const QuotaRequest& request) {
    state_.settings.set_quota(request);
    return succeeded();
  }
  Result<StoreOutcome> operator()(const IndexQuotaRequest& request) {
    state_.settings.set_index_quota(request);
    return succeeded();
  }
  Result<StoreOutcome> operator()(const FactRequest& request) {
    state_.settings.set_fact(request);
    return succeeded();
  }
  Result<StoreOutcome> operator()(const AuthenticateRequest& request) {
    const StoreRefusal refusal = state_.auth.check_login(request);
    if (refusal == StoreRefusal::kNone && state_.applied != nullptr) {
      state_.applied->tokens.push_back(
          {std::string{request.user}, std::string{request.token}, state_.auth.revision()});
    }
    return outcome_of(refusal);
  }
  Result<StoreOutcome> operator()(const UserDeleteRequest& request) { return change_user(request); }
  Result<StoreOutcome> operator()(const UserChangePasswordRequest& request) {
    return change_user(request);
  }
  Result<StoreOutcome> operator()(const auto& request) {
    return outcome_of(state_.auth.change(request));
  }

 private:
  // Changes or deletes a user, and invalidates its tokens.
  Result<StoreOutcome> change_user(const auto& request) {
    const StoreRefusal refusal = state_.auth.change(request);
    if (refusal == StoreRefusal::kNone && state_.applied != nullptr) {
      state_.applied->tokens.push_back({std::string{request.name}, {}, state_.auth.revision()});
    }
    return outcome_of(refusal);
  }
  void add_notice(LeaseNotice notice) {
    if (state_.applied != nullptr) {
      state_.applied->leases.push_back(notice);
    }
  }

  StoreState& state_;
  bool by_server_;
};

StoreRefusal check_admission(const StoreState& state, const StoreCommand& command) {
  const std::uint64_t cost = cost_of(state.keys, command.request);
  StoreRefusal refusal = check_alarms(state.settings, command.request, cost);
  if (refusal != StoreRefusal::kCorrupt && cost > 0 &&
      state.keys.index_growth() >= state.settings.index_quota().growth) {
    refusal = StoreRefusal::kIndexFull;
  }
  if (refusal == StoreRefusal::kNone && state.auth.enabled()) {
    refusal = check_permission(state.auth, state.leases, command.caller, command.request);
  }
  const std::uint64_t quota = state.settings.quota();
  if (refusal == StoreRefusal::kNone && cost > 0 && quota > 0 &&
      state.keys.bytes() + state.leases.bytes() + cost > quota) {
    refusal = StoreRefusal::kNoSpace;
  }
  return refusal;
}

}  // namespace

Result<StoreOutcome> execute(StoreState& state, const StoreCommand& command) {
  const StoreRefusal refusal = check_admission(state, command);
  if (refusal != StoreRefusal::kNone) {
    return refused(refusal, state.keys.revision());
  }
  auto outcome = std::visit(CommandExecutor{state, command.caller.server}, command.request);
  if (outcome) {
    outcome->revision = state.keys.revision();
  }
  return outcome;
}

Result<StoreOutcome> execute_read(StoreState& state, const Caller& caller,
                                  const TxnRequest& request) {
  QUORATE_ASSERT(only_reads(request));
  StoreRefusal refusal = state.settings.is_active(AlarmKind::kCorrupt)
                             ? StoreRefusal::kCorrupt
                             : check_permission(state.auth, state.leases, caller, request);
  if (refusal == StoreRefusal::kNone) {
    refusal = check(request, kAnySize);
  }
  if (refusal != StoreRefusal::kNone) {
    return refused(refusal, state.keys.revision());
  }
  auto outcome = run(state, request, state.read_budget);
  if (outcome && outcome->refusal == StoreRefusal::kTooCostly) {
    outcome->refusal = StoreRefusal::kNone;
    outcome->undecided = std::make_shared<TxnReader>(state.keys, request);
    ++state.keys.tally().txns;
  }
  if (outcome) {
    outcome->revision = state.keys.revision();
  }
  return outcome;
}

}  // namespace quorate::kv
