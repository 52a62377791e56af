// The pages /version and /members of the peer port, with which tools for etcd probe a member.
#pragma once

#include "env/executor.h"
#include "env/stream.h"
#include "server/calls/service_context.h"

namespace quorate::server {

// Returns a layer above `lower` that answers a connection if it begins with an HTTP request for one
// of these pages. It passes all other connections through. To the transport, a request for a page
// is a connection without a handshake, so the transport limits their number and their duration.
// Requires: `loop` and `context` outlive the streams.
env::StreamLayer with_peer_pages(env::StreamLayer lower, env::Executor& loop,
                                 ServiceContext& context);

}  // namespace quorate::server
