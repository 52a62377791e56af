// The commands `role add`, `delete`, `get`, `list`, `grant-permission`, `revoke-permission`, and
// `auth enable`, `disable`, `status`.
#include <fmt/format.h>

#include <absl/strings/ascii.h>
#include <algorithm>

#include "base/text.h"
#include "server/proto/auth.pb.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/response_views.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

constexpr std::string_view kOpenEnd{"\0", 1};

std::string permission_line(const authpb::Permission& permission) {
  const std::string& key = permission.key();
  const std::string& end = permission.range_end();
  if (end.empty()) {
    return fmt::format("\t{}\n", key);
  }
  std::string out = fmt::format("\t[{}, {}", key, end == kOpenEnd ? "<open ended>" : end + ")");
  if (end_of_prefix(key) == end && !key.empty()) {
    out += fmt::format(" (prefix {})", key);
  }
  return out + "\n";
}

std::string permission_lines(const pb::AuthRoleGetResponse& answer,
                             authpb::Permission::Type wanted) {
  std::string out;
  for (const auto& permission : answer.perm()) {
    if (permission.permtype() == wanted || permission.permtype() == authpb::Permission::READWRITE) {
      out += permission_line(permission);
    }
  }
  return out;
}

int run_role_add(Context& context) {
  check_argument_count(context, 1, 1, "role add command requires role name as its argument");
  pb::AuthRoleAddRequest request;
  request.set_name(context.words()[0]);
  return change<pb::AuthRoleAddResponse>(context, "/etcdserverpb.Auth/RoleAdd", request,
                                         fmt::format("Role {} created\n", request.name()));
}

int run_role_delete(Context& context) {
  check_argument_count(context, 1, 1, "role delete command requires role name as its argument");
  pb::AuthRoleDeleteRequest request;
  request.set_role(context.words()[0]);
  return change<pb::AuthRoleDeleteResponse>(context, "/etcdserverpb.Auth/RoleDelete", request,
                                            fmt::format("Role {} deleted\n", request.role()));
}

int run_role_get(Context& context) {
  check_argument_count(context, 1, 1, "role get command requires role name as its argument");
  show_role(context, context.words()[0]);
  return 0;
}

int run_role_list(Context& context) {
  check_argument_count(context, 0, 0, "role list command requires no arguments");
  const auto answer = context.call<pb::AuthRoleListResponse>(
      "/etcdserverpb.Auth/RoleList", pb::AuthRoleListRequest{}, CallKind::kRead);
  context.output().show({&answer,
                         [&] {
                           std::string out;
                           for (const std::string& role : answer.roles()) {
                             out += role + "\n";
                           }
                           return out;
                         },
                         [&] {
                           std::string out =
                               fmt::format("{}\"Roles\" :", header_fields(answer.header()));
                           for (const std::string& role : answer.roles()) {
                             out += " " + in_quotes(role);
                           }
                           return out + "\n";
                         },
                         {},
                         {}});
  return 0;
}

// Returns the key range from the arguments at `at` and `at + 1`, and from flags such as --prefix.
std::pair<std::string, std::string> range_of(const Context& context, std::size_t at) {
  const bool has_prefix = context.arguments().on("prefix");
  const bool has_from_key = context.arguments().on("from-key");
  if (has_prefix && has_from_key) {
    throw CommandError{kExitBadArguments, "--from-key and --prefix flags are mutually exclusive"};
  }
  const bool has_end = context.words().size() > at + 1;
  if (has_end && (has_prefix || has_from_key)) {
    throw CommandError{kExitBadArguments, fmt::format("unexpected endkey argument with --{} flag",
                                                      has_prefix ? "prefix" : "from-key")};
  }
  const std::string& key = context.words()[at];
  if (has_end) {
    return {key, context.words()[at + 1]};
  }
  if (!has_prefix && !has_from_key) {
    return {key, {}};
  }
  if (key.empty()) {
    return {std::string{kOpenEnd}, std::string{kOpenEnd}};
  }
  return {key, has_prefix ? end_of_prefix(key) : std::string{kOpenEnd}};
}

authpb::Permission::Type type_of(const std::string& word) {
  const std::string name = absl::AsciiStrToUpper(word);
  authpb::Permission::Type type{};
  if (!authpb::Permission::Type_Parse(name, &type)) {
    throw CommandError{kExitBadArguments, fmt::format("invalid permission type: {}", word)};
  }
  return type;
}

int run_grant_permission(Context& context) {
  check_argument_count(
      context, 3, 4,
      "role grant command requires role name, permission type, and key [endkey] as its "
      "argument");
  pb::AuthRoleGrantPermissionRequest request;
  request.set_name(context.words()[0]);
  request.mutable_perm()->set_permtype(type_of(context.words()[1]));
  const auto [key, end] = range_of(context, 2);
  request.mutable_perm()->set_key(key);
  request.mutable_perm()->set_range_end(end);
  return change<pb::AuthRoleGrantPermissionResponse>(
      context, "/etcdserverpb.Auth/RoleGrantPermission", request,
      fmt::format("Role {} updated\n", request.name()));
}

int run_revoke_permission(Context& context) {
  check_argument_count(
      context, 2, 3,
      "role revoke-permission command requires role name and key [endkey] as its argument");
  const auto [key, end] = range_of(context, 1);
  pb::AuthRoleRevokePermissionRequest request;
  request.set_role(context.words()[0]);
  request.set_key(key);
  request.set_range_end(end);
  const std::string what =
      end.empty() ? fmt::format("key {}", key)
                  : fmt::format("range [{}, {}", key, end == kOpenEnd ? "<open ended>" : end + ")");
  return change<pb::AuthRoleRevokePermissionResponse>(
      context, "/etcdserverpb.Auth/RoleRevokePermission", request,
      fmt::format("Permission of {} is revoked from role {}\n", what, request.role()));
}

int run_auth_enable(Context& context) {
  check_argument_count(context, 0, 0, "auth enable command does not accept any arguments");
  const auto enable = [&] {
    pb::AuthEnableResponse answer;
    return context.try_call(context.client(), "/etcdserverpb.Auth/AuthEnable",
                            pb::AuthEnableRequest{}, answer, CallKind::kWrite);
  };
  rpc::Status status = enable();
  // If the user `root` lacks the role `root`, creates this role and grants it, as etcdctl does.
  if (status.message == "etcdserver: root user does not have root role") {
    pb::AuthRoleAddRequest role;
    role.set_name("root");
    pb::AuthRoleAddResponse added;
    context.try_call(context.client(), "/etcdserverpb.Auth/RoleAdd", role, added, CallKind::kWrite);
    pb::AuthUserGrantRoleRequest grant;
    grant.set_user("root");
    grant.set_role("root");
    context.call<pb::AuthUserGrantRoleResponse>("/etcdserverpb.Auth/UserGrantRole", grant,
                                                CallKind::kWrite);
    status = enable();
  }
  context.check(context.client(), status);
  context.output().write("Authentication Enabled\n");
  return 0;
}

int run_auth_status(Context& context) {
  check_argument_count(context, 0, 0, "auth status command does not accept any arguments");
  const auto answer = context.call<pb::AuthStatusResponse>(
      "/etcdserverpb.Auth/AuthStatus", pb::AuthStatusRequest{}, CallKind::kRead);
  const auto simple = [&] {
    return fmt::format("Authentication Status: {}\nAuthRevision: {}\n", answer.enabled(),
                       answer.authrevision());
  };
  context.output().show({&answer, simple, {}, {}, {}});
  return 0;
}

int run_auth_disable(Context& context) {
  check_argument_count(context, 0, 0, "auth disable command does not accept any arguments");
  context.call<pb::AuthDisableResponse>("/etcdserverpb.Auth/AuthDisable", pb::AuthDisableRequest{},
                                        CallKind::kWrite);
  context.output().write("Authentication Disabled\n");
  return 0;
}

}  // namespace

void show_role(Context& context, const std::string& role) {
  pb::AuthRoleGetRequest request;
  request.set_role(role);
  const auto answer =
      context.call<pb::AuthRoleGetResponse>("/etcdserverpb.Auth/RoleGet", request, CallKind::kRead);
  context.output().show({&answer,
                         [&] {
                           return fmt::format("Role {}\nKV Read:\n{}KV Write:\n{}", role,
                                              permission_lines(answer, authpb::Permission::READ),
                                              permission_lines(answer, authpb::Permission::WRITE));
                         },
                         [&] {
                           std::string out = header_fields(answer.header());
                           for (const auto& permission : answer.perm()) {
                             out +=
                                 fmt::format("\"PermType\" :  {}\n{}{}",
                                             authpb::Permission::Type_Name(permission.permtype()),
                                             field_text("Key", permission.key()),
                                             field_text("RangeEnd", permission.range_end()));
                           }
                           return out;
                         },
                         {},
                         {}});
}

std::vector<CtlCommand> role_commands() {
  const std::vector<Flag> range{
      {"prefix", 0, FlagKind::kBool, "false", "All keys that begin with <key>"},
      {"from-key", 0, FlagKind::kBool, "false", "All keys from <key> on"}};
  return {{"role add", "<role>", "Add a role", {}, run_role_add},
          {"role delete", "<role>", "Delete a role", {}, run_role_delete},
          {"role get", "<role>", "Print the permissions of a role", {}, run_role_get},
          {"role list", "", "List the roles", {}, run_role_list},
          {"role grant-permission", "<role> <read|write|readwrite> <key> [endkey]",
           "Grant a permission to a role", range, run_grant_permission},
          {"role revoke-permission", "<role> <key> [endkey]", "Revoke a permission from a role",
           range, run_revoke_permission},
          {"auth enable", "", "Enable authentication", {}, run_auth_enable},
          {"auth disable", "", "Disable authentication", {}, run_auth_disable},
          {"auth status", "", "Print whether authentication is enabled", {}, run_auth_status}};
}

}  // namespace quorate::ctl
