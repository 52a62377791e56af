#include "server/auth/sha256.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include "base/assert.h"

namespace quorate::server {

Result<void> check_hash_functions() {
  for (const char* name : {"SHA-1", "SHA-256"}) {
    EVP_MD* const function = EVP_MD_fetch(nullptr, name, nullptr);
    if (function == nullptr) {
      return invalid(
          fmt::format("OpenSSL does not offer {}; check that openssl.cnf activates the provider "
                      "`default` or `fips`",
                      name));
    }
    EVP_MD_free(function);
  }
  return {};
}

void Sha256::ContextDeleter::operator()(evp_md_ctx_st* context) const { EVP_MD_CTX_free(context); }

Sha256::Sha256() : context_(EVP_MD_CTX_new()) {
  const int done = EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr);
  QUORATE_ASSERT(done == 1, "SHA-256 is not offered by the system's OpenSSL");
}

void Sha256::add(std::string_view bytes) {
  const int done = EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size());
  QUORATE_ASSERT(done == 1);
}

std::string Sha256::finish() {
  std::string digest(kDigestBytes, '\0');
  const int done =
      EVP_DigestFinal_ex(context_.get(), reinterpret_cast<unsigned char*>(digest.data()), nullptr);
  QUORATE_ASSERT(done == 1);
  return digest;
}

}  // namespace quorate::server
