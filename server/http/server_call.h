// ServerCall: the common part of gRPC and JSON calls: the handler, the deadline, replies from other
// actors, and the end of a stalled call.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/grpc/call.h"
#include "server/http/exchange.h"
#include "server/http/session.h"

namespace quorate::http {

// Objects that the calls of one actor share.
struct CallContext {
  const HttpOptions& options;
  env::TimerWheel& wheel;
  std::function<Instant()> now;
  std::shared_ptr<rpc::ReplyMailbox> mailbox;
  RunInBackground run_in_background = {};
};

class ServerCall : public Receiver, public rpc::Call, private rpc::ReplyReceiver {
 public:
  // Without a timeout, the call has no deadline.
  ServerCall(const CallContext& call_context, Exchange& exchange, const rpc::Method& method,
             rpc::Metadata metadata, std::optional<Duration> timeout);
  ~ServerCall() override;

  // ---- rpc::Call

  [[nodiscard]] const rpc::Metadata& metadata() const override { return metadata_; }
  [[nodiscard]] std::string peer() const override { return exchange_.connection().peer(); }
  [[nodiscard]] rpc::Reply reply() override { return {channel_, call_context_.mailbox, ticket_}; }
  void send(const Bytes& message) final { send_message(rpc::Message{message}); }
  void finish(const rpc::Status& status) final;
  void on_end(std::function<void(rpc::Code)> callback) final;
  void set_authentication(const std::optional<rpc::Status>& status) final;
  [[nodiscard]] bool readmit_as_read() final;

  // ---- Receiver

  [[nodiscard]] std::size_t buffered() const final;
  void on_sent() final;
  void lost() override;

 protected:
  // Creates the handler, which may answer within this call. So derived constructors must call this
  // function last.
  void begin();
  // Returns a ticket for a message of this size, or ends the call and returns null.
  rpc::RequestTicket admit(std::size_t bytes, RequestKind kind);
  // Passes one message of the client to the handler. A write may first wait for a permit.
  void pass_message(std::string_view message);
  // Notifies the handler that the client has sent its last message.
  void pass_end();
  // Ends the call because of an error of the client or an exceeded limit.
  void fail(const rpc::Status& status);
  [[nodiscard]] bool is_over() const { return has_ended_; }

  // Returns whether the call still needs the one message of a method without a client stream.
  [[nodiscard]] bool lacks_message() const {
    return !method_.client_streams && delivered_messages_ == 0;
  }
  // Starts or stops the timeout for an incomplete request. The call fails if no data arrives within
  // Options::body_deadline.
  void expect_more(bool expected);
  // Records that `received` bytes have arrived, and that a message of about `message_bytes` is
  // still incomplete; 0 means none. A message that isn't small waits for a permit.
  void on_body(std::size_t received, std::size_t message_bytes);
  // Records that the message is complete. pass_message() takes over its permit.
  void on_message_received();
  [[nodiscard]] bool has_request_permit() const { return request_permit_ != nullptr; }

  void on_reply(rpc::ReplyPart part) override;
  [[nodiscard]] rpc::ReplyChannel& channel() { return *channel_; }

  // Returns the size of the buffer for the incomplete message.
  [[nodiscard]] virtual std::size_t incomplete_bytes() const = 0;
  // These functions write the response in the format of the derived class.
  virtual void put_message(rpc::Message message) = 0;
  virtual void put_end(const rpc::Status& status) = 0;

  const CallContext& call_context_;
  Exchange& exchange_;
  const rpc::Method& method_;

 private:
  void send_message(rpc::Message message);
  void set_stall_timer() final;
  [[nodiscard]] std::string client_name() const final;
  void check_progress();
  void request_permit(std::size_t bytes);
  void stop_waiting();
  void on_request_permit(rpc::Permit permit);
  void check_request(Instant now);
  void end(rpc::Code code);

  rpc::Metadata metadata_;
  Instant began_ = kNever;  // kNever if durations are not measured
  std::shared_ptr<rpc::ReplyChannel> channel_ = std::make_shared<rpc::ReplyChannel>();
  rpc::RequestTicket ticket_;                                  // of the current message
  std::optional<rpc::Status> authentication_ = rpc::Status{};  // see set_authentication()
  // A request that needs a permit first waits until its authentication is known, then in the queue
  // for permits. With the permit, the rest of the request must arrive at a minimum rate.
  std::size_t awaited_permit_bytes_ = 0;  // 0 unless the request is waiting
  rpc::MemoryQueue::Withdraw leave_request_queue_;
  std::optional<Bytes> waiting_write_;  // the request, if it is already complete
  rpc::Permit request_permit_;
  rpc::Permit received_permit_;  // from the end of the message until pass_message()
  int excused_checks_ = 0;
  std::size_t received_since_check_ = 0;
  Instant last_received_;
  std::unique_ptr<rpc::Handler> handler_;
  env::CallbackTimer deadline_alarm_;
  env::CallbackTimer request_timer_;
  env::CallbackTimer stall_timer_{[this](Instant) { check_progress(); }};
  std::size_t delivered_messages_ = 0;
  std::size_t sent_ = 0;
  bool has_ended_ = false;
  std::function<void(rpc::Code)> on_end_;
};

}  // namespace quorate::http
