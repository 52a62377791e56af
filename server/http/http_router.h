// HttpRouter: decides whether a request is a gRPC call, a JSON call or a request for a web page.
#pragma once

#include <memory>

#include "server/grpc/router.h"
#include "server/http/exchange.h"
#include "server/http/json_gateway.h"
#include "server/http/server_call.h"

namespace quorate::http {

class HttpRouter {
 public:
  // The kinds of requests that a port serves. `--listen-metrics-urls` opens ports that serve only
  // pages. `--listen-client-http-urls` separates gRPC from JSON and pages (kHttp).
  enum class Serves : std::uint8_t { kEverything, kPages, kGrpc, kHttp };

  HttpRouter(const rpc::Router& router, const Gateway& gateway, const CallContext& call_context,
             Serves serves, bool requires_tls)
      : router_(router),
        gateway_(gateway),
        call_context_(call_context),
        serves_(serves),
        requires_tls_(requires_tls) {}

  // Returns the receiver of a new exchange, or null if the response is already sent.
  std::unique_ptr<Receiver> begin(Exchange& exchange);

 private:
  std::unique_ptr<Receiver> begin_json(Exchange& exchange, std::string_view path);
  std::unique_ptr<Receiver> begin_page(Exchange& exchange, std::string_view path);
  [[nodiscard]] bool permits_host(const Headers& request, std::string_view path) const;
  void answer(Exchange& exchange, const rpc::Page& page, const Headers& more = {});

  const rpc::Router& router_;
  const Gateway& gateway_;
  const CallContext& call_context_;
  const Serves serves_;
  const bool requires_tls_;
};

}  // namespace quorate::http
