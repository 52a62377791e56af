#include "env/tls/library_context.h"

#include <openssl/core_dispatch.h>
#include <openssl/crypto.h>
#include <openssl/provider.h>

#include <algorithm>
#include <array>
#include <initializer_list>
#include <string_view>
#include <vector>

namespace quorate::tls {
namespace {

constexpr const char* kProviderName = "quorate";

// Returns OpenSSL's default provider if it is the only active one, and null otherwise.
OSSL_PROVIDER* only_provider() {
  static OSSL_PROVIDER* const kProvider = [] {
    std::vector<OSSL_PROVIDER*> active;
    const auto add = [](OSSL_PROVIDER* provider, void* list) {
      static_cast<decltype(active)*>(list)->push_back(provider);
      return 1;
    };
    OSSL_PROVIDER_do_all(nullptr, add, &active);
    const bool is_default =
        active.size() == 1 && std::string_view{OSSL_PROVIDER_get0_name(active[0])} == "default";
    return is_default ? OSSL_PROVIDER_try_load(nullptr, "default", 1) : nullptr;
  }();
  return kProvider;
}

bool contains_any(std::string_view names, std::initializer_list<std::string_view> parts) {
  return std::ranges::any_of(parts, [names](auto part) { return names.find(part) != names.npos; });
}

// Returns whether a decoder reads the public key of a TLS certificate or of its CA.
bool is_decoder_for_tls(const OSSL_ALGORITHM& decoder) {
  return contains_any(decoder.algorithm_names, {"RSA", "DSA", "EC", "ED25519", "ED448"}) &&
         contains_any(decoder.property_definition, {"SubjectPublicKeyInfo"});
}

// Returns whether TLS may need a cipher. The function lists names that occur in no cipher suite.
bool is_cipher_for_tls(const OSSL_ALGORITHM& cipher) {
  return !contains_any(cipher.algorithm_names,
                       {"-192-", "WRAP", "CFB", "OFB", "OCB", "SIV", "XTS", "CTS", "SM4", "DES"});
}

// Copies the algorithms for which `is_kept` returns true. OpenSSL uses the copy until the process
// ends, so it is never deleted.
const std::vector<OSSL_ALGORITHM>* filter(const OSSL_ALGORITHM* all,
                                          bool (*is_kept)(const OSSL_ALGORITHM&)) {
  auto* const kept = new std::vector<OSSL_ALGORITHM>;
  for (; all->algorithm_names != nullptr; ++all) {
    if (is_kept(*all)) {
      kept->push_back(*all);
    }
  }
  kept->emplace_back();  // marks the end
  return kept;
}

// Returns the algorithms of the default provider for one operation, except for the decoders and
// ciphers that TLS does not use.
const OSSL_ALGORITHM* query_operation(void* /*state*/, int operation, int* no_cache) {
  const OSSL_ALGORITHM* all = OSSL_PROVIDER_query_operation(only_provider(), operation, no_cache);
  if (operation == OSSL_OP_DECODER) {
    static const auto* const kDecoders = filter(all, is_decoder_for_tls);
    return kDecoders->data();
  }
  if (operation == OSSL_OP_CIPHER) {
    static const auto* const kCiphers = filter(all, is_cipher_for_tls);
    return kCiphers->data();
  }
  return all;
}

// Tells OpenSSL's TLS code which key exchange groups the default provider has.
int get_capabilities(void* /*state*/, const char* name, OSSL_CALLBACK* report, void* argument) {
  return OSSL_PROVIDER_get_capabilities(only_provider(), name, report, argument);
}

int start_provider(const OSSL_CORE_HANDLE* /*core*/, const OSSL_DISPATCH* /*core_functions*/,
                   const OSSL_DISPATCH** functions, void** state) {
  using Function = void (*)();
  static const std::array<OSSL_DISPATCH, 3> kFunctions{{
      {OSSL_FUNC_PROVIDER_QUERY_OPERATION, reinterpret_cast<Function>(query_operation)},
      {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, reinterpret_cast<Function>(get_capabilities)},
      {},
  }};
  *functions = kFunctions.data();
  // The algorithms belong to the default provider, so they need its state.
  *state = OSSL_PROVIDER_get0_provider_ctx(only_provider());
  return 1;
}

}  // namespace

OSSL_LIB_CTX* library_context() {
  static OSSL_LIB_CTX* const kContext = []() -> OSSL_LIB_CTX* {
    const bool caches_decoders = OPENSSL_version_major() > 3 || OPENSSL_version_minor() >= 2;
    if (caches_decoders || only_provider() == nullptr) {
      return nullptr;
    }
    OSSL_LIB_CTX* const context = OSSL_LIB_CTX_new();
    const bool is_ready = context != nullptr &&
                          OSSL_PROVIDER_add_builtin(context, kProviderName, start_provider) == 1 &&
                          OSSL_PROVIDER_load(context, kProviderName) != nullptr;
    return is_ready ? context : nullptr;
  }();
  return kContext;
}

}  // namespace quorate::tls
