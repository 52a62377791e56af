#include "server/http/fair_shares.h"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "env/address.h"

namespace quorate::http {
namespace {

// A handshake begins only while fewer steps are queued for the TLS thread. The rest of a crowd
// waits without a TLS session, and handshakes that have begun finish quickly.
constexpr std::size_t kMaxHandshakeSteps = 32;
// run() begins no further turn after this time, because Raft runs on the same thread.
constexpr Duration kMaxRun{500};
// A connection with many pending requests pauses after each turn. It must not stop completely,
// because its requests may be waiting for its further input, such as the release of a lock.
constexpr Duration kPause = std::chrono::milliseconds{10};
// A connection with fewer pending bytes may use the reserve of its group.
constexpr std::size_t kFewPendingBytes = 16 * kRequestOverhead;

// Counts a request for its connection and for its group.
class PendingInGroup final : public rpc::PendingRequest {
 public:
  PendingInGroup(const PendingTotals& connection, const PendingTotals& group, std::size_t bytes)
      : PendingRequest(connection.bytes, bytes), in_group_(group.bytes, bytes) {}

  void release() override {
    PendingRequest::release();
    in_group_.release();
  }

 private:
  PendingRequest in_group_;
};

}  // namespace

// The pending requests of both groups share the queues of the runtime, which don't grow with the
// memory budget. So the unauthenticated group gets only a small part of them.
FairShares::FairShares(const HttpOptions& options, Limits limits, rpc::MessageMemory* messages)
    : options_(options), max_connections_(limits.connections), messages_(messages) {
  authenticated_.max_memory = limits.memory;
  authenticated_.max_pending_bytes = std::min(limits.memory / 3, 2 * options.max_pending_bytes);
  unauthenticated_.max_memory = authenticated_.max_memory / 3;
  unauthenticated_.max_pending_bytes = authenticated_.max_pending_bytes / 8;
}

// ---- Connections

void FairShares::add(MeteredConnection& connection, const std::string& peer, bool uses_tls) {
  connection.address_ = env::without_port(peer);
  connection.owner_ = {++last_id_, std::hash<std::string>{}(connection.address_)};
  connection.group_ = &unauthenticated_;
  connection.must_begin_handshake_ = uses_tls;
  unauthenticated_.connections[last_id_] = &connection;
  unauthenticated_by_address_[connection.address_].connections[last_id_] = &connection;
  if (connections() > max_connections_) {
    close_unauthenticated(connection.address_, rpc::CutOff::kConnections);
  }
}

void FairShares::authenticate(MeteredConnection& connection) {
  if (connection.group_ != &unauthenticated_) {
    return;
  }
  const std::size_t buffers = connection.buffers_;
  const bool awaits_turn = connection.queue_ != nullptr;
  remove(connection);
  connection.group_ = &authenticated_;
  connection.used_time_ = authenticated_.min_used_time;  // each group has its own clock
  authenticated_.connections[connection.owner_.connection] = &connection;
  count_buffers(connection, buffers);
  if (awaits_turn) {
    request_turn(connection);
  }
}

void FairShares::remove(MeteredConnection& connection) {
  if (connection.group_ == nullptr) {
    return;
  }
  count_buffers(connection, 0);
  set_awaits_tls_thread(connection, false);
  dequeue(connection);
  connection.group_->connections.erase(connection.owner_.connection);
  if (std::exchange(connection.group_, nullptr) == &unauthenticated_) {
    const auto of_address = unauthenticated_by_address_.find(connection.address_);
    of_address->second.connections.erase(connection.owner_.connection);
    if (of_address->second.connections.empty()) {
      unauthenticated_by_address_.erase(of_address);
    }
  }
}

// Closes the oldest unauthenticated connection that holds the scarce resource. If the address that
// has just exceeded the limit holds more than an eighth of the resource, closes one of that
// address's connections, so that a flood from one host displaces only itself.
void FairShares::close_unauthenticated(const std::string& newest_address, rpc::CutOff why) {
  const bool is_for_memory = why == rpc::CutOff::kUnauthenticatedMemory;
  const auto held_by = [is_for_memory](const ConnectionSet& set) {
    return is_for_memory ? set.buffers : set.connections.size() - 1;  // without the newest one
  };
  const auto of_address = unauthenticated_by_address_.find(newest_address);
  const bool is_flooding = of_address != unauthenticated_by_address_.end() &&
                           held_by(of_address->second) > held_by(unauthenticated_) / 8;
  const ConnectionSet& candidates = is_flooding ? of_address->second : unauthenticated_;
  const auto oldest = std::ranges::find_if(candidates.connections, [&](const auto& entry) {
    return !is_for_memory || entry.second->buffers_ > 0;
  });
  QUORATE_ASSERT(oldest != candidates.connections.end());
  oldest->second->cut_off(why);
}

rpc::FullPort FairShares::describe_full_port() const {
  rpc::FullPort port{.limit = max_connections_};
  std::map<std::string_view, std::size_t> counts;
  for (const ConnectionGroup* group : {&authenticated_, &unauthenticated_}) {
    for (const auto& [id, connection] : group->connections) {
      if (const std::size_t count = ++counts[connection->address_]; count > port.top_connections) {
        port.top_address = connection->address_;
        port.top_connections = count;
      }
    }
  }
  return port;
}

void FairShares::publish(rpc::PortUsage& usage) const {
  usage.max_connections.store(max_connections_, std::memory_order_relaxed);
  usage.authenticated.set(authenticated_.connections.size(), authenticated_.memory());
  usage.unauthenticated.set(unauthenticated_.connections.size(), unauthenticated_.memory());
}

// ---- Memory

void FairShares::count_buffers(MeteredConnection& connection, std::size_t bytes) {
  const bool was_short = is_short_of_memory();
  // The difference wraps around if the buffers have shrunk.
  const std::size_t added = bytes - std::exchange(connection.buffers_, bytes);
  connection.group_->buffers += added;
  if (connection.group_ == &unauthenticated_) {
    unauthenticated_by_address_.at(connection.address_).buffers += added;
  }
  if (messages_ != nullptr && was_short != is_short_of_memory()) {
    messages_->set_short(!was_short);
  }
}

void FairShares::set_buffers(MeteredConnection& connection, std::size_t bytes) {
  const ConnectionGroup* const group = connection.group_;
  if (group == nullptr) {
    return;
  }
  count_buffers(connection, bytes);
  while (group->memory() > group->max_memory && group->buffers > 0) {
    if (group == &unauthenticated_) {
      close_unauthenticated(connection.address_, rpc::CutOff::kUnauthenticatedMemory);
    } else {
      std::ranges::max(std::views::values(group->connections), {}, &MeteredConnection::buffers_)
          ->cut_off(rpc::CutOff::kMemory);
    }
  }
}

bool FairShares::may_read_ahead(const MeteredConnection& connection, std::size_t buffered) const {
  return connection.group_ == &authenticated_ && buffered < options_.connection_window &&
         !is_short_of_memory();
}

// ---- Pending requests

rpc::RequestTicket FairShares::admit_request(const MeteredConnection& connection,
                                             std::size_t bytes) const {
  const ConnectionGroup* const group = connection.group_;
  const std::size_t own_bytes = *connection.pending_.bytes;
  if (group == nullptr || own_bytes >= options_.max_pending_bytes) {
    return nullptr;
  }
  const std::size_t reserve = own_bytes < kFewPendingBytes ? group->max_pending_bytes / 4 : 0;
  if (*group->pending.bytes >= group->max_pending_bytes + reserve) {
    return nullptr;
  }
  return std::make_shared<PendingInGroup>(connection.pending_, group->pending,
                                          bytes + kRequestOverhead);
}

rpc::RequestTicket FairShares::admit_write(MeteredConnection& connection,
                                           const ArrivedWrite& write) {
  if (connection.group_ != &authenticated_) {  // must not fill the queue of the other group
    return admit_request(connection, write.bytes);
  }
  if (*connection.pending_.bytes >= options_.max_pending_bytes) {
    return nullptr;
  }
  rpc::RequestTicket ticket = writes_.admit(connection.pending_, write, last_run_);
  // A waiting write stays in its connection's buffers. Rejecting it is better than closing a
  // connection, because the client knows that it can retry.
  const bool can_wait = authenticated_.memory() < authenticated_.max_memory / 4 * 3;
  return ticket && ticket->needs_permit && !can_wait ? nullptr : ticket;
}

// ---- Turns

void FairShares::enqueue(MeteredConnection& connection, TurnQueue& queue, Duration key) {
  connection.queue_ = &queue;
  connection.in_queue_ = queue.emplace(key, &connection);
}

void FairShares::dequeue(MeteredConnection& connection) {
  if (TurnQueue* const queue = std::exchange(connection.queue_, nullptr)) {
    queue->erase(connection.in_queue_);
  }
}

void FairShares::request_turn(MeteredConnection& connection) {
  ConnectionGroup* const group = connection.group_;
  if (group == nullptr || connection.queue_ != nullptr) {
    return;
  }
  // A connection can't save up time while it is idle.
  connection.used_time_ = std::max(connection.used_time_, group->min_used_time);
  if (connection.must_begin_handshake_) {
    enqueue(connection, new_handshakes_, Duration{0});
  } else if (connection.paused_until_ > last_run_) {
    enqueue(connection, paused_, connection.paused_until_ - Instant{});
  } else {
    enqueue(connection, group->ready, connection.used_time_);
  }
}

void FairShares::set_awaits_tls_thread(MeteredConnection& connection, bool awaits) {
  if (connection.group_ != nullptr) {
    awaiting_tls_thread_ -= std::exchange(connection.awaits_tls_thread_, awaits) ? 1 : 0;
    awaiting_tls_thread_ += awaits ? 1 : 0;
  }
}

// Returns the queue whose first connection has the next turn, or null if no connection can run.
TurnQueue* FairShares::next_queue() {
  const bool begins_handshake =
      !new_handshakes_.empty() && awaiting_tls_thread_ < kMaxHandshakeSteps;
  TurnQueue& unauthenticated = begins_handshake ? new_handshakes_ : unauthenticated_.ready;
  TurnQueue& authenticated = authenticated_.ready;
  // A group can't save up time while it is idle, either.
  if (unauthenticated.empty()) {
    unauthenticated_lead_ = std::max(unauthenticated_lead_, Duration{0});
    return authenticated.empty() ? nullptr : &authenticated;
  }
  if (authenticated.empty()) {
    unauthenticated_lead_ = Duration{0};
  }
  return unauthenticated_lead_ > Duration{0} ? &authenticated : &unauthenticated;
}

Instant FairShares::run(const std::function<Instant()>& clock) {
  Instant now = clock();
  last_run_ = now;
  while (!paused_.empty() && paused_.begin()->second->paused_until_ <= now) {
    MeteredConnection& connection = *paused_.begin()->second;
    dequeue(connection);
    request_turn(connection);
  }
  const Instant until = now + kMaxRun;
  while (const TurnQueue* const queue = next_queue()) {
    if (now >= until) {
      return now;
    }
    now = give_turn(*queue->begin()->second, now, clock);
  }
  if (!paused_.empty()) {
    return paused_.begin()->second->paused_until_;
  }
  writes_.on_input_drained();
  return kNever;
}

// Returns the time after the turn.
Instant FairShares::give_turn(MeteredConnection& connection, Instant began,
                              const std::function<Instant()>& clock) {
  ConnectionGroup& group = *connection.group_;
  if (!std::exchange(connection.must_begin_handshake_, false)) {  // that queue is out of order
    group.min_used_time = connection.used_time_;
  }
  // The connection stays in its queue during the turn, so that request_turn() has no effect before
  // the used time is known.
  const bool has_more = connection.take_turn();
  dequeue(connection);
  const Instant now = clock();
  connection.used_time_ += now - began;
  unauthenticated_lead_ += &group == &unauthenticated_ ? now - began : began - now;
  if (*connection.pending_.bytes >= options_.pause_at_pending_bytes) {
    connection.paused_until_ = now + kPause;
  }
  if (has_more) {
    request_turn(connection);
  }
  return now;
}

}  // namespace quorate::http
