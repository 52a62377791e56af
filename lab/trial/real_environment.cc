#include "lab/trial/real_environment.h"

#include <algorithm>
#include <utility>

#include "server/api/client_errors.h"

namespace quorate::livestore {
namespace {

using storesim::ExchangeCallbacks;

constexpr Duration kBetweenDials = std::chrono::milliseconds{50};

class RealExchange final : public storesim::Exchange, private client::CallListener {
 public:
  RealExchange(client::EndpointConnection& line, client::EndpointConnectionOwner& keeper,
               std::string_view path, const std::string& token, ExchangeCallbacks callbacks)
      : line_(&line), keeper_(keeper), callbacks_(std::move(callbacks)) {
    client::CallHead head;
    head.authority = "quorate";
    head.path = path;
    if (!token.empty()) {
      head.metadata.add("token", token);
    }
    id_ = line.session().begin(head, *this);
  }
  ~RealExchange() override { RealExchange::cancel(); }

  void send_message(const google::protobuf::MessageLite& message) override {
    if (!has_ended()) {
      line_->session().send(id_, message.SerializeAsString());
      keeper_.connection_changed();
    }
  }
  void half_close() override {
    if (!has_ended()) {
      line_->session().close_sending(id_);
      keeper_.connection_changed();
    }
  }
  void cancel() override {
    if (client::EndpointConnection* line = std::exchange(line_, nullptr)) {
      line->session().cancel(id_);
      keeper_.connection_changed();
    }
  }
  [[nodiscard]] bool has_ended() const override { return line_ == nullptr; }
  void stall(bool stalls) override {
    if (!has_ended()) {
      line_->session().accept_messages(id_, !stalls);
      keeper_.connection_changed();
    }
  }

 private:
  void on_message(std::string_view bytes) override { callbacks_.message(bytes); }
  void on_end(const client::CallEnd& end) override {
    line_ = nullptr;
    // A copy, because the callback may destroy this object.
    const ExchangeCallbacks callbacks = callbacks_;
    const bool nobody_knows = !end.from_server && !end.not_executed;
    callbacks.finished(nobody_knows ? server::status_of(server::fault::kTimedOut) : end.status);
  }

  client::EndpointConnection* line_;  // null after the end of the call
  client::EndpointConnectionOwner& keeper_;
  ExchangeCallbacks callbacks_;
  client::GrpcSession::Id id_ = 0;
};

}  // namespace

class RealConnection final : public storesim::MemberConnection {
 public:
  RealConnection(env::Address at, client::EndpointConnectionOwner& keeper)
      : at_(std::move(at)), keeper_(keeper) {}

  std::shared_ptr<storesim::Exchange> call(std::string_view path, const std::string& token,
                                           ExchangeCallbacks callbacks) override {
    return std::make_shared<RealExchange>(*line_, keeper_, path, token, std::move(callbacks));
  }
  [[nodiscard]] bool is_open() const { return line_ != nullptr && line_->takes_calls(); }
  void close() { line_.reset(); }

  // Reads and writes, and reconnects a lost connection. Called once in each turn of the actor.
  void pump(env::Actor& actor, env::TimerWheel& wheel, const client::ClientOptions& options) {
    if (line_ != nullptr) {
      line_->flush();
    }
    const bool leaves = line_ != nullptr && line_->is_ready() && !line_->takes_calls();
    if (line_ != nullptr && (line_->is_closed() || (leaves && !line_->session().has_calls()))) {
      line_.reset();
      wheel.set(dial_, keeper_.now() + kBetweenDials);
    }
    if (line_ == nullptr && !dial_.is_set()) {
      line_ = std::make_unique<client::EndpointConnection>(actor, wheel, options, at_, keeper_);
    }
  }

 private:
  const env::Address at_;
  client::EndpointConnectionOwner& keeper_;
  std::unique_ptr<client::EndpointConnection> line_;
  env::CallbackTimer dial_{[](Instant) {}};
};

RealEnvironment::RealEnvironment(env::Env& env, std::uint64_t seed,
                                 const std::vector<env::Address>& members)
    : ClientEnvironment(seed), env_(env) {
  for (const env::Address& at : members) {
    connections_.push_back(
        std::make_unique<RealConnection>(at, static_cast<client::EndpointConnectionOwner&>(*this)));
  }
  actor_ = env.start_actor("clients", [this] { work(); });
  actor_->wake();
}

RealEnvironment::~RealEnvironment() { end(); }

void RealEnvironment::end() {
  actor_->end([this] {
    for (const auto& connection : connections_) {
      connection->close();
    }
    later_.clear();
  });
}

void RealEnvironment::run(std::function<void()> what) { tasks_.put(std::move(what), *actor_); }

void RealEnvironment::after(Duration time, std::function<void()> what) {
  later_.emplace(env_.now() + time, std::move(what));
  actor_->wake();
}

storesim::MemberConnection* RealEnvironment::connection(std::size_t member) {
  return connections_[member]->is_open() ? connections_[member].get() : nullptr;
}

void RealEnvironment::work() {
  std::vector<std::function<void()>> tasks;
  tasks_.take(tasks);
  for (const auto& task : tasks) {
    task();
  }
  wheel_.run(env_.now());
  while (!later_.empty() && later_.begin()->first <= env_.now()) {
    const auto due = later_.extract(later_.begin());
    due.mapped()();
  }
  for (const auto& connection : connections_) {
    connection->pump(*actor_, wheel_, options_);
  }
  actor_->alarm(std::min(wheel_.next(), later_.empty() ? kNever : later_.begin()->first));
}

}  // namespace quorate::livestore
