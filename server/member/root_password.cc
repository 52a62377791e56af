#include "server/member/root_password.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "server/auth/credentials.h"

namespace quorate::server {
namespace {

struct RootChanges {
  struct Change {
    const char* method;  // for the audit log
    kv::Request request;
  };
  std::string password_hash;  // the requests refer to it
  std::vector<Change> changes;
};

// Returns the missing changes. A user without a password cannot get one. So such a root is created
// anew, unless authentication is enabled already, and its certificate is in use.
std::shared_ptr<const RootChanges> plan_root_changes(std::optional<kv::Auth::User> root,
                                                     bool is_enabled, const std::string& password,
                                                     unsigned bcrypt_cost) {
  const auto plan = std::make_shared<RootChanges>();
  if (root && root->no_password && !is_enabled) {
    plan->changes.push_back({"Auth/UserDelete", kv::UserDeleteRequest{kv::kRoot}});
    root.reset();
  }
  if (!root) {
    plan->password_hash = hash_password(password, bcrypt_cost);
    plan->changes.push_back({"Auth/UserAdd", kv::UserAddRequest{kv::kRoot, plan->password_hash}});
  } else if (!root->no_password && !is_password(password, root->password_hash)) {
    plan->password_hash = hash_password(password, bcrypt_cost);
    plan->changes.push_back(
        {"Auth/UserChangePassword", kv::UserChangePasswordRequest{kv::kRoot, plan->password_hash}});
  }
  if (!root || !std::ranges::contains(root->roles, kv::kRoot)) {
    plan->changes.push_back({"Auth/UserGrantRole", kv::UserGrantRoleRequest{kv::kRoot, kv::kRoot}});
  }
  if (!is_enabled) {
    plan->changes.push_back({"Auth/AuthEnable", kv::AuthEnableRequest{}});
  }
  return plan;
}

// Proposes the changes from `next` on, one after the other.
void propose_root_changes(Backend& backend, const std::shared_ptr<const RootChanges>& plan,
                          std::size_t next, const OnPublished& done) {
  if (next == plan->changes.size()) {
    backend.confirm(done);  // the services on the event loop then know that clients need a login
    return;
  }
  backend.propose({server_caller(), plan->changes[next].request},
                  [&backend, plan, next, done](const rpc::Status& status, const kv::StoreOutcome&) {
                    if (!status.ok()) {
                      done(status);
                      return;
                    }
                    backend.audit(plan->changes[next].method, "--root-password-file");
                    propose_root_changes(backend, plan, next + 1, done);
                  });
}

}  // namespace

void publish_root_password(Backend& backend, env::Worker& worker, const std::string& password,
                           unsigned bcrypt_cost, const OnPublished& done) {
  backend.read_store(Freshness::kLinearizable, [&backend, &worker, password, bcrypt_cost, done](
                                                   const rpc::Status& status, kv::Store* store) {
    if (!status.ok()) {
      done(status);
      return;
    }
    std::optional<kv::Auth::User> root;
    if (const kv::Auth::User* const found = store->auth().user(kv::kRoot)) {
      root = *found;
    }
    worker.run([&backend, root, is_enabled = store->auth().enabled(), password, bcrypt_cost, done] {
      propose_root_changes(backend, plan_root_changes(root, is_enabled, password, bcrypt_cost), 0,
                           done);
    });
  });
}

}  // namespace quorate::server
