// The reasons for which the port closes a connection, or ends a call of a client that is too slow.
// docs/server/limits.md explains them to operators.
#pragma once

#include <array>
#include <cstdint>

namespace quorate::rpc {

enum class CutOff : std::uint8_t {
  kIdle,
  kTimeout,
  kSlowCall,
  kProtocol,
  kUnauthenticatedMemory,
  kConnections,
  kMemory,
};

struct CutOffText {
  const char* name;  // the label of the metric
  const char* explanation;
};
// In the order of CutOff.
inline constexpr std::array kCutOffs{
    CutOffText{"idle", "it has sent no further request"},
    CutOffText{"timeout", "it has not completed a handshake, a request or a ping in time"},
    CutOffText{"slow_call", "one of its calls has kept memory in use without enough progress"},
    CutOffText{"protocol", "it has sent invalid data, or too many pings or cancellations"},
    CutOffText{"unauthenticated_memory", "unauthenticated connections use too much memory"},
    CutOffText{"connections", "the port is full; raise --max-connections or --memory-budget"},
    CutOffText{"memory", "it uses most of the memory for connections; raise --memory-budget"},
};

}  // namespace quorate::rpc
