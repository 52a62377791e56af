// StoreCommand: an entry of the log, which every member applies in the same order.
//
// A command contains its caller and a request. The caller is a user, or the server itself, for
// example when it revokes an expired lease. A command must not depend on a clock, on random numbers
// or on the flags of a member. So the server hashes passwords and raises a short TTL to the minimum
// before it proposes a command.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace quorate::kv {

// Put, delete, range and transaction requests.
//
// All fields mean the same as in etcd's API. An empty `range_end` means the single key `key`. A
// `range_end` of one zero byte means all keys from `key` on.
//
// The strings refer to memory of the caller, which must stay valid while the request is executed.
struct PutRequest {
  std::string_view key;
  std::string_view value;
  std::int64_t lease = 0;
  bool prev_kv = false;
  bool ignore_value = false;  // keep the current value
  bool ignore_lease = false;  // keep the current lease
};

struct DeleteRangeRequest {
  std::string_view key;
  std::string_view range_end;
  bool prev_kv = false;
};

enum class SortOrder : std::uint8_t { kNone, kAscend, kDescend };
enum class SortTarget : std::uint8_t { kKey, kVersion, kCreate, kMod, kValue };

struct RangeRequest {
  std::string_view key;
  std::string_view range_end;
  std::int64_t limit = 0;     // maximum number of pairs; 0 or less: no limit
  std::int64_t revision = 0;  // 0 or less: the current revision
  SortOrder sort_order = SortOrder::kNone;
  SortTarget sort_target = SortTarget::kKey;
  bool keys_only = false;
  bool count_only = false;
  // Limits for the revisions of the returned pairs. 0 means no limit.
  std::int64_t min_mod_revision = 0;
  std::int64_t max_mod_revision = 0;
  std::int64_t min_create_revision = 0;
  std::int64_t max_create_revision = 0;
};

enum class CompareResult : std::uint8_t { kEqual, kGreater, kLess, kNotEqual };
enum class CompareTarget : std::uint8_t { kVersion, kCreate, kMod, kValue, kLease };

// A comparison is true if it holds for every existing key of the range. If no key exists, version,
// revisions and lease count as 0, and a comparison of the value is false.
struct Compare {
  std::string_view key;
  std::string_view range_end;
  CompareResult result = CompareResult::kEqual;
  CompareTarget target = CompareTarget::kVersion;
  std::int64_t number = 0;  // operand for versions, revisions and leases
  std::string_view value;   // operand for values
};

struct RequestOp;

// Executes `success` if all comparisons are true, and `failure` otherwise. All changes get the same
// main revision.
struct TxnRequest {
  std::vector<Compare> compare;
  std::vector<RequestOp> success;
  std::vector<RequestOp> failure;
};

struct RequestOp {
  std::variant<RangeRequest, PutRequest, DeleteRangeRequest, TxnRequest> request;
};

// The user or server that makes a request. The store ignores it while authentication is disabled.
struct Caller {
  bool server = false;             // the server itself, which has all permissions
  std::string_view user;           // empty: not authenticated
  std::int64_t auth_revision = 0;  // at which the user was authenticated; 0: not authenticated
};

struct CompactRequest {
  std::int64_t revision = 0;
};

// ---- Leases. The server measures their time (lessor.h), and the store keeps the granted TTL.

struct LeaseGrantRequest {
  std::int64_t id = 0;   // not 0, which means "no lease"
  std::int64_t ttl = 0;  // seconds
};
struct LeaseRevokeRequest {
  std::int64_t id = 0;
};
// The remaining TTL of a lease in seconds, as the leader measured it. 0 means the full TTL.
struct LeaseRemaining {
  std::int64_t id = 0;
  std::int64_t ttl = 0;
};
struct LeaseCheckpointRequest {
  std::vector<LeaseRemaining> leases;  // The store ignores leases that do not exist.
};

// ---- Alarms

enum class AlarmKind : std::uint8_t { kNone, kNoSpace, kCorrupt };
struct Alarm {
  std::uint64_t member = 0;
  AlarmKind kind = AlarmKind::kNone;
  friend auto operator<=>(const Alarm&, const Alarm&) = default;
};
struct AlarmRequest {
  bool activate = false;  // false: deactivate the alarm
  Alarm alarm;
};

// ---- Users, roles and permissions

struct AuthEnableRequest {};
struct AuthDisableRequest {};
// Logs in a user whose password the server has verified. After that, all members accept the token.
struct AuthenticateRequest {
  std::string_view user;
  std::string_view token;
};
struct UserAddRequest {
  std::string_view name;
  std::string_view password_hash;
  bool no_password = false;
};
struct UserDeleteRequest {
  std::string_view name;
};
struct UserChangePasswordRequest {
  std::string_view name;
  std::string_view password_hash;
};
struct UserGrantRoleRequest {
  std::string_view user;
  std::string_view role;
};
struct UserRevokeRoleRequest {
  std::string_view user;
  std::string_view role;
};
struct RoleAddRequest {
  std::string_view name;
};
struct RoleDeleteRequest {
  std::string_view name;
};

enum class PermissionKind : std::uint8_t { kRead, kWrite, kReadWrite };

struct RoleGrantPermissionRequest {
  std::string_view role;
  bool given = true;  // false: the client sent no permission, so the request is refused
  PermissionKind kind = PermissionKind::kRead;
  std::string_view key;
  std::string_view range_end;
};
struct RoleRevokePermissionRequest {
  std::string_view role;
  std::string_view key;
  std::string_view range_end;
};

// ---- Settings that all servers share

// The versions that all members support: the etcd version that clients see, such as 3.5, and the
// newest version of commands (command_codec.h). Neither can decrease.
struct ClusterVersionRequest {
  std::uint32_t major = 0;
  std::uint32_t minor = 0;
  std::uint32_t commands = 1;
};
// The quota in logical bytes (keyspace.h). 0 means no limit.
struct QuotaRequest {
  std::uint64_t bytes = 0;
};
struct IndexQuotaRequest {
  // The value of Keyspace::index_growth() from which on the store refuses puts and new leases.
  std::uint64_t growth = UINT64_MAX;
  // The memory that a majority has for the index. A later leader needs it while a voter is silent.
  std::uint64_t share = UINT64_MAX;
};
// A small value that the servers share, such as the name and URLs of a member. An empty value
// deletes the fact.
struct FactRequest {
  std::string_view name;
  std::string_view value;
};

using Request =
    std::variant<PutRequest, DeleteRangeRequest, TxnRequest, CompactRequest, LeaseGrantRequest,
                 LeaseRevokeRequest, LeaseCheckpointRequest, AlarmRequest, AuthEnableRequest,
                 AuthDisableRequest, AuthenticateRequest, UserAddRequest, UserDeleteRequest,
                 UserChangePasswordRequest, UserGrantRoleRequest, UserRevokeRoleRequest,
                 RoleAddRequest, RoleDeleteRequest, RoleGrantPermissionRequest,
                 RoleRevokePermissionRequest, ClusterVersionRequest, QuotaRequest, FactRequest,
                 IndexQuotaRequest>;

struct StoreCommand {
  Caller caller;
  Request request;
};

}  // namespace quorate::kv
