// The OpenSSL library context of all TLS connections. It makes a handshake cheaper (ADR 26).
#pragma once

#include <openssl/types.h>

namespace quorate::tls {

// Returns a context with only the algorithms that TLS needs. It cannot decode private keys, so the
// caller must load them in OpenSSL's default context. Returns null (the default context) if OpenSSL
// has version 3.2 or later, or if another provider, such as FIPS, is active.
OSSL_LIB_CTX* library_context();

}  // namespace quorate::tls
