#include "lab/live/network_faults.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "lab/course/server.h"
#include "quorate/raft/codec.h"

namespace quorate::lab {

using std::chrono::milliseconds;

NetworkFaults::NetworkFaults(std::size_t peers, std::uint64_t seed)
    : random_(seed), peers_(peers) {}

void NetworkFaults::connect(Peer peer, bool connected) {
  const std::lock_guard hold{mutex_};
  peers_[peer].connected = connected;
}

void NetworkFaults::set_reliable(bool reliable) {
  const std::lock_guard hold{mutex_};
  reliable_ = reliable;
}

void NetworkFaults::set_long_reordering(bool on) {
  const std::lock_guard hold{mutex_};
  long_reordering_ = on;
}

bool NetworkFaults::connected(Peer peer) const {
  const std::lock_guard hold{mutex_};
  return peers_[peer].connected;
}

NetworkFaults::Fate NetworkFaults::of_request(Peer from, Peer to, std::size_t bytes) {
  constexpr std::uint64_t kBadDelayMs = 26;
  const std::lock_guard hold{mutex_};
  ++counts_.requests;
  counts_.bytes += bytes;
  Fate result = fate(from, to);
  if (!reliable_) {
    result.after = milliseconds{random_.below(kBadDelayMs + 1)};
  }
  return result;
}

// Decides the fate of an answer. Long reordering delays two of three answers by 200 ms or more.
NetworkFaults::Fate NetworkFaults::of_answer(Peer from, Peer to, std::size_t bytes) {
  const std::lock_guard hold{mutex_};
  Fate result = fate(from, to);
  if (long_reordering_ && random_.below(900) < 600) {
    result.after = milliseconds{200 + random_.below(1 + random_.below(2000))};
  }
  counts_.bytes += result.arrives ? bytes : 0;
  return result;
}

NetworkFaults::Fate NetworkFaults::fate(Peer from, Peer to) {
  constexpr double kLoss = 0.1;
  const bool way = peers_[from].connected && peers_[to].connected;
  return {.arrives = way && (reliable_ || !random_.chance(kLoss)), .after = {}};
}

void NetworkFaults::handled(Peer by) {
  const std::lock_guard hold{mutex_};
  ++peers_[by].handled;
}

void NetworkFaults::place(Peer peer, const env::Address& address) {
  const std::lock_guard hold{mutex_};
  peers_[peer].address = address;
  if (placed_) {
    placed_();
  }
}

std::vector<env::Address> NetworkFaults::addresses() const {
  const std::lock_guard hold{mutex_};
  std::vector<env::Address> addresses;
  for (const Place& peer : peers_) {
    addresses.push_back(peer.address);
  }
  return addresses;
}

void NetworkFaults::on_address_change(std::function<void()> call) {
  const std::lock_guard hold{mutex_};
  placed_ = std::move(call);
}

NetworkFaults::Counts NetworkFaults::counts() const {
  const std::lock_guard hold{mutex_};
  return counts_;
}

std::uint64_t NetworkFaults::handled_by(Peer peer) const {
  const std::lock_guard hold{mutex_};
  return peers_[peer].handled;
}

Result<std::unique_ptr<PeerTransport>> FaultyCarrier::open(Around around, env::Actor& actor,
                                                           PeerTransportEvents& events,
                                                           const Inner& inner) {
  std::unique_ptr<FaultyCarrier> transport{new FaultyCarrier{around, events}};
  auto made = inner(actor, *transport);
  if (!made) {
    return made.error();
  }
  transport->inner_ = std::move(made.value());
  return std::unique_ptr<PeerTransport>{std::move(transport)};
}

FaultyCarrier::FaultyCarrier(Around around, PeerTransportEvents& events)
    : around_(around), events_(events) {}

NetworkFaults::Fate FaultyCarrier::fate_of(const Message& message) const {
  const Peer to = peer_of(message.to);
  const std::size_t bytes = raft::encoded_size(message);
  return message_class(message.body) == MessageClass::kAnswer
             ? around_.network.of_answer(around_.self, to, bytes)
             : around_.network.of_request(around_.self, to, bytes);
}

bool FaultyCarrier::send(NodeId to, Channel channel, Bytes body) {
  said_.clear();
  const auto decoded = decode(body, said_);
  QUORATE_ASSERT(decoded.has_value(), decoded.error().message);
  const Instant now = around_.env.now();
  FrameBodyBuilder at_once;
  for (const PeerMessage& said : said_) {
    const auto* message = std::get_if<GroupMessage>(&said);
    const NetworkFaults::Fate fate =
        message != nullptr ? fate_of(message->message)
                           : around_.network.of_request(around_.self, peer_of(to), body.size());
    if (!fate.arrives) {
      continue;
    }
    if (message == nullptr) {  // part of a snapshot, which is alone in its frame
      late_.emplace(now + fate.after, Late{to, channel, body});
    } else if (fate.after == Duration{0}) {
      at_once.add(message->group, message->message);
    } else {
      FrameBodyBuilder alone;
      alone.add(message->group, message->message);
      late_.emplace(now + fate.after, Late{to, channel, alone.take()});
    }
  }
  said_.clear();
  if (!at_once.empty()) {
    inner_->send(to, channel, at_once.take());
  }
  return true;
}

Instant FaultyCarrier::turn() {
  const std::vector<env::Address> addresses = around_.network.addresses();
  addresses_.resize(addresses.size());
  for (Peer peer = 0; peer < addresses.size(); ++peer) {
    if (peer != around_.self && addresses[peer].port != 0 && addresses[peer] != addresses_[peer]) {
      addresses_[peer] = addresses[peer];
      inner_->set_address(node_of(peer), addresses[peer]);
    }
  }
  const Instant now = around_.env.now();
  while (!late_.empty() && late_.begin()->first <= now) {
    auto node = late_.extract(late_.begin());
    Late& late = node.mapped();
    inner_->send(late.to, late.channel, std::move(late.body));
  }
  const Instant inner = inner_->turn();
  return late_.empty() ? inner : std::min(inner, late_.begin()->first);
}

void FaultyCarrier::received(NodeId from, const Bytes& body) {
  said_.clear();
  if (decode(body, said_)) {
    for (const PeerMessage& said : said_) {
      const auto* message = std::get_if<GroupMessage>(&said);
      if (message == nullptr || message_class(message->message.body) != MessageClass::kAnswer) {
        around_.network.handled(around_.self);
      }
    }
  }
  said_.clear();
  events_.received(from, body);
}

}  // namespace quorate::lab
