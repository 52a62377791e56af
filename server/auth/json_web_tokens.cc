#include "server/auth/json_web_tokens.h"

#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <system_error>
#include <utility>

#include "base/text.h"

namespace quorate::server {
namespace {

struct Deleter {
  void operator()(std::FILE* file) const { std::fclose(file); }
  void operator()(X509* certificate) const { X509_free(certificate); }
  void operator()(EVP_MD_CTX* context) const { EVP_MD_CTX_free(context); }
  void operator()(ECDSA_SIG* signature) const { ECDSA_SIG_free(signature); }
};
using File = std::unique_ptr<std::FILE, Deleter>;
using DigestContext = std::unique_ptr<EVP_MD_CTX, Deleter>;
using EcdsaSignature = std::unique_ptr<ECDSA_SIG, Deleter>;

const unsigned char* bytes_of(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* bytes_of(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

// Encodes a text as base64 with the alphabet for URLs, without padding.
std::string encode_base64(std::string_view text) {
  return absl::WebSafeBase64Escape({text.data(), text.size()});
}

std::optional<std::string> decode_base64(std::string_view text) {
  std::string out;
  // Abseil also accepts padding and spaces, so the text is encoded again and compared.
  const bool is_valid =
      absl::WebSafeBase64Unescape({text.data(), text.size()}, &out) && encode_base64(out) == text;
  return is_valid ? std::optional{out} : std::nullopt;
}

// Returns the header or the claims of a token, or an empty object if they are malformed.
nlohmann::json decode_json(std::string_view text) {
  auto json =
      nlohmann::json::parse(decode_base64(text).value_or(""), nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) {
    return nlohmann::json::object();
  }
  return json;
}

Result<File> open(const std::string& path) {
  File file{std::fopen(path.c_str(), "re")};
  if (!file) {
    return invalid(fmt::format("cannot read {}: {}", path, std::generic_category().message(errno)));
  }
  return file;
}

Result<std::string> read_secret(const std::string& path) {
  auto file = open(path);  // NOLINT(clang-analyzer-unix.Stream): the destructor of File closes it
  QUORATE_RETURN_IF_ERROR(file);
  std::string secret(std::size_t{64} << 10U, '\0');
  secret.resize(std::fread(secret.data(), 1, secret.size(), file->get()));
  if (secret.empty()) {
    return invalid(fmt::format("{} is empty", path));
  }
  return secret;
}

// Returns the public key in a PEM file, or null. As in etcd, the file may contain a certificate.
EVP_PKEY* read_public_key(std::FILE* file) {
  if (EVP_PKEY* const key = PEM_read_PUBKEY(file, nullptr, nullptr, nullptr)) {
    return key;
  }
  if (std::fseek(file, 0, SEEK_SET) != 0) {
    return nullptr;
  }
  const std::unique_ptr<X509, Deleter> certificate{PEM_read_X509(file, nullptr, nullptr, nullptr)};
  return certificate ? X509_get_pubkey(certificate.get()) : nullptr;
}

// Returns the size in bytes of each of the two numbers in an ECDSA signature.
std::size_t number_size(const EVP_PKEY* key) {
  return (static_cast<std::size_t>(EVP_PKEY_get_bits(key)) + 7) / 8;
}

// Converts an ECDSA signature from the DER format of OpenSSL to the format of JWT: the two numbers
// of the signature, one after the other.
std::string from_der(const std::string& der, std::size_t size) {
  const unsigned char* at = bytes_of(der);
  const EcdsaSignature signature{d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size()))};
  std::string out(2 * size, '\0');
  BN_bn2binpad(ECDSA_SIG_get0_r(signature.get()), bytes_of(out), static_cast<int>(size));
  BN_bn2binpad(ECDSA_SIG_get0_s(signature.get()), bytes_of(out) + size, static_cast<int>(size));
  return out;
}

std::string to_der(const std::string& numbers) {
  const auto size = static_cast<int>(numbers.size() / 2);
  const EcdsaSignature signature{ECDSA_SIG_new()};
  ECDSA_SIG_set0(signature.get(), BN_bin2bn(bytes_of(numbers), size, nullptr),
                 BN_bin2bn(bytes_of(numbers) + size, size, nullptr));
  std::string der(static_cast<std::size_t>(i2d_ECDSA_SIG(signature.get(), nullptr)), '\0');
  unsigned char* at = bytes_of(der);
  i2d_ECDSA_SIG(signature.get(), &at);
  return der;
}

}  // namespace

Result<std::shared_ptr<const JsonWebTokens>> JsonWebTokens::load(const JwtOptions& options) {
  const std::shared_ptr<JsonWebTokens> made{new JsonWebTokens};
  made->options_ = options;
  const std::string& method = options.method;
  const std::string family = method.substr(0, 2);
  constexpr std::array<std::string_view, 5> kFamilies{"HS", "RS", "PS", "ES", "Ed"};
  const auto found = std::ranges::find(kFamilies, family);
  const std::string size = method.size() == 5 ? method.substr(2) : "";
  const bool has_size = size == "256" || size == "384" || size == "512";
  if (found == kFamilies.end() || (method != "EdDSA" && !has_size)) {
    return invalid(fmt::format(
        "sign-method: '{}' is unknown; use EdDSA, or HS, RS, PS or ES, followed by 256, 384 or 512",
        method));
  }
  made->family_ = static_cast<Family>(found - kFamilies.begin());
  made->digest_ = has_size ? EVP_get_digestbyname(("SHA" + size).c_str()) : nullptr;
  if (made->family_ == Family::kHmac) {
    auto secret = read_secret(options.private_key);
    if (!secret) {
      return invalid(fmt::format("priv-key: {}", secret.error().message));
    }
    made->secret_ = std::move(*secret);
    return std::shared_ptr<const JsonWebTokens>{made};
  }
  if (options.public_key.empty() && options.private_key.empty()) {
    return invalid("pub-key and priv-key are missing; name at least one of them");
  }
  for (const bool is_private : {true, false}) {
    const std::string& path = is_private ? options.private_key : options.public_key;
    if (path.empty()) {
      continue;
    }
    const auto file = open(path);
    QUORATE_RETURN_IF_ERROR(file);
    std::FILE* const from = file->get();
    std::string no_password;  // without it, OpenSSL would ask for one at the terminal
    Key key{is_private ? PEM_read_PrivateKey(from, nullptr, nullptr, no_password.data())
                       : read_public_key(from)};
    ERR_clear_error();
    if (!key) {
      return invalid(fmt::format("{} contains no {} key in PEM format", path,
                                 is_private ? "private" : "public"));
    }
    constexpr std::array<const char*, 5> kKeyTypes{"", "RSA", "RSA", "EC", "ED25519"};
    const char* const type = kKeyTypes.at(static_cast<std::size_t>(made->family_));
    if (EVP_PKEY_is_a(key.get(), type) != 1) {
      return invalid(fmt::format("{} contains no {} key, which {} needs", path, type, method));
    }
    (is_private ? made->private_key_ : made->public_key_) = std::move(key);
  }
  if (made->private_key_ && made->public_key_ &&
      EVP_PKEY_eq(made->private_key_.get(), made->public_key_.get()) != 1) {
    return invalid(
        fmt::format("{} is not the public key of {}; use two keys that were created together",
                    options.public_key, options.private_key));
  }
  return std::shared_ptr<const JsonWebTokens>{made};
}

std::optional<std::string> JsonWebTokens::create(const std::string& user, std::int64_t revision,
                                                 std::int64_t now) const {
  if (family_ != Family::kHmac && !private_key_) {
    return std::nullopt;
  }
  const std::string json = fmt::format(R"({{"username":{},"revision":{},"exp":{}}})",
                                       json_quoted(user), revision, now + options_.lifetime);
  const std::string header = fmt::format(R"({{"alg":"{}","typ":"JWT"}})", options_.method);
  const std::string text = fmt::format("{}.{}", encode_base64(header), encode_base64(json));
  return fmt::format("{}.{}", text, encode_base64(sign(text)));
}

std::optional<std::string> JsonWebTokens::user_of(std::string_view token, std::int64_t now,
                                                  std::int64_t revision) const {
  constexpr std::size_t kMaxVerified = 4096;
  auto known = verified_.find(token);
  if (known == verified_.end()) {
    const std::optional<Verified> verified = verify(token);
    if (!verified) {
      return std::nullopt;  // not cached, because anybody can send such tokens
    }
    if (verified_.size() == kMaxVerified) {
      verified_.clear();
    }
    known = verified_.emplace(token, *verified).first;
  }
  const Verified& claims = known->second;
  const bool is_current =
      claims.not_before <= static_cast<double>(now) && static_cast<double>(now) < claims.expires;
  const bool knows_rules = claims.revision >= static_cast<double>(revision);
  return is_current && knows_rules ? std::optional{claims.user} : std::nullopt;
}

std::optional<JsonWebTokens::Verified> JsonWebTokens::verify(std::string_view token) const {
  const std::size_t first = token.find('.');
  const std::size_t second = token.rfind('.');
  if (first == std::string_view::npos || first == second) {
    return std::nullopt;
  }
  // Checks the signature first, so that the parser sees only texts of a trusted issuer.
  const auto signature = decode_base64(token.substr(second + 1));
  if (!signature || !verifies(token.substr(0, second), *signature)) {
    return std::nullopt;
  }
  nlohmann::json header = decode_json(token.substr(0, first));
  nlohmann::json claims = decode_json(token.substr(first + 1, second - first - 1));
  // Accepts only the configured signing method, whichever method the token names.
  if (header["alg"] != options_.method) {
    return std::nullopt;
  }
  claims.emplace("nbf", 0);  // this claim is optional
  if (!claims["username"].is_string() || !claims["nbf"].is_number() || !claims["exp"].is_number() ||
      !claims["revision"].is_number()) {
    return std::nullopt;
  }
  return Verified{claims["username"].get<std::string>(), claims["nbf"].get<double>(),
                  claims["exp"].get<double>(), claims["revision"].get<double>()};
}

bool JsonWebTokens::set_padding(EVP_PKEY_CTX* context) const {
  return family_ != Family::kRsaPss ||
         (EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) == 1 &&
          EVP_PKEY_CTX_set_rsa_pss_saltlen(context, RSA_PSS_SALTLEN_DIGEST) == 1);
}

std::string JsonWebTokens::sign(std::string_view text) const {
  std::string signature(EVP_MAX_MD_SIZE, '\0');
  if (family_ == Family::kHmac) {
    unsigned size = 0;
    HMAC(digest_, secret_.data(), static_cast<int>(secret_.size()), bytes_of(text), text.size(),
         bytes_of(signature), &size);
    signature.resize(size);
    return signature;
  }
  const DigestContext context{EVP_MD_CTX_new()};
  EVP_PKEY_CTX* key_context = nullptr;  // belongs to `context`
  auto size = static_cast<std::size_t>(EVP_PKEY_get_size(private_key_.get()));
  signature.resize(size);
  const bool done =
      EVP_DigestSignInit(context.get(), &key_context, digest_, nullptr, private_key_.get()) == 1 &&
      set_padding(key_context) &&
      EVP_DigestSign(context.get(), bytes_of(signature), &size, bytes_of(text), text.size()) == 1;
  ERR_clear_error();
  if (!done) {
    return {};  // the key does not fit the method, so the token has no valid signature
  }
  signature.resize(size);
  return family_ == Family::kEcdsa ? from_der(signature, number_size(private_key_.get()))
                                   : signature;
}

bool JsonWebTokens::verifies(std::string_view text, const std::string& signature) const {
  if (family_ == Family::kHmac) {
    const std::string expected = sign(text);
    return expected.size() == signature.size() &&
           CRYPTO_memcmp(expected.data(), signature.data(), expected.size()) == 0;
  }
  EVP_PKEY* const key = public_key_ ? public_key_.get() : private_key_.get();
  if (family_ == Family::kEcdsa && signature.size() != 2 * number_size(key)) {
    return false;
  }
  const std::string given = family_ == Family::kEcdsa ? to_der(signature) : signature;
  const DigestContext context{EVP_MD_CTX_new()};
  EVP_PKEY_CTX* key_context = nullptr;  // belongs to `context`
  const bool is_valid =
      EVP_DigestVerifyInit(context.get(), &key_context, digest_, nullptr, key) == 1 &&
      set_padding(key_context) &&
      EVP_DigestVerify(context.get(), bytes_of(given), given.size(), bytes_of(text), text.size()) ==
          1;
  ERR_clear_error();
  return is_valid;
}

}  // namespace quorate::server
