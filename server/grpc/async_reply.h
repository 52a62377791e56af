// Reply: answers a call from any thread.
//
// A call belongs to one actor, which owns its connection. A Reply is a value that any thread can
// copy and use at any time. It puts each part of the answer into the mailbox of the call's actor.
// The actor drops the part if the call is over (cancelled, past its deadline, or its connection
// lost).
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "quorate/bytes.h"
#include "server/grpc/status.h"

namespace quorate::rpc {

using ResumeCallback = std::function<void()>;

// Counts the unsent bytes that are exempt from the limits for slow clients: the responses of calls
// without a stream, and messages sent after a check of has_room(). A single such message may exceed
// any limit, even if the client reads all the time.
class ExemptBytes {
 public:
  void add(std::size_t bytes) { bytes_ += bytes; }
  // Updates the count when `unsent` bytes remain in the queue. No more than these can be exempt.
  void limit_to(std::size_t unsent) { bytes_ = std::min(bytes_, unsent); }
  // Returns how many of the `unsent` bytes count towards the limits.
  [[nodiscard]] std::size_t counted(std::size_t unsent) const {
    return unsent - std::min(bytes_, unsent);
  }

 private:
  std::size_t bytes_ = 0;
};

// SendBacklog: counts the unsent bytes of all calls of one connection, and keeps the callbacks of
// calls that wait until fewer bytes are unsent.
class SendBacklog {
 public:
  explicit SendBacklog(std::size_t room) : room_(room) {}

  // ---- Thread-safe

  [[nodiscard]] bool has_room() const {
    return in_mailbox.load(std::memory_order_relaxed) + unsent() < room_;
  }
  std::atomic<std::size_t> in_mailbox{0};  // bytes of messages in the mailbox

  // ---- Only from the connection's actor

  // Returns the number of bytes for which the client's flow-control windows have no room yet.
  // A small message counts with its whole size until its last byte is sent.
  [[nodiscard]] std::size_t unsent() const { return unsent_.load(std::memory_order_relaxed); }
  void set_unsent(std::size_t bytes) {
    unsent_.store(bytes, std::memory_order_relaxed);
    exempt.limit_to(bytes);
  }
  ExemptBytes exempt;
  void wait(ResumeCallback resume) { waiting_.push_back(std::move(resume)); }
  // Runs the waiting callbacks if there is room. Each callback checks has_room() again, because the
  // callbacks before it may have used the room.
  void run_waiting() {
    if (!waiting_.empty() && has_room()) {
      for (const ResumeCallback& resume : std::exchange(waiting_, {})) {
        resume();
      }
    }
  }
  // Drops the waiting callbacks, because the connection is closed.
  void drop_waiting() { waiting_.clear(); }

 private:
  const std::size_t room_;
  std::atomic<std::size_t> unsent_{0};
  std::vector<ResumeCallback> waiting_;
};

// The answer to a web request that is not a call, such as GET /health.
struct Page {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body;
};

// A message that is exempt from the limits for slow clients, because its sender checked has_room().
struct PacedMessage {
  Bytes message;
};

// One part of an answer: a message, the status that ends the call, a web page, or a callback to run
// when the client has room.
using ReplyPart = std::variant<Bytes, PacedMessage, Status, Page, ResumeCallback>;
// Returns the message in `part`, or null if it contains none.
const Bytes* message_in(const ReplyPart& part);

// Receives the parts of an answer, on the actor that owns the call.
class ReplyReceiver {
 public:
  ReplyReceiver() = default;
  ReplyReceiver(const ReplyReceiver&) = delete;
  ReplyReceiver& operator=(const ReplyReceiver&) = delete;
  virtual ~ReplyReceiver() = default;
  virtual void on_reply(ReplyPart part) = 0;
};

// The state that a call shares with its replies. It lives until the last reply is destroyed.
struct ReplyChannel {
  ReplyReceiver* receiver = nullptr;  // used only by the owning actor; null when the call is over
  std::atomic<bool> over{false};
  std::atomic<std::size_t> in_mailbox{0};  // bytes of messages in the mailbox
  std::atomic<std::size_t> unsent{0};      // bytes for which the client's window has no room yet
  std::atomic<std::size_t> retained{0};    // see Reply::retained_bytes()
  std::shared_ptr<SendBacklog> backlog;    // null if the connection serves one call at a time
  std::size_t max_message_bytes = kMaxMessage;  // set before the first reply exists

  // These functions update `in_mailbox` of the call and of its connection.
  void add_waiting(std::size_t bytes);
  void remove_waiting(std::size_t bytes);
};

// A task for the actor that owns the call.
struct ReplyTask {
  std::shared_ptr<ReplyChannel> channel;
  ReplyPart part;
};

// The mailbox of the actor that owns the calls. Thread-safe.
class ReplyMailbox {
 public:
  ReplyMailbox() = default;
  ReplyMailbox(const ReplyMailbox&) = delete;
  ReplyMailbox& operator=(const ReplyMailbox&) = delete;
  virtual ~ReplyMailbox() = default;
  virtual void put(ReplyTask task) = 0;
};

// Passes one part of an answer to its call. Requires: runs on the actor that owns the call.
void deliver(ReplyTask task);

// Adds the size of a request to the total of its client, until release() or the destruction.
class PendingRequest {
 public:
  PendingRequest(std::shared_ptr<std::atomic<std::size_t>> total, std::size_t bytes)
      : total_(std::move(total)), bytes_(bytes) {
    *total_ += bytes;
  }
  PendingRequest(const PendingRequest&) = delete;
  PendingRequest& operator=(const PendingRequest&) = delete;
  ~PendingRequest() { release(); }

  void release() { *total_ -= std::exchange(bytes_, 0); }

 private:
  const std::shared_ptr<std::atomic<std::size_t>> total_;
  std::size_t bytes_;
};

// A request counts as pending while a copy of its ticket exists. Each Reply contains one. So a
// request counts as long as it waits in any queue, even if the client has cancelled it.
using RequestTicket = std::shared_ptr<PendingRequest>;

class Reply {
 public:
  Reply() = default;
  Reply(std::shared_ptr<ReplyChannel> channel, std::shared_ptr<ReplyMailbox> mailbox,
        RequestTicket ticket = {})
      : channel_(std::move(channel)), mailbox_(std::move(mailbox)), ticket_(std::move(ticket)) {}

  // Sends the next message. Has no effect after finish().
  void send(Bytes message) const;
  // Sends a message even if it exceeds the limits for slow clients. Requires: the caller has
  // checked has_room().
  void send_paced(Bytes message) const;
  void finish(Status status) const;
  void send_page(Page page) const;

  // Returns a reply to another receiver on the same actor. Requires: the call outlives that
  // receiver.
  [[nodiscard]] Reply with_channel(std::shared_ptr<ReplyChannel> channel) const {
    return {std::move(channel), mailbox_, ticket_};
  }

  // Stops counting the request as pending, because it now waits for other clients and not for the
  // server. Requires: runs on the call's actor.
  void release_ticket() const {
    if (ticket_) {
      ticket_->release();
    }
  }

  // Returns the size of the largest message that the call accepts. A larger one ends the call.
  [[nodiscard]] std::size_t max_message_bytes() const { return channel_->max_message_bytes; }
  // Returns whether the call is over, so that an answer is useless. It can become true at any time.
  [[nodiscard]] bool over() const { return channel_->over.load(std::memory_order_relaxed); }
  // Returns the size of the messages that were passed to send() and not yet sent to the client.
  // Callers that send many messages must pause while this size is large: if it exceeds
  // Options::max_stream_bytes, the next message ends the call.
  [[nodiscard]] std::size_t unsent_bytes() const {
    return channel_->in_mailbox.load(std::memory_order_relaxed) +
           channel_->unsent.load(std::memory_order_relaxed);
  }
  // Returns how many sent bytes are still in memory, because the rest of their message is unsent.
  [[nodiscard]] std::size_t retained_bytes() const {
    return channel_->retained.load(std::memory_order_relaxed);
  }

  // Returns whether the calls of this client together have few enough unsent bytes for a large
  // response. Callers check this before they read the data for the response.
  [[nodiscard]] bool has_room() const {
    return channel_->backlog == nullptr || channel_->backlog->has_room();
  }
  // Runs `resume` on the call's actor as soon as has_room() is true, or never if the call ends
  // first. Requires: has_room() was false, and `resume` does not block.
  void when_room(ResumeCallback resume) const;

 private:
  void put_message(ReplyPart part) const;

  std::shared_ptr<ReplyChannel> channel_;
  std::shared_ptr<ReplyMailbox> mailbox_;
  RequestTicket ticket_;
};

}  // namespace quorate::rpc
