#include "runtime/peer_network.h"

namespace quorate {

std::vector<env::Address> addresses_to_dial(const Location& member, const RuntimeOptions& options) {
  std::vector<env::Address> addresses{member.address};
  addresses.insert(addresses.end(), member.others.begin(), member.others.end());
  const auto contact = options.contacts.find(member.id);
  if (contact != options.contacts.end() && !member.is_at(contact->second)) {
    addresses.push_back(contact->second);
  }
  return addresses;
}

void PeerNetwork::begin_turn() {
  if (open_) {
    open_transport();
  }
  if (transport_) {
    transport_->begin_turn();
  }
}

// Opens the transport. If this fails, the node continues without peers and reports the error.
void PeerNetwork::open_transport() {
  auto opened = std::exchange(open_, nullptr)();
  if (options_.listening) {
    options_.listening(
        opened.transform([](const auto& transport) { return transport->address(); }));
  }
  if (!opened) {
    log_note(observer_, "cannot connect to other nodes", {{"error", opened.error().message}});
    return;
  }
  transport_ = std::move(*opened);
  for (const auto& [node, address] : options_.contacts) {
    if (node != options_.id) {
      transport_->set_addresses(node, {address});
    }
  }
}

void PeerNetwork::set_addresses(const Members& members) {
  if (!transport_) {
    return;
  }
  for (const Location& member : members.all()) {
    if (member.id != options_.id) {
      transport_->set_addresses(member.id, addresses_to_dial(member, options_));
    } else if (!options_.advertised) {
      transport_->advertise(member.address);
    }
  }
}

void PeerNetwork::retire_peer(NodeId node) {
  if (transport_ && node != options_.id) {
    transport_->retire_peer(node);
  }
}

}  // namespace quorate
