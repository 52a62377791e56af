#include "server/grpc/method_table.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/assert.h"

namespace quorate::rpc {
namespace {

using enum LoginRule;
using enum LearnerRule;
using enum AuditRule;
using enum OverloadClass;
using enum CallLength;
using enum ConsoleRate;

// The handler of Range refuses linearizable requests on a learner.
// clang-format off
constexpr MethodRow kMethods[] = {
    {"/etcdserverpb.KV/Range", "kv/range", "Range",
         kLoginFirst,    kLearnersToo, kAuditKeys,   kExempt,  kBrief, kReadRate},
    {"/etcdserverpb.KV/RangeStream", "", "",
         kLoginFirst,    kVotersOnly,  kAuditKeys,   kExempt,  kLong,  kReadRate},
    {"/etcdserverpb.KV/Put", "kv/put", "Put",
         kLoginFirst,    kVotersOnly,  kAuditKeys,   kLimited, kBrief, kWriteRate},
    {"/etcdserverpb.KV/DeleteRange", "kv/deleterange", "DeleteRange",
         kLoginFirst,    kVotersOnly,  kAuditKeys,   kLimited, kBrief, kWriteRate},
    {"/etcdserverpb.KV/Txn", "kv/txn", "Txn",
         kLoginFirst,    kVotersOnly,  kAuditKeys,   kLimited, kBrief, kWriteRate},
    {"/etcdserverpb.KV/Compact", "kv/compaction", "Compaction",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},

    {"/etcdserverpb.Watch/Watch", "watch", "",
         kHandlerChecks, kVotersOnly,  kAuditKeys,   kExempt,  kLong,  kNoRate},

    {"/etcdserverpb.Lease/LeaseGrant", "lease/grant", "LeaseGrant",
         kLoginFirst,    kVotersOnly,  kNoAudit,     kLimited, kBrief, kNoRate},
    {"/etcdserverpb.Lease/LeaseRevoke", "lease/revoke kv/lease/revoke", "LeaseRevoke",
         kLoginFirst,    kVotersOnly,  kAuditAnyKey, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Lease/LeaseKeepAlive", "lease/keepalive", "",
         kHandlerChecks, kVotersOnly,  kNoAudit,     kExempt,  kLong,  kNoRate},
    {"/etcdserverpb.Lease/LeaseTimeToLive", "lease/timetolive kv/lease/timetolive", "",
         kLoginFirst,    kVotersOnly,  kAuditKeys,   kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Lease/LeaseLeases", "lease/leases kv/lease/leases", "",
         kLoginFirst,    kVotersOnly,  kNoAudit,     kExempt,  kBrief, kNoRate},

    {"/etcdserverpb.Cluster/MemberAdd", "cluster/member/add", "",
         kHandlerChecks, kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Cluster/MemberRemove", "cluster/member/remove", "",
         kHandlerChecks, kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Cluster/MemberUpdate", "cluster/member/update", "",
         kHandlerChecks, kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Cluster/MemberList", "cluster/member/list", "",
         kHandlerChecks, kVotersOnly,  kNoAudit,     kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Cluster/MemberPromote", "cluster/member/promote", "",
         kHandlerChecks, kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},

    {"/etcdserverpb.Maintenance/Alarm", "maintenance/alarm", "Alarm",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Maintenance/Status", "maintenance/status", "",
         kHandlerChecks, kLearnersToo, kNoAudit,     kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Maintenance/Defragment", "maintenance/defragment", "",
         kHandlerChecks, kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Maintenance/Hash", "maintenance/hash", "",
         kHandlerChecks, kVotersOnly,  kNoAudit,     kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Maintenance/HashKV", "maintenance/hashkv", "",
         kHandlerChecks, kVotersOnly,  kNoAudit,     kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Maintenance/Snapshot", "maintenance/snapshot", "",
         kHandlerChecks, kLearnersToo, kAuditAlways, kExempt,  kLong,  kNoRate},
    {"/etcdserverpb.Maintenance/MoveLeader", "maintenance/transfer-leadership", "",
         kHandlerChecks, kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Maintenance/Downgrade", "maintenance/downgrade", "",
         kHandlerChecks, kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},

    {"/etcdserverpb.Auth/AuthEnable", "auth/enable", "AuthEnable",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/AuthDisable", "auth/disable", "AuthDisable",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/AuthStatus", "auth/status", "AuthStatus",
         kHandlerChecks, kVotersOnly,  kNoAudit,     kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/Authenticate", "auth/authenticate", "Authenticate",
         kHandlerChecks, kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/UserAdd", "auth/user/add", "AuthUserAdd",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/UserGet", "auth/user/get", "AuthUserGet",
         kLoginFirst,    kVotersOnly,  kNoAudit,     kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/UserList", "auth/user/list", "AuthUserList",
         kLoginFirst,    kVotersOnly,  kNoAudit,     kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/UserDelete", "auth/user/delete", "AuthUserDelete",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/UserChangePassword", "auth/user/changepw", "AuthUserChangePassword",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/UserGrantRole", "auth/user/grant", "AuthUserGrantRole",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/UserRevokeRole", "auth/user/revoke", "AuthUserRevokeRole",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/RoleAdd", "auth/role/add", "AuthRoleAdd",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/RoleGet", "auth/role/get", "AuthRoleGet",
         kLoginFirst,    kVotersOnly,  kNoAudit,     kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/RoleList", "auth/role/list", "AuthRoleList",
         kLoginFirst,    kVotersOnly,  kNoAudit,     kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/RoleDelete", "auth/role/delete", "AuthRoleDelete",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/RoleGrantPermission", "auth/role/grant", "AuthRoleGrantPermission",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},
    {"/etcdserverpb.Auth/RoleRevokePermission", "auth/role/revoke", "AuthRoleRevokePermission",
         kLoginFirst,    kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},

    {"/v3lockpb.Lock/Lock", "lock/lock", "",
         kLoginFirst,    kVotersOnly,  kAuditLock,   kExempt,  kLong,  kNoRate},
    {"/v3lockpb.Lock/Unlock", "lock/unlock", "",
         kLoginFirst,    kVotersOnly,  kAuditLock,   kExempt,  kBrief, kNoRate},

    {"/v3electionpb.Election/Campaign", "election/campaign", "",
         kLoginFirst,    kVotersOnly,  kAuditLock,   kExempt,  kLong,  kNoRate},
    {"/v3electionpb.Election/Proclaim", "election/proclaim", "",
         kLoginFirst,    kVotersOnly,  kAuditLock,   kExempt,  kBrief, kNoRate},
    {"/v3electionpb.Election/Leader", "election/leader", "",
         kLoginFirst,    kVotersOnly,  kAuditLock,   kExempt,  kBrief, kNoRate},
    {"/v3electionpb.Election/Observe", "election/observe", "",
         kLoginFirst,    kVotersOnly,  kAuditLock,   kExempt,  kLong,  kNoRate},
    {"/v3electionpb.Election/Resign", "election/resign", "",
         kLoginFirst,    kVotersOnly,  kAuditLock,   kExempt,  kBrief, kNoRate},

    {"/quoratepb.Console/Overview", "console/overview", "",
         kHandlerChecks, kLearnersToo, kNoAudit,     kExempt,  kBrief, kNoRate},
    {"/quoratepb.Console/ListKeys", "console/keys", "",
         kHandlerChecks, kVotersOnly,  kAuditKeys,   kExempt,  kBrief, kNoRate},
    {"/quoratepb.Console/KeyHistory", "console/history", "",
         kHandlerChecks, kVotersOnly,  kAuditKeys,   kExempt,  kBrief, kNoRate},
    {"/quoratepb.Console/Usage", "console/usage", "",
         kHandlerChecks, kVotersOnly,  kAuditKeys,   kExempt,  kBrief, kNoRate},
    {"/quoratepb.Console/MoveLeader", "console/move-leader", "",
         kHandlerChecks, kVotersOnly,  kAuditAlways, kExempt,  kBrief, kNoRate},

    {"/grpc.health.v1.Health/Check", "", "",
         kHandlerChecks, kVotersOnly,  kNoAudit,     kExempt,  kBrief, kNoRate},
    {"/grpc.health.v1.Health/Watch", "", "",
         kHandlerChecks, kVotersOnly,  kNoAudit,     kExempt,  kLong,  kNoRate},
};
// clang-format on

}  // namespace

std::span<const MethodRow> method_table() { return kMethods; }

const MethodRow& row_of(std::string_view path) {
  const MethodRow* row = std::ranges::find(kMethods, path, &MethodRow::path);
  QUORATE_ASSERT(row != std::end(kMethods),
                 fmt::format("{} has no row; add one to server/grpc/method_table.cc", path));
  return *row;
}

}  // namespace quorate::rpc
