// Measures puts to a key that many clients watch. Each watch has its own stream, and the streams
// are spread over the three members. A new put starts when all watches have received an event, so
// the slowest watch determines the rate.
#pragma once

#include <cstdint>

#include "base/result.h"
#include "lab/bench/bench.h"
#include "lab/bench/figures.h"
#include "lab/bench/fleet/server_cluster.h"
#include "quorate/time.h"

namespace quorate::bench {

struct WatchLoad {
  std::uint32_t watchers = 100;
  std::uint32_t puts_on_their_way = 10;
  Duration length = std::chrono::seconds{3};
};

struct WatchLoadDone {
  std::uint64_t puts = 0;
  std::uint64_t events = 0;  // received events: puts times watches
  double elapsed_us = 0;
  double cpu_us = 0;    // CPU time of the servers since the first put
  Latencies latencies;  // from the start of a put until a watch has received its event
};

// Runs the load. Returns an error if a watch does not receive every event once and in order.
Result<WatchLoadDone> run_watch_load(const Setting& setting, ServerCluster& cluster,
                                     std::size_t leader, const WatchLoad& load);

}  // namespace quorate::bench
