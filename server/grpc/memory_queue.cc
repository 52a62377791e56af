#include "server/grpc/memory_queue.h"

#include <algorithm>
#include <vector>

namespace quorate::rpc {

GrantedMemory::~GrantedMemory() {
  conversions_.clear();
  resize(0);
}

void GrantedMemory::resize(std::size_t bytes) {
  {
    const MutexLock lock{queue_->mutex_};
    queue_->set_size(*this, bytes);
  }
  queue_->grant_waiting();
}

Bytes GrantedMemory::json_of(const Bytes& message, const std::function<Bytes()>& convert) {
  const auto [entry, is_new] = conversions_.try_emplace(message.text().data());
  if (is_new) {
    entry->second = {message, convert()};
    resize(bytes() + entry->second.json.size());
  }
  return entry->second.json;
}

GrantedMemory::Demand GrantedMemory::demand(ConnectionId holder) const {
  const MutexLock lock{queue_->mutex_};
  const std::size_t own = queue_->connections_.count(holder);
  const bool blocks_owner =
      holder != owner_.connection && queue_->connections_.contains(owner_.connection);
  if (blocks_owner || (queue_->is_exhausted_ && queue_->connections_.size() > own)) {
    return Demand::kOthers;
  }
  return own > 0 ? Demand::kOwnConnection : Demand::kNobody;
}

// ---- Sizes

// A message counts as at most three quarters of the memory. So one message of any size fits, and
// smaller ones need not wait for its client.
std::size_t MemoryQueue::cost_of(std::size_t bytes) const {
  return std::min(bytes, capacity_ - capacity_ / 4);
}

bool MemoryQueue::fits(std::size_t bytes) const { return granted_ + cost_of(bytes) <= capacity_; }

bool MemoryQueue::has_too_much(MemoryOwner owner) const {
  const auto cost = costs_.find(owner.connection);
  return cost != costs_.end() && cost->second > capacity_ / 2;
}

std::size_t MemoryQueue::granted() const {
  const MutexLock lock{mutex_};
  return granted_;
}

void MemoryQueue::set_size(GrantedMemory& permit, std::size_t bytes) {
  const std::size_t before = permit.bytes_.exchange(bytes);
  const std::size_t added = cost_of(bytes) - cost_of(before);  // wraps around if it shrinks
  granted_ += added;
  overtaken_ += permit.has_overtaken_ ? added : 0;
  std::size_t& cost = costs_[permit.owner_.connection];
  cost += added;
  if (cost == 0) {
    costs_.erase(permit.owner_.connection);
  }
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
  ConnectionQueue& queue =
      connections_.try_emplace(owner.connection, ConnectionQueue{owner, clock_ + cost_of(bytes)})
          .first->second;
  queue.waiters[number] = {bytes, std::move(on_granted)};
  queue.by_size.emplace(bytes, number);
  ++waiting_;
  lock.unlock();
  grant_waiting();
  return [self = shared_from_this(), owner, number] { self->withdraw(owner, number); };
}

void MemoryQueue::withdraw(MemoryOwner owner, WaiterNumber number) {
  Waiter withdrawn;  // is destroyed without the lock
  {
    const MutexLock lock{mutex_};
    const auto connection = connections_.find(owner.connection);
    if (connection == connections_.end() || !connection->second.waiters.contains(number)) {
      return;
    }
    withdrawn = remove({connection, number});
  }
  grant_waiting();
}

void MemoryQueue::postpone(AddressHash address) {
  {
    const MutexLock lock{mutex_};
    for (auto& [id, queue] : connections_) {
      if (queue.owner.address == address) {
        queue.turn = clock_ + capacity_;
      }
    }
  }
  grant_waiting();
}

MemoryQueue::Waiter MemoryQueue::remove(const Position& position) {
  ConnectionQueue& queue = position.connection->second;
  Waiter waiter = std::move(queue.waiters.extract(position.number).mapped());
  queue.by_size.erase({waiter.bytes, position.number});
  if (queue.waiters.empty()) {
    connections_.erase(position.connection);
  }
  --waiting_;
  return waiter;
}

// Overtaking costs no turn. Otherwise, a connection's small messages would starve its large one.
MemoryQueue::Grant MemoryQueue::grant(const Position& position, bool has_overtaken) {
  ConnectionQueue& queue = position.connection->second;
  const MemoryOwner owner = queue.owner;
  const bool has_more = queue.waiters.size() > 1;
  clock_ += cost_of(queue.waiters.at(position.number).bytes) / connections_.size() + 1;
  Waiter waiter = remove(position);
  if (has_more && !has_overtaken) {
    queue.turn = std::max(queue.turn, clock_) + cost_of(queue.waiters.begin()->second.bytes);
  }
  return {std::move(waiter.on_granted), new_permit(owner, waiter.bytes, has_overtaken)};
}

// Returns the waiter whose turn it is. Of two with the same turn, the older one goes first.
std::optional<MemoryQueue::Position> MemoryQueue::find_next() {
  std::optional<Position> next;
  for (auto each = connections_.begin(); each != connections_.end(); ++each) {
    const ConnectionQueue& queue = each->second;
    const WaiterNumber first = queue.waiters.begin()->first;
    const bool is_earlier = !next || std::pair{queue.turn, first} <
                                         std::pair{next->connection->second.turn, next->number};
    if (is_earlier && !has_too_much(queue.owner)) {
      next = {each, first};
    }
  }
  return next;
}

// Returns the oldest waiter that is the smallest of its connection and may overtake.
std::optional<MemoryQueue::Position> MemoryQueue::find_overtaker(std::size_t blocked_bytes) {
  std::optional<Position> chosen;
  for (auto each = connections_.begin(); each != connections_.end(); ++each) {
    const auto [bytes, number] = *each->second.by_size.begin();
    if ((!chosen || number < chosen->number) && fits(bytes) &&
        overtaken_ + cost_of(bytes) + cost_of(blocked_bytes) <= capacity_ &&
        !has_too_much(each->second.owner)) {
      chosen = {each, number};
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
    const std::size_t bytes = next->connection->second.waiters.begin()->second.bytes;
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
