// UserClients: enables authentication. An operator then grants and revokes permissions, while users
// send requests and watch keys. All other clients use the user root.
#pragma once

#include <google/protobuf/message_lite.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lab/sim/server/client_environment.h"
#include "lab/sim/server/history.h"
#include "lab/sim/server/key_clients.h"

namespace quorate::storesim {

inline constexpr const char* kPassword = "secret";
// The hash of kPassword, with the lowest cost, and with a fixed salt, so that runs are
// reproducible.
inline constexpr const char* kPasswordHash =
    "$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW";

class UserClients {
 public:
  struct Counts {
    std::size_t given = 0;
    std::size_t taken = 0;
    std::size_t used = 0;
    std::size_t shown = 0;  // changes that watches have received
    std::size_t denied = 0;
    std::size_t signed_in = 0;
  };

  // If `users` is 0, authentication stays disabled.
  UserClients(ClientEnvironment& environment, KeyClients& keys, std::size_t users)
      : environment_(environment), keys_(keys), users_(users) {}
  void begin();
  // Ends the work of the operator and the users. root still renews its token.
  void wind_down() { winding_down_ = true; }
  [[nodiscard]] bool has_users() const { return !users_.empty(); }
  [[nodiscard]] const std::vector<PermissionEvent>& events() const { return events_; }
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  struct User {
    std::string token;                // empty: the user has to sign in
    std::shared_ptr<Exchange> watch;  // null: none
  };
  struct AdminRequest {
    std::string path;
    std::shared_ptr<const google::protobuf::MessageLite> request;
  };

  [[nodiscard]] std::vector<AdminRequest> preparations() const;
  void prepare(std::size_t step);
  void enable();
  void sign_in_root();
  void sign_in(std::size_t user, MemberConnection& connection);

  void change_permissions();
  [[nodiscard]] static AdminRequest grant_request(std::size_t user);
  [[nodiscard]] static AdminRequest revoke_request(std::size_t user);

  void act_as_user(std::size_t user);
  void use(std::size_t user, MemberConnection& connection);
  void watch(std::size_t user, MemberConnection& connection);
  void on_message(std::size_t user, std::string_view message);
  void note(PermissionEvent::Kind kind, std::size_t user, Instant call, Instant back,
            std::int64_t revision = 0);

  ClientEnvironment& environment_;
  KeyClients& keys_;
  std::vector<User> users_;
  std::vector<AdminRequest> preparations_;
  std::vector<PermissionEvent> events_;
  Counts counts_;
  bool winding_down_ = false;
};

}  // namespace quorate::storesim
