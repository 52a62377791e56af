#include "server/auth/credentials.h"

#include <crypt.h>
#include <fmt/format.h>
#include <openssl/crypto.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "base/text.h"
#include "server/api/client_errors.h"

namespace quorate::server {
namespace {

constexpr std::size_t kMaxNeverValid = 4096;

// Converts a password into a text that crypt() accepts. bcrypt uses only the first 72 bytes, and
// crypt() refuses texts of several hundred bytes. crypt() also stops at the first NUL, so the bytes
// 0 and 1 are each replaced by two other bytes.
std::string encode_for_crypt(const std::string& password) {
  std::string text;
  for (std::size_t i = 0; i < password.size() && text.size() < kBcryptPasswordBytes; ++i) {
    switch (password[i]) {
      case '\0':
        text += "\x01\x01";
        break;
      case '\x01':
        text += "\x01\x02";
        break;
      default:
        text += password[i];
    }
  }
  text.resize(std::min(text.size(), kBcryptPasswordBytes));
  return text;
}

}  // namespace

kv::StoreRefusal still_permitted(const kv::Auth& auth, const ClientIdentity& identity,
                                 kv::KeyRange range, kv::PermissionKind kind) {
  kv::Caller caller = identity.caller();
  if (caller.auth_revision > 0) {
    caller.auth_revision = auth.revision();
  }
  return auth.check_access(caller, range, kind);
}

ClientIdentity Tokens::identify(const rpc::Metadata& proof) {
  if (!enabled_ || (proof.token.empty() && proof.user.empty())) {
    return {{}, {}, 0, proof};
  }
  if (proof.token.empty()) {
    return {{}, proof.user, revision_, proof};
  }
  if (signed_.keys) {
    const std::int64_t date = signed_.date();
    if (const auto user = signed_.keys->user_of(proof.token, date, revision_)) {
      return {{}, *user, revision_, proof};
    }
    const bool is_old = signed_.keys->user_of(proof.token, date).has_value();
    return {
        is_old ? status_of(kv::StoreRefusal::kAuthOldRevision) : status_of(fault::kInvalidToken),
        {},
        0,
        proof};
  }
  const Instant now = now_();
  const auto at = tokens_.find(proof.token);
  if (at == tokens_.end() || at->second.last_used + lifetime_ < now) {
    return {status_of(fault::kInvalidToken), {}, 0, proof};
  }
  at->second.last_used = now;
  return {{}, at->second.user, revision_, proof};
}

std::optional<std::string> Tokens::create(const std::string& user, std::int64_t revision,
                                          const std::string& random) const {
  return signed_.keys ? signed_.keys->create(user, revision, signed_.date())
                      : std::optional{fmt::format("{}.{}", random, signed_.date())};
}

void Tokens::on_caught_up(const std::string& token) {
  if (!identify({.token = token}).user.empty()) {
    return;
  }
  if (never_valid_.size() >= kMaxNeverValid) {
    never_valid_.clear();
  }
  never_valid_.insert(std::hash<std::string>{}(token));
}

bool Tokens::is_never_valid(const std::string& token) {
  return never_valid_.contains(std::hash<std::string>{}(token));
}

void Tokens::applied(const kv::AppliedBatch& applied) {
  revision_ = applied.auth_revision;
  const bool was_enabled = std::exchange(enabled_, applied.auth_enabled);
  const bool ended = was_enabled && !applied.auth_enabled;
  if (applied.tokens.empty() && !ended && !applied.replaced) {
    return;
  }
  const Instant now = now_();
  if (ended || applied.replaced) {  // tokens may have become invalid without a notification
    tokens_.clear();
  }
  for (const kv::TokenNotice& notice : applied.tokens) {
    if (notice.token.empty()) {
      std::erase_if(tokens_, [&](const auto& each) { return each.second.user == notice.user; });
    } else {
      tokens_[notice.token] = {notice.user, now - age_of_login(notice.token)};
    }
  }
  forget_old(now);
}

// Returns the age of a login from before the start of this member. Later logins count as new, so
// that they do not depend on the clocks of other members.
Duration Tokens::age_of_login(std::string_view token) const {
  const auto date = parse_integer<std::int64_t>(token.substr(token.rfind('.') + 1));
  if (!date || *date > start_date_) {
    return Duration{0};
  }
  return std::chrono::seconds{std::max<std::int64_t>(signed_.date() - *date, 0)};
}

void Tokens::forget_old(Instant now) {
  std::erase_if(tokens_, [&](const auto& each) { return each.second.last_used + lifetime_ < now; });
}

std::string hash_password(const std::string& password, unsigned cost) {
  QUORATE_ASSERT(cost >= kMinBcryptCost);
  QUORATE_ASSERT(cost <= kMaxBcryptCost);
  std::array<char, CRYPT_GENSALT_OUTPUT_SIZE> setting{};
  const char* made = ::crypt_gensalt_rn("$2b$", cost, nullptr, 0, setting.data(), setting.size());
  QUORATE_ASSERT(made != nullptr, "the system's libcrypt does not offer bcrypt");
  const auto scratch = std::make_unique<crypt_data>();
  const char* hash = ::crypt_rn(encode_for_crypt(password).c_str(), setting.data(), scratch.get(),
                                static_cast<int>(sizeof(crypt_data)));
  QUORATE_ASSERT(hash != nullptr);
  return hash;
}

bool is_password(const std::string& password, const std::string& hash) {
  const auto scratch = std::make_unique<crypt_data>();
  const char* again = ::crypt_rn(encode_for_crypt(password).c_str(), hash.c_str(), scratch.get(),
                                 static_cast<int>(sizeof(crypt_data)));
  if (again == nullptr) {
    return false;
  }
  // This comparison takes equally long for all hashes, so that its duration reveals nothing.
  const std::string_view made{again};
  return made.size() == hash.size() && CRYPTO_memcmp(again, hash.data(), hash.size()) == 0;
}

}  // namespace quorate::server
