#include "server/grpc/async_reply.h"

#include <utility>

namespace quorate::rpc {

const Bytes* message_in(const ReplyPart& part) {
  const PacedMessage* paced = std::get_if<PacedMessage>(&part);
  return paced != nullptr ? &paced->message : std::get_if<Bytes>(&part);
}

void ReplyChannel::add_waiting(std::size_t bytes) {
  in_mailbox.fetch_add(bytes, std::memory_order_relaxed);
  if (backlog) {
    backlog->in_mailbox.fetch_add(bytes, std::memory_order_relaxed);
  }
}

void ReplyChannel::remove_waiting(std::size_t bytes) {
  in_mailbox.fetch_sub(bytes, std::memory_order_relaxed);
  if (backlog) {
    backlog->in_mailbox.fetch_sub(bytes, std::memory_order_relaxed);
  }
}

void Reply::put_message(ReplyPart part) const {
  channel_->add_waiting(message_in(part)->size());
  mailbox_->put({channel_, std::move(part)});
}

void Reply::send(Bytes message) const { put_message(std::move(message)); }

void Reply::send_paced(Bytes message) const { put_message(PacedMessage{std::move(message)}); }

void Reply::finish(Status status) const { mailbox_->put({channel_, std::move(status)}); }

void Reply::send_page(Page page) const { mailbox_->put({channel_, std::move(page)}); }

void Reply::when_room(ResumeCallback resume) const { mailbox_->put({channel_, std::move(resume)}); }

void deliver(ReplyTask task) {
  ReplyChannel& channel = *task.channel;
  if (const Bytes* message = message_in(task.part)) {
    channel.remove_waiting(message->size());
  }
  if (channel.receiver != nullptr) {
    if (ResumeCallback* resume = std::get_if<ResumeCallback>(&task.part)) {
      channel.backlog->wait([waits = task.channel, go = std::move(*resume)] {
        if (waits->receiver != nullptr) {
          go();
        }
      });
    } else {
      channel.receiver->on_reply(std::move(task.part));
    }
  }
  if (channel.backlog) {
    channel.backlog->run_waiting();
  }
}

}  // namespace quorate::rpc
