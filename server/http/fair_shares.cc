#include "server/http/fair_shares.h"

#include <algorithm>
#include <chrono>

#include "env/address.h"

namespace quorate::http {
namespace {

// A client may start this duration's quota of handshakes in one burst.
constexpr Duration kHandshakeBurst = std::chrono::milliseconds{200};
// run() begins no further turn after this time, because Raft runs on the same thread.
constexpr Duration kMaxRun{500};
// A client with many pending requests pauses after each turn. It must not stop completely, because
// its requests may wait for its further input, such as the release of a lock.
constexpr Duration kPause = std::chrono::milliseconds{10};
// The memory of a pending request without its message, roughly.
constexpr std::size_t kRequestOverhead = 1024;
constexpr Duration kCleanupInterval = std::chrono::seconds{10};
constexpr std::size_t kFewPendingBytes = 16 * kRequestOverhead;

// Counts a request for its client, and for all clients.
class PendingOfClient final : public rpc::PendingRequest {
 public:
  PendingOfClient(const PendingTotals& client, const PendingTotals& all, std::size_t bytes)
      : PendingRequest(client.bytes, bytes), all_(all.bytes, bytes) {}

  void release() override {
    PendingRequest::release();
    all_.release();
  }

 private:
  PendingRequest all_;
};

}  // namespace

// ---- Connections

bool FairShares::make_room_for(const std::string& peer) {
  if (memory_.fixed < limits_.memory / 2 &&
      (connections_ < limits_.connections || close_new_connection())) {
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
    options_.on_cut_off(peer, rpc::CutOff::kConnections);
    return false;
  }
  largest->connections.back()->cut_off(rpc::CutOff::kConnections);
  return true;
}

void FairShares::add(MeteredConnection& connection, const std::string& peer) {
  connection.id_ = ++last_id_;
  link(connection, client_of(env::without_port(peer), {}));
}

void FairShares::on_request(MeteredConnection& connection) {
  ClientShare* const client = connection.client_;
  if (!connection.is_new_ || client == nullptr) {
    return;
  }
  const ConnectionMemory memory = connection.memory_;
  count_memory(connection, {});
  connection.is_new_ = false;
  client->connections.splice(client->connections.end(), client->new_connections,
                             connection.in_connections_);
  count_memory(connection, {.fixed = memory.fixed});
}

ClientShare& FairShares::client_of(const std::string& address, const std::string& user) {
  return clients_
      .try_emplace({address, user}, ClientShare{++last_id_, address, TokenBucket{kHandshakeBurst}})
      .first->second;
}

void FairShares::link(MeteredConnection& connection, ClientShare& client) {
  connection.client_ = &client;
  ClientShare::Connections& list = connection.is_new_ ? client.new_connections : client.connections;
  connection.in_connections_ = list.insert(list.end(), &connection);
  ++connections_;
}

void FairShares::remove(MeteredConnection& connection) {
  if (connection.client_ == nullptr) {
    return;
  }
  count_memory(connection, {});
  dequeue(connection);
  ClientShare& client = *std::exchange(connection.client_, nullptr);
  (connection.is_new_ ? client.new_connections : client.connections)
      .erase(connection.in_connections_);
  --connections_;
}

void FairShares::identify(MeteredConnection& connection, const std::string& user) {
  ClientShare& client = client_of(connection.client_->address, user);
  if (&client != connection.client_) {
    remove(connection);
    link(connection, client);
    request_turn(connection);  // it may have waited for a turn of the previous client
  }
}

// Removes the clients that have left. This needs no timer, because they have no effect on others.
void FairShares::forget_clients(Instant now) {
  if (now < next_cleanup_) {
    return;
  }
  next_cleanup_ = now + kCleanupInterval;
  std::erase_if(clients_, [this](const auto& entry) {
    const ClientShare& client = entry.second;
    return client.connections.empty() && client.new_connections.empty() && !client.is_scheduled &&
           *client.pending.bytes == 0 && !with_waiting_handshakes_.contains(&client);
  });
}

void FairShares::enqueue(MeteredConnection& connection, ClientShare::Connections& queue) {
  connection.queue_ = &queue;
  connection.in_queue_ = queue.insert(queue.end(), &connection);
}

void FairShares::dequeue(MeteredConnection& connection) {
  if (ClientShare::Connections* const queue = std::exchange(connection.queue_, nullptr)) {
    queue->erase(connection.in_queue_);
  }
}

// ---- Memory

void FairShares::count_memory(MeteredConnection& connection, ConnectionMemory memory) {
  const ConnectionMemory before = std::exchange(connection.memory_, memory);
  const std::size_t added = memory.total() - before.total();  // wraps around if it shrinks
  if (connection.is_new_) {
    connection.client_->new_memory += added;
    new_memory_ += added;
    return;
  }
  connection.client_->memory += added;
  const bool was_short = is_short_of_memory();
  memory_.fixed += memory.fixed - before.fixed;
  memory_.buffers += memory.buffers - before.buffers;
  if (messages_ != nullptr && was_short != is_short_of_memory()) {
    messages_->set_short(!was_short);
  }
}

void FairShares::set_memory(MeteredConnection& connection, ConnectionMemory memory) {
  if (connection.client_ == nullptr) {
    return;
  }
  count_memory(connection, memory);
  while (new_memory_ > limits_.memory / 4) {
    close_new_connection();
  }
  while (memory_.total() > limits_.memory) {
    const auto of_client = [](const auto& entry) { return entry.second.memory; };
    const auto of_connection = [](const MeteredConnection* each) { return each->memory_.total(); };
    const ClientShare& largest = std::ranges::max_element(clients_, {}, of_client)->second;
    std::ranges::max(largest.connections, {}, of_connection)->cut_off(rpc::CutOff::kMemory);
  }
}

// Closes the oldest new connection, or returns false if there is none. If some clients have a large
// part of these connections, chooses among theirs, so that their flood displaces no other client.
bool FairShares::close_new_connection() {
  if (new_memory_ == 0) {
    return false;
  }
  const auto rank_of = [this](const auto& entry) {
    const ClientShare::Connections& connections = entry.second.new_connections;
    const std::uint64_t age = connections.empty() ? 0 : last_id_ + 1 - connections.front()->id_;
    return std::pair{entry.second.new_memory > new_memory_ / 8, age};
  };
  const ClientShare& client = std::ranges::max_element(clients_, {}, rank_of)->second;
  client.new_connections.front()->cut_off(rpc::CutOff::kNewConnections);
  return true;
}

bool FairShares::may_read_ahead(std::size_t buffered) const {
  return buffered < options_.connection_window &&
         memory_.buffers + new_memory_ < limits_.memory / 8;
}

bool FairShares::may_wait(const MeteredConnection& connection) const {
  return connection.client_ != nullptr && connection.client_->memory < limits_.memory / 2;
}

rpc::MemoryOwner FairShares::memory_owner(const MeteredConnection& connection) {
  return {connection.client_ != nullptr ? connection.client_->id : 0, connection.id_};
}

// ---- Pending requests

bool FairShares::may_add_request(const MeteredConnection& connection) const {
  const ClientShare* const client = connection.client_;
  return client != nullptr && *client->pending.bytes < options_.max_pending_bytes;
}

rpc::RequestTicket FairShares::admit_request(const MeteredConnection& connection,
                                             std::size_t bytes) const {
  if (!may_add_request(connection)) {
    return nullptr;
  }
  const PendingTotals& client = connection.client_->pending;
  if (*pending_.bytes >= 2 * options_.max_pending_bytes && *client.bytes >= kFewPendingBytes) {
    return nullptr;
  }
  return std::make_shared<PendingOfClient>(client, pending_, bytes + kRequestOverhead);
}

rpc::RequestTicket FairShares::admit_write(const MeteredConnection& connection, std::size_t bytes,
                                           std::uint64_t arrival) {
  if (!may_add_request(connection)) {
    return nullptr;
  }
  return writes_.admit(connection.client_->pending, bytes + kRequestOverhead, arrival, last_run_);
}

// ---- Handshakes

void FairShares::begin_handshake(MeteredConnection& connection, Instant now) {
  ClientShare& client = *connection.client_;
  if (!client.waiting_for_handshake.empty() || !admit_handshake(client, now)) {
    enqueue(connection, client.waiting_for_handshake);
    with_waiting_handshakes_.insert(&client);
  }
}

bool FairShares::admit_handshake(ClientShare& client, Instant now) const {
  if (client.handshake_limit.within_limit_at() > now) {
    return false;
  }
  const Duration second = std::chrono::seconds{1};
  client.handshake_limit.charge(now, second / options_.handshakes_a_second);
  return true;
}

// Returns the time at which the next handshake can begin, or kNever if none waits.
Instant FairShares::admit_waiting_handshakes(Instant now) {
  Instant next = kNever;
  for (ClientShare* const client : std::exchange(with_waiting_handshakes_, {})) {
    while (!client->waiting_for_handshake.empty() && admit_handshake(*client, now)) {
      MeteredConnection& connection = *client->waiting_for_handshake.front();
      dequeue(connection);
      request_turn(connection);
    }
    if (!client->waiting_for_handshake.empty()) {
      with_waiting_handshakes_.insert(client);
      next = std::min(next, client->handshake_limit.within_limit_at());
    }
  }
  return next;
}

// ---- Turns

void FairShares::request_turn(MeteredConnection& connection) {
  ClientShare* const client = connection.client_;
  if (client == nullptr || connection.queue_ != nullptr) {
    return;
  }
  enqueue(connection, client->waiting_for_turn);
  if (!client->is_scheduled) {
    schedule(*client);
  }
}

// Adds the client to `ready_` if it has input. A client cannot save up time while it is idle.
void FairShares::schedule(ClientShare& client) {
  client.is_scheduled = !client.waiting_for_turn.empty();
  if (client.is_scheduled) {
    client.used_time = std::max(client.used_time, min_used_time_);
    ready_.emplace(client.used_time, &client);
  }
}

Instant FairShares::run(const std::function<Instant()>& clock) {
  Instant now = clock();
  last_run_ = now;
  forget_clients(now);
  const Instant next_handshake = admit_waiting_handshakes(now);
  while (!paused_.empty() && paused_.front().first <= now) {
    schedule(*paused_.front().second);
    paused_.pop_front();
  }
  const Instant until = now + kMaxRun;
  while (!ready_.empty() && now < until) {
    now = give_turn(now, clock);
  }
  if (!ready_.empty()) {
    return now;
  }
  if (paused_.empty()) {
    writes_.on_input_drained();
  }
  return std::min(next_handshake, paused_.empty() ? kNever : paused_.front().first);
}

// Gives a turn to the client that has used the least time. Returns the time after the turn.
Instant FairShares::give_turn(Instant began, const std::function<Instant()>& clock) {
  ClientShare& client = *ready_.extract(ready_.begin()).mapped();
  min_used_time_ = client.used_time;
  if (!client.waiting_for_turn.empty()) {  // otherwise its connections were closed meanwhile
    MeteredConnection& connection = *client.waiting_for_turn.front();
    dequeue(connection);
    connection.take_turn();
  }
  const Instant now = clock();
  client.used_time += now - began;
  if (*client.pending.bytes >= options_.pause_at_pending_bytes) {
    paused_.emplace_back(now + kPause, &client);
  } else {
    schedule(client);
  }
  return now;
}

}  // namespace quorate::http
