// Session: speaks HTTP/1.1 or HTTP/2 on one connection. It converts received bytes into exchanges,
// and responses into bytes to send. It does not use a socket, so tests can pass bytes in and read
// its output directly.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/time.h"
#include "env/timer_wheel.h"
#include "server/http/exchange.h"
#include "server/http/options.h"
#include "server/http/output_queue.h"

namespace quorate::http {

class HttpRouter;

// Objects that the sessions of one listening port share.
struct SessionContext {
  const HttpOptions& options;
  HttpRouter& router;
  env::TimerWheel& wheel;
  std::function<Instant()> now;
  const rpc::MessageMemory& memory;
  RunInBackground run_in_background = {};
};

// The connection of a session. The session calls these functions.
class SessionOwner : public ClientConnection {
 public:
  // Schedules a call of produce(). The session calls this when it has output, and when it ends.
  virtual void has_output() = 0;
  // Confirms that the client speaks the protocol. This stops the deadline for the first request.
  virtual void confirm_protocol() = 0;
  // Closes the connection without sending more output.
  virtual void cut_off(rpc::CutOff why) = 0;
  // Returns whether output is still unsent and the client has read some of it since the last call.
  // This distinguishes a slow client from a dead one.
  virtual bool client_is_reading() = 0;
  // Resumes (true) or pauses (false) reading from the socket.
  virtual void want(bool more) = 0;
};

class Session {
 public:
  Session() = default;
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;
  virtual ~Session() = default;

  // Processes received bytes, which may be cut anywhere. After an invalid request, the session
  // sends an error and ends.
  virtual void receive(std::string_view bytes) = 0;
  // Returns the next bytes to send, or an empty string if there are none. They are valid until the
  // next call of a function of this session.
  virtual std::string_view produce() = 0;
  // Returns whether the connection should continue to read although too much output is unsent. The
  // session must then itself limit the output that the new input causes.
  [[nodiscard]] virtual bool reads_while_full() const { return false; }
  // Returns the approximate memory of the requests and unsent responses that have no permit.
  [[nodiscard]] virtual std::size_t memory() const = 0;
  // Returns whether the session has ended. The connection closes when all output is sent.
  [[nodiscard]] virtual bool is_over() const = 0;
  // Returns whether the session has read everything that the client sent. If not, closing the
  // connection at once can destroy the last response on its way (TCP reset).
  [[nodiscard]] virtual bool has_read_everything() const = 0;
  // Accepts no new requests. The session is over when the running requests are answered.
  virtual void drain() = 0;
  // Called when the client has closed its sending side. Returns true if the session will still
  // answer a request before it ends, and false if the connection can be closed.
  virtual bool on_half_close() { return false; }
  // Called when the connection is closed. Ends all exchanges.
  virtual void lost() = 0;
};

}  // namespace quorate::http
