// Remembers the certificate chains whose signatures are correct. Clients and members connect again
// and again with the same certificate, and checking a signature is expensive (ADR 26).
#pragma once

#include <openssl/types.h>

namespace quorate::tls {

// Makes the connections of `context` check the signatures of each chain only once. OpenSSL still
// builds the chain from the trusted CAs in each handshake, and checks everything else.
void skip_known_signatures(SSL_CTX* context);

}  // namespace quorate::tls
