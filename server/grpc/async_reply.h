// Reply: answers a call from any thread.
//
// A call belongs to one actor, which owns its connection. A Reply is a value that any thread can
// copy and use at any time. It puts each part of the answer into the mailbox of the call's actor.
// The actor drops the part if the call is over (cancelled, past its deadline, or its connection
// lost).
//
// A sender keeps the memory of its responses bounded in two ways:
//
// - It pauses while has_room() is false, so that small messages do not pile up for a slow client.
// - It reserves a permit before it builds a message that is not small (message_memory.h). A large
//   message without a permit fails its call, and a run of the simulator.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "quorate/raft/bytes.h"
#include "server/grpc/message_memory.h"
#include "server/grpc/status.h"

namespace quorate::rpc {

using ResumeCallback = std::function<void()>;

class ReplyChannel;

// SendBacklog: counts the memory of the small unsent messages of one connection, and keeps the
// calls that wait until it has shrunk.
class SendBacklog {
 public:
  SendBacklog(std::size_t room, const MessageMemory& memory) : room_(room), memory_(memory) {}

  // Thread-safe.
  [[nodiscard]] bool has_room() const {
    constexpr std::size_t kMessagesInShortage = 16;
    return in_mailbox_.load(std::memory_order_relaxed) + unsent() <
           memory_.room(room_, kMessagesInShortage);
  }

  // ---- Only from the connection's actor

  [[nodiscard]] std::size_t unsent() const { return unsent_.load(std::memory_order_relaxed); }
  void set_unsent(std::size_t bytes) { unsent_.store(bytes, std::memory_order_relaxed); }
  // Resumes the waiting calls while there is room.
  void resume_waiting();

 private:
  friend class ReplyChannel;
  using Calls = std::list<std::shared_ptr<ReplyChannel>>;

  const std::size_t room_;
  const MessageMemory& memory_;
  std::atomic<std::size_t> in_mailbox_{0};
  std::atomic<std::size_t> unsent_{0};
  Calls waiting_;
};

// The answer to a web request that is not a call, such as GET /health.
struct Page {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body;
};

// The permit is declared first, so that it returns only after the bytes are freed.
struct Message {
  Message() = default;
  explicit Message(Bytes content, Permit its_permit = nullptr)
      : permit(std::move(its_permit)), bytes(std::move(content)) {}

  Permit permit;
  Bytes bytes;
};

// One part of an answer: a message, the status that ends the call, a web page, or a function that
// runs on the call's actor. A receiver gets only the first three.
using ReplyPart = std::variant<Message, Status, Page, ResumeCallback>;

// Receives the parts of an answer, on the actor that owns the call.
class ReplyReceiver {
 public:
  ReplyReceiver() = default;
  ReplyReceiver(const ReplyReceiver&) = delete;
  ReplyReceiver& operator=(const ReplyReceiver&) = delete;
  virtual ~ReplyReceiver() = default;
  virtual void on_reply(ReplyPart part) = 0;
  // Schedules a call of ReplyChannel::check_progress() after its check_interval(), instead of
  // an earlier one.
  virtual void set_stall_timer() {}
  // Returns the name of the call's client for the log, such as its address.
  [[nodiscard]] virtual std::string client_name() const { return {}; }
};

// The state that a call shares with its replies. It lives until the last reply is destroyed.
class ReplyChannel : public std::enable_shared_from_this<ReplyChannel> {
 public:
  enum class Progress : std::uint8_t { kHoldsNothing, kReading, kStalled };

  ReplyReceiver* receiver = nullptr;  // used only by the owning actor; null when the call is over
  std::atomic<bool> over{false};
  // ---- These fields are set before the first reply exists
  MemoryOwner owner;
  const MessageMemory* memory = nullptr;  // null if the channel does not lead to a call
  std::shared_ptr<SendBacklog> backlog;   // null if the connection serves one call at a time
  std::size_t max_message_bytes = kMaxMessage;

  // ---- Thread-safe

  // These functions count a message that has not reached the connection yet.
  void add_waiting(const Message& message);
  void remove_waiting(const Message& message);
  [[nodiscard]] std::size_t unsent_bytes() const {
    return in_mailbox_.load(std::memory_order_relaxed) + unsent_.load(std::memory_order_relaxed);
  }
  [[nodiscard]] bool has_room() const {
    return has_own_room() && (backlog == nullptr || backlog->has_room());
  }

  // ---- Only from the call's actor

  // Records how many bytes wait in the connection. Returns true if the call needs resume_waiting().
  bool set_unsent(std::size_t bytes);
  // Records that the connection is now sending a message with this permit.
  void begin_sending(const Permit& permit);
  [[nodiscard]] bool is_sending_with_permit() const {
    return unsent_.load(std::memory_order_relaxed) > 0 && !sending_.expired();
  }
  // Keeps `resume` until has_room() is true. If `holds_view`, the client must not stall meanwhile.
  void wait_for_room(ResumeCallback resume, bool holds_view);
  // Queues the call for a permit, until it gets one or ends. Requires: it waits for no other one.
  void wait_for_permit(std::size_t bytes, MemoryQueue::OnGranted granted);
  void resume_waiting();
  void drop_waiting();
  // Marks the call as over. The connection may still be sending its messages.
  void end();

  // Judges the time since set_stall_timer() or the last check. While other connections wait for its
  // memory, a call must have sent a tenth of its permit. A call is also stalled if it has sent
  // nothing for the stall timeout, although it holds a large message, a view of the store, or
  // memory for which its own connection waits. The owner ends a stalled call.
  Progress check_progress();
  [[nodiscard]] Duration check_interval() const;

 private:
  friend class SendBacklog;

  [[nodiscard]] bool has_own_room() const {
    return memory == nullptr || unsent_bytes() < memory->room(memory->limits().call_bytes, 1);
  }
  [[nodiscard]] bool holds_much() const;

  std::atomic<std::size_t> in_mailbox_{0};
  std::atomic<std::size_t> unsent_{0};
  std::vector<ResumeCallback> waiting_;
  std::optional<SendBacklog::Calls::iterator> place_in_backlog_;
  bool needs_resume_ = false;  // set_unsent() has returned true
  bool holds_view_ = false;
  MemoryQueue::Withdraw leave_queue_;
  std::weak_ptr<GrantedMemory> sending_;
  // This is set with `sending_`, because the receiver may end before the message.
  std::string client_name_;
  std::size_t sent_since_check_ = 0;
  Duration idle_time_{0};  // for how long the checks have seen no progress
};

// A task for the actor that owns the call.
struct ReplyTask {
  std::shared_ptr<ReplyChannel> channel;
  ReplyPart part;
};

// The mailbox of the actor that owns the calls. Thread-safe.
class ReplyMailbox {
 public:
  explicit ReplyMailbox(std::shared_ptr<MessageMemory> memory = std::make_shared<MessageMemory>())
      : memory_(std::move(memory)) {}
  ReplyMailbox(const ReplyMailbox&) = delete;
  ReplyMailbox& operator=(const ReplyMailbox&) = delete;
  virtual ~ReplyMailbox() = default;
  virtual void put(ReplyTask task) = 0;
  [[nodiscard]] MessageMemory& memory() const { return *memory_; }

 private:
  const std::shared_ptr<MessageMemory> memory_;
};

// Passes one part of an answer to its call. Requires: runs on the actor that owns the call.
void deliver(ReplyTask task);

// Adds the size of a request to the total of its connection, until release() or the destruction.
class PendingRequest {
 public:
  PendingRequest(std::shared_ptr<std::atomic<std::size_t>> total, std::size_t bytes)
      : total_(std::move(total)), bytes_(bytes) {
    *total_ += bytes;
  }
  PendingRequest(const PendingRequest&) = delete;
  PendingRequest& operator=(const PendingRequest&) = delete;
  virtual ~PendingRequest() { *total_ -= bytes_; }

  virtual void release() {
    *total_ -= std::exchange(bytes_, 0);
    permit = nullptr;
  }

  [[nodiscard]] std::size_t bytes() const { return bytes_; }

  // ---- For writes
  Permit permit;
  bool needs_permit = false;  // the write must wait for a permit, because the write queue is busy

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

  // Sends the next message. Has no effect after finish(). Requires: a large message has a permit.
  void send(Bytes message, Permit permit = nullptr) const;
  void finish(Status status) const;
  void send_page(Page page) const;

  // Returns a reply to another receiver on the same actor. Requires: the call outlives that
  // receiver.
  [[nodiscard]] Reply with_channel(std::shared_ptr<ReplyChannel> channel) const {
    return {std::move(channel), mailbox_, ticket_};
  }

  // Stops counting the request as pending, because it now waits for other clients and not for the
  // server. Requires: no other thread releases the same ticket.
  void release_ticket() const {
    if (ticket_) {
      ticket_->release();
    }
  }

  // Returns whether the call is over, so that an answer is useless. It can become true at any time.
  [[nodiscard]] bool over() const { return channel_->over.load(std::memory_order_relaxed); }
  [[nodiscard]] ConnectionId connection() const { return channel_->owner.connection; }
  // Returns the size of the largest response that the sender may build.
  [[nodiscard]] std::size_t max_message_bytes() const {
    return std::min(channel_->max_message_bytes, memory().max_response_bytes());
  }
  // Returns the size of the messages that were passed to send() and not yet sent to the client.
  [[nodiscard]] std::size_t unsent_bytes() const { return channel_->unsent_bytes(); }

  // ---- Waiting. The callbacks run on the call's actor, or never if the call ends first. They must
  // not block.

  // Returns whether the client has read enough of this call and of its connection for a further
  // message. Callers check this before they read the data for the message.
  [[nodiscard]] bool has_room() const { return channel_->has_room(); }
  // Runs `resume` as soon as has_room() is true. Requires: the caller holds no view meanwhile.
  void when_room(ResumeCallback resume) const;
  // Does the same, but ends the call if its client stalls. So the caller may hold a view of the
  // storage engine meanwhile. It must not pin the index, because a slow client can take hours.
  void when_room_unless_stalled(ResumeCallback resume) const;

  // Returns whether a message of this size may be sent now, because it is small or has a permit.
  // Sets `permit` if memory is free. Resizes a permit that the caller already has, unless the
  // message has outgrown it and needs a new one.
  [[nodiscard]] bool try_reserve(std::size_t bytes, Permit& permit) const;
  // Waits for the permit of a message. This can take minutes, so the caller should release
  // its view of the store, and read the data when it has the permit.
  void reserve(std::size_t bytes, std::function<void(Permit)> resume) const;
  [[nodiscard]] const MessageMemory& memory() const { return mailbox_->memory(); }

 private:
  void wait_for_room(ResumeCallback resume, bool holds_view) const;

  std::shared_ptr<ReplyChannel> channel_;
  std::shared_ptr<ReplyMailbox> mailbox_;
  RequestTicket ticket_;
};

}  // namespace quorate::rpc
