#include "server/http/server_call.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/assert.h"

namespace quorate::http {

ServerCall::ServerCall(const CallContext& call_context, Exchange& exchange,
                       const rpc::Method& method, rpc::Metadata metadata,
                       std::optional<Duration> timeout)
    : call_context_(call_context),
      exchange_(exchange),
      method_(method),
      metadata_(std::move(metadata)),
      deadline_alarm_(
          [this](Instant) { fail({rpc::Code::kDeadlineExceeded, "context deadline exceeded"}); }),
      request_timer_([this](Instant) {
        fail({rpc::Code::kDeadlineExceeded, "the client did not complete its request in time"});
      }) {
  channel_->receiver = this;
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
  channel_->unsent.store(0, std::memory_order_relaxed);
  channel_->retained.store(0, std::memory_order_relaxed);
}

void ServerCall::begin() {
  handler_ = method_.begin(*this);
  QUORATE_ASSERT(handler_ != nullptr);
}

// ---- From the client

rpc::RequestTicket ServerCall::admit(std::size_t bytes, rpc::OverloadClass overload) {
  rpc::RequestTicket ticket = exchange_.admit_request(bytes, overload);
  if (!ticket) {
    fail({rpc::Code::kResourceExhausted, "etcdserver: too many requests"});
  }
  return ticket;
}

bool ServerCall::pass_message(std::string_view message) {
  if (has_ended_) {
    return false;
  }
  if (!method_.client_streams && delivered_messages_ > 0) {
    fail({rpc::Code::kInternal,
          fmt::format("{} accepts one message, but the client sent more", method_.path)});
    return false;
  }
  ticket_ = admit(message.size(), method_.overload);
  if (!ticket_) {
    return false;
  }
  ++delivered_messages_;
  rpc::MethodCounts::add(method_.counts->messages_received, 1);
  rpc::MethodCounts::add(method_.counts->bytes_received, message.size());
  handler_->on_message(message);
  if (method_.client_streams) {
    ticket_.reset();  // an idle stream has no pending request
  }
  return !has_ended_;
}

void ServerCall::pass_end() {
  if (has_ended_) {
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
  if (expected && !has_ended_) {
    call_context_.wheel.set(request_timer_,
                            call_context_.now() + call_context_.options.body_deadline);
  } else {
    request_timer_.cancel();
  }
}

void ServerCall::lost() { end(rpc::Code::kCancelled); }

// ---- To the client

void ServerCall::on_reply(rpc::ReplyPart part) {
  if (const Bytes* message = std::get_if<Bytes>(&part)) {
    send(*message);
  } else if (const auto* paced = std::get_if<rpc::PacedMessage>(&part)) {
    send_exempt(paced->message);
  } else if (const auto* status = std::get_if<rpc::Status>(&part)) {
    finish(*status);
  } else {
    QUORATE_ASSERT(false, fmt::format("{} is a call, but its reply is a page", method_.path));
  }
}

std::optional<std::string> ServerCall::exceeded_limit() const {
  const HttpOptions& options = call_context_.options;
  if (exempt_.counted(exchange_.unsent()) >= options.max_stream_bytes) {
    return fmt::format("{} bytes are unsent for this call", options.max_stream_bytes);
  }
  const rpc::SendBacklog* backlog = channel_->backlog.get();
  if (backlog != nullptr &&
      backlog->exempt.counted(backlog->unsent()) >= options.max_client_bytes) {
    return fmt::format("{} bytes are unsent for this client", options.max_client_bytes);
  }
  return std::nullopt;
}

// The response of a call without a stream is always sent, because it may report a write that was
// done. Services check Reply::has_room() before they create a large response.
void ServerCall::send(const Bytes& message) {
  if (has_ended_) {
    return;
  }
  QUORATE_ASSERT(method_.server_streams || sent_ == 0,
                 fmt::format("{} must send only one response", method_.path));
  if (!method_.server_streams) {
    send_exempt(message);
    return;
  }
  if (const auto bound = exceeded_limit()) {
    fail({rpc::Code::kResourceExhausted,
          fmt::format("more than {}; read faster or request less data", *bound)});
    return;
  }
  send_unchecked(message);
}

void ServerCall::send_exempt(const Bytes& message) {
  const std::size_t before = exchange_.unsent();
  send_unchecked(message);
  const std::size_t added = std::max(exchange_.unsent(), before) - before;
  exempt_.add(added);
  if (channel_->backlog) {
    channel_->backlog->exempt.add(added);
  }
}

void ServerCall::send_unchecked(const Bytes& message) {
  if (has_ended_) {
    return;
  }
  if (message.size() > channel_->max_message_bytes) {
    fail(rpc::answer_too_large(channel_->max_message_bytes));
    return;
  }
  ++sent_;
  rpc::MethodCounts::add(method_.counts->messages_sent, 1);
  rpc::MethodCounts::add(method_.counts->bytes_sent, message.size());
  put_message(message);
  // The JSON gateway keeps the response of a call without a stream until finish().
  channel_->unsent.store(std::max(exchange_.unsent(), message.size()), std::memory_order_relaxed);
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

void ServerCall::on_sent() {
  const std::size_t unsent = exchange_.unsent();
  exempt_.limit_to(unsent);
  channel_->unsent.store(unsent, std::memory_order_relaxed);
  channel_->retained.store(exchange_.retained(), std::memory_order_relaxed);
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
  channel_->receiver = nullptr;
  channel_->over.store(true, std::memory_order_relaxed);
  ticket_.reset();
  deadline_alarm_.cancel();
  request_timer_.cancel();
}

}  // namespace quorate::http
