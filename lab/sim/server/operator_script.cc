#include "lab/sim/server/operator_script.h"

#include <google/protobuf/text_format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "env/sim/test_program.h"
#include "lab/sim/server/user_clients.h"

namespace quorate::storesim {
namespace {

namespace protobuf = google::protobuf;

constexpr Duration kScriptTimeout = std::chrono::seconds{10};

// Finds a method by a name such as `KV.Put`. Only etcdserverpb may be omitted.
const protobuf::MethodDescriptor& method_named(const std::string& name) {
  const auto* method = protobuf::DescriptorPool::generated_pool()->FindMethodByName(
      std::ranges::count(name, '.') == 1 ? "etcdserverpb." + name : name);
  QUORATE_ASSERT(method != nullptr, name);
  return *method;
}

std::unique_ptr<protobuf::Message> new_message(const protobuf::Descriptor* type) {
  return std::unique_ptr<protobuf::Message>{
      protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New()};
}

// Sends one request at a time, and checks that its answer contains a text. An answer consists of
// the responses in protobuf's text format, and then `OK` or the error.
class ScriptSession {
 public:
  explicit ScriptSession(const ScriptTarget& target) : target_(target) {}
  [[nodiscard]] bool has_failed() const { return has_failed_; }

  // The messages of a stream are separated by `;`.
  void call(const std::string& name, std::string_view request, std::string_view expected = "OK") {
    SimulatedServer* member = any_member();
    if (member == nullptr) {
      return;
    }
    const protobuf::MethodDescriptor& method = method_named(name);
    const auto on_message = [&](std::string_view bytes) {
      const auto response = new_message(method.output_type());
      QUORATE_ASSERT(response->ParseFromString(std::string{bytes}));
      answer_ += response->ShortDebugString() + " ";
    };
    const auto exchange = member->connection().call(
        fmt::format("/{}/{}", method.service()->full_name(), method.name()), token_,
        {on_message, [this](const rpc::Status& end) { answer_ += end.ok() ? "OK" : end.message; }});
    for (const auto text : absl::StrSplit(std::string{request}, ';')) {
      const auto message = new_message(method.input_type());
      QUORATE_ASSERT(protobuf::TextFormat::ParseFromString(std::string{text}, message.get()), name);
      exchange->send_message(*message);
    }
    exchange->half_close();
    expect(fmt::format("{} {}", name, request), expected);
  }

  void get_page(const std::string& path, const std::string& query, std::string_view expected) {
    if (SimulatedServer* member = any_member()) {
      const auto exchange = member->connection().get_page(
          {path, query}, {[this](std::string_view page) { answer_ = page; }, [](const auto&) {}});
      expect(path, expected);
    }
  }

  // Requests a page from a peer port, as a member of etcd does.
  void get_peer_page(const std::string& path, std::string_view expected) {
    const simenv::Box client{target_.world, "client of " + path};
    pass_time(std::chrono::milliseconds{100});
    simenv::Side& side = *client->sides.emplace_back(std::make_unique<simenv::Side>());
    side.on_opened = [&] { side.send("GET " + path + " HTTP/1.1\r\n\r\n"); };
    side.on_received = [this](std::string_view bytes) { answer_ += bytes; };
    client->first.post([&](env::Actor& actor) {
      side.hold(actor.connect({target_.machines.front()->name(), kPeerPort}));
    });
    expect(path, expected);
    client.machine.kill();
  }

  void log_in(std::string_view user) {
    log_out();
    call("Auth.Authenticate", fmt::format("name: '{}' password: '{}'", user, kPassword));
    const std::size_t begin = answer_.find('"') + 1;
    token_ = answer_.substr(begin, answer_.rfind('"') - begin);
  }
  void log_out() { token_.clear(); }

  void pass_time(Duration time) { target_.world.run_for(time); }
  // Waits until all members have applied all commands, for requests that read a local state.
  void wait_for_members() {
    const auto confirmed = std::make_shared<std::size_t>(0);
    for (const simenv::Machine* machine : target_.machines) {
      if (SimulatedServer* member = SimulatedEnvironment::member(*machine)) {
        member->backend().confirm([confirmed](const rpc::Status&) { ++*confirmed; });
      }
    }
    target_.world.run_until([&] { return *confirmed == target_.machines.size(); }, kScriptTimeout);
  }
  // Cuts the power of all members. Some have taken a snapshot before, and the others replay the
  // log.
  void restart_all() {
    call("Maintenance.Defragment", "");
    for (simenv::Machine* machine : target_.machines) {
      machine->crash();
      machine->start();
    }
    pass_time(kScriptTimeout);
    elections_ = target_.shared.elections;
  }

 private:
  SimulatedServer* any_member() {
    const auto& machines = target_.machines;
    SimulatedServer* member =
        SimulatedEnvironment::member(*machines[target_.world.random().below(machines.size())]);
    if (member == nullptr) {
      fail("a member does not run, although there are no faults");
    }
    return has_failed_ ? nullptr : member;
  }

  void expect(std::string_view request, std::string_view expected) {
    answer_.clear();
    const auto has_arrived = [&] { return answer_.contains(expected); };
    if (!target_.world.run_until(has_arrived, kScriptTimeout)) {
      fail(fmt::format("the answer to `{}` lacks `{}`: {}", request, expected, answer_));
    }
  }

  void fail(const std::string& what) {
    if (!std::exchange(has_failed_, true) && elections_ == target_.shared.elections) {
      target_.shared.note(what);
    }
  }

  const ScriptTarget& target_;
  std::size_t elections_ = target_.shared.elections;
  std::string token_;
  std::string answer_;
  bool has_failed_ = false;
};

void script_keys(ScriptSession& session) {
  session.call("KV.Put", "", "key is not provided");
  session.call("KV.Range", "", "key is not provided");
  session.call("KV.DeleteRange", "", "key is not provided");
  session.call("KV.Txn", "compare {}", "key is not provided");
  session.call("KV.Put", "key: 'a' ignore_value: true", "key not found");
  session.call("KV.Txn", "success { request_put { key: 'a' ignore_lease: true } }",
               "key not found");
  session.call("KV.Txn", "success [{ request_put { key: 'a' } }, { request_put { key: 'a' } }]",
               "duplicate key");
  session.call("KV.RangeStream", "key: 'a' sort_order: DESCEND", "custom sort orders");
  session.call("KV.RangeStream", "key: 'a' max_mod_revision: 1", "revision filters");
  session.call("KV.Compact", "revision: 1000000000", "future revision");
  session.call("Maintenance.HashKV", "revision: 1000000000", "future revision");

  session.call("KV.Put", "key: 'a' lease: -5", "lease not found");
  session.call("Lease.LeaseGrant", "ID: -5 TTL: 10000000000", "too large");
  session.call("Lease.LeaseGrant", "ID: -5 TTL: 1000");
  session.call("Lease.LeaseGrant", "ID: -5 TTL: 1000", "already exists");
  session.call("KV.Put", "key: 'a' value: 'kept'");
  session.call("KV.Put", "key: 'a' ignore_value: true lease: -5");
  session.call("KV.Range", "key: 'a'", R"(version: 2 value: "kept" lease: -5)");
  session.call("KV.Txn", "compare { key: 'a' target: LEASE lease: -5 }", "succeeded: true");
  session.call("Lease.LeaseTimeToLive", "ID: -5 keys: true", R"(grantedTTL: 1000 keys: "a")");

  session.call("Watch.Watch", "create_request { key: 'b' range_end: 'a' }", R"(is empty" OK)");
  session.call("Watch.Watch", "create_request { start_revision: -1 }", "compacted");
  session.call("Watch.Watch", "create_request { watch_id: 1 }; create_request { watch_id: 1 }",
               "duplicate watch ID");
  session.call("Watch.Watch", "create_request { key: 'a' }; cancel_request {}",
               "canceled: true etcdserver: watch canceled");

  session.call("v3lockpb.Lock.Lock", "name: 'own'", R"(key: "own/)");
  session.call("v3lockpb.Lock.Unlock", "", "key is not provided");
  session.call("v3electionpb.Election.Proclaim", "", "must be provided");
  session.call("v3electionpb.Election.Resign", "", "must be provided");
  session.wait_for_members();
  session.call("quoratepb.Console.ListKeys", "key: 'own' range_end: 'p' queued: true", "own/");
}

void script_new_users(ScriptSession& session) {
  session.call("Auth.AuthEnable", "", "root user does not exist");
  session.call("Auth.UserAdd", fmt::format("name: 'root' hashedPassword: '{}'", kPasswordHash));
  session.call("Auth.AuthEnable", "", "does not have root role");
  session.call("Auth.RoleAdd", "name: 'root'");
  session.call("Auth.UserGrantRole", "user: 'root' role: 'root'");
  session.call("Auth.UserAdd", "name: 'ann' hashedPassword: 'invalid'");
  session.call("Auth.UserAdd", "name: 'bob' options { no_password: true }");
  session.call("Auth.UserGrantRole", "user: 'ann' role: 'reader'", "role name not found");
  session.call("Auth.RoleAdd", "name: 'reader'");
  session.call("Auth.RoleGrantPermission", "name: 'reader' perm { key: 'a' }");
  session.call("Auth.UserGrantRole", "user: 'ann' role: 'reader'");
  session.call("Auth.AuthEnable", "");
  session.call("Auth.AuthStatus", "", "enabled: true");
  session.call("KV.Range", "key: 'a'", "user name is empty");
  session.call("Auth.Authenticate", "name: 'ann' password: 'wrong'", "invalid user ID or password");
  session.call("Auth.Authenticate", "name: 'eve'", "invalid user ID or password");
  session.call("Auth.Authenticate", "name: 'bob'", "no password user");
  session.log_in("root");
  session.call("Auth.UserChangePassword",
               fmt::format("name: 'ann' hashedPassword: '{}'", kPasswordHash));
}

void script_permissions(ScriptSession& session) {
  session.log_out();
  for (const char* method : {"Cluster.MemberList", "Maintenance.Status", "Lease.LeaseKeepAlive",
                             "quoratepb.Console.Overview"}) {
    session.call(method, "", "user name is empty");
  }
  session.log_in("ann");
  session.call("Auth.UserGet", "name: 'ann'", R"(roles: "reader" OK)");
  session.call("Auth.RoleGet", "role: 'reader'", R"(perm { key: "a" } OK)");
  session.call("KV.RangeStream", "key: 'a'", "kept");
  session.call("quoratepb.Console.Overview", "", R"(user: "ann" permissions { key: "a" })");
  for (const char* method :
       {"Auth.UserList", "Auth.AuthDisable", "Lease.LeaseLeases", "Maintenance.Snapshot",
        "Maintenance.Hash", "Maintenance.Downgrade", "v3electionpb.Election.Leader",
        "v3electionpb.Election.Observe", "quoratepb.Console.ListKeys"}) {
    session.call(method, "", "permission denied");
  }
  session.call("quoratepb.Console.Usage", "prefix: 'a'", "permission denied");
  session.call("Lease.LeaseKeepAlive", "ID: -5", "permission denied");
  session.call("Lease.LeaseRevoke", "ID: -5", "permission denied");

  session.log_in("root");
  session.call("Auth.RoleGet", "role: 'root'", "READWRITE");
  session.call("Auth.UserDelete", "name: 'root'", "invalid auth management");
  session.call("Auth.RoleDelete", "role: 'root'", "invalid auth management");
  session.call("Auth.RoleDelete", "role: 'reader'");
  session.call("Auth.UserGet", "name: 'ann'", "} OK");
  session.call("Auth.UserDelete", "name: 'ann'");
  session.call("Auth.UserGet", "name: 'ann'", "user name not found");
  session.call("Auth.UserList", "", R"(} users: "bob" users: "root" OK)");
  session.call("Auth.RoleList", "", R"(} roles: "root" OK)");
  session.call("Auth.AuthDisable", "");
  session.log_out();
  session.call("KV.Range", "key: 'a'", "kept");
  session.wait_for_members();
}

void script_alarms_and_restart(ScriptSession& session) {
  session.call("Maintenance.Downgrade", "version: 'old'", "version format");
  session.call("Maintenance.Downgrade", "version: '2.0'", "invalid downgrade target");
  session.call("Maintenance.Downgrade", "version: '3.6'");
  session.call("Maintenance.Downgrade", "action: ENABLE version: '3.6'");
  session.call("Maintenance.Alarm", "action: ACTIVATE memberID: 1 alarm: NOSPACE");
  session.restart_all();
  session.log_in("root");
  session.call("Maintenance.Status", "", R"(targetVersion: "3.6.0")");
  session.call("Maintenance.Downgrade", "action: CANCEL");
  session.call("Maintenance.Downgrade", "action: CANCEL", "no inflight downgrade");
  session.call("Maintenance.Alarm", "", "alarms { memberID: 1 alarm: NOSPACE } OK");
  session.call("KV.Put", "key: 'b'", "space exceeded");
  session.call("quoratepb.Console.Overview", "", "kind: NOSPACE");
  session.get_page("/health", "", "ALARM NOSPACE");
  session.get_page("/readyz", "verbose&exclude=non_learner", "200 [+]");
  session.call("Maintenance.Alarm", "action: DEACTIVATE memberID: 1 alarm: NOSPACE");

  session.call("Maintenance.Alarm", "action: ACTIVATE memberID: 1 alarm: CORRUPT");
  session.call("KV.Range", "key: 'a'", "corrupt cluster");
  session.call("KV.DeleteRange", "key: 'a'", "corrupt cluster");
  session.wait_for_members();
  session.get_page("/readyz", "", "503 [-]data_corruption");
  session.get_page("/livez", "", "200 ok");
  session.call("Maintenance.Alarm", "action: DEACTIVATE memberID: 1 alarm: CORRUPT");
  session.call("KV.Put", "key: 'b'");
  session.get_page("/health", "", R"(200 {"health":"true")");
}

// The quota follows the disks of a majority, and the alarm ends by itself.
void script_small_disks(ScriptSession& session, const ScriptTarget& target) {
  for (simenv::Machine* machine : target.machines) {
    machine->disk().set_quota(machine->disk().used_bytes() + (std::uint64_t{1} << 20U));
  }
  session.pass_time(std::chrono::seconds{5});
  session.call("KV.Put", "key: 'b'", "space exceeded");
  session.call("KV.DeleteRange", "key: 'b'", "deleted: 1");
  for (simenv::Machine* machine : target.machines) {
    machine->disk().set_quota(0);
  }
  session.pass_time(std::chrono::seconds{5});
  session.call("KV.Put", "key: 'b'");
}

void script_members(ScriptSession& session, const ScriptTarget& target) {
  session.call("grpc.health.v1.Health.Check", "", "status: SERVING");
  session.call("grpc.health.v1.Health.Check", "service: 'other'", "unknown service");
  session.call("grpc.health.v1.Health.Watch", "", "status: SERVING");
  session.call("grpc.health.v1.Health.Watch", "service: 'other'", "SERVICE_UNKNOWN");
  session.call("Maintenance.Hash", "", "hash: ");
  session.get_page("/version", "", R"("etcdcluster":"3.)");
  const simenv::Machine& first = *target.machines.front();
  if (!target.uses_tls) {
    session.get_peer_page("/version", R"("etcdcluster":"3.)");
    session.get_peer_page("/members", fmt::format(R"("name":"{}")", first.name()));
  }
  SimulatedServer* member = SimulatedEnvironment::member(first);
  const std::uint64_t id = member != nullptr ? member->backend().self().value() : 0;
  const std::string url = peer_url(first.name(), target.uses_tls);
  session.call("Cluster.MemberAdd", "peerURLs: 'nowhere'", "URLs are invalid");
  session.call("Cluster.MemberUpdate", fmt::format("ID: 99 peerURLs: '{}'", url), "not found");
  session.call("Cluster.MemberUpdate", fmt::format("ID: {} peerURLs: '{}'", id, url));
  session.call("Cluster.MemberList", "", url);
  session.call("quoratepb.Console.MoveLeader", "targetID: 99", "bad leader transferee");
  session.call("quoratepb.Console.MoveLeader", fmt::format("targetID: {}", id));
}

}  // namespace

bool run_operator_script(const ScriptTarget& target) {
  ScriptSession session{target};
  script_keys(session);
  script_new_users(session);
  script_alarms_and_restart(session);
  script_permissions(session);
  if (target.quota_follows_disk) {
    script_small_disks(session, target);
  }
  script_members(session, target);
  return !session.has_failed();
}

}  // namespace quorate::storesim
