#include "server/grpc/memory_queue.h"

#include <algorithm>
#include <vector>

namespace quorate::rpc {
namespace {

// Each of the other clients gets this many turns before a slow client gets its next one.
constexpr std::uint64_t kTurnsLostBySlowClient = 16;

void add_cost(std::map<std::uint64_t, std::size_t>& costs, std::uint64_t id, std::size_t added) {
  std::size_t& cost = costs[id];
  cost += added;
  if (cost == 0) {
    costs.erase(id);
  }
}

bool exceeds(const std::map<std::uint64_t, std::size_t>& costs, std::uint64_t id,
             std::size_t limit) {
  const auto found = costs.find(id);
  return found != costs.end() && found->second > limit;
}

}  // namespace

void GrantedMemory::resize(std::size_t bytes) {
  {
    const MutexLock lock{queue_->mutex_};
    queue_->set_size(*this, bytes);
  }
  queue_->grant_waiting();
}

GrantedMemory::Demand GrantedMemory::demand() const {
  const MutexLock lock{queue_->mutex_};
  const auto own = queue_->clients_.find(owner_.client);
  const bool has_own_waiters = own != queue_->clients_.end();
  const bool waits_alone = has_own_waiters && queue_->clients_.size() == 1 &&
                           own->second.connections.size() == 1 &&
                           own->second.connections.front().id == owner_.connection;
  if (queue_->is_exhausted_ && !waits_alone) {
    return Demand::kOthers;
  }
  return has_own_waiters ? Demand::kOwnClient : Demand::kNobody;
}

// ---- Sizes

// A message counts as at most three quarters of the memory. So one message of any size fits, and
// smaller ones need not wait for its client.
std::size_t MemoryQueue::cost_of(std::size_t bytes) const {
  return std::min(bytes, capacity_ - capacity_ / 4);
}

bool MemoryQueue::fits(std::size_t bytes) const { return granted_ + cost_of(bytes) <= capacity_; }

bool MemoryQueue::has_too_much(MemoryOwner owner) const {
  return exceeds(client_costs_, owner.client, cost_of(SIZE_MAX)) ||
         (owner.connection != 0 && exceeds(connection_costs_, owner.connection, capacity_ / 2));
}

void MemoryQueue::set_size(GrantedMemory& permit, std::size_t bytes) {
  const std::size_t before = permit.bytes_.exchange(bytes);
  const std::size_t added = cost_of(bytes) - cost_of(before);  // wraps around if it shrinks
  granted_ += added;
  overtaken_ += permit.has_overtaken_ ? added : 0;
  add_cost(client_costs_, permit.owner_.client, added);
  add_cost(connection_costs_, permit.owner_.connection, added);
}

Permit MemoryQueue::new_permit(MemoryOwner owner, std::size_t bytes, bool has_overtaken) {
  Permit permit{new GrantedMemory{shared_from_this(), owner, has_overtaken}};
  set_size(*permit, bytes);
  return permit;
}

// ---- The queue

Permit MemoryQueue::try_acquire(MemoryOwner owner, std::size_t bytes) {
  const MutexLock lock{mutex_};
  const bool may_have_it = !is_exhausted_ && fits(bytes) && !has_too_much(owner);
  return may_have_it ? new_permit(owner, bytes, /*has_overtaken=*/false) : nullptr;
}

MemoryQueue::Withdraw MemoryQueue::acquire(MemoryOwner owner, std::size_t bytes,
                                           OnGranted on_granted) {
  MutexLock lock{mutex_};
  const WaiterNumber number = ++last_number_;
  Connections& connections =
      clients_.try_emplace(owner.client, ClientQueue{last_turn_ + 1}).first->second.connections;
  auto queue = std::ranges::find(connections, owner.connection, &ConnectionQueue::id);
  if (queue == connections.end()) {
    queue = connections.insert(queue, {owner.connection});
  }
  queue->waiters[number] = {bytes, std::move(on_granted)};
  queue->by_size.emplace(bytes, number);
  ++waiting_;
  lock.unlock();
  grant_waiting();
  return [self = shared_from_this(), owner, number] { self->withdraw(owner, number); };
}

void MemoryQueue::withdraw(MemoryOwner owner, WaiterNumber number) {
  Waiter withdrawn;  // is destroyed without the lock
  {
    const MutexLock lock{mutex_};
    const auto client = clients_.find(owner.client);
    if (client == clients_.end()) {
      return;
    }
    Connections& connections = client->second.connections;
    const auto queue = std::ranges::find(connections, owner.connection, &ConnectionQueue::id);
    if (queue == connections.end() || !queue->waiters.contains(number)) {
      return;
    }
    withdrawn = remove({client, queue, number});
  }
  grant_waiting();
}

void MemoryQueue::postpone(ClientId client) {
  {
    const MutexLock lock{mutex_};
    if (const auto queue = clients_.find(client); queue != clients_.end()) {
      queue->second.turn = last_turn_ + 1 + kTurnsLostBySlowClient;
    }
  }
  grant_waiting();
}

MemoryQueue::Waiter MemoryQueue::remove(const Position& position) {
  ConnectionQueue& queue = *position.connection;
  Waiter waiter = std::move(queue.waiters.extract(position.number).mapped());
  queue.by_size.erase({waiter.bytes, position.number});
  Connections& connections = position.client->second.connections;
  if (queue.waiters.empty()) {
    connections.erase(position.connection);
  }
  if (connections.empty()) {
    clients_.erase(position.client);
  }
  --waiting_;
  return waiter;
}

// Overtaking costs no turn. Otherwise, a client's small messages would starve its large one.
MemoryQueue::Grant MemoryQueue::grant(const Position& position, bool has_overtaken) {
  ClientQueue& client = position.client->second;
  if (has_overtaken) {
    client.last_overtake = ++overtakes_;
  } else {
    last_turn_ = client.turn++;
    client.connections.splice(client.connections.end(), client.connections, position.connection);
  }
  const MemoryOwner owner{position.client->first, position.connection->id};
  Waiter waiter = remove(position);
  return {std::move(waiter.on_granted), new_permit(owner, waiter.bytes, has_overtaken)};
}

// Returns the waiter whose turn it is.
std::optional<MemoryQueue::Position> MemoryQueue::find_next() {
  std::optional<Position> next;
  for (auto client = clients_.begin(); client != clients_.end(); ++client) {
    const std::uint64_t turn = client->second.turn;
    if ((next && next->client->second.turn < turn) || has_too_much({client->first})) {
      continue;
    }
    Connections& connections = client->second.connections;
    auto queue = connections.begin();
    while (queue != connections.end() && has_too_much({client->first, queue->id})) {
      ++queue;
    }
    if (queue != connections.end() && (!next || turn < next->client->second.turn ||
                                       queue->waiters.begin()->first < next->number)) {
      next = {client, queue, queue->waiters.begin()->first};
    }
  }
  return next;
}

std::optional<MemoryQueue::Position> MemoryQueue::find_overtaker(std::size_t blocked_bytes) {
  std::optional<Position> chosen;
  for (auto client = clients_.begin(); client != clients_.end(); ++client) {
    Connections& connections = client->second.connections;
    for (auto queue = connections.begin(); queue != connections.end(); ++queue) {
      if (chosen && chosen->client->second.last_overtake <= client->second.last_overtake) {
        break;
      }
      const auto [bytes, number] = *queue->by_size.begin();
      if (fits(bytes) && overtaken_ + cost_of(bytes) + cost_of(blocked_bytes) <= capacity_ &&
          !has_too_much({client->first, queue->id})) {
        chosen = {client, queue, number};
      }
    }
  }
  return chosen;
}

// Calls and destroys the waiters without the lock, because they may release permits.
void MemoryQueue::grant_waiting() {
  std::vector<Grant> grants;
  MutexLock lock{mutex_};
  is_exhausted_ = false;
  while (std::optional<Position> next = find_next()) {
    const std::size_t bytes = next->connection->waiters.begin()->second.bytes;
    const bool is_blocked = !fits(bytes);
    next = is_blocked ? find_overtaker(bytes) : next;
    if (!next) {
      is_exhausted_ = true;
      break;
    }
    grants.push_back(grant(*next, /*has_overtaken=*/is_blocked));
  }
  lock.unlock();
  for (Grant& each : grants) {
    each.on_granted(std::move(each.permit));
  }
}

}  // namespace quorate::rpc
