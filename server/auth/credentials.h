// Tokens and passwords, with which clients authenticate.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>

#include "base/time.h"
#include "server/auth/json_web_tokens.h"
#include "server/grpc/call.h"
#include "server/grpc/status.h"
#include "server/store/apply_listener.h"
#include "server/store/command.h"
#include "server/store/store.h"

namespace quorate::server {

// The identity of a client, as its token or its certificate proves it.
struct ClientIdentity {
  rpc::Status status;  // an error if the token is invalid
  std::string user;
  std::int64_t auth_revision = 0;
  rpc::Metadata proof;  // the client's token, and the user name in its certificate

  [[nodiscard]] kv::Caller caller() const { return {false, user, auth_revision}; }
  // Returns whether the client was identified under the store's current auth rules.
  [[nodiscard]] bool knows_rules_of(const kv::Auth& auth) const {
    const bool has_proof = !proof.token.empty() || !proof.user.empty();
    return auth_revision == (auth.enabled() && has_proof ? auth.revision() : 0);
  }
};

// Returns whether a long-running call may still access `range`. The auth rules may have changed
// since the call started.
kv::StoreRefusal still_permitted(const kv::Auth& auth, const ClientIdentity& identity,
                                 kv::KeyRange range, kv::PermissionKind kind);

// Returns the identity of the server itself, which may do everything.
inline kv::Caller server_caller() {
  kv::Caller caller;
  caller.server = true;
  return caller;
}

struct SignedTokens {
  std::shared_ptr<const JsonWebTokens> keys = {};  // null: tokens are random texts
  std::function<std::int64_t()> date = [] {
    return std::int64_t{0};
  };  // returns the seconds since 1970
};

// Tokens: maps the tokens of clients to users while authentication is enabled.
//
// A token is a random text that a user receives for a password. The login is a command in the log,
// so every member knows the token. A member that restarts applies old logins again. Each token ends
// with the date of its login, so that an expired token does not become valid again.
//
// A token becomes invalid if it is not used for `lifetime`, or if its user is deleted or gets a new
// password. Other changes of users and roles do not affect it, because the permissions of the user
// are checked for each request.
//
// With --auth-token=jwt, tokens are signed instead. A signed token is valid until its expiry time,
// or until users or roles change. Clients then log in again.
class Tokens {
 public:
  Tokens(std::function<Instant()> now, Duration lifetime, SignedTokens signed_tokens = {})
      : now_(std::move(now)),
        lifetime_(lifetime),
        signed_(std::move(signed_tokens)),
        start_date_(signed_.date()) {}

  // Returns the client that `proof` identifies, by its token or by the user name in its
  // certificate. A later call can return another result, because the auth rules may have changed,
  // or the token may have expired.
  [[nodiscard]] ClientIdentity identify(const rpc::Metadata& proof);
  [[nodiscard]] bool enabled() const { return enabled_; }
  // Returns the revision of the auth rules.
  [[nodiscard]] std::int64_t auth_revision() const { return revision_; }
  [[nodiscard]] bool are_signed() const { return signed_.keys != nullptr; }
  // Returns a new token, or nullopt if this member cannot sign tokens. If tokens are not signed,
  // the token begins with `random`. Thread-safe.
  [[nodiscard]] std::optional<std::string> create(const std::string& user, std::int64_t revision,
                                                  const std::string& random) const;
  // Called when this member has applied everything that was committed before a client presented
  // `token`. A client receives a token only after the login was committed. So a token that is still
  // unknown now will never become valid.
  void on_caught_up(const std::string& token);
  // Returns true if on_caught_up() has found that `token` will never become valid. This object
  // remembers only some of these tokens, so it can also return false for such a token.
  [[nodiscard]] bool is_never_valid(const std::string& token);

  // Handles the logins and the changes of users in an applied batch.
  void applied(const kv::AppliedBatch& applied);
  // Called when the store is opened, with the state of authentication and the revision of the auth
  // rules.
  void begin(bool enabled, std::int64_t revision) {
    enabled_ = enabled;
    revision_ = revision;
  }

 private:
  struct Token {
    std::string user;
    Instant last_used;
  };
  [[nodiscard]] Duration age_of_login(std::string_view token) const;
  void forget_old(Instant now);

  const std::function<Instant()> now_;
  const Duration lifetime_;
  const SignedTokens signed_;
  const std::int64_t start_date_;  // in seconds since 1970
  bool enabled_ = false;
  std::int64_t revision_ = 0;
  std::map<std::string, Token, std::less<>> tokens_;
  // Hashes of tokens that will never become valid. The tokens themselves could be long, because
  // clients choose them.
  std::unordered_set<std::size_t> never_valid_;
};

// ---- Passwords
//
// bcrypt is slow on purpose. Requires: these functions are not called on the event loop.

inline constexpr std::size_t kBcryptPasswordBytes = 72;  // bcrypt ignores the rest of a password
inline constexpr unsigned kMinBcryptCost = 4;
inline constexpr unsigned kMaxBcryptCost = 31;

// Returns a hash such as `$2b$10$...`, with a random salt. Requires: `cost` is from
// kMinBcryptCost to kMaxBcryptCost.
std::string hash_password(const std::string& password, unsigned cost);
bool is_password(const std::string& password, const std::string& hash);

}  // namespace quorate::server
