// ClientPort: receives the commands and queries of clients on other machines (quorate/client.h). It
// is an actor on the event loop of the node.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "node/client_protocol.h"
#include "node/wait_counts.h"
#include "quorate/options.h"
#include "runtime/common/request_outcome.h"

namespace quorate {

class NodeImplementation;
class NodeTls;

struct ClientPortLimits {
  // The time in which a request must arrive completely. For the first request of a connection, it
  // begins before the TLS handshake.
  Duration receive_timeout = std::chrono::seconds{20};
  // The memory for the incomplete requests and unread responses of all connections.
  std::size_t buffered_bytes = std::size_t{256} << 20U;
  // The memory for running requests and their results, even if their connections are closed.
  std::size_t running_bytes = std::size_t{256} << 20U;
};

class ClientPort {
 public:
  // Listens at ClientPortOptions::address. Returns null if this option is empty. Until begin(),
  // the port closes all new connections.
  static Result<std::unique_ptr<ClientPort>> open(env::Env& env, const NodeOptions& options,
                                                  NodeImplementation& node, NodeTls& tls,
                                                  const ClientPortLimits& limits = {});
  ClientPort(const ClientPort&) = delete;
  ClientPort& operator=(const ClientPort&) = delete;
  // Requires: all requests that the port has passed to the node are answered.
  ~ClientPort();

  void begin() { is_serving_ = true; }
  // Closes the port and all connections.
  void end();

 private:
  class Caller;
  struct AddressedResponse {
    std::uint64_t caller = 0;
    ClientResponse response;
    std::size_t cost = 0;                      // its share of running_bytes_
    std::optional<WaitCounts::Waiter> waiter;  // set if the request counts in waits_
  };

  ClientPort(env::Env& env, NodeImplementation& node, const NodeOptions& options,
             env::StreamLayer layer, const ClientPortLimits& limits);
  void work();
  void accept(std::unique_ptr<env::Stream> stream);
  bool make_room();
  void limit_buffers();
  void close_late_callers();
  [[nodiscard]] std::optional<Outcome> refusal_for(const ClientCall& call,
                                                   std::string_view name) const;
  [[nodiscard]] std::optional<Outcome> check_command(std::string_view client,
                                                     const ClientRequest& request,
                                                     std::uint32_t& min_version) const;
  void serve(std::uint64_t caller, std::string_view client, const ClientRequest& request,
             std::uint64_t running);
  void serve_query(const ClientRequest& request, RequestRoute route, bool may_wait,
                   const Done& respond);
  [[nodiscard]] Outcome run_query(std::string_view query, const Outcome& read,
                                  const StateMachine* machine) const;

  env::Env& env_;
  NodeImplementation& node_;
  const ClientPortLimits limits_;
  const env::StreamLayer layer_;
  const std::size_t max_clients_;
  const bool clients_manage_members_;
  const std::function<bool(const ClientCall&)> authorize_;
  std::function<void()> start_listening_;  // runs in the first turn
  std::atomic<bool> is_serving_ = false;
  std::unique_ptr<env::Listener> listener_;
  std::size_t buffered_bytes_ = 0;
  std::atomic<std::size_t> running_bytes_ = 0;
  Instant next_deadline_check_ = Instant::min();
  std::map<std::uint64_t, std::unique_ptr<Caller>> callers_;
  WaitCounts waits_;
  std::uint64_t activity_ = 0;         // counts the accepted connections and the responses
  std::vector<std::uint64_t> closed_;  // callers that the next turn destroys
  env::Mailbox<AddressedResponse> responses_;
  std::unique_ptr<env::Actor> actor_;
};

}  // namespace quorate
