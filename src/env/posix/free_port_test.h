// For tests: finds free ports.
#pragma once

#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>

namespace quorate::testing {

// Returns a free port outside of the range from which the system assigns ports. Each process has
// its own 64 ports, so that no parallel test takes the port of a node that restarts. The ports
// below 20,000 belong to scripts/lib/ports.py.
inline std::uint16_t free_port() {
  static std::atomic<std::uint32_t> next{static_cast<std::uint32_t>(::getpid()) * 64};
  for (;;) {
    const auto port = static_cast<std::uint16_t>(20'000 + next++ % 12'000);
    const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_port = htons(port);
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const bool free = ::bind(socket, reinterpret_cast<sockaddr*>(&at), sizeof at) == 0;
    ::close(socket);
    if (free) {
      return port;
    }
  }
}

}  // namespace quorate::testing
