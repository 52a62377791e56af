// Checks JSON Web Tokens (server/auth/json_web_tokens.h). The input is used as a forged token, and
// as the header and the claims of a token with a correct signature.
#include <absl/strings/escaping.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>

#include <array>
#include <cstdio>
#include <memory>
#include <string>

#include "harness.h"
#include "server/auth/json_web_tokens.h"

using namespace quorate;

namespace {

constexpr std::string_view kSecret = "the secret of the fuzzer";
constexpr std::int64_t kNow = 1'700'000'000;

// Returns tokens that are signed with `key`, or with kSecret if it is null.
std::shared_ptr<const server::JsonWebTokens> tokens_with(const std::string& method, EVP_PKEY* key) {
  std::FILE* const file = std::tmpfile();
  if (key != nullptr) {
    PEM_write_PrivateKey(file, key, nullptr, nullptr, 0, nullptr, nullptr);
  } else {
    std::fwrite(kSecret.data(), 1, kSecret.size(), file);
  }
  std::fflush(file);
  const auto tokens =
      server::JsonWebTokens::load({method, "", "/proc/self/fd/" + std::to_string(fileno(file))});
  std::fclose(file);
  EVP_PKEY_free(key);
  return tokens.value();
}

std::string signed_token(const std::string& header, const std::string& claims) {
  const std::string text =
      absl::WebSafeBase64Escape(header) + "." + absl::WebSafeBase64Escape(claims);
  std::string signature(SHA256_DIGEST_LENGTH, '\0');
  HMAC(EVP_sha256(), kSecret.data(), kSecret.size(),
       reinterpret_cast<const unsigned char*>(text.data()), text.size(),
       reinterpret_cast<unsigned char*>(signature.data()), nullptr);
  return text + "." + absl::WebSafeBase64Escape(signature);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const auto kHmac = tokens_with("HS256", nullptr);
  static const std::array kWithKeys{
      tokens_with("RS256", EVP_RSA_gen(1024)), tokens_with("PS256", EVP_RSA_gen(1024)),
      tokens_with("ES256", EVP_EC_gen("P-256")),
      tokens_with("EdDSA", EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"))};
  const std::string input{fuzz::text_of(data, size)};
  for (const auto& tokens : kWithKeys) {
    fuzz::expect(!tokens->user_of(input, kNow), "a forged token names no user");
  }

  const std::size_t line_end = input.find('\n');
  const std::string token = signed_token(input.substr(0, line_end), input.substr(line_end + 1));
  if (const auto user = kHmac->user_of(token, kNow)) {
    fuzz::expect(!kHmac->user_of(token + input, kNow), "a changed token names no user");
    fuzz::expect(kHmac->user_of(kHmac->create(*user, 1, kNow).value(), kNow) == user,
                 "a new token names the same user");
  }
  return 0;
}
