// Auth: users, roles and their permissions.
//
// Every change of users or roles raises the auth revision. A command carries the auth revision at
// which its caller was authenticated. If the auth revision has changed since then, the store
// refuses commands that read or change keys. The store contains only hashes of passwords, and the
// server compares them when a user logs in.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/btree_map.h>
#include "base/result.h"
#include "server/store/batch_changes.h"
#include "server/store/command.h"
#include "server/store/key_value.h"
#include "server/store/permissions.h"
#include "server/store/refusal.h"
#include "server/store/storage_engine.h"

namespace quorate::kv {

inline constexpr std::string_view kRoot = "root";  // the user and the role with all permissions

class Auth {
 public:
  struct User {
    std::string password_hash;
    bool no_password = false;
    std::vector<std::string> roles;  // sorted
  };
  using RolePermissions = std::vector<Permission>;  // sorted by key
  using Users = absl::btree_map<std::string, User, std::less<>>;
  using Roles = absl::btree_map<std::string, RolePermissions, std::less<>>;

  // The whole state, for backups.
  struct Rules {
    bool enabled = false;
    std::int64_t revision = 1;
    Users users;
    Roles roles;
  };

  explicit Auth(BatchChanges& pending) : pending_(pending) {}
  Result<void> load(const EngineReader& engine);
  [[nodiscard]] Rules rules() const { return {enabled_, revision_, users_, roles_}; }
  // Adopts and stores the rules. Requires: no user or role exists.
  void import_rules(Rules rules);

  // ---- Changes. Requires: check_permission() has checked that the caller may make them.

  StoreRefusal change(const AuthEnableRequest& request);
  StoreRefusal change(const AuthDisableRequest& request);
  [[nodiscard]] StoreRefusal check_login(const AuthenticateRequest& request) const;
  StoreRefusal change(const UserAddRequest& request);
  StoreRefusal change(const UserDeleteRequest& request);
  StoreRefusal change(const UserChangePasswordRequest& request);
  StoreRefusal change(const UserGrantRoleRequest& request);
  StoreRefusal change(const UserRevokeRoleRequest& request);
  StoreRefusal change(const RoleAddRequest& request);
  StoreRefusal change(const RoleDeleteRequest& request);
  StoreRefusal change(const RoleGrantPermissionRequest& request);
  StoreRefusal change(const RoleRevokePermissionRequest& request);

  // ---- Queries

  [[nodiscard]] bool enabled() const { return enabled_; }
  [[nodiscard]] std::int64_t revision() const { return revision_; }
  // Returns null if the user does not exist.
  [[nodiscard]] const User* user(std::string_view name) const;
  // Returns null if the role does not exist. The role `root` has all permissions, even if the
  // returned role contains none.
  [[nodiscard]] const RolePermissions* role(std::string_view name) const;
  [[nodiscard]] std::vector<std::string> users() const;
  [[nodiscard]] std::vector<std::string> roles() const;

  // Returns kNone if the caller may access the range. While authentication is disabled, every
  // caller may access everything.
  [[nodiscard]] StoreRefusal check_access(const Caller& caller, KeyRange range,
                                          PermissionKind kind) const;
  // Returns kNone if the caller is an existing user.
  [[nodiscard]] StoreRefusal check_user(const Caller& caller) const;
  [[nodiscard]] StoreRefusal check_administrator(const Caller& caller) const;
  // Returns whether the current permissions allow the user to access the range. Unlike
  // check_access(), also accepts a user who has logged in before the last change of the auth rules,
  // because a watch stays open when permissions change.
  [[nodiscard]] bool has_access(std::string_view user, KeyRange range, PermissionKind kind) const;

 private:
  StoreRefusal changed();
  void store();
  void store_user(std::string_view name, const User& user);
  void store_role(std::string_view name, const RolePermissions& role);
  [[nodiscard]] bool is_root(std::string_view name) const;

  BatchChanges& pending_;
  bool enabled_ = false;
  std::int64_t revision_ = 1;
  Users users_;
  Roles roles_;
  // Cache of each user's combined permissions. Every change of users or roles clears it.
  mutable absl::btree_map<std::string, Permissions, std::less<>> permission_cache_;
};

}  // namespace quorate::kv
