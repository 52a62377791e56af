// The pages /health, /livez, /readyz and /version, with which load balancers and operators check a
// member.
#pragma once

#include <functional>
#include <string>

#include "server/calls/service_context.h"
#include "server/grpc/router.h"

namespace quorate::server {

// Adds the pages. Requires: `context` outlives the router.
void add_health_pages(rpc::Router& router, ServiceContext& context);
// Passes the JSON text of the page /version to `done`, on any thread.
void describe_versions(ServiceContext& context, std::function<void(std::string json)> done);

}  // namespace quorate::server
