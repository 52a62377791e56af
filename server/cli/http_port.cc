#include "server/cli/http_port.h"

#include <utility>
#include <vector>

#include "server/http/server.h"

namespace quorate::server {

namespace {

class HttpPort final : public ClientPort {
 public:
  explicit HttpPort(std::unique_ptr<http::Server> server) : server_(std::move(server)) {}
  void drain(std::function<void()> drained) override { server_->drain(std::move(drained)); }

 private:
  const std::unique_ptr<http::Server> server_;
};

}  // namespace

Result<std::unique_ptr<ClientPort>> open_http_port(env::Env& env, const ServeOptions& options,
                                                   const ServerConfig& config,
                                                   const rpc::Router& router, tls::TlsPort* tls) {
  using Serves = http::HttpRouter::Serves;
  std::vector<http::ListenAddress> listen_addresses;
  const auto add = [&](const std::vector<ListenUrl>& urls, Serves serves) {
    for (const auto& [at, uses_tls, permits_plain_text, is_http_only] : urls) {
      listen_addresses.push_back({at, is_http_only ? Serves::kHttp : serves,
                                  uses_tls ? tls->layer(permits_plain_text) : env::StreamLayer{},
                                  permits_plain_text});
    }
  };
  add(config.listen_clients,
      options.listen_client_http_urls.empty() ? Serves::kEverything : Serves::kGrpc);
  add(config.listen_metrics, Serves::kPages);
  auto started =
      http::start_server(env, http_options_of(options), router, std::move(listen_addresses));
  if (!started) {
    return invalid("--listen-client-urls: " + started.error().message);
  }
  return {std::make_unique<HttpPort>(std::move(started->server))};
}

}  // namespace quorate::server
