#include "server/http/server_call.h"

#include <utility>

#include <fmt/format.h>

#include "base/assert.h"
#include "env/address.h"
#include "server/http/write_queue.h"

namespace quorate::http {
namespace {

rpc::Status too_many_requests() {
  return {rpc::Code::kResourceExhausted, "etcdserver: too many requests"};
}

}  // namespace

ServerCall::ServerCall(const CallContext& call_context, Exchange& exchange,
                       const rpc::Method& method, rpc::Metadata metadata,
                       std::optional<Duration> timeout)
    : call_context_(call_context),
      exchange_(exchange),
      method_(method),
      metadata_(std::move(metadata)),
      deadline_alarm_(
          [this](Instant) { fail({rpc::Code::kDeadlineExceeded, "context deadline exceeded"}); }),
      request_timer_([this](Instant now) { check_request(now); }) {
  channel_->receiver = this;
  channel_->owner = exchange.connection().memory_owner();
  channel_->memory = &call_context.mailbox->memory();
  channel_->backlog = exchange.backlog();
  channel_->max_message_bytes = call_context.options.max_answer_bytes;
  call_context_.wheel.set(deadline_alarm_, timeout ? call_context.now() + *timeout : kNever);
  rpc::MethodCounts::add(method.counts->started, 1);
  if (!method.counts->observers.empty()) {
    began_ = call_context.now();
  }
}

ServerCall::~ServerCall() {
  end(rpc::Code::kCancelled);
  channel_->set_unsent(0);
}

void ServerCall::begin() {
  handler_ = method_.begin(*this);
  QUORATE_ASSERT(handler_ != nullptr);
  if (authentication_ && authentication_->ok()) {
    exchange_.connection().on_authenticated();
  }
}

void ServerCall::set_authentication(const std::optional<rpc::Status>& status) {
  authentication_ = status;
  if (status && status->ok()) {
    exchange_.connection().on_authenticated();
  }
  if (awaited_permit_bytes_ > 0 && !leave_request_queue_) {
    request_permit(awaited_permit_bytes_);
  }
}

// ---- From the client

rpc::RequestTicket ServerCall::admit(std::size_t bytes, RequestKind kind) {
  rpc::RequestTicket ticket = exchange_.connection().admit_request(bytes, kind);
  if (!ticket) {
    fail(too_many_requests());
  }
  return ticket;
}

bool ServerCall::readmit_as_read() {
  if (!has_ended_) {
    ticket_ = admit(ticket_->bytes() - kRequestOverhead, RequestKind::kOther);
  }
  return !has_ended_;
}

void ServerCall::pass_message(std::string_view message) {
  if (has_ended_) {
    return;
  }
  if (!method_.client_streams && delivered_messages_ > 0) {
    fail({rpc::Code::kInternal,
          fmt::format("{} accepts one message, but the client sent more", method_.path)});
    return;
  }
  // A write keeps its permit until it is applied. Other requests may wait for their client, and
  // must not keep it for so long.
  rpc::Permit permit = std::move(received_permit_);
  RequestKind kind = permit ? RequestKind::kWriteWithPermit : RequestKind::kWrite;
  if (method_.overload == rpc::OverloadClass::kExempt) {
    kind = RequestKind::kOther;
    permit = nullptr;
  }
  ticket_ = admit(message.size(), kind);
  if (!ticket_) {
    return;
  }
  ticket_->permit = std::move(permit);
  ++delivered_messages_;
  rpc::MethodCounts::add(method_.counts->messages_received, 1);
  rpc::MethodCounts::add(method_.counts->bytes_received, message.size());
  if (ticket_->needs_permit) {
    QUORATE_ASSERT(!method_.client_streams);
    waiting_write_ = Bytes::copy_of(message);
    request_permit(ticket_->bytes());
    return;
  }
  handler_->on_message(message);
  if (method_.client_streams) {
    ticket_.reset();  // an idle stream has no pending request
  }
}

void ServerCall::pass_end() {
  if (has_ended_ || waiting_write_) {  // the handler of a write needs only its message
    return;
  }
  if (!method_.client_streams && delivered_messages_ == 0) {
    fail({rpc::Code::kInternal,
          fmt::format("{} needs a message, but the client sent none", method_.path)});
    return;
  }
  handler_->on_half_close();
}

void ServerCall::expect_more(bool expected) {
  if (request_permit_) {
    return;  // check_request() sets the timer
  }
  if (expected && !has_ended_ && !leave_request_queue_) {
    call_context_.wheel.set(request_timer_,
                            call_context_.now() + call_context_.options.body_deadline);
  } else {
    request_timer_.cancel();
  }
}

void ServerCall::on_body(std::size_t received, std::size_t message_bytes) {
  received_since_check_ += received;
  if (call_context_.mailbox->memory().needs_permit(message_bytes) && !has_ended_ &&
      !request_permit_ && awaited_permit_bytes_ == 0) {
    request_permit(message_bytes);
  }
}

std::size_t ServerCall::buffered() const {
  return (request_permit_ ? 0 : incomplete_bytes()) + (waiting_write_ ? waiting_write_->size() : 0);
}

// Acquires a permit for the current request, or pauses the request until it can get one.
void ServerCall::request_permit(std::size_t bytes) {
  awaited_permit_bytes_ = bytes;
  if (!authentication_) {
    exchange_.pause_request();
    return;
  }
  if (!authentication_->ok()) {
    fail(*authentication_);
    return;
  }
  rpc::MemoryQueue& queue = call_context_.mailbox->memory().requests();
  if (rpc::Permit permit = queue.try_acquire(channel_->owner, bytes)) {
    on_request_permit(std::move(permit));
    return;
  }
  const auto on_granted = [this, channel = channel_,
                           mailbox = call_context_.mailbox](const rpc::Permit& permit) {
    mailbox->put({channel, [this, permit] {
                    if (awaited_permit_bytes_ == permit->bytes()) {  // otherwise it came too late
                      on_request_permit(permit);
                    }
                  }});
  };
  leave_request_queue_ = queue.acquire(channel_->owner, bytes, on_granted);
  exchange_.pause_request();
}

void ServerCall::stop_waiting() {
  awaited_permit_bytes_ = 0;
  if (leave_request_queue_) {
    std::exchange(leave_request_queue_, nullptr)();
  }
}

void ServerCall::on_request_permit(rpc::Permit permit) {
  stop_waiting();
  if (const std::optional<Bytes> write = std::exchange(waiting_write_, std::nullopt)) {
    ticket_->permit = std::move(permit);
    handler_->on_message(write->text());
    exchange_.resume_request(0);
    return;
  }
  request_permit_ = std::move(permit);
  received_since_check_ = 0;
  excused_checks_ = 0;
  last_received_ = call_context_.now();
  const Duration interval = call_context_.mailbox->memory().limits().short_timeout();
  call_context_.wheel.set(request_timer_, last_received_ + interval);
  exchange_.resume_request(request_permit_->bytes());
}

void ServerCall::on_message_received() {
  received_permit_ = std::move(request_permit_);
  if (awaited_permit_bytes_ > 0) {  // the whole message has fit into the window of its stream
    stop_waiting();
    exchange_.resume_request(0);
  }
}

// Ends a call whose request has paused for too long, or arrives too slowly while others wait for
// its memory.
void ServerCall::check_request(Instant now) {
  const std::size_t received = std::exchange(received_since_check_, 0);
  last_received_ = received > 0 ? now : last_received_;
  const bool is_in_time = request_permit_ &&
                          !request_permit_->is_too_slow(channel_->owner.connection, received) &&
                          now < last_received_ + call_context_.options.body_deadline;
  // The client can cause waiting input, too, so this excuses it only for a while.
  constexpr int kMaxExcusedChecks = 2;
  if (is_in_time ||
      (exchange_.connection().is_input_waiting() && ++excused_checks_ <= kMaxExcusedChecks)) {
    const Duration interval = call_context_.mailbox->memory().limits().short_timeout();
    call_context_.wheel.set(request_timer_, now + interval);
    return;
  }
  call_context_.options.on_cut_off(peer(), rpc::CutOff::kSlowCall);
  fail({rpc::Code::kDeadlineExceeded, "the client did not complete its request in time"});
}

void ServerCall::lost() { end(rpc::Code::kCancelled); }

// ---- To the client

void ServerCall::on_reply(rpc::ReplyPart part) {
  if (auto* message = std::get_if<rpc::Message>(&part)) {
    send_message(std::move(*message));
  } else if (const auto* status = std::get_if<rpc::Status>(&part)) {
    finish(*status);
  } else {
    QUORATE_ASSERT(false, fmt::format("{} is a call, but its reply is a page", method_.path));
  }
}

void ServerCall::send_message(rpc::Message message) {
  if (has_ended_) {
    return;
  }
  QUORATE_ASSERT(method_.server_streams || sent_ == 0,
                 fmt::format("{} must send only one response", method_.path));
  const std::size_t size = message.bytes.size();
  if (size > channel_->max_message_bytes) {
    fail(rpc::answer_too_large(channel_->max_message_bytes));
    return;
  }
  if (message.permit) {
    channel_->begin_sending(message.permit);
  } else if (call_context_.mailbox->memory().is_large(size)) {
    fail(
        {rpc::Code::kInternal,
         fmt::format("{} has reserved no memory for a response of {} bytes; please report this bug",
                     method_.path, size)});
    return;
  }
  ++sent_;
  rpc::MethodCounts::add(method_.counts->messages_sent, 1);
  rpc::MethodCounts::add(method_.counts->bytes_sent, size);
  put_message(std::move(message));
  on_sent();
}

void ServerCall::finish(const rpc::Status& status) {
  if (has_ended_) {
    return;
  }
  if (status.ok() && !method_.server_streams && sent_ == 0) {
    end(rpc::Code::kInternal);
    put_end({rpc::Code::kInternal, fmt::format("{} ended without a response", method_.path)});
    return;
  }
  if (!status.ok()) {
    fail(status);
    return;
  }
  end(status.code);
  put_end(status);
}

void ServerCall::fail(const rpc::Status& status) {
  if (has_ended_) {
    return;
  }
  if (method_.counts->on_failure) {
    method_.counts->on_failure(*this, status);
  }
  end(status.code);
  put_end(status);
}

// The senders must not write during this function, so an empty task resumes them later.
void ServerCall::on_sent() {
  if (channel_->set_unsent(exchange_.unsent())) {
    call_context_.mailbox->put({channel_, [] {}});
  }
}

void ServerCall::set_stall_timer() {
  call_context_.wheel.set(stall_timer_, call_context_.now() + channel_->check_interval());
}

std::string ServerCall::client_name() const {
  const std::string address = env::without_port(exchange_.connection().peer());
  const std::string user = exchange_.connection().user();
  return user.empty() ? address : fmt::format("{} at {}", user, address);
}

// Also runs after the end of the call, while the connection still sends its messages.
void ServerCall::check_progress() {
  on_sent();
  const auto progress = channel_->check_progress();
  if (progress == rpc::ReplyChannel::Progress::kReading) {
    set_stall_timer();
  } else if (progress == rpc::ReplyChannel::Progress::kStalled) {
    fail(rpc::stalled_client());
    // The error waits behind the unsent messages. They must not keep their permits until then.
    if (channel_->is_sending_with_permit()) {
      exchange_.reset_call();
    }
  }
}

void ServerCall::on_end(std::function<void(rpc::Code)> callback) {
  if (!on_end_) [[likely]] {
    on_end_.swap(callback);
    return;
  }
  on_end_ = [first = std::move(on_end_), second = std::move(callback)](rpc::Code code) {
    first(code);
    second(code);
  };
}

void ServerCall::end(rpc::Code code) {
  if (!std::exchange(has_ended_, true)) {
    method_.counts->ended(code);
    if (on_end_) {
      on_end_(code);
    }
    if (began_ != kNever) {
      const Duration duration = call_context_.now() - began_;
      for (const auto& observer : method_.counts->observers) {
        observer(duration, code);
      }
    }
  }
  channel_->end();
  ticket_.reset();
  stop_waiting();
  waiting_write_.reset();
  request_permit_.reset();
  received_permit_.reset();
  deadline_alarm_.cancel();
  request_timer_.cancel();
}

}  // namespace quorate::http
