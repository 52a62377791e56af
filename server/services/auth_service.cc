#include "server/services/services.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/text.h"
#include "server/auth/credentials.h"
#include "server/proto/auth.pb.h"

namespace quorate::server {
namespace {

// ---- Requests that are proposed without changes

kv::Request command_of(const pb::AuthEnableRequest& /*m*/) { return kv::AuthEnableRequest{}; }
kv::Request command_of(const pb::AuthDisableRequest& /*m*/) { return kv::AuthDisableRequest{}; }
kv::Request command_of(const pb::AuthUserDeleteRequest& m) {
  return kv::UserDeleteRequest{m.name()};
}
kv::Request command_of(const pb::AuthUserGrantRoleRequest& m) {
  return kv::UserGrantRoleRequest{m.user(), m.role()};
}
kv::Request command_of(const pb::AuthUserRevokeRoleRequest& m) {
  return kv::UserRevokeRoleRequest{m.name(), m.role()};
}
kv::Request command_of(const pb::AuthRoleAddRequest& m) { return kv::RoleAddRequest{m.name()}; }
kv::Request command_of(const pb::AuthRoleDeleteRequest& m) {
  return kv::RoleDeleteRequest{m.role()};
}
kv::Request command_of(const pb::AuthRoleRevokePermissionRequest& m) {
  return kv::RoleRevokePermissionRequest{m.role(), m.key(), m.range_end()};
}
kv::Request command_of(const pb::AuthRoleGrantPermissionRequest& m) {
  kv::RoleGrantPermissionRequest request;
  request.role = m.name();
  request.given = m.has_perm();
  request.kind = m.perm().permtype() == authpb::Permission::READWRITE
                     ? kv::PermissionKind::kReadWrite
                 : m.perm().permtype() == authpb::Permission::WRITE ? kv::PermissionKind::kWrite
                                                                    : kv::PermissionKind::kRead;
  request.key = m.perm().key();
  request.range_end = m.perm().range_end();
  return request;
}

template <class Request, class Response>
void propose_unchanged(ServiceContext& context, rpc::Call& call, const Request& message,
                       const rpc::TypedReply<Response>& answer) {
  if (const auto identity = identify(context, call, answer)) {
    propose(context, identity, command_of(message), answer,
            [](Response&, const kv::StoreOutcome&) {});
  }
}

// ---- Passwords

struct AuthContext {
  ServiceContext& context;
  env::Worker& worker;
  std::string address;  // of the client, without its port
};

AuthContext auth_context(ServiceContext& context, env::Worker& worker, const rpc::Call& call) {
  return {context, worker, env::without_port(call.peer())};
}

// Calls `proceed` if the client has logged in, or if authentication is disabled. Hashing a password
// takes long, so anonymous clients must not be able to request it.
template <class Response>
void if_logged_in(ServiceContext& context, const std::shared_ptr<const ClientIdentity>& identity,
                  const rpc::TypedReply<Response>& answer, const std::function<void()>& proceed) {
  context.backend.read_store(
      Freshness::kLocal, [identity, answer, proceed](const rpc::Status& status, kv::Store* store) {
        if (!status.ok()) {
          answer(status);
          return;
        }
        const bool is_anonymous = identity->user.empty();
        const auto refusal = is_anonymous ? store->auth().check_administrator(identity->caller())
                                          : kv::StoreRefusal::kNone;
        if (refusal == kv::StoreRefusal::kNone) {
          proceed();
        } else {
          answer(status_of(refusal));
        }
      });
}

// Hashes the password, unless the client has sent a hash, and proposes the command that `make`
// returns. If the client has disconnected before the worker is free, does nothing, because other
// clients wait for the worker.
template <class Request, class Response, class Make>
void propose_hashed(const AuthContext& with, rpc::Call& call, const Request& message,
                    bool no_password, const rpc::TypedReply<Response>& answer, Make make) {
  const auto identity = identify(with.context, call, answer);
  if (!identity) {
    return;
  }
  const auto kept = std::make_shared<const Request>(message);
  const auto hash_and_log = [&context = with.context, answer, identity, kept, no_password, make] {
    if (answer.over()) {
      return;
    }
    std::string hash;
    if (!no_password) {
      hash = kept->password().empty() && !kept->hashedpassword().empty()
                 ? kept->hashedpassword()
                 : hash_password(kept->password(), context.settings.bcrypt_cost);
    }
    propose(context, identity, make(*kept, hash), answer,
            [](Response&, const kv::StoreOutcome&) {});
  };
  if_logged_in(with.context, identity, answer,
               [with, hash_and_log] { with.worker.run(hash_and_log, with.address); });
}

void user_add(ServiceContext& context, env::Worker& worker, rpc::Call& call,
              const pb::AuthUserAddRequest& message,
              const rpc::TypedReply<pb::AuthUserAddResponse>& answer) {
  propose_hashed(auth_context(context, worker, call), call, message,
                 message.options().no_password(), answer,
                 [](const pb::AuthUserAddRequest& m, const std::string& hash) -> kv::Request {
                   return kv::UserAddRequest{m.name(), hash, m.options().no_password()};
                 });
}

void change_password(ServiceContext& context, env::Worker& worker, rpc::Call& call,
                     const pb::AuthUserChangePasswordRequest& message,
                     const rpc::TypedReply<pb::AuthUserChangePasswordResponse>& answer) {
  propose_hashed(
      auth_context(context, worker, call), call, message, false, answer,
      [](const pb::AuthUserChangePasswordRequest& m, const std::string& hash) -> kv::Request {
        return kv::UserChangePasswordRequest{m.name(), hash};
      });
}

// ---- Logging in

// The data that is needed to check a user's password.
struct PasswordData {
  rpc::Status status;
  std::string hash;
  std::int64_t auth_revision = 0;
};

PasswordData find_password(const kv::Auth& auth, const std::string& name) {
  if (!auth.enabled()) {
    return {status_of(kv::StoreRefusal::kAuthNotEnabled), {}, 0};
  }
  const kv::Auth::User* user = auth.user(name);
  if (user == nullptr) {
    return {status_of(kv::StoreRefusal::kAuthFailed), {}, 0};
  }
  if (user->no_password) {
    return {status_of(kv::StoreRefusal::kNoPasswordUser), {}, 0};
  }
  return {{}, user->password_hash, auth.revision()};
}

using SharedLoginRequest = std::shared_ptr<const pb::AuthenticateRequest>;
using AuthenticateAnswer = rpc::TypedReply<pb::AuthenticateResponse>;

void compare_password(const AuthContext& with, const SharedLoginRequest& login_request,
                      const AuthenticateAnswer& answer);

// Proposes a new token. If the auth rules have changed since the password was compared, the
// password may have changed, too. Then discards the token, and compares the password again.
void issue_token(const AuthContext& with, const SharedLoginRequest& login_request,
                 std::int64_t auth_revision, const AuthenticateAnswer& answer) {
  std::string secret = hex_of_number(with.context.random());
  secret += hex_of_number(with.context.random());
  const auto created = with.context.tokens.create(login_request->name(), auth_revision, secret);
  if (!created) {
    answer(status_of(fault::kCannotSign));
    return;
  }
  const std::string& token = *created;
  const auto respond = response_callback(
      with.context, answer,
      [token](auto& response, const kv::StoreOutcome&) { response.set_token(token); });
  kv::Caller caller = server_caller();
  caller.auth_revision = auth_revision;
  // The members need not know a signed token, so it stays out of their logs.
  const std::string logged_token = with.context.tokens.are_signed() ? "" : token;
  with.context.backend.propose(
      {caller, kv::AuthenticateRequest{login_request->name(), logged_token}},
      [with, login_request, auth_revision, answer, respond](const rpc::Status& status,
                                                            const kv::StoreOutcome& outcome) {
        if (!status.ok()) {
          respond(status, outcome);
          return;
        }
        with.context.backend.read_store(
            Freshness::kLocal, [=](const rpc::Status& seen, kv::Store* store) {
              if (seen.ok() && store->auth().revision() != auth_revision) {
                compare_password(with, login_request, answer);
              } else {
                respond(seen, outcome);
              }
            });
      });
}

void compare_password(const AuthContext& with, const SharedLoginRequest& login_request,
                      const AuthenticateAnswer& answer) {
  with.context.backend.read_store(
      Freshness::kLinearizable, [=](const rpc::Status& status, kv::Store* store) {
        if (!status.ok()) {
          answer(status);
          return;
        }
        const PasswordData found = find_password(store->auth(), login_request->name());
        if (!found.status.ok()) {
          answer(found.status);
          return;
        }
        const auto compare = [=] {
          if (answer.over()) {
            return;  // the client has left, and other clients wait for the worker
          }
          if (is_password(login_request->password(), found.hash)) {
            issue_token(with, login_request, found.auth_revision, answer);
          } else {
            answer(status_of(kv::StoreRefusal::kAuthFailed));
          }
        };
        with.worker.run(compare, with.address);
      });
}

void authenticate(ServiceContext& context, env::Worker& worker, rpc::Call& call,
                  const pb::AuthenticateRequest& message, const AuthenticateAnswer& answer) {
  const auto login = std::make_shared<pb::AuthenticateRequest>();
  login->set_name(message.name());
  login->set_password(message.password().substr(0, kBcryptPasswordBytes));
  compare_password(auth_context(context, worker, call), login, answer);
}

// ---- Queries

// Answers a query about users and roles. A user may query itself and its own roles. All other
// queries are for administrators.
template <class Response, class Fill>
void answer_query(ServiceContext& context, rpc::Call& call, const rpc::TypedReply<Response>& answer,
                  const std::function<bool(const kv::Auth&, const std::string& user)>& is_own,
                  const Fill& fill) {
  const auto identity = identify(context, call, answer);
  if (!identity) {
    return;
  }
  respond_to_user(
      context, identity, answer,
      [is_own, fill](Response& response, const kv::Store& store, const ClientIdentity& now) {
        const kv::Auth& auth = store.auth();
        if (!now.user.empty() && is_own && is_own(auth, now.user)) {
          return fill(response, auth);
        }
        const auto refusal = auth.check_administrator(now.caller());
        if (refusal != kv::StoreRefusal::kNone) {
          return status_of(refusal);
        }
        return fill(response, auth);
      });
}

void user_get(ServiceContext& context, rpc::Call& call, const pb::AuthUserGetRequest& message,
              const rpc::TypedReply<pb::AuthUserGetResponse>& answer) {
  const std::string& name = message.name();
  answer_query(
      context, call, answer,
      [name](const kv::Auth&, const std::string& user) { return user == name; },
      [name](pb::AuthUserGetResponse& response, const kv::Auth& auth) {
        const kv::Auth::User* user = auth.user(name);
        if (user == nullptr) {
          return status_of(kv::StoreRefusal::kUserNotFound);
        }
        for (const std::string& role : user->roles) {
          response.add_roles(role);
        }
        return rpc::Status{};
      });
}

void user_list(ServiceContext& context, rpc::Call& call, const pb::AuthUserListRequest& /*message*/,
               const rpc::TypedReply<pb::AuthUserListResponse>& answer) {
  answer_query(context, call, answer, nullptr,
               [](pb::AuthUserListResponse& response, const kv::Auth& auth) {
                 for (const std::string& user : auth.users()) {
                   response.add_users(user);
                 }
                 return rpc::Status{};
               });
}

authpb::Permission::Type type_of(kv::PermissionKind kind) {
  return kind == kv::PermissionKind::kRead    ? authpb::Permission::READ
         : kind == kv::PermissionKind::kWrite ? authpb::Permission::WRITE
                                              : authpb::Permission::READWRITE;
}

// Adds the permissions of a role. The role root has permission for all keys.
void fill_role(pb::AuthRoleGetResponse& response, const std::string& name,
               const kv::Auth::RolePermissions& role) {
  if (name == kv::kRoot) {
    authpb::Permission& all = *response.add_perm();
    all.set_permtype(authpb::Permission::READWRITE);
    all.set_range_end(std::string(1, '\0'));
    return;
  }
  for (const kv::Permission& each : role) {
    authpb::Permission& permission = *response.add_perm();
    permission.set_permtype(type_of(each.kind));
    permission.set_key(each.key);
    permission.set_range_end(each.range_end);
  }
}

void role_get(ServiceContext& context, rpc::Call& call, const pb::AuthRoleGetRequest& message,
              const rpc::TypedReply<pb::AuthRoleGetResponse>& answer) {
  const std::string& name = message.role();
  answer_query(
      context, call, answer,
      [name](const kv::Auth& auth, const std::string& user) {
        const kv::Auth::User* calling_user = auth.user(user);
        return calling_user != nullptr && std::ranges::contains(calling_user->roles, name);
      },
      [name](pb::AuthRoleGetResponse& response, const kv::Auth& auth) {
        const kv::Auth::RolePermissions* role = auth.role(name);
        if (role == nullptr) {
          return status_of(kv::StoreRefusal::kRoleNotFound);
        }
        fill_role(response, name, *role);
        return rpc::Status{};
      });
}

void role_list(ServiceContext& context, rpc::Call& call, const pb::AuthRoleListRequest& /*message*/,
               const rpc::TypedReply<pb::AuthRoleListResponse>& answer) {
  answer_query(context, call, answer, nullptr,
               [](pb::AuthRoleListResponse& response, const kv::Auth& auth) {
                 for (const std::string& role : auth.roles()) {
                   response.add_roles(role);
                 }
                 return rpc::Status{};
               });
}

void auth_status(ServiceContext& context, rpc::Call& call, const pb::AuthStatusRequest& /*message*/,
                 const rpc::TypedReply<pb::AuthStatusResponse>& answer) {
  const auto identity = identify(context, call, answer);
  if (!identity) {
    return;
  }
  // A client needs no login to find out whether it must log in.
  respond_from_store(
      context, Freshness::kLinearizable, identity, answer,
      [](pb::AuthStatusResponse& response, const kv::Store& store, const ClientIdentity&) {
        response.set_enabled(store.auth().enabled());
        response.set_authrevision(static_cast<std::uint64_t>(store.auth().revision()));
        return rpc::Status{};
      });
}

}  // namespace

void add_auth_service(rpc::Router& router, ServiceContext& context, env::Worker& worker) {
  add_unary(router, context, "/etcdserverpb.Auth/AuthEnable",
            propose_unchanged<pb::AuthEnableRequest, pb::AuthEnableResponse>);
  add_unary(router, context, "/etcdserverpb.Auth/AuthDisable",
            propose_unchanged<pb::AuthDisableRequest, pb::AuthDisableResponse>);
  add_unary(router, context, "/etcdserverpb.Auth/AuthStatus", auth_status);
  add_unary(router, context, "/etcdserverpb.Auth/Authenticate", authenticate, worker);
  add_unary(router, context, "/etcdserverpb.Auth/UserAdd", user_add, worker);
  add_unary(router, context, "/etcdserverpb.Auth/UserChangePassword", change_password, worker);
  add_unary(router, context, "/etcdserverpb.Auth/UserGet", user_get);
  add_unary(router, context, "/etcdserverpb.Auth/UserList", user_list);
  add_unary(router, context, "/etcdserverpb.Auth/UserDelete",
            propose_unchanged<pb::AuthUserDeleteRequest, pb::AuthUserDeleteResponse>);
  add_unary(router, context, "/etcdserverpb.Auth/UserGrantRole",
            propose_unchanged<pb::AuthUserGrantRoleRequest, pb::AuthUserGrantRoleResponse>);
  add_unary(router, context, "/etcdserverpb.Auth/UserRevokeRole",
            propose_unchanged<pb::AuthUserRevokeRoleRequest, pb::AuthUserRevokeRoleResponse>);
  add_unary(router, context, "/etcdserverpb.Auth/RoleAdd",
            propose_unchanged<pb::AuthRoleAddRequest, pb::AuthRoleAddResponse>);
  add_unary(router, context, "/etcdserverpb.Auth/RoleGet", role_get);
  add_unary(router, context, "/etcdserverpb.Auth/RoleList", role_list);
  add_unary(router, context, "/etcdserverpb.Auth/RoleDelete",
            propose_unchanged<pb::AuthRoleDeleteRequest, pb::AuthRoleDeleteResponse>);
  add_unary(
      router, context, "/etcdserverpb.Auth/RoleGrantPermission",
      propose_unchanged<pb::AuthRoleGrantPermissionRequest, pb::AuthRoleGrantPermissionResponse>);
  add_unary(
      router, context, "/etcdserverpb.Auth/RoleRevokePermission",
      propose_unchanged<pb::AuthRoleRevokePermissionRequest, pb::AuthRoleRevokePermissionResponse>);
}

}  // namespace quorate::server
