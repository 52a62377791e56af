#include "server/tools/grpc_client/cluster_client.h"

#include <algorithm>
#include <future>
#include <utility>

#include "base/assert.h"

namespace quorate::client {
namespace {

// The same text as in etcd's client.
rpc::Status late() { return {rpc::Code::kDeadlineExceeded, "context deadline exceeded"}; }

}  // namespace

// One call. Only the client's actor uses it.
//
//     waiting -> running -> over
//
// A call that can be repeated returns to `waiting` when its connection fails.
struct ClusterClient::Call final : CallListener {
  Call(ClusterClient& of, CallId name, CallRequest what, std::shared_ptr<CallEventQueue> to)
      : client(of),
        id(name),
        request(std::move(what)),
        queue(std::move(to)),
        alarm([this](Instant) { client.on_timeout(*this); }) {}

  void on_message(std::string_view bytes) override { client.on_message(*this, bytes); }
  void on_end(const CallEnd& end) override { client.on_end(*this, end); }

  ClusterClient& client;
  const CallId id;
  const CallRequest request;
  const std::shared_ptr<CallEventQueue> queue;
  Instant deadline = kNever;
  env::CallbackTimer alarm;
  std::vector<std::string> unsent;  // messages after the first one, until the call has a connection
  bool sending_closed = false;
  EndpointConnection* connection = nullptr;  // null: the call waits for a connection
  GrpcSession::Id stream = 0;
  bool has_answer = false;
  rpc::Status before;  // result of the previous attempt
};

ClusterClient::ClusterClient(env::Env& env, ClientOptions options)
    : env_(env),
      options_(std::move(options)),
      pause_alarm_([this](Instant) { pausing_ = false; }),
      actor_(env.start_actor("client", [this] { work(); })) {
  QUORATE_ASSERT(!options_.endpoints.empty());
}

ClusterClient::~ClusterClient() {
  actor_->end([this] {
    old_connections_.clear();
    connection_.reset();
  });
  for (const auto& known : queues_) {
    if (const auto queue = known.lock()) {
      queue->on_empty(nullptr);
    }
  }
}

// ---- Functions that any thread may call

void ClusterClient::post(std::function<void()> task) { tasks_.put(std::move(task), *actor_); }

void ClusterClient::set_token(std::string token) {
  const MutexLock lock{mutex_};
  token_ = std::move(token);
}

std::string ClusterClient::last_error() const {
  const MutexLock lock{mutex_};
  return last_error_;
}

CallId ClusterClient::begin(CallRequest request, std::shared_ptr<CallEventQueue> queue) {
  CallId id = 0;
  {
    const MutexLock lock{mutex_};
    id = ++last_;
    std::erase_if(queues_, [](const auto& known) { return known.expired(); });
    queues_.push_back(queue);
  }
  queue->on_empty([this](CallId call) {
    post([this, call] {
      if (const Call* found = find(call); found != nullptr && found->connection != nullptr) {
        found->connection->session().accept_messages(found->stream, true);
      }
    });
  });
  auto made = std::make_shared<std::unique_ptr<Call>>(
      std::make_unique<Call>(*this, id, std::move(request), std::move(queue)));
  post([this, id, made] {
    Call& call = *(calls_[id] = std::move(*made));
    call.sending_closed = !call.request.is_stream;
    if (call.request.timeout) {
      call.deadline = now() + *call.request.timeout;
      wheel_.set(call.alarm, call.deadline);
    } else if (call.request.start_within) {
      wheel_.set(call.alarm, now() + *call.request.start_within);
    }
  });
  return id;
}

void ClusterClient::send(CallId call, std::string message) {
  post([this, call, message = std::move(message)] {
    Call* found = find(call);
    if (found != nullptr && found->connection != nullptr) {
      found->connection->session().send(found->stream, message);
    } else if (found != nullptr) {
      found->unsent.push_back(message);
    }
  });
}

void ClusterClient::close_sending(CallId call) {
  post([this, call] {
    if (Call* found = find(call)) {
      found->sending_closed = true;
      if (found->connection != nullptr) {
        found->connection->session().close_sending(found->stream);
      }
    }
  });
}

void ClusterClient::cancel(CallId call) {
  const auto done = std::make_shared<std::promise<void>>();
  post([this, call, done] {
    if (Call* found = find(call)) {
      if (found->connection != nullptr) {
        found->connection->session().cancel(found->stream);
      }
      found->queue->forget(call);
      ended_calls_.push_back(std::move(calls_.extract(call).mapped()));
    }
    done->set_value();
  });
  done->get_future().wait();
}

void ClusterClient::use_next_endpoint(CallId call) {
  post([this, call] {
    const Call* found = find(call);
    if (found != nullptr && found->connection != nullptr &&
        found->connection == connection_.get()) {
      next_endpoint("the server does not answer");
    }
  });
}

rpc::Status ClusterClient::call(CallRequest request, std::string& answer) {
  const auto queue = std::make_shared<CallEventQueue>();
  bool has_answer = false;
  begin(std::move(request), queue);
  for (;;) {
    CallEvent event = *queue->next();
    if (event.kind == CallEvent::CallEventKind::kMessage) {
      answer = std::move(event.bytes);
      has_answer = true;
    } else if (event.kind == CallEvent::CallEventKind::kEnded) {
      if (event.status.ok() && !has_answer) {
        return {rpc::Code::kInternal, "the server ended the call without a response"};
      }
      return std::move(event.status);
    }
  }
}

// ---- One turn of the actor

void ClusterClient::work() {
  std::vector<std::function<void()>> tasks;
  tasks_.take(tasks);
  for (const auto& task : tasks) {
    task();
  }
  wheel_.run(now());
  update_connection();
  start_waiting();
  if (connection_) {
    connection_->flush();
  }
  for (const auto& connection : old_connections_) {
    connection->flush();
  }
  std::erase_if(old_connections_, [](const std::unique_ptr<EndpointConnection>& connection) {
    return connection->is_closed() || !connection->session().has_calls();
  });
  ended_calls_.clear();
  actor_->alarm(wheel_.next());
}

void ClusterClient::update_connection() {
  if (connection_ && connection_->is_closed()) {
    next_endpoint(connection_->why());
  } else if (connection_ && connection_->is_ready() && !connection_->takes_calls()) {
    next_endpoint("the server is shutting down");
  }
  const bool is_needed = std::any_of(calls_.begin(), calls_.end(), [](const auto& entry) {
    return entry.second->connection == nullptr;
  });
  if (!connection_ && !pausing_ && is_needed) {
    EndpointConnectionOwner& owner = *this;
    connection_ = std::make_unique<EndpointConnection>(*actor_, wheel_, options_,
                                                       options_.endpoints[endpoint_], owner);
  }
}

// Uses the next endpoint from now on. After all endpoints have failed, waits before the next round.
void ClusterClient::next_endpoint(const std::string& why) {
  if (connection_) {
    old_connections_.push_back(std::move(connection_));
  }
  {
    const MutexLock lock{mutex_};
    last_error_ = why;
  }
  const auto count = static_cast<int>(options_.endpoints.size());
  endpoint_ = (endpoint_ + 1) % options_.endpoints.size();
  ++failures_;
  if (failures_ % count == 0) {
    constexpr int kMaxDoublings = 10;
    const int rounds = std::min(failures_ / count - 1, kMaxDoublings);
    pausing_ = true;
    wheel_.set(pause_alarm_,
               now() + std::min(options_.first_pause * (1 << rounds), options_.max_pause));
  }
}

void ClusterClient::start_waiting() {
  if (!connection_ || !connection_->takes_calls()) {
    return;
  }
  for (const auto& [id, call] : calls_) {
    if (call->connection == nullptr) {
      start(*call);
    }
  }
}

void ClusterClient::start(Call& call) {
  CallHead head;
  head.authority = describe(options_.endpoints[endpoint_]);
  head.path = call.request.path;
  if (call.deadline != kNever) {
    head.timeout = std::max(call.deadline - now(), Duration{1});
  } else {
    call.alarm.cancel();
  }
  {
    const MutexLock lock{mutex_};
    if (!token_.empty() && !call.request.no_token) {
      head.metadata.add("token", token_);
    }
  }
  if (call.request.needs_leader) {
    head.metadata.add("hasleader", "true");
  }
  GrpcSession& session = connection_->session();
  call.connection = connection_.get();
  call.stream = session.begin(head, call);
  if (!call.request.message.empty() || !call.request.is_stream) {
    session.send(call.stream, call.request.message);
  }
  for (const std::string& message : call.unsent) {
    session.send(call.stream, message);
  }
  if (call.sending_closed) {
    session.close_sending(call.stream);
  }
}

// ---- The state of a call

ClusterClient::Call* ClusterClient::find(CallId call) {
  const auto found = calls_.find(call);
  return found == calls_.end() ? nullptr : found->second.get();
}

void ClusterClient::on_message(Call& call, std::string_view bytes) {
  call.has_answer = true;
  CallEvent event;
  event.kind = CallEvent::CallEventKind::kMessage;
  event.call = call.id;
  event.bytes = bytes;
  if (call.queue->put(std::move(event)) > options_.max_queued_bytes) {
    call.connection->session().accept_messages(call.stream, false);
  }
}

void ClusterClient::on_end(Call& call, const CallEnd& end) {
  const bool was_current = std::exchange(call.connection, nullptr) == connection_.get();
  const bool was_unavailable = end.status.code == rpc::Code::kUnavailable;
  const bool again = !call.has_answer &&
                     (end.not_executed || (call.request.may_repeat && was_unavailable)) &&
                     (call.deadline == kNever || now() < call.deadline);
  // After an internal error, the caller opens the stream again. next_endpoint() adds pauses, so
  // that this does not become a busy loop.
  const bool was_broken = call.request.is_stream && end.status.code == rpc::Code::kInternal;
  const bool leaves =
      end.from_server && (was_unavailable || was_broken) && was_current && connection_ != nullptr;
  if (leaves) {
    next_endpoint(end.status.message);
  }
  if (!again) {
    // The server may notice the timeout before the client does. The text is the same in both cases.
    report(call, end.status.code == rpc::Code::kDeadlineExceeded ? late() : end.status);
    return;
  }
  // If the call times out later, on_timeout() reports the last status that came from a server,
  // because the status of a lost connection explains less.
  if (end.from_server) {
    call.before = end.status;
  }
  if (call.deadline == kNever && call.request.start_within) {
    wheel_.set(call.alarm, now() + *call.request.start_within);
  }
  actor_->wake();
}

void ClusterClient::on_timeout(Call& call) {
  if (call.connection != nullptr) {
    call.connection->session().cancel(call.stream);
  }
  if (!call.before.ok()) {
    report(call, call.before);
    return;
  }
  if (call.deadline == kNever) {
    report(call, {rpc::Code::kUnavailable, last_error()});
    return;
  }
  report(call, late());
}

void ClusterClient::report(Call& call, rpc::Status status) {
  if (status.ok()) {
    failures_ = 0;
    const MutexLock lock{mutex_};
    last_error_.clear();
  }
  CallEvent event;
  event.kind = CallEvent::CallEventKind::kEnded;
  event.call = call.id;
  event.status = std::move(status);
  call.queue->put(std::move(event));
  call.alarm.cancel();
  ended_calls_.push_back(std::move(calls_.extract(call.id).mapped()));
}

}  // namespace quorate::client
