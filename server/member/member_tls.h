// MemberTls: the TLS of a member's client port and peer port.
#pragma once

#include <memory>
#include <vector>

#include "env/executor.h"
#include "env/tls/reloader.h"
#include "env/worker.h"
#include "server/config/server_config.h"
#include "server/member/event_log.h"

namespace quorate::server {

class MemberTls {
 public:
  // Begins with the credentials in `config`. `env`, `loop` and `events` must outlive this object.
  MemberTls(env::Env& env, env::Executor& loop, EventLog& events, const ServeOptions& options,
            const ServerConfig& config);

  // Returns null if no client URL uses TLS.
  [[nodiscard]] tls::TlsPort* client_port() const { return client_port_.get(); }
  // Returns an empty layer if members connect without TLS.
  [[nodiscard]] const env::StreamLayer& peer_layer() const { return peer_layer_; }
  // Returns when the certificates in use expire. Thread-safe.
  [[nodiscard]] std::vector<tls::Expiry> expiries() const;
  // Loads all certificate files again. Thread-safe.
  void request_reload();

 private:
  // Members have their own worker for handshakes, so clients cannot delay them.
  env::Worker client_handshakes_;
  env::Worker peer_handshakes_;
  std::shared_ptr<tls::TlsPort> client_port_;
  std::shared_ptr<tls::TlsPort> peer_port_;
  env::StreamLayer peer_layer_;
  std::unique_ptr<tls::Reloader> reloader_;  // null without TLS
};

}  // namespace quorate::server
