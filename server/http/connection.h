// Connection: the connection of one client. It recognizes HTTP/1.1 or HTTP/2 by the first bytes,
// and creates a session for that protocol. This works with and without TLS, because an HTTP/2
// client sends its preface in both cases.
//
//     listening -> speaking -> leaving -> closed
//
// - `listening`: the protocol is not known yet.
// - `speaking`: the session handles requests.
// - `leaving`: the session is over, and its last output is being sent. If the client may have sent
//   bytes that the session did not read, the connection drops them until the client closes it or a
//   timeout expires. Closing earlier could destroy the last response on its way (TCP reset).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "env/actor.h"
#include "quorate/raft/bytes.h"
#include "server/http/buffered_stream.h"
#include "server/http/fair_shares.h"
#include "server/http/session.h"

namespace quorate::http {

class Connection;

// The owner of a connection. The connection calls these functions.
class ConnectionOwner {
 public:
  ConnectionOwner() = default;
  ConnectionOwner(const ConnectionOwner&) = delete;
  ConnectionOwner& operator=(const ConnectionOwner&) = delete;
  virtual ~ConnectionOwner() = default;

  // Schedules a call of connection.flush().
  virtual void flush_later(Connection& connection) = 0;
  // Removes a closed connection. The owner destroys it later, not during this call.
  virtual void closed(Connection& connection) = 0;
  // Returns the output buffer that all connections of the actor share. It has free space.
  virtual BytesBuilder& output_buffer() = 0;
};

class Connection final : public MeteredConnection, private env::StreamEvents, private SessionOwner {
 public:
  // The caller must then add the connection to `shares`.
  Connection(SessionContext& context, ConnectionOwner& owner, FairShares& shares,
             std::unique_ptr<env::Stream> socket, const env::StreamLayer& layer);
  ~Connection() override;

  // Passes output of the session to the stream, until the stream has too many unsent bytes.
  void flush();
  void drain();
  // Closes the connection without sending the remaining output.
  void close();
  // Does the same, and reports why.
  void cut_off(rpc::CutOff why) override;
  [[nodiscard]] bool is_closed() const { return state_ == ConnectionState::kClosed; }

  // Used only by the owner.
  bool flush_scheduled = false;

 private:
  enum class ConnectionState : std::uint8_t { kListening, kSpeaking, kLeaving, kClosed };

  void opened() override {}
  void received(std::string_view bytes) override;
  void drained() override;
  bool half_closed() override;
  void closed(const Error& /*why*/) override { close(); }

  bool take_turn() override;

  void has_output() override { owner_.flush_later(*this); }
  void confirm_protocol() override;
  void on_authenticated() override { shares_.authenticate(*this); }
  bool client_is_reading() override;
  void want(bool more) override;
  rpc::RequestTicket admit_request(std::size_t bytes, RequestKind kind) override;
  [[nodiscard]] bool is_input_waiting() const override { return input_->can_deliver(); }
  [[nodiscard]] rpc::MemoryOwner memory_owner() const override { return permit_owner(); }
  [[nodiscard]] std::string peer() const override { return stream_->peer(); }
  [[nodiscard]] std::string user() const override { return stream_->user(); }

  void on_input(bool has_grown);
  void on_timeout();
  void count_memory();
  void detect_protocol(std::string_view bytes);
  void append(std::string_view piece);
  void send_gathered();
  void leave();
  void update_reading();

  SessionContext& context_;
  ConnectionOwner& owner_;
  FairShares& shares_;
  std::unique_ptr<env::Stream> stream_;
  BufferedStream* input_ = nullptr;  // `stream_` itself, or the stream below its TLS
  std::unique_ptr<Session> session_;
  ConnectionState state_ = ConnectionState::kListening;
  std::string begun_;  // received bytes, while the protocol is unknown
  bool session_wants_input_ = true;
  bool full_ = false;  // so much output is unsent that no more is produced
  bool reads_ = true;  // false: stops reading, because too much output is unsent
  bool protocol_confirmed_ = false;
  std::uint64_t sent_bytes_ = 0;  // bytes that were passed to the stream
  std::uint64_t drained_bytes_ =
      0;                           // bytes that had left the stream at the last client_is_reading()
  bool closes_when_sent_ = false;  // in state `leaving`: closes as soon as the output is sent
  env::CallbackTimer alarm_;
};

}  // namespace quorate::http
