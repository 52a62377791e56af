// Server: the client port. It is one actor, which owns all client connections.
//
// In each turn, the actor handles received bytes, tasks from other actors, and expired timers. Then
// it writes the output of each connection once. Services may do their work on this actor if they
// never block, or on other actors.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "env/mutex.h"
#include "env/worker.h"
#include "server/http/connection.h"
#include "server/http/http_router.h"
#include "server/http/json_gateway.h"

namespace quorate::http {

// An address to listen on, and the requests that are served there.
struct ListenAddress {
  env::Address at;
  HttpRouter::Serves serves = HttpRouter::Serves::kEverything;
  env::StreamLayer layer;  // adds TLS

  bool permits_plain_text = false;  // the layer also accepts connections without TLS
  [[nodiscard]] bool uses_tls() const { return layer.to_accepted != nullptr; }
};

class Server final : private ConnectionOwner {
 public:
  // Called once, on the server's actor. It receives the listening addresses, with the ports that
  // the system chose, or an error.
  using Listening = std::function<void(Result<std::vector<env::Address>>)>;

  // Starts to listen. After an error, nothing is served. Requires: `router` outlives the server.
  Server(env::Env& env, HttpOptions options, const rpc::Router& router,
         std::vector<ListenAddress> listen_addresses, Listening listening);
  // Closes all connections immediately. Call drain() first to let running calls finish.
  ~Server() override;

  // Starts a shutdown. The server accepts no new requests, and running ones may finish within
  // Options::drain_deadline. Then the server's actor calls `drained`. Thread-safe.
  void drain(std::function<void()> drained);

 private:
  class Mailbox;

  void flush_later(Connection& connection) override;
  void closed(Connection& connection) override;
  BytesBuilder& output_buffer() override;

  void work();
  void start_listening();
  void accept(SessionContext& context, const ListenAddress& listen_address,
              std::unique_ptr<env::Stream> stream);
  void begin_to_drain();
  void close_all();
  void flush();

  env::Env& env_;
  const HttpOptions options_;
  const rpc::Router& router_;
  const Gateway gateway_;
  const std::vector<ListenAddress> listen_addresses_;
  Listening listening_;

  env::TimerWheel wheel_;
  const std::shared_ptr<Mailbox> mailbox_;
  const CallContext call_context_;
  std::vector<std::unique_ptr<HttpRouter>> routers_;
  std::vector<std::unique_ptr<SessionContext>> session_contexts_;

  std::vector<std::unique_ptr<env::Listener>> listeners_;
  FairShares shares_{options_,
                     {options_.max_connections, options_.max_connection_memory},
                     &call_context_.mailbox->memory()};
  // For ports with only pages. Their connections are usually unauthenticated and get a third.
  static constexpr std::size_t kPageMemory = std::size_t{24} << 20U;
  FairShares page_shares_{options_, {options_.max_page_connections, kPageMemory}};
  std::unordered_map<Connection*, std::unique_ptr<Connection>> connections_;
  std::vector<Connection*> to_flush_;
  std::vector<std::unique_ptr<Connection>> closed_;
  BytesBuilder builder_;
  std::vector<rpc::ReplyTask> tasks_;
  Instant next_full_port_report_;
  bool begun_ = false;
  bool draining_ = false;
  std::function<void()> drained_;
  env::CallbackTimer drain_alarm_;

  Mutex mutex_;
  std::optional<std::function<void()>> drain_request_ QUORATE_GUARDED_BY(mutex_);

  env::Worker json_worker_;            // converts long messages, and frees large ones
  std::unique_ptr<env::Actor> actor_;  // declared last, so that it ends before the other members
};

// A running server and its listening addresses.
struct StartedServer {
  std::unique_ptr<Server> server;
  std::vector<env::Address> addresses;
};
// Starts a server and blocks until it listens.
Result<StartedServer> start_server(env::Env& env, const HttpOptions& options,
                                   const rpc::Router& router,
                                   std::vector<ListenAddress> listen_addresses);
// Drains and destroys the server. Blocks until this is done.
void stop_server(std::unique_ptr<Server> server);

}  // namespace quorate::http
