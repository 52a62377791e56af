#include "env/tls/known_chains.h"

#include <openssl/sha.h>
#include <openssl/ssl.h>

#include <array>
#include <mutex>
#include <set>
#include <vector>

namespace quorate::tls {
namespace {

constexpr std::size_t kMaxChains = 1000;

// The SHA-256 hashes of all certificates in a chain.
using ChainId = std::vector<std::array<unsigned char, SHA256_DIGEST_LENGTH>>;

// Returns the id of a chain, or an empty id if one of its certificates is not valid now. An empty
// id is never stored, so OpenSSL checks such a chain and reports the error.
ChainId id_if_current(const STACK_OF(X509) * chain) {
  ChainId id;
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    const X509* const certificate = sk_X509_value(chain, i);
    if (X509_cmp_current_time(X509_get0_notBefore(certificate)) >= 0 ||
        X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0 ||
        X509_digest(certificate, EVP_sha256(), id.emplace_back().data(), nullptr) != 1) {
      return {};
    }
  }
  return id;
}

class KnownChains {
 public:
  // OpenSSL does not export its default verify function, but a new X509_STORE_CTX contains it.
  KnownChains() {
    X509_STORE_CTX* const defaults = X509_STORE_CTX_new();
    X509_STORE_CTX_init(defaults, nullptr, nullptr, nullptr);
    check_with_openssl_ = X509_STORE_CTX_get_verify(defaults);
    X509_STORE_CTX_free(defaults);
  }

  // Replaces the step of OpenSSL that checks the signatures and dates of a complete chain.
  int check(X509_STORE_CTX* search) {
    ChainId id = id_if_current(X509_STORE_CTX_get0_chain(search));
    std::unique_lock lock{mutex_};
    const bool is_known = chains_.contains(id);
    lock.unlock();
    if (is_known) {
      // Calls the verify callback for the leaf certificate, as OpenSSL does. The callback checks
      // the revocation list and the allowed names.
      X509_STORE_CTX_set_error_depth(search, 0);
      X509_STORE_CTX_set_current_cert(search, X509_STORE_CTX_get0_cert(search));
      return X509_STORE_CTX_get_verify_cb(search)(1, search);
    }
    const int result = check_with_openssl_(search);
    if (result == 1 && X509_STORE_CTX_get_error(search) == X509_V_OK && !id.empty()) {
      lock.lock();
      if (chains_.size() == kMaxChains) {
        chains_.clear();
      }
      chains_.insert(std::move(id));
    }
    return result;
  }

 private:
  X509_STORE_CTX_verify_fn check_with_openssl_;
  std::mutex mutex_;
  std::set<ChainId> chains_;
};

}  // namespace

void skip_known_signatures(SSL_CTX* context) {
  X509_STORE_set_verify(SSL_CTX_get_cert_store(context), [](X509_STORE_CTX* search) {
    // All contexts share this object, so they must use the same verification flags.
    static auto* const kKnown = new KnownChains;  // threads may use it until the process ends
    return kKnown->check(search);
  });
}

}  // namespace quorate::tls
