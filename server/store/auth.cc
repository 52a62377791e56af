#include "server/store/auth.h"

#include <algorithm>
#include <string>
#include <utility>

#include "server/store/command_schema.h"
#include "server/store/record_format.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::kv {
namespace {

// Returns true if the range can contain a key.
bool is_valid(KeyRange range) {
  return !range.first.empty() &&
         (range.is_single() || range.is_unbounded() || range.first < range.end);
}

template <class Map>
std::vector<std::string> names_of(const Map& map) {
  std::vector<std::string> names;
  for (const auto& [name, value] : map) {
    names.push_back(name);
  }
  return names;
}

// Returns a predicate for the permissions on exactly this range. A role that was restored from etcd
// can have several of them.
auto is_permission_on(std::string_view key, std::string_view range_end) {
  return [=](const Permission& each) { return each.key == key && each.range_end == range_end; };
}

}  // namespace

StoreRefusal Auth::change(const AuthEnableRequest& /*request*/) {
  if (enabled_) {
    return StoreRefusal::kNone;
  }
  if (user(kRoot) == nullptr) {
    return StoreRefusal::kRootUserNotExist;
  }
  if (!is_root(kRoot)) {
    return StoreRefusal::kRootRoleNotExist;
  }
  enabled_ = true;
  store();
  return StoreRefusal::kNone;
}

StoreRefusal Auth::change(const AuthDisableRequest& /*request*/) {
  if (!enabled_) {
    return StoreRefusal::kNone;
  }
  enabled_ = false;
  return changed();
}

StoreRefusal Auth::check_login(const AuthenticateRequest& request) const {
  if (!enabled_) {
    return StoreRefusal::kAuthNotEnabled;
  }
  const User* found = user(request.user);
  if (found == nullptr) {
    return StoreRefusal::kAuthFailed;
  }
  return found->no_password ? StoreRefusal::kNoPasswordUser : StoreRefusal::kNone;
}

StoreRefusal Auth::change(const UserAddRequest& request) {
  if (request.name.empty()) {
    return StoreRefusal::kUserEmpty;
  }
  User added{.password_hash = std::string{request.password_hash},
             .no_password = request.no_password,
             .roles = {}};
  const auto [at, fresh] = users_.try_emplace(std::string{request.name}, std::move(added));
  if (!fresh) {
    return StoreRefusal::kUserExists;
  }
  store_user(at->first, at->second);
  return changed();
}

StoreRefusal Auth::change(const UserDeleteRequest& request) {
  if (enabled_ && request.name == kRoot) {
    return StoreRefusal::kInvalidAuthManagement;
  }
  if (users_.erase(std::string{request.name}) == 0) {
    return StoreRefusal::kUserNotFound;
  }
  pending_.remove(std::string(1, kUserSpace).append(request.name));
  return changed();
}

StoreRefusal Auth::change(const UserChangePasswordRequest& request) {
  const auto at = users_.find(request.name);
  if (at == users_.end()) {
    return StoreRefusal::kUserNotFound;
  }
  at->second.password_hash = at->second.no_password ? std::string_view{} : request.password_hash;
  store_user(at->first, at->second);
  return changed();
}

// The role root can be granted before it exists, as in etcd.
StoreRefusal Auth::change(const UserGrantRoleRequest& request) {
  const auto at = users_.find(request.user);
  if (at == users_.end()) {
    return StoreRefusal::kUserNotFound;
  }
  if (request.role != kRoot && role(request.role) == nullptr) {
    return StoreRefusal::kRoleNotFound;
  }
  auto& roles = at->second.roles;
  const auto place = std::lower_bound(roles.begin(), roles.end(), request.role);
  if (place != roles.end() && *place == request.role) {
    return StoreRefusal::kNone;
  }
  roles.emplace(place, request.role);
  store_user(at->first, at->second);
  return changed();
}

StoreRefusal Auth::change(const UserRevokeRoleRequest& request) {
  if (enabled_ && request.user == kRoot && request.role == kRoot) {
    return StoreRefusal::kInvalidAuthManagement;
  }
  const auto at = users_.find(request.user);
  if (at == users_.end()) {
    return StoreRefusal::kUserNotFound;
  }
  if (std::erase(at->second.roles, request.role) == 0) {
    return StoreRefusal::kRoleNotGranted;
  }
  store_user(at->first, at->second);
  return changed();
}

StoreRefusal Auth::change(const RoleAddRequest& request) {
  if (request.name.empty()) {
    return StoreRefusal::kRoleEmpty;
  }
  if (!roles_.try_emplace(std::string{request.name}).second) {
    return StoreRefusal::kRoleExists;
  }
  store_role(request.name, {});
  return changed();
}

StoreRefusal Auth::change(const RoleDeleteRequest& request) {
  if (enabled_ && request.name == kRoot) {
    return StoreRefusal::kInvalidAuthManagement;
  }
  if (roles_.erase(std::string{request.name}) == 0) {
    return StoreRefusal::kRoleNotFound;
  }
  pending_.remove(std::string(1, kRoleSpace).append(request.name));
  for (auto& [name, user] : users_) {
    if (std::erase(user.roles, request.name) > 0) {
      store_user(name, user);
    }
  }
  return changed();
}

StoreRefusal Auth::change(const RoleGrantPermissionRequest& request) {
  if (!request.given) {
    return StoreRefusal::kPermissionNotGiven;
  }
  if (!is_valid({request.key, request.range_end})) {
    return StoreRefusal::kInvalidAuthManagement;
  }
  const auto at = roles_.find(request.role);
  if (at == roles_.end()) {
    return StoreRefusal::kRoleNotFound;
  }
  RolePermissions& role = at->second;
  const auto matches = is_permission_on(request.key, request.range_end);
  const auto known = std::ranges::find_if(role, matches);
  if (known != role.end()) {
    known->kind = request.kind;
    role.erase(std::remove_if(known + 1, role.end(), matches), role.end());
  } else {
    const auto place = std::upper_bound(
        role.begin(), role.end(), request.key,
        [](std::string_view key, const Permission& each) { return key < each.key; });
    role.insert(place, {request.kind, std::string{request.key}, std::string{request.range_end}});
  }
  store_role(at->first, role);
  return changed();
}

StoreRefusal Auth::change(const RoleRevokePermissionRequest& request) {
  const auto at = roles_.find(request.role);
  if (at == roles_.end()) {
    return StoreRefusal::kRoleNotFound;
  }
  if (std::erase_if(at->second, is_permission_on(request.key, request.range_end)) == 0) {
    return StoreRefusal::kPermissionNotGranted;
  }
  store_role(at->first, at->second);
  return changed();
}

const Auth::User* Auth::user(std::string_view name) const {
  const auto at = users_.find(name);
  return at != users_.end() ? &at->second : nullptr;
}

const Auth::RolePermissions* Auth::role(std::string_view name) const {
  const auto at = roles_.find(name);
  return at != roles_.end() ? &at->second : nullptr;
}

std::vector<std::string> Auth::users() const { return names_of(users_); }
std::vector<std::string> Auth::roles() const { return names_of(roles_); }

StoreRefusal Auth::check_access(const Caller& caller, KeyRange range, PermissionKind kind) const {
  if (!enabled_ || caller.server) {
    return StoreRefusal::kNone;
  }
  if (caller.auth_revision == 0) {
    return StoreRefusal::kUserEmpty;
  }
  if (caller.auth_revision < revision_) {
    return StoreRefusal::kAuthOldRevision;
  }
  return has_access(caller.user, range, kind) ? StoreRefusal::kNone
                                              : StoreRefusal::kPermissionDenied;
}

StoreRefusal Auth::check_user(const Caller& caller) const {
  if (!enabled_ || caller.server) {
    return StoreRefusal::kNone;
  }
  if (caller.user.empty()) {
    return StoreRefusal::kUserEmpty;
  }
  return user(caller.user) != nullptr ? StoreRefusal::kNone : StoreRefusal::kAuthOldRevision;
}

StoreRefusal Auth::check_administrator(const Caller& caller) const {
  if (const StoreRefusal unknown = check_user(caller); unknown != StoreRefusal::kNone) {
    return unknown;
  }
  return !enabled_ || caller.server || is_root(caller.user) ? StoreRefusal::kNone
                                                            : StoreRefusal::kPermissionDenied;
}

bool Auth::has_access(std::string_view name, KeyRange range, PermissionKind kind) const {
  if (!enabled_) {
    return true;
  }
  const User* found = user(name);
  if (found == nullptr) {
    return false;
  }
  if (is_root(name)) {
    return true;
  }
  auto [at, fresh] = permission_cache_.try_emplace(std::string{name});
  for (const std::string& each : fresh ? found->roles : std::vector<std::string>{}) {
    const RolePermissions* granted = role(each);
    for (const Permission& permission : granted != nullptr ? *granted : RolePermissions{}) {
      at->second.add(permission);
    }
  }
  return at->second.permit(range, kind);
}

bool Auth::is_root(std::string_view name) const {
  const User* found = user(name);
  return found != nullptr &&
         std::binary_search(found->roles.begin(), found->roles.end(), kRoot, std::less<>{});
}

StoreRefusal Auth::changed() {
  ++revision_;
  permission_cache_.clear();
  store();
  return StoreRefusal::kNone;
}

// Defines how users and roles are encoded in the storage engine.
void layout(auto& io, Is<Auth::User> auto& v) {
  io("password_hash", v.password_hash);
  io("no_password", v.no_password);
  io("roles", v.roles);
}
void layout(auto& io, Is<Permission> auto& v) {
  io("kind", v.kind);
  io("key", v.key);
  io("range_end", v.range_end);
}

namespace {

// Loads all values whose keys begin with `space`.
template <class Map>
Result<void> load_space(const EngineReader& engine, char space, const char* what, Map& into) {
  std::string failure;
  auto scanned = engine.scan(std::string(1, space), std::string(1, static_cast<char>(space + 1)),
                             [&](std::string_view key, std::string_view value) {
                               wire::Decoder in{value, "auth"};
                               in(what, into[std::string{key.substr(1)}]);
                               in.expect_end();
                               failure = in.failed() ? in.error().message : std::string{};
                               return failure.empty();
                             });
  if (!scanned) {
    return scanned;
  }
  if (!failure.empty()) {
    return corrupt(failure);
  }
  return {};
}

}  // namespace

Result<void> Auth::load(const EngineReader& engine) {
  users_.clear();
  roles_.clear();
  permission_cache_.clear();
  enabled_ = false;
  revision_ = 1;
  const auto stored = engine.get(kAuthKey);
  QUORATE_RETURN_IF_ERROR(stored);
  if (stored.value()) {
    wire::Decoder in{*stored.value(), "auth"};
    in("enabled", enabled_);
    in("revision", revision_);
    in.expect_end();
    if (in.failed()) {
      return corrupt(in.error().message);
    }
  }
  QUORATE_RETURN_IF_ERROR(load_space(engine, kUserSpace, "user", users_));
  return load_space(engine, kRoleSpace, "role", roles_);
}

void Auth::import_rules(Rules rules) {
  QUORATE_ASSERT(users_.empty() && roles_.empty());
  enabled_ = rules.enabled;
  revision_ = rules.revision;
  users_ = std::move(rules.users);
  roles_ = std::move(rules.roles);
  store();
  for (const auto& [name, user] : users_) {
    store_user(name, user);
  }
  for (const auto& [name, role] : roles_) {
    store_role(name, role);
  }
}

void Auth::store() {
  std::string value;
  wire::append(value, enabled_, revision_);
  pending_.put(std::string{kAuthKey}, value);
}

void Auth::store_user(std::string_view name, const User& user) {
  std::string value;
  wire::append(value, user);
  pending_.put(std::string(1, kUserSpace).append(name), value);
}

void Auth::store_role(std::string_view name, const RolePermissions& role) {
  std::string value;
  wire::append(value, role);
  pending_.put(std::string(1, kRoleSpace).append(name), value);
}

}  // namespace quorate::kv
