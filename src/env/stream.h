// Stream: a TCP connection, or its simulated counterpart. Streams and listeners belong to the actor
// that created them (actor.h). It receives their events. Only actors of the loop may call them.
//
//     connect() -> opened() -> received() and drained(), repeatedly -> closed()
//
// An accepted stream is open from the beginning.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "env/address.h"
#include "quorate/raft/bytes.h"

namespace quorate::env {

// Receives the events of a stream.
class StreamEvents {
 public:
  StreamEvents() = default;
  StreamEvents(const StreamEvents&) = delete;
  StreamEvents& operator=(const StreamEvents&) = delete;
  virtual ~StreamEvents() = default;

  // Actor::connect() has established the connection.
  virtual void opened() = 0;
  // Data has arrived. `bytes` is valid only during the call.
  virtual void received(std::string_view bytes) = 0;
  // Returns how many bytes the next call of received() should deliver at most. The rest stays in
  // the operating system. Simulated streams and layers may ignore this limit.
  [[nodiscard]] virtual std::size_t receive_limit() const { return SIZE_MAX; }
  // The system has accepted all bytes that were passed to send(). Several calls of send() can lead
  // to one event.
  virtual void drained() = 0;
  // The peer has closed its sending direction, but may still read. Return true to keep the stream
  // open, for example to send the remaining output. The event can then occur again. Return false to
  // close the stream.
  virtual bool half_closed() { return false; }
  // The connection failed or was closed. This is the last event. The handler may destroy the
  // stream.
  virtual void closed(const Error& why) = 0;
};

// Delivers bytes reliably and in order while the connection exists. The last bytes before a close
// may be lost. The destructor closes the connection without sending the waiting bytes, and no event
// follows. A stream may be destroyed in the handler of any of its events.
class Stream {
 public:
  Stream() = default;
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;
  virtual ~Stream() = default;

  // Sets the receiver of the events. Requires: called immediately after connect(), or in the accept
  // callback.
  virtual void listen(StreamEvents& events) = 0;
  // Sends the parts in order, together with all other output of the actor's current call. The
  // stream refers to the bytes until the system has accepted them. No event handler runs during
  // send(). Has no effect on a closed stream.
  virtual void send(std::span<const Bytes> parts) = 0;
  // Returns the number of bytes that the system has not accepted yet.
  [[nodiscard]] virtual std::size_t unsent() const = 0;
  // Returns the peer's address for log lines and error messages.
  [[nodiscard]] virtual std::string peer() const = 0;
  // Returns the user that the client's certificate names, or an empty string.
  [[nodiscard]] virtual std::string user() const { return {}; }
  // Returns an upper bound for the memory that a TLS handshake holds beyond an idle connection's.
  [[nodiscard]] virtual std::size_t handshake_memory() const { return 0; }
  // Resumes reading if `more` is true. Otherwise stops reading, and flow control stops the peer.
  virtual void want(bool more) = 0;
};

// Adds a protocol such as TLS to the connections of a port. By default, it adds nothing.
struct StreamLayer {
  std::function<std::unique_ptr<Stream>(std::unique_ptr<Stream>)> to_accepted = {};
  std::function<std::unique_ptr<Stream>(std::unique_ptr<Stream>, const Address& to)> to_connected =
      {};

  [[nodiscard]] std::unique_ptr<Stream> accept(std::unique_ptr<Stream> stream) const {
    return to_accepted ? to_accepted(std::move(stream)) : std::move(stream);
  }
  [[nodiscard]] std::unique_ptr<Stream> connect(std::unique_ptr<Stream> stream,
                                                const Address& to) const {
    return to_connected ? to_connected(std::move(stream), to) : std::move(stream);
  }
};

// An open port. The destructor closes it.
class Listener {
 public:
  Listener() = default;
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;
  virtual ~Listener() = default;
  // Returns the address with the actual port, also if the system has chosen it.
  [[nodiscard]] virtual Address address() const = 0;
};

}  // namespace quorate::env
