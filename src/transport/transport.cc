#include "transport/transport.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/assert.h"
#include "transport/connections.h"

namespace quorate::net {

Transport::Transport(env::Env& env, env::Actor& actor, Hello self, TransportOptions options,
                     Random random, TransportEvents& events)
    : context_(std::make_unique<TransportContext>(env, actor, std::move(self), std::move(options),
                                                  random, events)) {}

Transport::~Transport() = default;

// ---- Incoming connections

Result<env::Address> Transport::listen(const env::Address& at) {
  auto listener = context_->actor.listen(at, [this](auto stream) { accept(std::move(stream)); });
  QUORATE_RETURN_IF_ERROR(listener);
  listeners_.push_back(std::move(*listener));
  return listeners_.back()->address();
}

// If too many connections wait for their handshake, closes the oldest one from the host that has
// the most of them. Otherwise, programs that connect and send nothing could keep all nodes out.
void Transport::accept(std::unique_ptr<env::Stream> stream) {
  std::size_t ungreeted = 0;
  std::map<std::string, std::size_t> of_host;
  for (const auto& inbound : inbound_) {
    if (inbound->is_greeting()) {
      ++ungreeted;
      ++of_host[inbound->host()];
    }
  }
  if (inbound_.size() >= context_->options.max_accepted ||
      ungreeted >= context_->options.max_ungreeted) {
    ++context_->counters.over_cap;
    context_->notice(Problem::kOverLimit, kNoNode,
                     "a connection from " + stream->peer() +
                         " exceeds a limit, so one is closed: " + std::to_string(inbound_.size()) +
                         " connections are open, " + std::to_string(ungreeted) +
                         " of them without a handshake");
    if (inbound_.size() >= context_->options.max_accepted) {
      return;
    }
    const auto count = [&](const auto& inbound) {
      return inbound->is_greeting() ? of_host[inbound->host()] : 0;
    };
    (*std::ranges::max_element(inbound_, {}, count))->end();
  }
  inbound_.push_back(std::make_unique<InboundConnection>(
      *context_, context_->options.layer.accept(std::move(stream)),
      [this](InboundConnection& inbound) { greeted(inbound); }));
}

// Closes the previous connection of this peer and channel, which the peer has given up. Then ends
// the delay before this node's next attempt to connect to the peer.
void Transport::greeted(InboundConnection& inbound) {
  for (const auto& other : inbound_) {
    if (other.get() != &inbound && other->is_up() && other->peer() == inbound.peer() &&
        other->channel() == inbound.channel()) {
      other->end();
    }
  }
  if (const auto peer = peers_.find(inbound.peer()); peer != peers_.end()) {
    for (const auto& link : peer->second.links) {
      link->connect_now();
    }
  }
}

// ---- Peers

void Transport::advertise(const std::string& address) {
  if (std::exchange(context_->self.address, address) == address) {
    return;
  }
  for (const auto& [id, peer] : peers_) {
    for (const auto& link : peer.links) {
      link->connect_now();
    }
  }
}

void Transport::set_peer(NodeId peer, const std::vector<env::Address>& addresses) {
  QUORATE_ASSERT(!addresses.empty());
  QUORATE_ASSERT(peer != kNoNode);
  QUORATE_ASSERT(peer != context_->self.from);
  if (addresses_of(peer) == addresses) {
    return;
  }
  Peer& entry = peers_[peer];
  entry.addresses = addresses;
  for (const Channel channel : kAllChannels) {
    auto& link = entry.links[place_of(channel)];
    if (link && link->set_addresses(addresses)) {
      continue;
    }
    if (link) {
      link->end();
      removed_.push_back(std::move(link));
    }
    link = std::make_unique<OutboundConnection>(*context_, peer, channel, addresses);
  }
}

void Transport::remove_peer(NodeId peer) {
  const auto found = peers_.find(peer);
  if (found != peers_.end()) {
    for (auto& link : found->second.links) {
      link->end();
      removed_.push_back(std::move(link));
    }
    peers_.erase(found);
  }
  for (const auto& inbound : inbound_) {
    if (inbound->is_up() && inbound->peer() == peer) {
      inbound->end();
    }
  }
  context_->request_turn();
}

bool Transport::is_replaced(NodeId peer) const {
  const auto found = peers_.find(peer);
  const auto is_taken = [&](const env::Address& address) {
    return std::ranges::any_of(peers_, [&](const auto& other) {
      const OutboundConnection& link = *other.second.links[place_of(Channel::kControl)];
      return other.first != peer && link.is_up() && link.address() == address;
    });
  };
  return found != peers_.end() && std::ranges::all_of(found->second.addresses, is_taken);
}

std::vector<env::Address> Transport::addresses_of(NodeId peer) const {
  const auto found = peers_.find(peer);
  return found == peers_.end() ? std::vector<env::Address>{} : found->second.addresses;
}

OutboundConnection* Transport::link(NodeId peer, Channel channel) const {
  const auto found = peers_.find(peer);
  return found == peers_.end() ? nullptr : found->second.links[place_of(channel)].get();
}

SendResult Transport::send(NodeId to, Channel channel, FrameType type, FrameBody body,
                           bool skippable) {
  QUORATE_ASSERT(is_owners(type));
  OutboundConnection* const to_peer = link(to, channel);
  return to_peer == nullptr ? SendResult::kNotConnected : to_peer->send(type, skippable, body);
}

bool Transport::is_connected(NodeId peer, Channel channel) const {
  const OutboundConnection* const to_peer = link(peer, channel);
  return to_peer != nullptr && to_peer->is_up();
}

std::size_t Transport::queued(NodeId peer, Channel channel) const {
  const OutboundConnection* const to_peer = link(peer, channel);
  return to_peer == nullptr ? 0 : to_peer->queued();
}

// ---- Turns

void Transport::begin_turn() { context_->turn_requested = true; }

Instant Transport::turn() {
  // Until the end of this turn, request_turn() does not need to wake the actor.
  context_->turn_requested = true;
  reap();
  if (context_->schedule_changed || wake_at_ <= context_->env.now()) {
    run_due();
  }
  for (const auto& [id, peer] : peers_) {
    for (const auto& link : peer.links) {
      link->flush();  // calls no event handler
    }
  }
  context_->turn_requested = false;
  return wake_at_;
}

// Destroys closed connections. This is safe here, because none of their event handlers is running.
void Transport::reap() {
  removed_.clear();
  std::erase_if(inbound_, [](const auto& inbound) { return inbound->is_over(); });
}

void Transport::run_due() {
  const Instant now = context_->env.now();
  // A copy, because event handlers may change `peers_`. Removed links exist until the next turn.
  std::vector<OutboundConnection*> links;
  for (const auto& [id, peer] : peers_) {
    for (const auto& link : peer.links) {
      links.push_back(link.get());
    }
  }
  for (OutboundConnection* link : links) {
    link->run(now);
  }
  // NOLINTNEXTLINE(modernize-loop-convert): a handler may append to `inbound_`
  for (std::size_t i = 0; i < inbound_.size(); ++i) {
    inbound_[i]->run(now);
  }
  context_->schedule_changed = false;
  wake_at_ = kNever;
  for (const auto& [id, peer] : peers_) {
    for (const auto& link : peer.links) {
      wake_at_ = std::min(wake_at_, link->due());
    }
  }
  for (const auto& inbound : inbound_) {
    wake_at_ = std::min(wake_at_, inbound->due());
  }
}

const TransportCounters& Transport::counters() const { return context_->counters; }

}  // namespace quorate::net
