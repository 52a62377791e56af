// The OpenSSL library context of all TLS connections. It makes a handshake cheaper (ADR 26).
#pragma once

#include <openssl/types.h>

namespace quorate::tls {

// Returns a context with those algorithms of OpenSSL's default provider that TLS needs. It cannot
// decode private keys, so the caller must read them in OpenSSL's default context. Returns null if
// another provider is active, such as FIPS, and with OpenSSL 3.2 or later. OpenSSL then uses its
// default context.
OSSL_LIB_CTX* library_context();

}  // namespace quorate::tls
