// What the client port tells operators about its connections, through metrics and the log.
#pragma once

#include <atomic>
#include <cstddef>
#include <string>

namespace quorate::rpc {

// The port updates these values after each turn. Any thread can read them.
struct PortUsage {
  struct Group {
    void set(std::size_t open_connections, std::size_t used_bytes) {
      connections.store(open_connections, std::memory_order_relaxed);
      memory.store(used_bytes, std::memory_order_relaxed);
    }

    std::atomic<std::size_t> connections{0};
    std::atomic<std::size_t> memory{0};  // bytes of buffers and pending requests
  };

  Group authenticated;
  Group unauthenticated;
  std::atomic<std::size_t> max_connections{0};
};

// A port that has reached its connection limit, and the address with the most connections.
struct FullPort {
  std::size_t limit = 0;
  std::string top_address = {};
  std::size_t top_connections = 0;
};

}  // namespace quorate::rpc
