#include <array>
#include <utility>

#include <fmt/format.h>
#include <google/protobuf/descriptor.h>

#include "base/assert.h"
#include "server/http/json_gateway.h"

namespace quorate::http {
namespace {

struct RouteName {
  std::string_view path;    // the part after /v3/ or /v3beta/
  std::string_view method;  // full name in the .proto file
};

constexpr std::array kRoutes = std::to_array<RouteName>({
    {"kv/range", "etcdserverpb.KV.Range"},
    {"kv/put", "etcdserverpb.KV.Put"},
    {"kv/deleterange", "etcdserverpb.KV.DeleteRange"},
    {"kv/txn", "etcdserverpb.KV.Txn"},
    {"kv/compaction", "etcdserverpb.KV.Compact"},
    {"watch", "etcdserverpb.Watch.Watch"},
    {"lease/grant", "etcdserverpb.Lease.LeaseGrant"},
    {"lease/revoke", "etcdserverpb.Lease.LeaseRevoke"},
    {"lease/keepalive", "etcdserverpb.Lease.LeaseKeepAlive"},
    {"lease/timetolive", "etcdserverpb.Lease.LeaseTimeToLive"},
    {"lease/leases", "etcdserverpb.Lease.LeaseLeases"},
    // Old paths of three lease methods, which some clients still use.
    {"kv/lease/revoke", "etcdserverpb.Lease.LeaseRevoke"},
    {"kv/lease/timetolive", "etcdserverpb.Lease.LeaseTimeToLive"},
    {"kv/lease/leases", "etcdserverpb.Lease.LeaseLeases"},
    {"cluster/member/add", "etcdserverpb.Cluster.MemberAdd"},
    {"cluster/member/remove", "etcdserverpb.Cluster.MemberRemove"},
    {"cluster/member/update", "etcdserverpb.Cluster.MemberUpdate"},
    {"cluster/member/list", "etcdserverpb.Cluster.MemberList"},
    {"cluster/member/promote", "etcdserverpb.Cluster.MemberPromote"},
    {"maintenance/alarm", "etcdserverpb.Maintenance.Alarm"},
    {"maintenance/status", "etcdserverpb.Maintenance.Status"},
    {"maintenance/defragment", "etcdserverpb.Maintenance.Defragment"},
    {"maintenance/hash", "etcdserverpb.Maintenance.Hash"},
    {"maintenance/hashkv", "etcdserverpb.Maintenance.HashKV"},
    {"maintenance/snapshot", "etcdserverpb.Maintenance.Snapshot"},
    {"maintenance/transfer-leadership", "etcdserverpb.Maintenance.MoveLeader"},
    {"maintenance/downgrade", "etcdserverpb.Maintenance.Downgrade"},
    {"auth/enable", "etcdserverpb.Auth.AuthEnable"},
    {"auth/disable", "etcdserverpb.Auth.AuthDisable"},
    {"auth/status", "etcdserverpb.Auth.AuthStatus"},
    {"auth/authenticate", "etcdserverpb.Auth.Authenticate"},
    {"auth/user/add", "etcdserverpb.Auth.UserAdd"},
    {"auth/user/get", "etcdserverpb.Auth.UserGet"},
    {"auth/user/list", "etcdserverpb.Auth.UserList"},
    {"auth/user/delete", "etcdserverpb.Auth.UserDelete"},
    {"auth/user/changepw", "etcdserverpb.Auth.UserChangePassword"},
    {"auth/user/grant", "etcdserverpb.Auth.UserGrantRole"},
    {"auth/user/revoke", "etcdserverpb.Auth.UserRevokeRole"},
    {"auth/role/add", "etcdserverpb.Auth.RoleAdd"},
    {"auth/role/get", "etcdserverpb.Auth.RoleGet"},
    {"auth/role/list", "etcdserverpb.Auth.RoleList"},
    {"auth/role/delete", "etcdserverpb.Auth.RoleDelete"},
    {"auth/role/grant", "etcdserverpb.Auth.RoleGrantPermission"},
    {"auth/role/revoke", "etcdserverpb.Auth.RoleRevokePermission"},
    {"lock/lock", "v3lockpb.Lock.Lock"},
    {"lock/unlock", "v3lockpb.Lock.Unlock"},
    {"election/campaign", "v3electionpb.Election.Campaign"},
    {"election/proclaim", "v3electionpb.Election.Proclaim"},
    {"election/leader", "v3electionpb.Election.Leader"},
    {"election/observe", "v3electionpb.Election.Observe"},
    {"election/resign", "v3electionpb.Election.Resign"},
    {"console/overview", "quoratepb.Console.Overview"},
    {"console/keys", "quoratepb.Console.ListKeys"},
    {"console/usage", "quoratepb.Console.Usage"},
    {"console/history", "quoratepb.Console.KeyHistory"},
    {"console/move-leader", "quoratepb.Console.MoveLeader"},
});

constexpr std::array<std::string_view, 2> kPrefixes{"/v3/", "/v3beta/"};

// Returns the path of a gRPC method: `/etcdserverpb.KV/Range` for `etcdserverpb.KV.Range`.
std::string call_path_of(std::string_view full_name) {
  std::string path = fmt::format("/{}", full_name);
  path[path.rfind('.')] = '/';
  return path;
}

}  // namespace

Gateway::Gateway(const rpc::Router& router) {
  const auto* pool = google::protobuf::DescriptorPool::generated_pool();
  auto* factory = google::protobuf::MessageFactory::generated_factory();
  for (const RouteName& name : kRoutes) {
    const auto* described = pool->FindMethodByName(std::string{name.method});
    QUORATE_ASSERT(described != nullptr, std::string{name.method});
    std::string path = call_path_of(name.method);
    const rpc::Method* method = router.find(path);
    routes_.emplace(name.path,
                    Route{std::move(path), method, factory->GetPrototype(described->input_type()),
                          factory->GetPrototype(described->output_type())});
  }
}

bool Gateway::has_prefix(std::string_view path) {
  return path.starts_with(kPrefixes[0]) || path.starts_with(kPrefixes[1]);
}

const Route* Gateway::find(std::string_view path) const {
  for (const std::string_view prefix : kPrefixes) {
    if (path.starts_with(prefix)) {
      const auto found = routes_.find(path.substr(prefix.size()));
      return found == routes_.end() ? nullptr : &found->second;
    }
  }
  return nullptr;
}

}  // namespace quorate::http
