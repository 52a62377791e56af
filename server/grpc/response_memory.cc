#include "server/grpc/response_memory.h"

#include <algorithm>
#include <vector>

namespace quorate::rpc {
namespace {

// Each of the other clients gets this many turns before a slow client gets its next one.
constexpr std::uint64_t kTurnsLostBySlowClient = 16;

}  // namespace

void GrantedMemory::resize(std::size_t bytes) {
  {
    const MutexLock lock{memory_->mutex_};
    memory_->set_size(*this, bytes);
  }
  memory_->grant_waiting();
}

// ---- Sizes

std::size_t ResponseMemory::max_response_bytes() const {
  const std::uint64_t index = std::min(index_bytes_.load(), limits_.memory_with_index);
  return std::max<std::uint64_t>(limits_.memory_with_index - index, limits_.small_bytes);
}

std::uint64_t ResponseMemory::unused_bytes() const {
  const std::uint64_t used = index_bytes_.load() + granted_bytes_.load();
  return limits_.memory_with_index - std::min(used, limits_.memory_with_index);
}

std::size_t ResponseMemory::granted_to(ClientId client) const {
  const MutexLock lock{mutex_};
  const auto holding = holdings_.find(client);
  return holding == holdings_.end() ? 0 : holding->second.bytes;
}

// A response counts as at most three quarters of the memory. So one response of any size fits, and
// smaller ones need not wait for its client.
std::size_t ResponseMemory::cost_of(std::size_t bytes) const {
  return std::min(bytes, limits_.large_memory - limits_.large_memory / 4);
}

bool ResponseMemory::fits(std::size_t bytes) const {
  return granted_ + cost_of(bytes) <= limits_.large_memory;
}

bool ResponseMemory::has_too_much(ClientId client) const {
  const auto holding = holdings_.find(client);
  return holding != holdings_.end() && holding->second.cost > cost_of(SIZE_MAX);
}

void ResponseMemory::set_size(GrantedMemory& permit, std::size_t bytes) {
  const std::size_t before = permit.bytes_.exchange(bytes);
  const std::size_t added_cost = cost_of(bytes) - cost_of(before);  // wraps around if it shrinks
  granted_bytes_ += bytes - before;
  granted_ += added_cost;
  overtaken_ += permit.has_overtaken_ ? added_cost : 0;
  Holding& holding = holdings_[permit.client_];
  holding = {holding.bytes + bytes - before, holding.cost + added_cost};
  if (holding.bytes == 0) {
    holdings_.erase(permit.client_);
  }
}

Permit ResponseMemory::new_permit(ClientId client, std::size_t bytes, bool has_overtaken) {
  Permit permit{new GrantedMemory{shared_from_this(), client, has_overtaken}};
  set_size(*permit, bytes);
  return permit;
}

// ---- The queue

Permit ResponseMemory::try_acquire(ClientId client, std::size_t bytes) {
  const MutexLock lock{mutex_};
  const bool may_have_it = clients_.empty() && fits(bytes) && !has_too_much(client);
  return may_have_it ? new_permit(client, bytes, /*has_overtaken=*/false) : nullptr;
}

ResponseMemory::WaiterNumber ResponseMemory::acquire(ClientId client, std::size_t bytes,
                                                     OnGranted on_granted) {
  MutexLock lock{mutex_};
  const WaiterNumber number = ++last_number_;
  ClientQueue& queue = clients_.try_emplace(client, ClientQueue{last_turn_ + 1}).first->second;
  queue.waiters[number] = {bytes, std::move(on_granted)};
  queue.by_size.emplace(bytes, number);
  ++waiting_;
  lock.unlock();
  grant_waiting();
  return number;
}

void ResponseMemory::withdraw(ClientId client, WaiterNumber number) {
  Waiter withdrawn;  // is destroyed without the lock
  {
    const MutexLock lock{mutex_};
    const auto queue = clients_.find(client);
    if (queue == clients_.end() || !queue->second.waiters.contains(number)) {
      return;
    }
    withdrawn = remove(queue, number);
  }
  grant_waiting();
}

void ResponseMemory::report_slow_client(ClientId client, const std::string& name,
                                        std::size_t bytes) {
  if (on_slow_client_) {
    on_slow_client_(name, bytes, waiting());
  }
  {
    const MutexLock lock{mutex_};
    if (const auto queue = clients_.find(client); queue != clients_.end()) {
      queue->second.turn = last_turn_ + 1 + kTurnsLostBySlowClient;
    }
  }
  grant_waiting();
}

ResponseMemory::Waiter ResponseMemory::remove(Clients::iterator client, WaiterNumber number) {
  ClientQueue& queue = client->second;
  Waiter waiter = std::move(queue.waiters.extract(number).mapped());
  queue.by_size.erase({waiter.bytes, number});
  if (queue.waiters.empty()) {
    clients_.erase(client);
  }
  --waiting_;
  return waiter;
}

std::optional<ResponseMemory::Grant> ResponseMemory::grant_next() {
  const auto order_of = [](const ClientQueue& queue) {
    return std::pair{queue.turn, queue.waiters.begin()->first};
  };
  auto next = clients_.end();
  for (auto client = clients_.begin(); client != clients_.end(); ++client) {
    if (!has_too_much(client->first) &&
        (next == clients_.end() || order_of(client->second) < order_of(next->second))) {
      next = client;
    }
  }
  if (next == clients_.end()) {
    return std::nullopt;
  }
  ClientQueue& queue = next->second;
  const WaiterNumber number = queue.waiters.begin()->first;
  const std::size_t bytes = queue.waiters.begin()->second.bytes;
  if (!fits(bytes)) {
    return overtake(bytes);
  }
  last_turn_ = queue.turn++;
  Permit permit = new_permit(next->first, bytes, /*has_overtaken=*/false);
  return Grant{remove(next, number).on_granted, std::move(permit)};
}

// Overtaking costs no turn. Otherwise, a client's small responses would starve its large one.
std::optional<ResponseMemory::Grant> ResponseMemory::overtake(std::size_t blocked_bytes) {
  auto chosen = clients_.end();
  for (auto client = clients_.begin(); client != clients_.end(); ++client) {
    const std::size_t smallest = client->second.by_size.begin()->first;
    if (fits(smallest) && !has_too_much(client->first) &&
        overtaken_ + cost_of(smallest) + cost_of(blocked_bytes) <= limits_.large_memory &&
        (chosen == clients_.end() || client->second.last_overtake < chosen->second.last_overtake)) {
      chosen = client;
    }
  }
  if (chosen == clients_.end()) {
    return std::nullopt;
  }
  chosen->second.last_overtake = ++overtakes_;
  const auto [bytes, number] = *chosen->second.by_size.begin();
  Permit permit = new_permit(chosen->first, bytes, /*has_overtaken=*/true);
  return Grant{remove(chosen, number).on_granted, std::move(permit)};
}

// Calls and destroys the waiters without the lock, because they may release permits.
void ResponseMemory::grant_waiting() {
  std::vector<Grant> grants;
  MutexLock lock{mutex_};
  while (auto grant = grant_next()) {
    grants.push_back(std::move(*grant));
  }
  lock.unlock();
  for (Grant& grant : grants) {
    grant.on_granted(std::move(grant.permit));
  }
}

}  // namespace quorate::rpc
