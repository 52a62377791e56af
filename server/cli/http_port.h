// The client port of `quorate serve`: gRPC, JSON and the pages over HTTP.
#pragma once

#include <memory>

#include "server/member/member_host.h"

namespace quorate::server {

// Implements MemberHost::open_port(). Blocks until the port listens.
Result<std::unique_ptr<ClientPort>> open_http_port(env::Env& env, const ServeOptions& options,
                                                   const ServerConfig& config,
                                                   const rpc::Router& router, tls::TlsPort* tls);

}  // namespace quorate::server
