// Adds the calls of clients to the trace of --trace-file.
#pragma once

#include "env/env.h"
#include "server/grpc/router.h"
#include "server/member/member_host.h"

namespace quorate::server {

// Writes a record at the beginning and at the end of each call that is no stream.
void trace_calls(rpc::Router& router, env::Env& env, NodeId self,
                 const MemberHost::TraceWriter& write);

}  // namespace quorate::server
