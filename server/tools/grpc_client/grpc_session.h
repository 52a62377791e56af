// GrpcSession: the client side of one HTTP/2 connection, with its gRPC calls. It converts between
// bytes and messages, and uses no socket, clock or thread.
//
// nghttp2 implements HTTP/2. This class splits streams into messages, determines the status of each
// call, and knows whether the server can have executed it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <nghttp2/nghttp2.h>

#include "base/time.h"
#include "server/grpc/status.h"
#include "server/http/grpc_frame.h"
#include "server/http/headers.h"
#include "server/http/nghttp2_helpers.h"

namespace quorate::client {

// The end of a call.
struct CallEnd {
  rpc::Status status;
  // The server has certainly not executed the call, so the client can repeat even a write.
  bool not_executed = false;
  // The server has sent `status`. If false, the client created it, for example after a lost
  // connection.
  bool from_server = false;
};

// Receives the events of one call. The functions may begin, continue or cancel any call.
class CallListener {
 public:
  CallListener() = default;
  CallListener(const CallListener&) = delete;
  CallListener& operator=(const CallListener&) = delete;
  virtual ~CallListener() = default;

  // `bytes` is valid until this function returns.
  virtual void on_message(std::string_view bytes) = 0;
  // Reports the end of the call. No other event follows.
  virtual void on_end(const CallEnd& end) = 0;
};

struct CallHead {
  std::string authority;
  std::string path;  // for example `/etcdserverpb.KV/Range`
  std::optional<Duration> timeout;
  http::Headers metadata;
};

class GrpcSession : public http::CallbackExceptions<GrpcSession> {
 public:
  struct SessionOptions {
    // A call that receives a longer message ends with ResourceExhausted.
    std::size_t max_message_bytes = std::size_t{64} << 20U;
    // The number of bytes that the server may send before the client has processed them.
    std::uint32_t stream_window = std::uint32_t{1} << 20U;
    std::uint32_t connection_window = std::uint32_t{8} << 20U;
  };
  using Id = std::int32_t;

  explicit GrpcSession(const SessionOptions& options);
  ~GrpcSession();
  GrpcSession(const GrpcSession&) = delete;
  GrpcSession& operator=(const GrpcSession&) = delete;

  // ---- Bytes

  void receive(std::string_view bytes);
  // Returns the next bytes to send, or an empty string. They are valid until the next produce().
  std::string_view produce();
  // Ends all calls, because the connection is lost.
  void lost(std::string_view why);

  // ---- State

  // Returns true if the server has sent its HTTP/2 settings.
  [[nodiscard]] bool is_ready() const { return ready_; }
  // Returns true if no new call may begin. Existing calls continue.
  [[nodiscard]] bool is_leaving() const;
  // Returns true if the connection can be closed.
  [[nodiscard]] bool is_over() const;
  // Returns the error that the server sent before it closed the connection.
  [[nodiscard]] const std::string& shutdown_reason() const { return shutdown_reason_; }
  [[nodiscard]] bool has_calls() const { return !streams_.empty(); }
  // Sends a ping. All bytes that the server sends afterwards count as its answer.
  void ping();

  // ---- Calls

  // `listener` must be valid until it receives on_end(), or until cancel().
  Id begin(const CallHead& head, CallListener& listener);
  void send(Id id, std::string_view message);
  // Reports that the client will send no more messages.
  void close_sending(Id id);
  // Ends the call. `listener` receives nothing more.
  void cancel(Id id);
  // Pauses (false) or resumes (true) the messages of a call. During a pause, the session stores
  // what the server sends, up to the limit of HTTP/2's flow control.
  void accept_messages(Id id, bool more);

 private:
  struct CallStream {
    explicit CallStream(std::size_t max_message) : reader(max_message) {}
    CallListener* listener = nullptr;  // null after the end of the call
    http::GrpcReader reader;
    http::Headers fields;  // headers and trailers
    std::string outgoing;  // encoded messages
    std::size_t sent = 0;  // number of bytes of `outgoing` that were sent
    bool sending_closed = false;
    bool deferred = false;  // nghttp2 waits for new data in `outgoing`
    bool head_sent = false;
    bool wanted = true;
    bool feeding = false;        // on_message() is running, so the stream must not be deleted
    std::string held;            // data that arrived during a pause
    std::optional<CallEnd> end;  // reported after the data in `held`
  };
  struct Callbacks;

  static ssize_t read_body(nghttp2_session* handle, Id id, std::uint8_t* buffer, std::size_t length,
                           std::uint32_t* flags, nghttp2_data_source* source, void* user);
  CallStream* find(Id id);
  void on_data(Id id, std::string_view bytes);
  // Passes complete messages to `listener`. Returns the number of processed bytes.
  std::size_t feed(Id id, CallStream& stream, std::string_view bytes);
  void on_stream_closed(Id id, std::uint32_t error);
  void on_not_sent(Id id);
  void finish(CallStream& stream, const CallEnd& end);
  void fail(Id id, CallStream& stream, rpc::Status status);
  void on_goaway(const nghttp2_goaway& frame);

  const SessionOptions options_;
  nghttp2_session* handle_ = nullptr;
  std::map<Id, std::unique_ptr<CallStream>> streams_;
  bool ready_ = false;
  bool broken_ = false;
  std::string shutdown_reason_;
};

// Returns how a call ended. `fields` are its headers and trailers, and `error` is the HTTP/2 error
// with which the stream was closed.
CallEnd end_of(const http::Headers& fields, std::uint32_t error);

}  // namespace quorate::client
