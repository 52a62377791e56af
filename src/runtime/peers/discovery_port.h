// DiscoveryPort: the peer port of a node that has no identity yet. It answers the discovery
// requests that contain data (discovery.h), and refuses all other connections.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/identity.h"
#include "base/result.h"
#include "env/env.h"
#include "env/notification.h"
#include "transport/transport.h"

namespace quorate {

class DiscoveryPort final : private net::TransportEvents {
 public:
  // Begins to listen at the addresses. `report` is the encoded answer. `layer` adds TLS.
  DiscoveryPort(env::Env& env, std::vector<env::Address> addresses, env::StreamLayer layer,
                std::string report);
  // Closes the port. Requires: not called on the event loop.
  ~DiscoveryPort() override;

  // Returns an error if the node cannot listen. Requires: not called on the event loop.
  Result<void> wait_until_open();

 private:
  void work();
  Result<void> listen();

  Result<void> admit(const net::Hello& /*peer*/) override { return invalid("not a member yet"); }
  Result<std::string> on_discovery_request(const Bytes& question) override;
  void connected(NodeId, net::Channel, Incarnation) override {}
  void disconnected(NodeId, net::Channel, const Error&) override {}
  void received(NodeId, net::Channel, net::Frame) override {}
  void refused(NodeId, net::Channel, const net::HandshakeRefusal&) override {}
  void on_problem(net::Problem, NodeId, const std::string&) override {}

  env::Env& env_;
  const std::vector<env::Address> addresses_;
  const env::StreamLayer layer_;
  const std::string report_;
  Result<void> listening_;  // set before `opened_` is notified
  const std::shared_ptr<env::Notification> opened_;
  std::optional<net::Transport> transport_;
  std::unique_ptr<env::Actor> actor_;
};

}  // namespace quorate
