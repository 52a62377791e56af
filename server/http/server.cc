#include "server/http/server.h"

#include <algorithm>
#include <future>
#include <utility>

#include "env/mutex.h"

namespace quorate::http {
namespace {

constexpr Duration kMaxFlush{500};
constexpr Duration kFullPortReportInterval = std::chrono::minutes{1};

constexpr std::size_t kBuilderSize = std::size_t{64} << 10U;
constexpr std::size_t kMinRoom = 1024;

HttpOptions reporting_to(const rpc::Router& router, HttpOptions options) {
  options.on_cut_off = std::bind_front(&rpc::Router::report_cut_off, &router);
  return options;
}

}  // namespace

// The mailbox for tasks from other actors. Replies share it, so it may outlive the server.
class Server::Mailbox final : public rpc::ReplyMailbox {
 public:
  using ReplyMailbox::ReplyMailbox;

  void put(rpc::ReplyTask task) override {
    const MutexLock lock{mutex_};
    if (is_closed_) {
      return;
    }
    tasks_.push_back(std::move(task));
    if (tasks_.size() == 1 && actor_ != nullptr) {
      actor_->wake();
    }
  }
  void take(std::vector<rpc::ReplyTask>& into) {
    const MutexLock lock{mutex_};
    tasks_.swap(into);
  }
  void set_actor(env::Actor* actor) {
    const MutexLock lock{mutex_};
    actor_ = actor;
  }
  // Drops the tasks, also later ones. They may refer to this mailbox, and would keep it alive.
  void close() {
    std::vector<rpc::ReplyTask> dropped;
    const MutexLock lock{mutex_};
    is_closed_ = true;
    tasks_.swap(dropped);
  }

 private:
  Mutex mutex_;
  std::vector<rpc::ReplyTask> tasks_ QUORATE_GUARDED_BY(mutex_);
  env::Actor* actor_ QUORATE_GUARDED_BY(mutex_) = nullptr;
  bool is_closed_ QUORATE_GUARDED_BY(mutex_) = false;
};

Server::Server(env::Env& env, HttpOptions options, const rpc::Router& router,
               std::vector<ListenAddress> listen_addresses, Listening listening)
    : env_(env),
      options_(reporting_to(router, std::move(options))),
      router_(router),
      gateway_(router),
      listen_addresses_(std::move(listen_addresses)),
      listening_(std::move(listening)),
      mailbox_(std::make_shared<Mailbox>(router.message_memory())),
      call_context_{options_, wheel_, [this] { return env_.now(); }, mailbox_,
                    [this](std::function<void()> work) { json_worker_.run(std::move(work)); }},
      drain_alarm_([this](Instant) { close_all(); }),
      json_worker_(env, "json") {
  for (const ListenAddress& listen_address : listen_addresses_) {
    routers_.push_back(std::make_unique<HttpRouter>(
        router, gateway_, call_context_, listen_address.serves,
        listen_address.uses_tls() && !listen_address.permits_plain_text));
    session_contexts_.push_back(std::make_unique<SessionContext>(
        SessionContext{options_, *routers_.back(), wheel_, call_context_.now,
                       *router.message_memory(), call_context_.run_in_background}));
  }
  actor_ = env_.start_actor("http", [this] { work(); });
  mailbox_->set_actor(actor_.get());
  actor_->wake();
}

Server::~Server() {
  mailbox_->close();
  actor_->end([this] {
    listeners_.clear();
    close_all();
    closed_.clear();
  });
  json_worker_.end_actor();
}

// ---- A turn

void Server::work() {
  if (!std::exchange(begun_, true)) {
    start_listening();
  }
  begin_to_drain();
  const Instant resumes_at =
      std::min(shares_.run(call_context_.now), page_shares_.run(call_context_.now));
  mailbox_->take(tasks_);
  for (rpc::ReplyTask& task : tasks_) {
    rpc::deliver(std::move(task));
  }
  tasks_.clear();
  wheel_.run(env_.now());
  flush();
  if (!closed_.empty()) {
    std::erase_if(to_flush_, std::mem_fn(&Connection::is_closed));
    closed_.clear();
  }
  shares_.publish(router_.port_usage());
  actor_->alarm(std::min(wheel_.next(), resumes_at));
  if (draining_ && connections_.empty() && drained_) {
    drain_alarm_.cancel();
    std::exchange(drained_, nullptr)();
  }
}

// Writes the output of all connections in to_flush_. One event may concern thousands of them, so
// this function stops after kMaxFlush and continues in the next turn. Otherwise, it would delay
// heartbeats, which use the same thread.
void Server::flush() {
  const Instant until = env_.now() + kMaxFlush;
  std::size_t done = 0;
  while (done < to_flush_.size() && env_.now() <= until) {
    Connection& next = *to_flush_[done++];
    next.flush_scheduled = false;
    next.flush();  // may add connections to the list
  }
  to_flush_.erase(to_flush_.begin(), to_flush_.begin() + static_cast<std::ptrdiff_t>(done));
  if (!to_flush_.empty()) {
    actor_->wake();
  }
}

void Server::flush_later(Connection& connection) {
  actor_->wake();
  if (!std::exchange(connection.flush_scheduled, true)) {
    to_flush_.push_back(&connection);
  }
}

BytesBuilder& Server::output_buffer() {
  if (builder_.size() == 0 && builder_.room() < kMinRoom) {
    builder_.recycle();
    if (builder_.room() < kMinRoom) {
      builder_ = BytesBuilder{kBuilderSize};
    }
  }
  return builder_;
}

// ---- Connections

void Server::start_listening() {
  std::vector<env::Address> addresses;
  for (std::size_t i = 0; i < listen_addresses_.size(); ++i) {
    auto listener =
        actor_->listen(listen_addresses_[i].at, [this, i](std::unique_ptr<env::Stream> stream) {
          accept(*session_contexts_[i], listen_addresses_[i], std::move(stream));
        });
    if (!listener) {
      listeners_.clear();
      listening_(listener.error());
      return;
    }
    addresses.push_back(listener.value()->address());
    listeners_.push_back(std::move(*listener));
  }
  listening_(std::move(addresses));
}

void Server::accept(SessionContext& context, const ListenAddress& listen_address,
                    std::unique_ptr<env::Stream> stream) {
  FairShares& shares = listen_address.serves == HttpRouter::Serves::kPages ? page_shares_ : shares_;
  if (draining_) {
    return;
  }
  if (shares_.is_full() && env_.now() >= next_full_port_report_) {
    next_full_port_report_ = env_.now() + kFullPortReportInterval;
    router_.report_full_port(shares_.describe_full_port());
  }
  const std::string peer = stream->peer();
  ConnectionOwner& owner = *this;
  auto connection =
      std::make_unique<Connection>(context, owner, shares, std::move(stream), listen_address.layer);
  Connection* key = connection.get();
  connections_.emplace(key, std::move(connection));
  shares.add(*key, peer, listen_address.uses_tls());
  actor_->wake();  // sets the actor's timer for the deadline of the connection
}

// Removes a closed connection. work() destroys it, because it may still be on the call stack.
void Server::closed(Connection& connection) {
  const auto found = connections_.find(&connection);
  if (found != connections_.end()) {
    closed_.push_back(std::move(found->second));
    connections_.erase(found);
    actor_->wake();
  }
}

void Server::close_all() {
  while (!connections_.empty()) {
    connections_.begin()->first->close();
  }
}

// ---- Shutdown

void Server::drain(std::function<void()> drained) {
  {
    const MutexLock lock{mutex_};
    drain_request_ = std::move(drained);
  }
  actor_->wake();
}

void Server::begin_to_drain() {
  {
    const MutexLock lock{mutex_};
    if (!drain_request_) {
      return;
    }
    drained_ = std::move(*drain_request_);
    drain_request_.reset();
  }
  draining_ = true;
  listeners_.clear();
  wheel_.set(drain_alarm_, env_.now() + options_.drain_deadline);
  std::vector<Connection*> all;
  for (const auto& [connection, owned] : connections_) {
    all.push_back(connection);
  }
  for (Connection* connection : all) {
    connection->drain();
  }
}

// ---- Blocking functions

Result<StartedServer> start_server(env::Env& env, const HttpOptions& options,
                                   const rpc::Router& router,
                                   std::vector<ListenAddress> listen_addresses) {
  std::promise<Result<std::vector<env::Address>>> listening_result;
  auto server =
      std::make_unique<Server>(env, options, router, std::move(listen_addresses),
                               [&listening_result](Result<std::vector<env::Address>> where) {
                                 listening_result.set_value(std::move(where));
                               });
  auto where = listening_result.get_future().get();
  QUORATE_RETURN_IF_ERROR(where);
  return StartedServer{std::move(server), std::move(*where)};
}

void stop_server(std::unique_ptr<Server> server) {
  std::promise<void> listening_result;
  server->drain([&listening_result] { listening_result.set_value(); });
  listening_result.get_future().wait();
}

}  // namespace quorate::http
