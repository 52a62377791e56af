#include "server/member/member_tls.h"

#include <functional>
#include <utility>
#include <vector>

namespace quorate::server {

namespace {

using LoadedCredentials = Result<std::shared_ptr<const tls::Credentials>>;

LoadedCredentials reload_peer_port(ServeOptions options, ServerConfig config,
                                   const tls::Credentials* previous) {
  options.peer_tls.keeps_certificates_of = previous;
  QUORATE_RETURN_IF_ERROR(load_peer_certificates(options, config));
  return config.peer_tls;
}

LoadedCredentials reload_client_port(ServeOptions options, ServerConfig config,
                                     const tls::Credentials* previous) {
  options.client_tls.keeps_certificates_of = previous;
  QUORATE_RETURN_IF_ERROR(load_client_certificates(options, config));
  return config.client_tls;
}

}  // namespace

MemberTls::MemberTls(env::Env& env, env::Executor& loop, EventLog& events,
                     const ServeOptions& options, const ServerConfig& config)
    : client_handshakes_(env, "client-tls"), peer_handshakes_(env, "peer-tls") {
  const auto make_port = [&](const auto& credentials, env::Worker& handshakes) {
    tls::TlsPortOptions port;
    port.on_rejection = std::bind_front(&EventLog::rejected_connection, &events);
    port.on_plain_text = std::bind_front(&EventLog::plain_text_connection, &events);
    port.offload = tls::offload_to(handshakes, loop);
    return std::make_shared<tls::TlsPort>(credentials, std::move(port));
  };
  std::vector<tls::Reloader::Port> ports;
  if (config.peer_tls) {
    peer_port_ = make_port(config.peer_tls, peer_handshakes_);
    peer_layer_ = peer_port_->layer(config.peers_permit_plain_text);
    ports.push_back(
        {"peer", peer_port_, config.peer_tls, std::bind_front(reload_peer_port, options, config)});
  }
  if (config.client_tls) {
    client_port_ = make_port(config.client_tls, client_handshakes_);
    ports.push_back({"client", client_port_, config.client_tls,
                     std::bind_front(reload_client_port, options, config)});
  }
  if (!ports.empty()) {
    reloader_ =
        std::make_unique<tls::Reloader>(env, std::move(ports), std::chrono::minutes{1},
                                        std::bind_front(&EventLog::certificate_reload, &events),
                                        std::bind_front(&EventLog::certificate_expiring, &events));
  }
}

std::vector<tls::Expiry> MemberTls::expiries() const {
  return reloader_ ? reloader_->expiries() : std::vector<tls::Expiry>{};
}

void MemberTls::request_reload() {
  if (reloader_) {
    reloader_->request_reload();
  }
}

}  // namespace quorate::server
