// TCP connections.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/ring.h"
#include "env/posix/descriptor.h"
#include "env/posix/dns_lookup.h"
#include "env/posix/reactor.h"
#include "env/stream.h"
#include "quorate/raft/bytes.h"

namespace quorate::env {

// Connection: a TCP socket with its state and its queue of output.
//
//     looking up -> connecting -> open -> closed
//
// Output is sent at the end of the turn, with few system calls and without copying the bytes. The
// application uses a connection through a PosixStream.
class Connection final : public EventHandler {
 public:
  Connection(Reactor& reactor, std::string peer) : reactor_(reactor), peer_(std::move(peer)) {}

  void connect(const Address& to);
  void adopt(Descriptor socket);
  // Closes the socket. No event follows.
  void close();

  void listen(StreamEvents& events) { events_ = &events; }
  void send(std::span<const Bytes> parts);
  void want(bool more);
  [[nodiscard]] std::size_t unsent() const { return unsent_; }
  [[nodiscard]] const std::string& peer() const { return peer_; }

  void ready(std::uint32_t what) override;
  void turn_ended() override;

 private:
  enum class SocketState : std::uint8_t { kLookingUp, kConnecting, kOpen, kClosed };

  void look_up(const Address& to);
  void looked_up();
  void try_each(std::vector<SocketAddress> found);
  void connect_next();
  void drop_socket();
  void connected();
  void receive();
  void flush();
  void write_some();
  void sent(std::size_t bytes);
  void sending_failed(int number);
  void watch_for();
  void end_turn_later();
  void fail(const Error& why);

  Reactor& reactor_;
  std::string peer_;
  StreamEvents* events_ = nullptr;
  SocketState state_ = SocketState::kConnecting;
  Descriptor socket_;
  std::shared_ptr<DnsLookup> lookup_;
  // The addresses that are left to try, in reverse order. The last one is being tried.
  std::vector<SocketAddress> candidates_;
  std::optional<Error> failure_;  // reported at the end of the turn

  Ring<Bytes> queue_;
  std::size_t sent_of_first_ = 0;
  std::size_t unsent_ = 0;
  bool wants_input_ = true;
  bool full_ = false;     // the socket's send buffer is full
  int send_failure_ = 0;  // errno of a failed send; received data may still be read
  bool at_turn_end_ = false;
  std::uint32_t watched_ = 0;  // the events that the reactor watches for
};

// The stream that the application owns. The application may destroy it at any time, because its
// Connection is destroyed only when no event of the turn can refer to it any more.
class PosixStream final : public Stream {
 public:
  // Starts to connect. The stream reports success or failure as an event.
  static std::unique_ptr<Stream> connect(std::shared_ptr<Reactor> reactor, const Address& to);
  // Creates a stream for an accepted connection.
  static std::unique_ptr<Stream> adopt(std::shared_ptr<Reactor> reactor, Descriptor socket,
                                       const SocketAddress& from);

  PosixStream(std::shared_ptr<Reactor> reactor, std::unique_ptr<Connection> connection);
  ~PosixStream() override;

  void listen(StreamEvents& events) override;
  void send(std::span<const Bytes> parts) override;
  [[nodiscard]] std::size_t unsent() const override;
  [[nodiscard]] std::string peer() const override;
  void want(bool more) override;

 private:
  std::shared_ptr<Reactor> reactor_;
  std::unique_ptr<Connection> connection_;
};

}  // namespace quorate::env
