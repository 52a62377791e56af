// The memory that an unauthenticated client can make a port spend on a TLS handshake.
#pragma once

#include <algorithm>
#include <cstddef>

namespace quorate::env {

// The limit for the certificates that a client sends. Three with RSA keys of 4,096 bits have 5 KB.
inline constexpr std::size_t kMaxClientChainBytes = std::size_t{16} << 10U;

// OpenSSL needs up to 22 times the size of a certificate or a list of names to parse it.
inline constexpr std::size_t kParsingGrowth = 24;

// Returns an upper bound for the memory of an unfinished handshake.
[[nodiscard]] constexpr std::size_t handshake_memory(std::size_t received_bytes) {
  constexpr std::size_t kBuffers = std::size_t{56} << 10U;
  return kBuffers + kParsingGrowth * std::min(received_bytes, 2 * kMaxClientChainBytes);
}

// Returns the extra memory of an established connection. OpenSSL keeps the lists of the ClientHello
// until the connection is closed, and a client can pad them.
[[nodiscard]] constexpr std::size_t kept_handshake_memory(std::size_t hello_bytes) {
  constexpr std::size_t kOrdinaryHello = 2048;  // includes a post-quantum key share
  return kParsingGrowth * (hello_bytes - std::min(hello_bytes, kOrdinaryHello));
}

}  // namespace quorate::env
