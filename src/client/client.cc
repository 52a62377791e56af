// The client of typed state machines (quorate/client.h).
//
// The client has one connection at a time. If a request fails there, the client closes the
// connection, and sends all unanswered requests to the next node: to the leader if it knows its
// address, and otherwise to the next address in its list. If no node accepts a request for a
// second, the leader may be out of the client's reach. The client then asks the node that it can
// reach to forward the requests to the leader.
#include "quorate/client.h"

#include <algorithm>
#include <map>
#include <optional>

#include "base/assert.h"
#include "env/mailbox.h"
#include "env/posix/env.h"
#include "env/posix/system.h"
#include "machine/session_codec.h"
#include "node/client_protocol.h"
#include "node/node_tls.h"
#include "node/once_callback.h"
#include "node/runtime_options.h"
#include "quorate/session.h"
#include "transport/frame_stream.h"

namespace quorate::detail {
namespace {

// If a node answers nothing for this time, the client tries the next one, and doubles the time.
constexpr Duration kFirstResponseTimeout = std::chrono::seconds{1};
static_assert(2 * kMaxWaitAtPort <= kFirstResponseTimeout);
constexpr Duration kMaxResponseTimeout = std::chrono::seconds{8};
constexpr Duration kPauseBetweenRounds = std::chrono::milliseconds{20};
constexpr Duration kSearchBeforeForwarding = std::chrono::seconds{1};
// The destructor waits this long for the group to close the session. Otherwise, the session
// expires.
constexpr std::chrono::milliseconds kCloseTimeout{200};

}  // namespace

class ClientBase::Connector final : private net::FrameStream::Owner {
 public:
  struct RemoteCall {
    ClientRequestKind kind = ClientRequestKind::kCommand;
    std::string bytes = {};
    std::uint64_t known = 0;        // ClientRequest::known; not 0 for a call of wait_for_change()
    bool extends_deadline = false;  // each response of the group postpones `deadline`
    bool closes_session = false;
    Instant deadline = kNever;
    std::function<void(Outcome)> done = {};
    std::shared_ptr<std::stop_callback<std::function<void()>>> on_cancel = {};
    std::stop_token cancel = {};
    // A command with its number in the session. `sequence` is 0 until the command has a number.
    Session::NumberedCommand numbered = {};
    bool is_sent = false;          // sent on the current connection, and not answered
    bool may_have_effect = false;  // an earlier copy of the command may be in the log
  };

  Connector(const std::vector<std::string>& addresses, ClientSettings settings)
      : settings_(std::move(settings)), usable_(configure(addresses)) {}
  ~Connector() override {
    if (usable_) {
      auto closed = Future<Outcome>::of([this](auto done) {
        submit({.closes_session = true}, {.deadline = kCloseTimeout}, std::move(done));
      });
      closed.get();
    }
    actor_->end([this] {
      frames_.close();
      take_new_calls();
      while (!calls_.empty()) {
        give_up(calls_.begin(), "the client was destroyed");
      }
    });
  }

  // Passes a call to the actor, or refuses it immediately. Thread-safe.
  void submit(RemoteCall call, const RequestOptions& options, Done&& done) {
    if (!usable_ || call.bytes.size() > kMaxCommandBytes) {
      done(refused(Refusal::kInvalid,
                   usable_ ? "the command is too large" : usable_.error().message));
      return;
    }
    call.extends_deadline = call.known != 0 && !options.deadline;
    call.deadline = call.extends_deadline ? extended_deadline()
                                          : after(options.deadline.value_or(settings_.deadline));
    call.done = std::move(done);
    if (options.cancel.stop_possible()) {
      call.cancel = options.cancel;
      call.on_cancel =
          std::make_shared<std::stop_callback<std::function<void()>>>(call.cancel, [this] {
            has_cancelled_calls_ = true;
            actor_->wake();
          });
    }
    new_calls_.put(std::move(call), *actor_);
  }

 private:
  using Calls = std::map<std::uint64_t, RemoteCall>;

  Instant after(std::chrono::milliseconds time) {
    return env_.now() + *Interrupter::deadline_of({.deadline = time});
  }
  Instant extended_deadline() { return after(settings_.deadline) + kMaxWaitAtPort; }

  Result<void> configure(const std::vector<std::string>& addresses) {
    for (const std::string& text : addresses) {
      const auto address = env::Address::parse(text);
      if (!address) {
        return invalid("addresses: " + address.error().message);
      }
      addresses_.push_back(*address);
    }
    const auto credentials = load_tls_files("tls", settings_.tls, kClientProtocol);
    QUORATE_RETURN_IF_ERROR(credentials);
    if (addresses_.empty()) {
      return invalid("addresses: empty; name the client ports of the nodes");
    }
    layer_ = tls::layer_of(*credentials);
    return {};
  }

  // ---- A turn of the actor

  void work() {
    take_new_calls();
    const Instant now = env_.now();
    if (has_cancelled_calls_.exchange(false) || next_deadline_ <= now) {
      end_late_calls(now);
    }
    if (unanswered_ > 0 && silent_at_ <= now) {
      response_timeout_ = std::min(2 * response_timeout_, kMaxResponseTimeout);
      use_next_node(describe(addresses_[current_]) + " does not answer");
    }
    if (!calls_.empty() && !frames_.is_open() && connect_at_ <= now) {
      connect(now);
    }
    if (has_session_ended_ && unanswered_ == 0) {
      replace_session();
    }
    if (is_connected_ && !has_session_ended_) {
      send_calls(now);
    }
    actor_->alarm(std::min({next_deadline_, unanswered_ > 0 ? silent_at_ : kNever,
                            !calls_.empty() && !frames_.is_open() ? connect_at_ : kNever}));
  }

  void take_new_calls() {
    std::vector<RemoteCall> calls;
    new_calls_.take(calls);
    for (RemoteCall& call : calls) {
      next_deadline_ = std::min(next_deadline_, call.deadline);
      const auto added = calls_.emplace(++last_number_, std::move(call)).first;
      if (added->second.cancel.stop_requested()) {
        give_up(added, "the request was cancelled");
      } else if (added->second.closes_session && !session_) {
        finish(added, done_at({}));
      }
    }
  }

  void end_late_calls(Instant now) {
    next_deadline_ = kNever;
    for (auto each = calls_.begin(); each != calls_.end();) {
      const auto call = each++;
      if (call->second.cancel.stop_requested()) {
        give_up(call, "the request was cancelled");
      } else if (call->second.deadline <= now) {
        give_up(call, "its deadline has passed" + (last_error_.empty() ? "" : ": " + last_error_));
      } else {
        next_deadline_ = std::min(next_deadline_, call->second.deadline);
      }
    }
  }

  void give_up(Calls::iterator at, const std::string& why) {
    const RemoteCall& call = at->second;
    const bool is_unknown =
        call.kind != ClientRequestKind::kQuery && (call.is_sent || call.may_have_effect);
    finish(at, is_unknown ? unknown(why) : refused(Refusal::kTimedOut, why));
  }

  void finish(Calls::iterator at, Outcome outcome) {
    const UserCallbackScope inside;  // also covers the destructors of the callback's captures
    const RemoteCall call = std::move(calls_.extract(at).mapped());
    if (call.numbered.sequence != 0) {
      session_->give_up(call.numbered.sequence);
    }
    // An exception from the callback is dropped, because no caller could catch it.
    static_cast<void>(call_user_code("a callback", [&] {
      call.done(std::move(outcome));
      return Result<void>{};
    }));
  }

  // ---- Sending

  // Sends the calls in their order. Stops at a command that is too far ahead of the oldest call,
  // because the session keeps the results of all commands after the oldest one. Waits do not count
  // as old calls.
  void send_calls(Instant now) {
    const auto oldest =
        std::ranges::find_if(calls_, [](const auto& each) { return each.second.known == 0; });
    for (auto at = calls_.lower_bound(next_to_send_); at != calls_.end(); ++at) {
      RemoteCall& call = at->second;
      if ((call.known == 0 && at->first - oldest->first >= kMaxClientRequests) ||
          unanswered_ >= kMaxClientRequests) {
        return;
      }
      const bool is_command = call.kind == ClientRequestKind::kCommand;
      if (is_command && !session_) {
        open_session(now);
        return;
      }
      if (call.closes_session) {
        call.numbered.bytes = session_->close_command();
      } else if (is_command && call.numbered.sequence == 0) {
        call.numbered = session_->command(call.bytes);
      }
      if (!std::exchange(call.is_sent, true)) {
        send(at->first, call.kind, is_command ? call.numbered.bytes : call.bytes, now, call.known);
      }
      next_to_send_ = at->first + 1;
    }
  }

  void open_session(Instant now) {
    if (!std::exchange(is_opening_, true)) {
      send(kOpening, ClientRequestKind::kCommand, Session::open_command(kSessionLifetime.count()),
           now);
    }
  }

  void send(std::uint64_t number, ClientRequestKind kind, std::string_view bytes, Instant now,
            std::uint64_t known = 0) {
    silent_at_ = unanswered_++ == 0 ? now + response_timeout_ : silent_at_;
    if (kind == ClientRequestKind::kMembers) {
      // Waits for the answer until the call's deadline, instead of repeating the request at the
      // next node. A membership change can take long, and sessions do not deduplicate it.
      silent_at_ = kNever;
    }
    const ClientRequest request{number, settings_.group, kind, may_forward_, bytes, known};
    frames_.send_frame(kClientRequestFrame, false, encode_client_message(request));
  }

  // ---- Receiving

  void line_received(net::Frame frame) override {
    auto response = decode_client_message<ClientResponse>(frame, kClientResponseFrame);
    if (!response || unanswered_ == 0) {
      line_corrupt(response.error_or(invalid("the node sent a response without a request")));
      return;
    }
    actor_->wake();
    --unanswered_;
    silent_at_ = env_.now() + response_timeout_;
    positions_[response->node] = current_;
    Outcome& outcome = response->outcome;
    const auto call = calls_.find(response->number);
    if (call != calls_.end() && outcome.fate != Fate::kUnknown) {
      call->second.is_sent = false;  // the outcome of this attempt is known
    }
    if (!outcome.done() && !is_final_refusal(outcome)) {
      use_next_node(describe(addresses_[current_]) + " answers " + describe(outcome),
                    outcome.leader);
      return;
    }
    searching_since_ = kNever;
    response_timeout_ = std::max(response_timeout_ * 7 / 8, kFirstResponseTimeout);
    last_error_.clear();
    if (response->number == kOpening) {
      on_session_opened(outcome);
    } else if (call != calls_.end()) {
      on_result(call, std::move(outcome));
    }
  }

  void on_session_opened(const Outcome& outcome) {
    is_opening_ = false;
    if (!outcome.done()) {
      refuse_commands(outcome);
      return;
    }
    auto opened = Session::from_result(outcome.result);
    if (opened) {
      session_ = std::move(*opened);
    } else {
      use_next_node(opened.error().message);
    }
  }

  // Fails all waiting commands after the group has refused to open a session, for example because
  // the group is read-only. None of these commands has taken effect.
  void refuse_commands(const Outcome& refusal) {
    for (auto each = calls_.begin(); each != calls_.end();) {
      const auto call = each++;
      if (call->second.kind == ClientRequestKind::kCommand) {
        finish(call, refusal);
      }
    }
  }

  void on_result(Calls::iterator at, Outcome outcome) {
    const RemoteCall& call = at->second;
    if (!outcome.done()) {  // another node may have accepted an earlier copy
      finish(at, call.may_have_effect ? unknown(outcome.detail) : std::move(outcome));
      return;
    }
    if (call.known != 0 && outcome.result.empty()) {
      renew_wait(at);
      return;
    }
    if (call.kind != ClientRequestKind::kCommand || call.closes_session) {
      finish(at, std::move(outcome));
      return;
    }
    auto result = session_->result(call.numbered.sequence, outcome.result);
    if (result) {
      finish(at, done_at(outcome.position, std::move(*result)));
      return;
    }
    if (result.error().code == ErrorCode::kNotFound) {
      has_session_ended_ = true;
      return;
    }
    Outcome refusal = rejected_at(outcome.position, result.error());
    if (const auto decoded = session::decode_result(outcome.result);
        !decoded || !std::holds_alternative<session::PayloadRejected>(*decoded)) {
      refusal.why = Refusal::kInvalid;  // the session has refused it, and not the state machine
    }
    finish(at, std::move(refusal));
  }

  // Moves a wait whose result has not changed behind all other calls, so that it is sent again.
  void renew_wait(Calls::iterator at) {
    auto wait = calls_.extract(at);
    wait.key() = ++last_number_;
    if (wait.mapped().extends_deadline) {
      wait.mapped().deadline = extended_deadline();
    }
    calls_.insert(std::move(wait));
  }

  // Drops the session that has ended, and prepares the commands for a new one. Only commands that
  // have certainly had no effect can be sent again. Requires: no request is unanswered.
  void replace_session() {
    QUORATE_ASSERT(unanswered_ == 0);
    has_session_ended_ = false;
    for (auto each = calls_.begin(); each != calls_.end();) {
      const auto call = each++;
      if (call->second.may_have_effect) {
        give_up(call, "the session ended before the result arrived");
      } else {
        call->second.numbered = {};
      }
    }
    session_.reset();
    next_to_send_ = 0;
  }

  // ---- Connections

  void connect(Instant now) {
    const env::Address& address = addresses_[current_];
    frames_.begin(layer_.connect(actor_->connect(address), address));
    frames_.set_max_body(UINT32_MAX);
    may_forward_ = searching_since_ <= now - kSearchBeforeForwarding;
    unanswered_ = 1;  // the attempt to connect counts as a request, so that it can time out
    silent_at_ = now + response_timeout_;
  }
  void line_opened() override {
    is_connected_ = true;
    unanswered_ = 0;
    actor_->wake();
  }
  void line_drained() override {}
  void line_lost(const Error& why) override { use_next_node(why.message); }
  void line_corrupt(const Error& why) override {
    use_next_node(describe(addresses_[current_]) + ": " + why.message);
  }

  void use_next_node(const std::string& why, NodeId leader = kNoNode) {
    frames_.close();
    is_connected_ = is_opening_ = false;
    unanswered_ = next_to_send_ = 0;
    for (auto& [number, call] : calls_) {
      call.may_have_effect |=
          std::exchange(call.is_sent, false) && call.kind != ClientRequestKind::kQuery;
    }
    const Instant now = env_.now();
    last_error_ = why;
    searching_since_ = calls_.empty() ? kNever : std::min(searching_since_, now);
    const auto known = positions_.find(leader);
    current_ = known != positions_.end() ? known->second : (current_ + 1) % addresses_.size();
    connect_at_ = ++failures_ % addresses_.size() == 0 ? now + kPauseBetweenRounds : now;
    actor_->wake();
  }

  static constexpr std::uint64_t kOpening = 0;  // the number of the request that opens a session

  const ClientSettings settings_;
  std::vector<env::Address> addresses_;
  env::StreamLayer layer_;
  const Result<void> usable_;
  env::PosixEnv env_;
  env::Mailbox<RemoteCall> new_calls_;
  std::atomic<bool> has_cancelled_calls_ = false;

  // ---- Only for the actor
  Calls calls_;
  std::uint64_t last_number_ = 0;
  std::uint64_t next_to_send_ = 0;  // all earlier calls were sent on the current connection
  Instant next_deadline_ = kNever;  // no call has an earlier deadline
  std::optional<Session> session_;
  bool is_opening_ = false;
  bool has_session_ended_ = false;
  net::FrameStream frames_{*this};
  bool is_connected_ = false;
  bool may_forward_ = false;
  std::size_t current_ = 0;                  // the current node's position in addresses_
  std::map<NodeId, std::size_t> positions_;  // the same for each node that has answered
  std::uint64_t unanswered_ = 0;             // pending requests on the current connection
  Duration response_timeout_ = kFirstResponseTimeout;
  Instant silent_at_;                 // when the current node counts as failed
  Instant searching_since_ = kNever;  // the time of the first failure since the last result
  Instant connect_at_;
  std::size_t failures_ = 0;
  std::string last_error_;
  const std::unique_ptr<env::Actor> actor_ = env_.start_actor("client", [this] { work(); });
};

// If a callback destroys the last copy of the client, a new thread closes the connector. Callbacks
// run on the client's thread, which cannot join itself.
ClientBase::ClientBase(const std::vector<std::string>& addresses, const ClientSettings& settings)
    : connector_(new Connector(addresses, settings), [](Connector* connector) {
        const auto close = [connector] { delete connector; };
        if (UserCallbackScope::is_active()) {
          env::start_thread("quorate-close", close).detach();
        } else {
          close();
        }
      }) {}

void ClientBase::send(std::string request, ClientRequestKind kind, const RequestOptions& options,
                      Callback<Outcome> done) const {
  connector_->submit({kind, std::move(request)}, options, std::move(done));
}

void ClientBase::wait_for_change(std::string query, std::string_view known,
                                 const RequestOptions& options, Callback<Outcome> done) const {
  connector_->submit({ClientRequestKind::kQuery, std::move(query), digest_of_result(known)},
                     options, std::move(done));
}

}  // namespace quorate::detail
