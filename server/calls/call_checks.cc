#include "server/calls/call_checks.h"

#include <algorithm>
#include <string_view>
#include <variant>

#include "base/assert.h"
#include "server/cluster/cluster_version.h"

namespace quorate::server {
namespace {

// How often this member checks within `leader_timeout_` whether it knows a leader, as in etcd.
constexpr int kChecksPerTimeout = 3;
// The most client versions that are counted separately. Clients can send any text as their version,
// and each version needs memory in this process and in Prometheus.
constexpr std::size_t kMaxVersions = 32;
// The most messages that a delayed stream buffers. The method later handles them without a pause.
constexpr std::size_t kMaxDelayedMessages = 10'000;

// Returns OK if the caller is logged in or authentication is disabled, and otherwise the error.
rpc::Status authentication_of(Tokens& tokens, const rpc::Metadata& caller) {
  if (!tokens.enabled()) {
    return {};
  }
  const ClientIdentity identity = tokens.identify(caller);
  const bool is_anonymous = identity.status.ok() && identity.user.empty();
  return is_anonymous ? status_of(kv::StoreRefusal::kUserEmpty) : identity.status;
}

// Returns whether this member would refuse the caller, possibly only because it has not yet applied
// a login or the end of authentication.
bool may_lag_behind_caller(Tokens& tokens, const rpc::Method& method, const rpc::Metadata& caller,
                           const rpc::Status& authentication) {
  if (caller.token.empty()) {
    return !authentication.ok() && method.login == rpc::LoginRule::kLoginFirst;
  }
  return (!tokens.enabled() || !authentication.ok()) && !tokens.is_never_valid(caller.token);
}

// Returns whether this member knows no leader, although it has known one since its start.
bool has_lost_leader(const Backend& backend) {
  return backend.leader() == kNoNode && backend.leader_changes() > 0;
}

// Ends a call with an error. A call with a client stream ends immediately, because its client may
// wait for the server before it sends a message. Any other call ends when its message has arrived.
class RefusedCall final : public rpc::Handler {
 public:
  RefusedCall(const rpc::Method& method, rpc::Call& call, rpc::Status why)
      : call_(call), why_(std::move(why)) {
    if (method.client_streams) {
      call.finish(why_);
    }
  }
  void on_message(std::string_view /*bytes*/) override { call_.finish(why_); }
  void on_half_close() override { call_.finish(why_); }

 private:
  rpc::Call& call_;
  rpc::Status why_;
};

std::unique_ptr<rpc::Handler> begin_known(const ServiceContext& context, const rpc::Method& method,
                                          rpc::Call& call) {
  if (context.backend.is_learner() && method.learners == rpc::LearnerRule::kVotersOnly) {
    return std::make_unique<RefusedCall>(method, call, learner_refusal(call.metadata()));
  }
  return method.begin(call);
}

}  // namespace

// Lets all delayed calls share one request to the leader at a time. Such a call needs no login, so
// it must leave nothing behind in the queues of the runtime when its client cancels it.
class SharedConfirmation : public std::enable_shared_from_this<SharedConfirmation> {
 public:
  explicit SharedConfirmation(Backend& backend) : backend_(backend) {}

  // Finishes `reply` with the result of a Backend::confirm() that begins after this call. Returns
  // the number for remove().
  std::uint64_t add(rpc::Reply reply) {
    const std::uint64_t number = ++last_number_;
    waiting_.emplace(number, std::move(reply));
    begin_next();
    return number;
  }
  void remove(std::uint64_t number) { waiting_.erase(number); }

 private:
  void begin_next() {
    if (waiting_.empty() || std::exchange(is_running_, true)) {
      return;
    }
    backend_.confirm([self = shared_from_this(), last = last_number_](const rpc::Status& status) {
      auto& waiting = self->waiting_;
      while (!waiting.empty() && waiting.begin()->first <= last) {
        waiting.extract(waiting.begin()).mapped().finish(status);
      }
      self->is_running_ = false;
      self->begin_next();
    });
  }

  Backend& backend_;
  std::map<std::uint64_t, rpc::Reply> waiting_;
  std::uint64_t last_number_ = 0;
  bool is_running_ = false;
};

namespace {

// Buffers the client's messages until this member has applied everything that was committed when
// the call arrived. Then passes them to the method.
class DelayedCall final : public rpc::Handler, private rpc::ReplyReceiver {
 public:
  DelayedCall(ServiceContext& context, std::shared_ptr<SharedConfirmation> confirmation,
              const rpc::Method& method, rpc::Call& call)
      : context_(context), confirmation_(std::move(confirmation)), method_(method), call_(call) {
    channel_->receiver = this;
    number_ = confirmation_->add(call.reply().with_channel(channel_));
  }
  ~DelayedCall() override {
    confirmation_->remove(number_);
    channel_->end();
  }

  void on_message(std::string_view bytes) override {
    if (handler_) {
      handler_->on_message(bytes);
      return;
    }
    bytes_ += bytes.size();
    if (method_.client_streams &&
        (bytes_ > context_.settings.max_request_bytes || messages_.size() == kMaxDelayedMessages)) {
      const bool has_token = !call_.metadata().token.empty();
      call_.finish(status_of(has_token ? fault::kInvalidToken : fault::kNoLeader));
      return;
    }
    messages_.push_back({std::string{bytes}, call_.reply()});
  }
  void on_half_close() override {
    half_closed_ = true;
    if (handler_) {
      handler_->on_half_close();
    }
  }

 private:
  struct DelayedMessage {
    std::string bytes;
    rpc::Reply reply;  // makes the message count as a pending request of its client
  };

  void on_reply(rpc::ReplyPart word) override {
    QUORATE_ASSERT(handler_ == nullptr);
    const auto& status = std::get<rpc::Status>(word);
    if (!status.ok()) {
      call_.finish(status);
      return;
    }
    context_.tokens.on_caught_up(call_.metadata().token);
    handler_ = begin_known(context_, method_, call_);
    const rpc::Reply reply = call_.reply();
    for (const DelayedMessage& message : std::exchange(messages_, {})) {
      if (!reply.over()) {
        handler_->on_message(message.bytes);
      }
    }
    if (half_closed_ && !reply.over()) {
      handler_->on_half_close();
    }
    // This comes last, because it can pass further messages to the handler.
    call_.set_authentication(authentication_of(context_.tokens, call_.metadata()));
  }

  ServiceContext& context_;
  const std::shared_ptr<SharedConfirmation> confirmation_;
  std::uint64_t number_ = 0;
  const rpc::Method& method_;
  rpc::Call& call_;
  std::shared_ptr<rpc::ReplyChannel> channel_ = std::make_shared<rpc::ReplyChannel>();
  std::unique_ptr<rpc::Handler> handler_;
  std::vector<DelayedMessage> messages_;
  std::size_t bytes_ = 0;
  bool half_closed_ = false;
};

}  // namespace

CallChecks::CallChecks(env::Executor& loop, ServiceContext& context, Duration leader_timeout)
    : loop_(loop),
      context_(context),
      confirmation_(std::make_shared<SharedConfirmation>(context.backend)),
      leader_timeout_(leader_timeout),
      leader_timer_([this](Instant now) { check_leader(now); }) {}

void CallChecks::require_logins(rpc::Router& router) {
  router.intercept([this](const rpc::Method& method) -> rpc::Method::Begin {
    if (method.login == rpc::LoginRule::kHandlerChecks) {
      return method.begin;
    }
    return [&tokens = context_.tokens, method](rpc::Call& call) -> std::unique_ptr<rpc::Handler> {
      const rpc::Status why = authentication_of(tokens, call.metadata());
      return why.ok() ? method.begin(call) : std::make_unique<RefusedCall>(method, call, why);
    };
  });
}

void CallChecks::guard(rpc::Router& router) {
  router.intercept([this](rpc::Method method) {
    return [this, method = std::move(method)](rpc::Call& call) { return begin(method, call); };
  });
}

std::unique_ptr<rpc::Handler> CallChecks::begin(const rpc::Method& method, rpc::Call& call) {
  loop_.assert_on_loop();
  const rpc::Metadata& metadata = call.metadata();
  count(method, metadata.client_version);
  const rpc::Status authentication = authentication_of(context_.tokens, metadata);
  call.set_authentication(authentication);
  const bool lacks_leader = metadata.needs_leader && context_.backend.leader() == kNoNode;
  if (lacks_leader && has_lost_leader(context_.backend)) {
    return std::make_unique<RefusedCall>(method, call, status_of(fault::kNoLeader));
  }
  if (method.length == rpc::CallLength::kLong) {
    add_long_call({call.reply(), metadata.needs_leader});
  }
  if (lacks_leader || may_lag_behind_caller(context_.tokens, method, metadata, authentication)) {
    if (!authentication.ok()) {
      call.set_authentication(std::nullopt);
    }
    return std::make_unique<DelayedCall>(context_, confirmation_, method, call);
  }
  return begin_known(context_, method, call);
}

void CallChecks::count(const rpc::Method& method, const std::string& version) {
  std::pair<std::string, std::string> key{method.has_streams() ? "stream" : "unary",
                                          version.empty() ? "unknown" : version};
  if (versions_.size() >= kMaxVersions && !versions_.contains(key)) {
    key.second = "other";
  }
  ++versions_[key];
}

void CallChecks::add_long_call(const LongCall& open) {
  if (long_calls_.size() >= clean_at_) {
    std::erase_if(long_calls_, [](const LongCall& each) { return each.reply.over(); });
    clean_at_ = 2 * long_calls_.size() + 16;
  }
  long_calls_.push_back(open);
  if (open.needs_leader && !leader_timer_.is_set()) {
    loop_.set(leader_timer_, loop_.now());
  }
}

void CallChecks::end_all(const rpc::Status& why) {
  loop_.assert_on_loop();
  QUORATE_ASSERT(!why.ok());
  for (const LongCall& open : long_calls_) {
    open.reply.finish(why);
  }
}

void CallChecks::check_leader(Instant now) {
  const bool is_lost = has_lost_leader(context_.backend);
  without_leader_ = is_lost ? std::min(without_leader_, now) : kNever;
  const bool too_long = is_lost && now - without_leader_ >= leader_timeout_;
  bool is_wanted = false;
  for (const LongCall& open : long_calls_) {
    const bool wants = open.needs_leader && !open.reply.over();
    is_wanted = is_wanted || wants;
    if (wants && !too_long) {
      break;
    }
    if (wants) {
      open.reply.finish(status_of(fault::kNoLeader));
    }
  }
  if (is_wanted) {
    loop_.set(leader_timer_, now + leader_timeout_ / kChecksPerTimeout);
  }
}

}  // namespace quorate::server
