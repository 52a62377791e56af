#include "server/http/fair_shares.h"

#include <algorithm>
#include <chrono>
#include <iterator>

#include "env/address.h"

namespace quorate::http {
namespace {

// A client is charged this multiple of the time spent on its input. This leaves time for the later
// stages of its requests and for other clients.
constexpr int kTimeFactor = 16;
// Copying this many bytes to the disk or to the network counts as one microsecond.
constexpr std::size_t kBytesPerMicrosecond = 2000;
// The maximum time counted for one charge. A longer measurement usually means that the thread was
// descheduled, which is not the client's fault.
constexpr Duration kLongestCharge = std::chrono::milliseconds{5};
// The burst size of a client's token bucket for input, in charged time (see kTimeFactor).
constexpr Duration kInputBurst = std::chrono::milliseconds{80};
// A client may start this duration's quota of handshakes in one burst.
constexpr Duration kHandshakeBurst = std::chrono::milliseconds{200};
// The maximum time that one call of run() spends on one client.
constexpr Duration kLongestResume{200};
// A client counts as connected for at least this time after its last connection was closed.
constexpr Duration kForgetInterval = std::chrono::seconds{10};

}  // namespace

// ---- Connections

bool FairShares::make_room_for(const std::string& peer) {
  if (connections_ < max_connections_) {
    return true;
  }
  const std::string address = env::without_port(peer);
  std::size_t own = 0;
  const ClientShare* largest = nullptr;
  for (const auto& [key, client] : clients_) {
    own += client.address == address ? client.connections.size() : 0;
    if (largest == nullptr || client.connections.size() > largest->connections.size()) {
      largest = &client;
    }
  }
  if (largest == nullptr || largest->connections.size() <= own + 1) {
    return false;
  }
  largest->connections.back()->close();
  return true;
}

void FairShares::add(MeteredConnection& connection, const std::string& peer) {
  link(connection, client_of(env::without_port(peer), {}));
}

ClientShare& FairShares::client_of(const std::string& address, const std::string& user) {
  return clients_
      .try_emplace({address, user},
                   ClientShare{address, {TokenBucket{kInputBurst}}, {TokenBucket{kHandshakeBurst}}})
      .first->second;
}

void FairShares::link(MeteredConnection& connection, ClientShare& client) {
  connection.client_ = &client;
  connection.in_connections_ = client.connections.insert(client.connections.end(), &connection);
  ++connections_;
}

void FairShares::remove(MeteredConnection& connection) {
  ClientShare* const client = std::exchange(connection.client_, nullptr);
  if (client == nullptr) {
    return;
  }
  dequeue(connection);
  client->connections.erase(connection.in_connections_);
  client->memory -= connection.memory_;
  client->is_recent = true;
  memory_ -= std::exchange(connection.memory_, 0);
  --connections_;
}

void FairShares::identify(MeteredConnection& connection, const std::string& user) {
  ClientShare& client = client_of(connection.client_->address, user);
  if (&client != connection.client_) {
    remove(connection);
    link(connection, client);
  }
  senders_ += std::exchange(client.has_sent_input, true) ? 0 : 1;
}

void FairShares::forget_clients() {
  std::erase_if(clients_, [this](const auto& entry) {
    const ClientShare& client = entry.second;
    const bool is_gone = client.connections.empty() && !client.is_recent;
    senders_ -= is_gone && client.has_sent_input ? 1 : 0;
    return is_gone;
  });
  for (auto& [key, client] : clients_) {
    client.is_recent = false;
  }
}

// ---- Memory

void FairShares::set_memory(MeteredConnection& connection, std::size_t bytes) {
  if (connection.client_ == nullptr) {
    return;
  }
  const std::size_t before = std::exchange(connection.memory_, bytes);
  connection.client_->memory += bytes - before;
  memory_ += bytes - before;
  while (memory_ > options_.max_connection_memory) {
    const auto largest = std::ranges::max_element(
        clients_, {}, [](const auto& entry) { return entry.second.memory; });
    (*std::ranges::max_element(largest->second.connections, {}, &MeteredConnection::memory_))
        ->close();
  }
}

// ---- Time and handshakes

bool FairShares::admit_handshake(MeteredConnection& connection, Instant now) {
  ClientShare::Queue& queue = connection.client_->handshakes;
  if (!queue.waiting.empty() || queue.limit.within_limit_at() > now) {
    enqueue(connection, queue);
    return false;
  }
  charge_handshake(*connection.client_, now);
  return true;
}

void FairShares::charge_handshake(ClientShare& client, Instant now) const {
  const Duration second = std::chrono::seconds{1};
  client.handshakes.limit.charge(now, second / options_.handshakes_a_second);
}

bool FairShares::admit_input(MeteredConnection& connection, Instant now) {
  ClientShare::Queue& queue = connection.client_->input;
  if (!queue.waiting.empty() || queue.limit.within_limit_at() > now) {
    enqueue(connection, queue);
    return false;
  }
  return true;
}

void FairShares::charge(MeteredConnection& connection, Instant now, Duration took,
                        std::size_t bytes) {
  if (connection.client_ != nullptr && divides_time()) {
    const Duration cost = took + Duration{bytes / kBytesPerMicrosecond};
    connection.client_->input.limit.charge(now, kTimeFactor * std::min(cost, kLongestCharge));
  }
}

void FairShares::enqueue(MeteredConnection& connection, ClientShare::Queue& queue) {
  connection.queue_ = &queue;
  connection.in_queue_ = queue.waiting.insert(queue.waiting.end(), &connection);
  throttled_.insert(connection.client_);
}

void FairShares::dequeue(MeteredConnection& connection) {
  if (ClientShare::Queue* const queue = std::exchange(connection.queue_, nullptr)) {
    queue->waiting.erase(connection.in_queue_);
  }
}

Instant FairShares::run(const std::function<Instant()>& clock) {
  Instant next = kNever;
  for (auto each = throttled_.begin(); each != throttled_.end();) {
    const Instant due = resume_waiting(**each, clock);
    each = due == kNever ? throttled_.erase(each) : std::next(each);
    next = std::min(next, due);
  }
  // forget_clients() needs no timer: stale clients have no effect until the next connection event.
  if (const Instant now = clock(); now >= next_forgetting_) {
    next_forgetting_ = now + kForgetInterval;
    forget_clients();
  }
  return next;
}

// Returns the time at which the next connection of the client can continue, or kNever if none
// waits.
Instant FairShares::resume_waiting(ClientShare& client, const std::function<Instant()>& clock) {
  Instant next = kNever;
  Instant now = clock();
  const Instant until = now + kLongestResume;
  for (ClientShare::Queue* const queue : {&client.handshakes, &client.input}) {
    while (!queue->waiting.empty() && queue->limit.within_limit_at() <= now && now <= until) {
      MeteredConnection& connection = *queue->waiting.front();
      dequeue(connection);
      if (queue == &client.handshakes) {
        charge_handshake(client, now);
      }
      connection.resume();
      now = clock();
    }
    if (!queue->waiting.empty()) {
      next = std::min(next, std::max(queue->limit.within_limit_at(), now));
    }
  }
  return next;
}

}  // namespace quorate::http
