#include "runtime/peer_network.h"

#include <algorithm>

namespace quorate {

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
      transport_->set_address(node, address);
    }
  }
}

void PeerNetwork::set_addresses(const Members& members) {
  if (!transport_) {
    return;
  }
  for (const Location& member : members.all()) {
    if (member.id != options_.id) {
      std::vector<env::Address> addresses{member.address};
      addresses.insert(addresses.end(), member.others.begin(), member.others.end());
      add_contact(member.id, addresses);
      transport_->set_addresses(member.id, addresses);
    } else if (!options_.advertised) {
      transport_->advertise(member.address);
    }
  }
}

void PeerNetwork::add_contact(NodeId node, std::vector<env::Address>& addresses) const {
  const auto contact = options_.contacts.find(node);
  if (contact != options_.contacts.end() &&
      std::ranges::find(addresses, contact->second) == addresses.end()) {
    addresses.push_back(contact->second);
  }
}

void PeerNetwork::retire_peer(NodeId node) {
  if (transport_ && node != options_.id) {
    transport_->retire_peer(node);
  }
}

}  // namespace quorate
