// Monitor measures the memory and disk space of the members. Once a second, it also requests
// /health from one of them, and renews a lease there. It is a client of its own, with its own
// threads.
#pragma once

#include <atomic>
#include <thread>
#include <vector>

#include "lab/bench/fleet/recorder.h"
#include "lab/bench/fleet/server_cluster.h"

namespace quorate::bench {

class Monitor {
 public:
  // Creates the lease that a Monitor renews.
  static Result<void> grant_lease(const ServerCluster& cluster);

  Monitor(const ServerCluster& cluster, Recorder& recorder);
  Monitor(const Monitor&) = delete;
  Monitor& operator=(const Monitor&) = delete;
  ~Monitor();

 private:
  void measure_usage();
  void probe_members();

  const ServerCluster& cluster_;
  Recorder& recorder_;
  std::atomic<bool> stops_ = false;
  const Setting until_stopped_{.directory = {}, .interrupted = &stops_, .progress = {}};
  std::thread usage_thread_;
  std::thread probe_thread_;
};

}  // namespace quorate::bench
