// TlsPort: adds TLS to the connections of a port. TlsStream is one of these connections.
//
// OpenSSL reads and writes only memory, so TLS also works in the simulator.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "env/executor.h"
#include "env/stream.h"
#include "env/tls/credentials.h"
#include "env/worker.h"
#include "quorate/raft/bytes.h"

namespace quorate::tls {

class TlsStream;

struct TlsPortOptions {
  using Offload = std::function<void(std::function<void()> work, std::function<void()> done)>;

  // Called when an incoming connection fails because of TLS.
  std::function<void(const std::string& peer, const std::string& why)> on_rejection = {};
  // Runs `work` on another thread, and then `done` on the event loop. By default, handshakes run on
  // the event loop.
  Offload offload = {};
  // Called when a client or member that uses no TLS has connected to a port that permits this.
  std::function<void(const std::string& peer)> on_plain_text = {};
};

// Returns a value for TlsPortOptions::offload. A handshake takes up to a millisecond, and would
// delay heartbeats and renewals of leases if it ran on the event loop.
TlsPortOptions::Offload offload_to(env::Worker& worker, env::Executor& loop);

// All functions run on the event loop.
class TlsPort final : public std::enable_shared_from_this<TlsPort> {
 public:
  TlsPort(std::shared_ptr<const Credentials> credentials, TlsPortOptions options)
      : credentials_(std::move(credentials)), options_(std::move(options)) {}

  // Returns a layer that adds TLS, and keeps this object alive. If `permits_plain_text` is true,
  // the layer also accepts connections without TLS. If a server then closes a connection during the
  // handshake, the layer's next connection to this server uses no TLS. A running cluster needs this
  // while its members are restarted with TLS one after another.
  [[nodiscard]] env::StreamLayer layer(bool permits_plain_text = false);
  // Replaces the credentials for new connections. Closes existing connections if the new
  // credentials refuse the certificate of the other side, for example because it is revoked.
  void replace(std::shared_ptr<const Credentials> credentials);
  [[nodiscard]] const Credentials& credentials() const { return *credentials_; }

 private:
  friend class TlsStream;

  std::unique_ptr<env::Stream> connect(std::unique_ptr<env::Stream> below, const env::Address& to,
                                       bool permits_plain_text);
  struct WaitingStep {
    std::shared_ptr<TlsStream*> stream;  // points to null after the stream is destroyed
    std::function<void()> work;
    std::function<void(TlsStream&)> done;
  };

  // Records an incoming connection until its handshake is complete. If there are too many, closes
  // the oldest one, so that clients without a certificate cannot use up the memory.
  void add_handshake(TlsStream& stream) { handshakes_.push_back(&stream); }
  void limit_handshakes(const TlsStream& receiver);
  void remove_handshake(TlsStream& stream) { std::erase(handshakes_, &stream); }
  // Runs a step of a handshake through TlsPortOptions::offload. Passes on only one step of each IP
  // address at a time, so that the handshakes of one client do not delay those of other clients.
  void offload(const std::string& peer, WaitingStep step);
  void offload_next(const std::string& address);
  void report_rejection(const std::string& peer, const std::string& why) const;

  std::shared_ptr<const Credentials> credentials_;
  const TlsPortOptions options_;
  std::set<TlsStream*> streams_;
  std::vector<TlsStream*> handshakes_;                   // the oldest one first
  std::map<std::string, std::list<WaitingStep>> steps_;  // by address; the first one is running
  std::set<std::string> without_tls_;  // addresses to which the next connection uses no TLS
};

// Returns the layer of a new port with default options. Without credentials, connections remain
// plain text.
env::StreamLayer layer_of(const std::shared_ptr<const Credentials>& credentials,
                          bool permits_plain_text = false);

// A connection has these states:
//
//     handshake -> open -> closed
//       |   |
//       |   +----> rejected -> closed
//       +-> plain text -> closed
class TlsStream final : public env::Stream, private env::StreamEvents {
 public:
  // `to` is the address of the server, and is empty for an incoming connection. The server's
  // certificate must contain the host of this address, which is a name or an IP address.
  TlsStream(std::shared_ptr<TlsPort> port, std::unique_ptr<env::Stream> below,
            bool permits_plain_text, const env::Address& to = {});
  ~TlsStream() override;

  void listen(env::StreamEvents& events) override { events_ = &events; }
  void send(std::span<const Bytes> parts) override;
  [[nodiscard]] std::size_t unsent() const override;
  [[nodiscard]] std::string peer() const override { return below_->peer(); }
  [[nodiscard]] std::string user() const override;
  [[nodiscard]] std::size_t handshake_memory() const override;
  void want(bool more) override;

  // Closes the connection if the port's current credentials refuse the certificate.
  void check_again();
  // Closes the connection because of an error.
  void fail(const std::string& why);

 private:
  enum class TlsState : std::uint8_t {
    kHandshake,
    kOpen,
    kPlainText,
    // The other side receives the reason as a TLS alert. Then the other side closes the connection.
    // If this side closed it first, a TCP reset could destroy the alert on its way.
    kRejected,
    kClosed,
  };
  struct Session;
  struct HandshakeStep;

  void opened() override { continue_handshake(); }
  void received(std::string_view bytes) override;
  void drained() override;
  bool half_closed() override;
  void closed(const Error& why) override;

  [[nodiscard]] bool is_client() const { return !host_.empty(); }
  void begin_session();
  void continue_handshake();
  void on_step(const HandshakeStep& step);
  void on_established();
  void use_plain_text();
  void reject(const std::string& why);
  void read(std::string_view bytes);
  void encrypt(std::span<const Bytes> parts);
  void flush();

  const std::shared_ptr<TlsPort> port_;
  const std::unique_ptr<env::Stream> below_;
  const bool permits_plain_text_;
  const std::string host_;            // of an outgoing connection
  const std::string address_;         // of an outgoing connection
  std::shared_ptr<Session> session_;  // null until the first bytes arrive
  std::shared_ptr<TlsStream*> self_;  // points to null after the destructor
  env::StreamEvents* events_ = nullptr;
  TlsState state_ = TlsState::kHandshake;
  bool is_in_handshake_step_ = false;  // a step of the handshake is running
  std::size_t handshake_bytes_ = 0;    // received so far
  bool peer_uses_tls_ = false;         // the first received byte can begin a TLS handshake
  bool wants_input_ = true;            // the last value of want()
  std::string input_;                  // received during the handshake, and not processed yet
  std::vector<Bytes> early_;           // data that was sent before the handshake was complete
  std::size_t sent_ = 0;               // bytes of plain text since the last drained()
  std::string failure_;                // the reason of kRejected
};

}  // namespace quorate::tls
