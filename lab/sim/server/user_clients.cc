#include "lab/sim/server/user_clients.h"

#include <algorithm>
#include <utility>

#include "lab/sim/server/etcd_messages.h"
#include "server/api/client_errors.h"
#include "server/proto/auth.pb.h"
#include "server/proto/watch.pb.h"
#include "server/store/refusal.h"

namespace quorate::storesim {
namespace {

namespace pb = etcdserverpb;
using Kind = PermissionEvent::Kind;

// In the history of keys, the users have the numbers from 300 on.
constexpr std::size_t kFirstUser = 300;
constexpr Duration kBetweenTries = std::chrono::milliseconds{100};
// Users sign in this often, because a restarted member has forgotten their tokens.
constexpr Duration kBetweenSignings = std::chrono::seconds{2};
// The range [kFirst, kEnd) contains exactly the keys of KeyClients.
constexpr const char* kFirst = "k";
constexpr const char* kEnd = "l";

std::string name_of(std::size_t user) { return "user" + std::to_string(user); }
std::string role_of(std::size_t user) { return "role" + std::to_string(user); }

// Returns whether the operator changes the permissions of the user's role. For the other users, it
// grants and revokes the role.
bool has_its_role_for_good(std::size_t user) { return user % 2 == 0; }

std::shared_ptr<pb::AuthUserAddRequest> user_named(const std::string& name) {
  auto request = std::make_shared<pb::AuthUserAddRequest>();
  request->set_name(name);
  request->set_hashedpassword(kPasswordHash);
  return request;
}

std::shared_ptr<pb::AuthUserGrantRoleRequest> grant(const std::string& user,
                                                    const std::string& role) {
  auto request = std::make_shared<pb::AuthUserGrantRoleRequest>();
  request->set_user(user);
  request->set_role(role);
  return request;
}

std::shared_ptr<pb::AuthRoleAddRequest> role_named(const std::string& name) {
  auto request = std::make_shared<pb::AuthRoleAddRequest>();
  request->set_name(name);
  return request;
}

std::shared_ptr<pb::AuthRoleGrantPermissionRequest> permit(const std::string& role) {
  auto request = std::make_shared<pb::AuthRoleGrantPermissionRequest>();
  request->set_name(role);
  request->mutable_perm()->set_permtype(authpb::Permission::READWRITE);
  request->mutable_perm()->set_key(kFirst);
  request->mutable_perm()->set_range_end(kEnd);
  return request;
}

constexpr const char* kGrantRole = "/etcdserverpb.Auth/UserGrantRole";
constexpr const char* kPermit = "/etcdserverpb.Auth/RoleGrantPermission";

// Returns whether the error shows that an earlier request with an unknown outcome has succeeded.
bool is_there_already(const rpc::Status& status) {
  return status == server::status_of(kv::StoreRefusal::kUserExists) ||
         status == server::status_of(kv::StoreRefusal::kRoleExists);
}

}  // namespace

// ---- Before authentication is enabled

std::vector<UserClients::AdminRequest> UserClients::preparations() const {
  std::vector<AdminRequest> admin_requests = {{"/etcdserverpb.Auth/UserAdd", user_named("root")},
                                              {"/etcdserverpb.Auth/RoleAdd", role_named("root")},
                                              {kGrantRole, grant("root", "root")}};
  for (std::size_t user = 0; user < users_.size(); ++user) {
    admin_requests.push_back({"/etcdserverpb.Auth/UserAdd", user_named(name_of(user))});
    admin_requests.push_back({"/etcdserverpb.Auth/RoleAdd", role_named(role_of(user))});
    admin_requests.push_back(has_its_role_for_good(user)
                                 ? AdminRequest{kGrantRole, grant(name_of(user), role_of(user))}
                                 : AdminRequest{kPermit, permit(role_of(user))});
  }
  return admin_requests;
}

void UserClients::begin() {
  if (!users_.empty()) {
    preparations_ = preparations();
    prepare(0);
  }
}

void UserClients::prepare(std::size_t step) {
  if (winding_down_) {
    return;  // enabling authentication now would cancel the watches during the final checks
  }
  if (step == preparations_.size()) {
    return enable();
  }
  MemberConnection* connection = environment_.any_connection();
  if (connection == nullptr) {
    return environment_.after(kBetweenTries, [this, step] { prepare(step); });
  }
  const AdminRequest& admin_request = preparations_[step];
  environment_.ask(*connection, admin_request.path, *admin_request.request,
                   [this, step](Fate fate, const rpc::Status& status, const std::string&) {
                     const bool done = fate == Fate::kDone || is_there_already(status);
                     environment_.after(kBetweenTries,
                                        [this, next = step + (done ? 1 : 0)] { prepare(next); });
                   });
}

// Enables authentication. If the outcome is unknown, the next login of root shows it.
void UserClients::enable() {
  if (MemberConnection* connection = environment_.any_connection()) {
    environment_.ask(*connection, "/etcdserverpb.Auth/AuthEnable", pb::AuthEnableRequest{},
                     [](Fate, const rpc::Status&, const std::string&) {});
  }
  environment_.after(kBetweenTries, [this] { sign_in_root(); });
}

void UserClients::sign_in_root() {
  const bool first = environment_.token().empty();
  MemberConnection* connection = environment_.any_connection();
  if (connection == nullptr) {
    return environment_.after(kBetweenTries, [this] { sign_in_root(); });
  }
  pb::AuthenticateRequest request;
  request.set_name("root");
  request.set_password(kPassword);
  environment_.ask_as(
      {}, *connection, "/etcdserverpb.Auth/Authenticate", request,
      [this, first](Fate fate, const rpc::Status& status, const std::string& answer) {
        if (status == server::status_of(kv::StoreRefusal::kAuthNotEnabled)) {
          return enable();
        }
        if (fate != Fate::kDone) {
          return environment_.after(kBetweenTries, [this] { sign_in_root(); });
        }
        environment_.sign_in(parse_answer<pb::AuthenticateResponse>(answer).token());
        environment_.after(kBetweenSignings, [this] { sign_in_root(); });
        if (first) {
          change_permissions();
          for (std::size_t user = 0; user < users_.size(); ++user) {
            act_as_user(user);
          }
        }
      });
}

// ---- The operator

UserClients::AdminRequest UserClients::grant_request(std::size_t user) {
  return has_its_role_for_good(user)
             ? AdminRequest{kPermit, permit(role_of(user))}
             : AdminRequest{kGrantRole, grant(name_of(user), role_of(user))};
}

UserClients::AdminRequest UserClients::revoke_request(std::size_t user) {
  if (has_its_role_for_good(user)) {
    auto request = std::make_shared<pb::AuthRoleRevokePermissionRequest>();
    request->set_role(role_of(user));
    request->set_key(kFirst);
    request->set_range_end(kEnd);
    return {"/etcdserverpb.Auth/RoleRevokePermission", std::move(request)};
  }
  auto request = std::make_shared<pb::AuthUserRevokeRoleRequest>();
  request->set_name(name_of(user));
  request->set_role(role_of(user));
  return {"/etcdserverpb.Auth/UserRevokeRole", std::move(request)};
}

void UserClients::change_permissions() {
  const auto again = [this] {
    environment_.after(environment_.up_to(std::chrono::milliseconds{400}),
                       [this] { change_permissions(); });
  };
  MemberConnection* connection = environment_.any_connection();
  if (winding_down_ || connection == nullptr) {
    return winding_down_ ? void() : again();
  }
  const std::size_t user = environment_.random().below(users_.size());
  const bool gives = environment_.random().one_in(2);
  const AdminRequest admin_request = gives ? grant_request(user) : revoke_request(user);
  const Instant call = environment_.now();
  environment_.ask(
      *connection, admin_request.path, *admin_request.request,
      [this, again, user, gives, call](Fate fate, const rpc::Status&, const std::string&) {
        if (fate != Fate::kRefused) {
          note(gives ? Kind::kGiven : Kind::kTaken, user, call,
               fate == Fate::kDone ? environment_.now() : kNever);
        }
        again();
      });
}

void UserClients::note(Kind kind, std::size_t user, Instant call, Instant back,
                       std::int64_t revision) {
  events_.push_back({kind, name_of(user), call, back, revision});
  counts_.given += kind == Kind::kGiven ? 1 : 0;
  counts_.taken += kind == Kind::kTaken ? 1 : 0;
  counts_.used += kind == Kind::kUsed ? 1 : 0;
  counts_.shown += kind == Kind::kShown ? 1 : 0;
  counts_.denied += kind == Kind::kDenied ? 1 : 0;
}

// ---- The users

void UserClients::act_as_user(std::size_t number) {
  if (winding_down_) {
    users_[number].watch.reset();
    return;
  }
  const User& user = users_[number];
  if (MemberConnection* connection = environment_.any_connection()) {
    if (user.token.empty()) {
      sign_in(number, *connection);
    } else if (user.watch == nullptr || user.watch->has_ended()) {
      watch(number, *connection);
    } else {
      use(number, *connection);
    }
  }
  environment_.after(environment_.up_to(2 * std::max(kBetweenTries, keys_.pause())),
                     [this, number] { act_as_user(number); });
}

void UserClients::sign_in(std::size_t number, MemberConnection& connection) {
  pb::AuthenticateRequest request;
  request.set_name(name_of(number));
  request.set_password(kPassword);
  environment_.ask_as({}, connection, "/etcdserverpb.Auth/Authenticate", request,
                      [this, number](Fate fate, const rpc::Status&, const std::string& answer) {
                        if (fate == Fate::kDone) {
                          ++counts_.signed_in;
                          users_[number].token =
                              parse_answer<pb::AuthenticateResponse>(answer).token();
                        }
                      });
}

// Sends a random request, but no serializable read, because a member may answer it with outdated
// permissions.
void UserClients::use(std::size_t number, MemberConnection& connection) {
  OperationRequest asked = keys_.draw();
  for (Step& step : asked.then) {
    step.serializable = false;
  }
  const Instant call = environment_.now();
  keys_.ask_as(users_[number].token, kFirstUser + number, connection, asked,
               [this, number, call](Fate fate, const rpc::Status& status, const std::string&) {
                 if (fate == Fate::kDone) {
                   note(Kind::kUsed, number, call, environment_.now());
                 } else if (status == server::status_of(kv::StoreRefusal::kPermissionDenied)) {
                   note(Kind::kDenied, number, call, environment_.now());
                 } else if (status == server::status_of(server::fault::kInvalidToken)) {
                   users_[number].token.clear();
                 }
               });
}

void UserClients::watch(std::size_t number, MemberConnection& connection) {
  User& user = users_[number];
  user.watch =
      connection.call("/etcdserverpb.Watch/Watch", user.token,
                      {[this, number](std::string_view message) { on_message(number, message); },
                       [](const rpc::Status&) {}});
  pb::WatchRequest request;
  request.mutable_create_request()->set_key(kFirst);
  request.mutable_create_request()->set_range_end(kEnd);
  user.watch->send_message(request);
}

void UserClients::on_message(std::size_t number, std::string_view message) {
  const auto response = parse_answer<pb::WatchResponse>(message);
  const Instant now = environment_.now();
  for (const auto& event : response.events()) {
    note(Kind::kShown, number, now, now, event.kv().mod_revision());
  }
  if (response.canceled()) {
    users_[number].watch->cancel();
  }
}

}  // namespace quorate::storesim
