// ClientPort: receives the commands and queries of clients on other machines (quorate/client.h). It
// is an actor on the event loop of the node.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "library/client_protocol.h"
#include "quorate/options.h"

namespace quorate {

class NodeImplementation;
class NodeTls;

class ClientPort {
 public:
  // Listens at NodeOptions::client_address. Returns null if this option is empty. Until begin(),
  // the port closes all new connections.
  static Result<std::unique_ptr<ClientPort>> open(env::Env& env, const NodeOptions& options,
                                                  NodeImplementation& node, NodeTls& tls);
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
  };

  ClientPort(NodeImplementation& node, const NodeOptions& options, env::StreamLayer layer);
  void work();
  void accept(std::unique_ptr<env::Stream> stream);
  bool make_room();
  void serve(std::uint64_t caller, const ClientRequest& request);

  NodeImplementation& node_;
  const env::StreamLayer layer_;
  const std::size_t max_clients_;
  const bool clients_manage_members_;
  std::function<void()> start_listening_;  // runs in the first turn
  std::atomic<bool> is_serving_ = false;
  std::unique_ptr<env::Listener> listener_;
  std::map<std::uint64_t, std::unique_ptr<Caller>> callers_;
  std::uint64_t activity_ = 0;         // counts the accepted connections and the responses
  std::vector<std::uint64_t> closed_;  // callers that the next turn destroys
  env::Mailbox<AddressedResponse> responses_;
  std::unique_ptr<env::Actor> actor_;
};

}  // namespace quorate
