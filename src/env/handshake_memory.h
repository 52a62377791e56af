// The memory that a stranger can make a port spend on a TLS handshake.
#pragma once

#include <algorithm>
#include <cstddef>

namespace quorate::env {

// The limit for the certificates that a client sends. Three with RSA keys of 4,096 bits have 5 KB.
inline constexpr std::size_t kMaxClientChainBytes = std::size_t{16} << 10U;

// Returns an upper bound for the memory of an unfinished handshake. OpenSSL needs up to 22 times
// the size of a certificate to parse it.
[[nodiscard]] constexpr std::size_t handshake_memory(std::size_t received_bytes) {
  constexpr std::size_t kBuffers = std::size_t{56} << 10U;
  constexpr std::size_t kGrowth = 24;
  return kBuffers + kGrowth * std::min(received_bytes, 2 * kMaxClientChainBytes);
}

}  // namespace quorate::env
