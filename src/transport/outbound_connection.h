// OutboundConnection: keeps one channel to one peer connected, and sends its frames.
//
//     waiting -> dialing -> greeting -> up
//        ^----------------------------------  after any error
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "env/actor.h"
#include "transport/frame_stream.h"
#include "transport/send_queue.h"
#include "transport/transport_context.h"

namespace quorate::net {

class OutboundConnection final : private FrameStream::Owner {
 public:
  // Tries the addresses one after another. Requires: there is at least one.
  OutboundConnection(TransportContext& around, NodeId peer, Channel channel,
                     std::vector<env::Address> addresses);

  // Closes the connection. No event follows.
  void end();
  // Replaces the addresses. Returns false, without a change, if there is no connection and the
  // current address is not in the new list. An established connection stays open until it breaks,
  // so that a mistyped address does no harm and can be corrected.
  bool set_addresses(const std::vector<env::Address>& addresses);
  // Must be called when the peer has connected to this node. Ends the delay before the next attempt
  // to connect. If another address than the first is being tried, begins again with the first.
  void connect_now();
  SendResult send(FrameType type, bool skippable, const Bytes& body);
  // Passes queued frames to the stream, as many as the window permits.
  void flush();
  // Runs the timer if it is due.
  void run(Instant now);
  [[nodiscard]] Instant due() const { return due_; }

  [[nodiscard]] bool is_up() const { return state_ == OutboundState::kUp; }
  // Returns the address that is being tried, or that is connected.
  [[nodiscard]] const env::Address& address() const { return addresses_[place_]; }
  [[nodiscard]] std::size_t queued() const;

 private:
  enum class OutboundState : std::uint8_t { kWaiting, kDialing, kGreeting, kUp, kEnded };

  void line_opened() override;
  void line_received(Frame frame) override;
  void line_drained() override;
  void line_lost(const Error& why) override;
  void line_corrupt(const Error& why) override;

  void dial();
  void on_welcome(const Bytes& body);
  void on_refusal(const Bytes& body);
  void refuse(const HandshakeRefusal& why);
  void on_connected(const Hello& host);
  void ping(Instant now);
  void pong();
  bool is_moving();
  void fail(const Error& why);
  void lose(const Error& why, Duration retry);
  [[nodiscard]] Hello hello() const;
  [[nodiscard]] Duration next_delay();
  [[nodiscard]] std::string name() const;
  void set_state(OutboundState state, Instant due);

  TransportContext& context_;
  const NodeId peer_;
  const Channel channel_;
  std::vector<env::Address> addresses_;
  std::size_t place_ = 0;  // the current address in `addresses_`
  FrameStream line_{*this};
  OutboundState state_ = OutboundState::kWaiting;
  Instant due_;
  int failures_ = 0;  // consecutive failures
  Instant dialed_;
  Duration round_trip_{0};  // measured by the dial, and corrected by faster pings
  Instant up_since_;
  SendQueue queue_;
  int unanswered_ = 0;
  int pongs_due_ = 0;                   // pings of this connection without a pong
  std::optional<Instant> timed_since_;  // when the only outstanding ping was sent
  std::size_t unsent_at_ping_ = 0;
  std::uint64_t given_ = 0;  // bytes passed to the stream since the connection was established
  std::uint64_t moved_at_ping_ = 0;
};

}  // namespace quorate::net
