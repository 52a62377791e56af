#include "server/grpc/async_reply.h"

#include <utility>

namespace quorate::rpc {

void SendBacklog::resume_waiting() {
  while (!waiting_.empty() && has_room()) {
    const std::shared_ptr<ReplyChannel> call = std::move(waiting_.front());
    waiting_.pop_front();
    call->place_in_backlog_.reset();
    call->resume_waiting();
  }
}

// ---- The channel

void ReplyChannel::add_waiting(const Message& message) {
  in_mailbox_.fetch_add(message.bytes.size(), std::memory_order_relaxed);
  if (backlog && !message.permit) {
    backlog->in_mailbox_.fetch_add(message.bytes.size(), std::memory_order_relaxed);
  }
}

void ReplyChannel::remove_waiting(const Message& message) {
  in_mailbox_.fetch_sub(message.bytes.size(), std::memory_order_relaxed);
  if (backlog && !message.permit) {
    backlog->in_mailbox_.fetch_sub(message.bytes.size(), std::memory_order_relaxed);
  }
}

bool ReplyChannel::set_unsent(std::size_t bytes) {
  const std::size_t before = unsent_.load(std::memory_order_relaxed);
  unsent_.store(bytes, std::memory_order_relaxed);
  if (bytes < before) {
    idle_time_ = Duration{0};
  }
  sent_since_check_ += before - std::min(before, bytes);
  if (before > 0 && bytes == 0) {
    sending_.reset();  // other calls may still share the permit
  }
  return !waiting_.empty() && !place_in_backlog_ && has_own_room() &&
         !std::exchange(needs_resume_, true);
}

void ReplyChannel::begin_sending(const Permit& permit) {
  sending_ = permit;
  if (client_name_.empty()) {
    client_name_ = receiver->client_name();
  }
  sent_since_check_ = 0;
  receiver->set_stall_timer();
}

void ReplyChannel::wait_for_room(ResumeCallback resume, bool holds_view) {
  waiting_.push_back(std::move(resume));
  if (holds_view) {
    holds_view_ = true;
    sent_since_check_ = 0;
    receiver->set_stall_timer();
  }
}

void ReplyChannel::wait_for_permit(std::size_t bytes, MemoryQueue::OnGranted granted) {
  leave_queue_ = memory->responses(bytes).acquire(owner, bytes, std::move(granted));
}

void ReplyChannel::resume_waiting() {
  needs_resume_ = false;
  if (waiting_.empty() || place_in_backlog_ || !has_own_room()) {
    return;
  }
  if (backlog && !backlog->has_room()) {
    place_in_backlog_ = backlog->waiting_.insert(backlog->waiting_.end(), shared_from_this());
    return;
  }
  holds_view_ = false;
  for (const ResumeCallback& resume : std::exchange(waiting_, {})) {
    if (receiver != nullptr) {
      resume();
    }
  }
}

void ReplyChannel::drop_waiting() {
  if (const auto place = std::exchange(place_in_backlog_, std::nullopt)) {
    backlog->waiting_.erase(*place);
  }
  holds_view_ = false;
  waiting_.clear();
  if (leave_queue_) {
    std::exchange(leave_queue_, nullptr)();
  }
}

void ReplyChannel::end() {
  receiver = nullptr;
  over.store(true, std::memory_order_relaxed);
  drop_waiting();
}

// Returns whether the call holds a view of the store or a large message.
bool ReplyChannel::holds_much() const {
  const Permit permit = sending_.lock();
  return holds_view_ || (permit && memory->is_large(permit->bytes()));
}

Duration ReplyChannel::check_interval() const {
  return holds_much() ? memory->limits().stall_timeout : memory->limits().short_timeout();
}

ReplyChannel::Progress ReplyChannel::check_progress() {
  const Permit permit = is_sending_with_permit() ? sending_.lock() : nullptr;
  if (!permit && !holds_view_) {
    return Progress::kHoldsNothing;
  }
  const std::size_t sent = std::exchange(sent_since_check_, 0);
  idle_time_ += sent == 0 ? check_interval() : Duration{0};
  const bool is_awaited =
      permit && permit->demand(owner.connection) != GrantedMemory::Demand::kNobody;
  const bool is_frozen = idle_time_ >= memory->limits().stall_timeout;
  const bool is_stalled = (is_frozen && (holds_much() || is_awaited)) ||
                          (permit && permit->is_too_slow(owner.connection, sent));
  if (is_awaited) {
    memory->report_slow_client(owner.address, client_name_, *permit);
  }
  return is_stalled ? Progress::kStalled : Progress::kReading;
}

void deliver(ReplyTask task) {
  ReplyChannel& channel = *task.channel;
  if (const Message* message = std::get_if<Message>(&task.part)) {
    channel.remove_waiting(*message);
  }
  if (channel.receiver != nullptr) {
    if (const ResumeCallback* resume = std::get_if<ResumeCallback>(&task.part)) {
      (*resume)();
    } else {
      channel.receiver->on_reply(std::move(task.part));
    }
  }
  if (channel.backlog) {
    channel.backlog->resume_waiting();
  }
  channel.resume_waiting();
}

// ---- The reply

void Reply::send(Bytes message, Permit permit) const {
  Message part{std::move(message), std::move(permit)};
  channel_->add_waiting(part);
  mailbox_->put({channel_, std::move(part)});
}

void Reply::finish(Status status) const { mailbox_->put({channel_, std::move(status)}); }

void Reply::send_page(Page page) const { mailbox_->put({channel_, std::move(page)}); }

void Reply::when_room(ResumeCallback resume) const {
  wait_for_room(std::move(resume), /*holds_view=*/false);
}

void Reply::when_room_unless_stalled(ResumeCallback resume) const {
  wait_for_room(std::move(resume), /*holds_view=*/true);
}

void Reply::wait_for_room(ResumeCallback resume, bool holds_view) const {
  mailbox_->put({channel_, [&channel = *channel_, resume = std::move(resume), holds_view] {
                   channel.wait_for_room(resume, holds_view);
                 }});
}

bool Reply::try_reserve(std::size_t bytes, Permit& permit) const {
  // A list that keeps growing a little must not lose its permit every time. A permit for most of
  // the large memory covers any size, because there can't be a second one.
  const bool has_outgrown_permit = permit && bytes > permit->bytes() + permit->bytes() / 8;
  if (has_outgrown_permit && permit->bytes() <= memory().limits().large_memory / 2) {
    permit = nullptr;
  }
  if (permit) {
    permit->resize(bytes);
  } else if (memory().needs_permit(bytes)) {
    permit = memory().responses(bytes).try_acquire(channel_->owner, bytes);
    return permit != nullptr;
  }
  return true;
}

void Reply::reserve(std::size_t bytes, std::function<void(Permit)> resume) const {
  const auto on_granted = [reply = *this, resume = std::move(resume)](const Permit& permit) {
    reply.mailbox_->put({reply.channel_, [resume, permit] { resume(permit); }});
  };
  mailbox_->put({channel_, [&channel = *channel_, bytes, on_granted] {
                   channel.wait_for_permit(bytes, on_granted);
                 }});
}

}  // namespace quorate::rpc
