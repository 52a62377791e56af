#include "server/store/execution_check.h"

#include <algorithm>
#include <set>
#include <type_traits>
#include <variant>

namespace quorate::kv {
namespace {

class PermissionCheck {
 public:
  PermissionCheck(const Auth& auth, const Leases& leases, const Caller& caller)
      : auth_(auth), leases_(leases), caller_(caller) {}

  StoreRefusal operator()(const RangeRequest& request) const {
    return may({request.key, request.range_end}, PermissionKind::kRead);
  }
  StoreRefusal operator()(const PutRequest& request) const {
    return first_of(
        may({request.key, {}}, PermissionKind::kWrite), may_change_lease(request.lease),
        request.prev_kv ? may({request.key, {}}, PermissionKind::kRead) : StoreRefusal::kNone);
  }
  StoreRefusal operator()(const DeleteRangeRequest& request) const {
    const KeyRange range{request.key, request.range_end};
    return first_of(may(range, PermissionKind::kWrite),
                    request.prev_kv ? may(range, PermissionKind::kRead) : StoreRefusal::kNone);
  }
  StoreRefusal operator()(const TxnRequest& request) const {
    for (const Compare& each : request.compare) {
      const StoreRefusal refusal = may({each.key, each.range_end}, PermissionKind::kRead);
      if (refusal != StoreRefusal::kNone) {
        return refusal;
      }
    }
    return first_of(all(request.success), all(request.failure));
  }
  StoreRefusal operator()(const LeaseRevokeRequest& request) const {
    return first_of(auth_.check_user(caller_), may_change_lease(request.id));
  }

  // Any existing user may grant leases.
  StoreRefusal operator()(const LeaseGrantRequest& /*request*/) const {
    return auth_.check_user(caller_);
  }
  // A client that logs in has no user yet, so there is no permission to check.
  StoreRefusal operator()(const AuthenticateRequest& /*request*/) const {
    return StoreRefusal::kNone;
  }
  // All other requests administer the cluster.
  StoreRefusal operator()(const auto& /*request*/) const {
    return auth_.check_administrator(caller_);
  }

 private:
  static StoreRefusal first_of(StoreRefusal a, StoreRefusal b,
                               StoreRefusal c = StoreRefusal::kNone) {
    for (const StoreRefusal refusal : {a, b, c}) {
      if (refusal != StoreRefusal::kNone) {
        return refusal;
      }
    }
    return StoreRefusal::kNone;
  }
  [[nodiscard]] StoreRefusal may(KeyRange range, PermissionKind kind) const {
    return auth_.check_access(caller_, range, kind);
  }
  [[nodiscard]] StoreRefusal all(const std::vector<RequestOp>& operations) const {
    for (const RequestOp& each : operations) {
      const StoreRefusal refusal = std::visit(*this, each.request);
      if (refusal != StoreRefusal::kNone) {
        return refusal;
      }
    }
    return StoreRefusal::kNone;
  }
  [[nodiscard]] StoreRefusal may_change_lease(std::int64_t lease) const {
    // A transaction can name the same lease thousands of times.
    if (lease == 0 || permitted_leases_.contains(lease)) {
      return StoreRefusal::kNone;
    }
    const StoreRefusal refusal = leases_.check_keys(
        lease, [this](KeyRange keys) { return may(keys, PermissionKind::kWrite); });
    if (refusal == StoreRefusal::kNone) {
      permitted_leases_.insert(lease);
    }
    return refusal;
  }

  const Auth& auth_;
  const Leases& leases_;
  const Caller& caller_;
  mutable std::set<std::int64_t> permitted_leases_;
};

// Kubernetes compacts only after it has written a revision number to this key. If a full store
// refused this put, its history would never shrink. The number of such puts between two compactions
// is limited, so that they cannot exhaust the memory.
bool announces_compaction(const Keyspace& keys, const PutRequest& request) {
  constexpr std::size_t kMaxDigits = 19;
  constexpr std::size_t kMaxPuts = 1000;
  if (request.key != "compact_rev_key" || request.value.size() > kMaxDigits ||
      request.ignore_value) {
    return false;
  }
  const IndexedKey* key = keys.index().find(request.key);
  return key == nullptr || key->count_changes_after(keys.compacted()) < kMaxPuts;
}

struct Cost {
  const Keyspace& keys;

  std::uint64_t operator()(const PutRequest& request) const {
    if (const IndexedKey* copied = request.ignore_value ? keys.index().find(request.key) : nullptr;
        copied != nullptr && copied->is_live()) {
      return copied->newest().record_size;
    }
    return announces_compaction(keys, request) ? 0 : request.key.size() + request.value.size();
  }
  std::uint64_t operator()(const TxnRequest& request) const {
    return std::max(all(request.success), all(request.failure));
  }
  std::uint64_t operator()(const LeaseGrantRequest& /*request*/) const { return kLeaseCost; }
  std::uint64_t operator()(const auto& /*request*/) const { return 0; }

  [[nodiscard]] std::uint64_t all(const std::vector<RequestOp>& operations) const {
    std::uint64_t sum = 0;
    for (const RequestOp& each : operations) {
      sum += std::visit(*this, each.request);
    }
    return sum;
  }
};

// Returns true for requests that the corruption alarm forbids. All others stay allowed, because an
// operator needs them to repair the cluster.
struct TouchesData {
  bool operator()(const PutRequest& /*request*/) const { return true; }
  bool operator()(const DeleteRangeRequest& /*request*/) const { return true; }
  bool operator()(const TxnRequest& /*request*/) const { return true; }
  bool operator()(const CompactRequest& /*request*/) const { return true; }
  bool operator()(const LeaseGrantRequest& /*request*/) const { return true; }
  bool operator()(const LeaseRevokeRequest& /*request*/) const { return true; }
  bool operator()(const auto& /*request*/) const { return false; }
};

}  // namespace

StoreRefusal check_permission(const Auth& auth, const Leases& leases, const Caller& caller,
                              const Request& request) {
  return std::visit(PermissionCheck{auth, leases, caller}, request);
}

StoreRefusal check_permission(const Auth& auth, const Caller& caller, const RangeRequest& request) {
  return auth.check_access(caller, {request.key, request.range_end}, PermissionKind::kRead);
}

StoreRefusal check_permission(const Auth& auth, const Leases& leases, const Caller& caller,
                              const TxnRequest& request) {
  return PermissionCheck{auth, leases, caller}(request);
}

StoreRefusal check_alarms(const ClusterSettings& settings, const Request& request,
                          std::uint64_t cost) {
  if (settings.is_active(AlarmKind::kCorrupt) && std::visit(TouchesData{}, request)) {
    return StoreRefusal::kCorrupt;
  }
  return settings.is_active(AlarmKind::kNoSpace) && cost > 0 ? StoreRefusal::kNoSpaceAlarm
                                                             : StoreRefusal::kNone;
}

std::uint64_t cost_of(const Keyspace& keys, const Request& request) {
  return std::visit(Cost{keys}, request);
}

}  // namespace quorate::kv
