// JsonWebTokens: tokens that contain the name of their user and a signature (RFC 7519). Every
// member can check them without the log, because all members have the same key.
#pragma once

#include <openssl/evp.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::server {

struct JwtOptions {
  std::string method = {};       // such as `RS256`
  std::string public_key = {};   // a PEM file; not needed for HS256, HS384 and HS512
  std::string private_key = {};  // a PEM file, or any file for HS256, HS384 and HS512
  std::int64_t lifetime = 300;   // in seconds
};

class JsonWebTokens {
 public:
  // Reads the keys. Without a private key, tokens can only be checked. The error names the option
  // or the file, and suggests a correction.
  static Result<std::shared_ptr<const JsonWebTokens>> load(const JwtOptions& options);

  // Returns a token, or nullopt if there is no private key. `now` is in seconds since 1970.
  [[nodiscard]] std::optional<std::string> create(const std::string& user, std::int64_t revision,
                                                  std::int64_t now) const;
  // Returns the user of the token, or nullopt if the token is invalid, is not valid at `now`, or is
  // from an older revision of the auth rules than `revision`. Requires: only one thread at a time
  // calls this function, because it remembers the tokens that it has verified.
  [[nodiscard]] std::optional<std::string> user_of(std::string_view token, std::int64_t now,
                                                   std::int64_t revision = 0) const;

 private:
  struct Deleter {
    void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  };
  using Key = std::unique_ptr<EVP_PKEY, Deleter>;
  enum class Family : std::uint8_t { kHmac, kRsa, kRsaPss, kEcdsa, kEdDsa };

  struct Verified {
    std::string user;
    double not_before = 0;  // in seconds since 1970
    double expires = 0;     // in seconds since 1970
    double revision = 0;    // of the auth rules
  };

  JsonWebTokens() = default;
  // Returns the claims of the token, or nullopt if its signature or its content is invalid.
  [[nodiscard]] std::optional<Verified> verify(std::string_view token) const;
  [[nodiscard]] std::string sign(std::string_view text) const;
  [[nodiscard]] bool verifies(std::string_view text, const std::string& signature) const;
  [[nodiscard]] bool set_padding(EVP_PKEY_CTX* context) const;

  JwtOptions options_;
  Family family_ = Family::kHmac;
  const EVP_MD* digest_ = nullptr;  // null for EdDSA
  std::string secret_;              // for HMAC
  Key public_key_;
  Key private_key_;
  // The server checks a token several times for each request, and a signature costs more than a
  // put. An invalid token has no claims here.
  mutable std::map<std::string, Verified, std::less<>> verified_;
};

}  // namespace quorate::server
