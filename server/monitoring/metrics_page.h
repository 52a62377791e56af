// The page /metrics: this member's statistics in Prometheus' text format. Metrics with the same
// meaning have the same names as in etcd.
#pragma once

#include "env/worker.h"
#include "server/calls/call_checks.h"
#include "server/calls/service_context.h"
#include "server/grpc/router.h"
#include "server/maintenance/compaction.h"
#include "server/stats/server_stats.h"
#include "server/watch/watch_hub.h"

namespace quorate::server {

// Adds the page. Requires: all arguments outlive the router.
void add_metrics_page(rpc::Router& router, ServiceContext& context, const WatchHub& watches,
                      const CallChecks& calls, const CallTimes& times,
                      const Defragmenter& defragmenter, env::Worker& worker);

// Returns the resident memory of this process in bytes. May block, because it reads files in /proc.
double resident_bytes();

}  // namespace quorate::server
