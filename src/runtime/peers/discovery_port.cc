#include "runtime/peers/discovery_port.h"

#include <utility>

#include "runtime/peers/discovery.h"

namespace quorate {

DiscoveryPort::DiscoveryPort(env::Env& env, std::vector<env::Address> addresses,
                             env::StreamLayer layer, std::string report)
    : env_(env),
      addresses_(std::move(addresses)),
      layer_(std::move(layer)),
      report_(std::move(report)),
      opened_(env.make_notification()),
      actor_(env.start_actor("discovery-port", [this] { work(); })) {
  actor_->wake();
}

DiscoveryPort::~DiscoveryPort() {
  actor_->end([this] { transport_.reset(); });
}

Result<void> DiscoveryPort::wait_until_open() {
  opened_->wait();
  return listening_;
}

void DiscoveryPort::work() {
  if (!transport_) {
    listening_ = listen();
    opened_->notify();
  }
  transport_->begin_turn();
  actor_->alarm(transport_->turn());
}

Result<void> DiscoveryPort::listen() {
  net::TransportEvents& events = *this;
  transport_.emplace(env_, *actor_, net::Hello{}, net::TransportOptions{.layer = layer_},
                     Random{env_.random()}, events);
  for (const env::Address& address : addresses_) {
    QUORATE_RETURN_IF_ERROR(transport_->listen(address));
  }
  return {};
}

// A node that sends no data expects the report of a member, and must not receive another one.
Result<std::string> DiscoveryPort::on_discovery_request(const Bytes& question) {
  const auto request = decode_discovery_request(question);
  QUORATE_RETURN_IF_ERROR(request);
  if (request->data.empty()) {
    return invalid("the node at this address has no data, and is not a member yet");
  }
  return report_;
}

}  // namespace quorate
