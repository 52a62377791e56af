// The commands `user add`, `delete`, `get`, `list`, `passwd`, `grant-role` and `revoke-role`.
#include <fmt/format.h>

#include <iostream>
#include <sstream>

#include "server/proto/auth.pb.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/response_views.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

// Reads the password twice from the terminal, or once from standard input with --interactive=false.
std::string new_password(const Context& context, const std::string& user) {
  if (!context.arguments().on("interactive")) {
    std::string line;
    std::getline(std::cin, line);
    std::string password;
    std::istringstream{line} >> password;  // etcdctl also takes only the first word
    return password;
  }
  const std::string first = ask_password(fmt::format("Password of {}: ", user));
  if (first.empty()) {
    throw CommandError{kExitBadArguments, "empty password"};
  }
  if (ask_password(fmt::format("Type password of {} again for confirmation: ", user)) != first) {
    throw CommandError{kExitBadArguments, "given passwords are different"};
  }
  return first;
}

int run_user_add(Context& context) {
  check_argument_count(context, 1, 1, "user add command requires user name as its argument");
  const Arguments& arguments = context.arguments();
  const std::string& word = context.words()[0];
  const std::size_t colon = word.find(':');
  pb::AuthUserAddRequest request;
  request.set_name(word);
  if (arguments.on("no-password")) {
    request.mutable_options()->set_no_password(true);
  } else if (!arguments.text("new-user-password").empty()) {
    request.set_password(arguments.text("new-user-password"));
  } else if (colon == std::string::npos) {
    request.set_password(new_password(context, word));
  } else if (colon == 0) {
    throw CommandError{kExitBadArguments, "empty user name is not allowed"};
  } else {
    request.set_name(word.substr(0, colon));
    request.set_password(word.substr(colon + 1));
  }
  return change<pb::AuthUserAddResponse>(context, "/etcdserverpb.Auth/UserAdd", request,
                                         fmt::format("User {} created\n", request.name()));
}

int run_user_delete(Context& context) {
  check_argument_count(context, 1, 1, "user delete command requires user name as its argument");
  pb::AuthUserDeleteRequest request;
  request.set_name(context.words()[0]);
  return change<pb::AuthUserDeleteResponse>(context, "/etcdserverpb.Auth/UserDelete", request,
                                            fmt::format("User {} deleted\n", request.name()));
}

int run_user_get(Context& context) {
  check_argument_count(context, 1, 1, "user get command requires user name as its argument");
  pb::AuthUserGetRequest request;
  request.set_name(context.words()[0]);
  const auto answer =
      context.call<pb::AuthUserGetResponse>("/etcdserverpb.Auth/UserGet", request, CallKind::kRead);
  if (!context.arguments().on("detail")) {
    context.output().show({&answer,
                           [&] {
                             std::string out = fmt::format("User: {}\nRoles:", request.name());
                             for (const std::string& role : answer.roles()) {
                               out += " " + role;
                             }
                             return out + "\n";
                           },
                           {},
                           {},
                           {}});
    return 0;
  }
  context.output().write(fmt::format("User: {}\n", request.name()));
  for (const std::string& role : answer.roles()) {
    context.output().write("\n");
    show_role(context, role);
  }
  return 0;
}

int run_user_list(Context& context) {
  check_argument_count(context, 0, 0, "user list command requires no arguments");
  const auto answer = context.call<pb::AuthUserListResponse>(
      "/etcdserverpb.Auth/UserList", pb::AuthUserListRequest{}, CallKind::kRead);
  context.output().show({&answer,
                         [&] {
                           std::string out;
                           for (const std::string& user : answer.users()) {
                             out += user + "\n";
                           }
                           return out;
                         },
                         {},
                         {},
                         {}});
  return 0;
}

int run_user_passwd(Context& context) {
  check_argument_count(context, 1, 1, "user passwd command requires user name as its argument");
  pb::AuthUserChangePasswordRequest request;
  request.set_name(context.words()[0]);
  request.set_password(new_password(context, request.name()));
  return change<pb::AuthUserChangePasswordResponse>(
      context, "/etcdserverpb.Auth/UserChangePassword", request, "Password updated\n");
}

int run_user_grant_role(Context& context) {
  check_argument_count(context, 2, 2,
                       "user grant command requires user name and role name as its argument");
  pb::AuthUserGrantRoleRequest request;
  request.set_user(context.words()[0]);
  request.set_role(context.words()[1]);
  return change<pb::AuthUserGrantRoleResponse>(
      context, "/etcdserverpb.Auth/UserGrantRole", request,
      fmt::format("Role {} is granted to user {}\n", request.role(), request.user()));
}

int run_user_revoke_role(Context& context) {
  check_argument_count(context, 2, 2,
                       "user revoke-role requires user name and role name as its argument");
  pb::AuthUserRevokeRoleRequest request;
  request.set_name(context.words()[0]);
  request.set_role(context.words()[1]);
  return change<pb::AuthUserRevokeRoleResponse>(
      context, "/etcdserverpb.Auth/UserRevokeRole", request,
      fmt::format("Role {} is revoked from user {}\n", request.role(), request.name()));
}

}  // namespace

std::vector<CtlCommand> user_commands() {
  const Flag interactive{"interactive", 0, FlagKind::kBool, "true",
                         "Ask for the password; false: read it from standard input"};
  return {
      {"user add",
       "<user> or <user:password>",
       "Add a user",
       {interactive,
        {"new-user-password", 0, FlagKind::kText, "", "The password"},
        {"no-password", 0, FlagKind::kBool, "false", "Add a user that has only a certificate"}},
       run_user_add},
      {"user delete", "<user>", "Delete a user", {}, run_user_delete},
      {"user get",
       "<user>",
       "Print the roles of a user",
       {{"detail", 0, FlagKind::kBool, "false", "Also print the permissions of each role"}},
       run_user_get},
      {"user list", "", "List the users", {}, run_user_list},
      {"user passwd", "<user>", "Change the password of a user", {interactive}, run_user_passwd},
      {"user grant-role", "<user> <role>", "Grant a role to a user", {}, run_user_grant_role},
      {"user revoke-role", "<user> <role>", "Revoke a role from a user", {}, run_user_revoke_role}};
}

}  // namespace quorate::ctl
