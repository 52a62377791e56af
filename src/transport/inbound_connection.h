// InboundConnection: a connection that another node has opened to this one.
//
//     greeting -> up -> ended
//         \-> leaving -/          has sent its last frame, and waits until the peer reads it
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "transport/frame_stream.h"
#include "transport/transport_context.h"

namespace quorate::net {

class InboundConnection final : private FrameStream::Owner {
 public:
  // Called when the handshake has succeeded.
  using Greeted = std::function<void(InboundConnection&)>;

  InboundConnection(TransportContext& around, std::unique_ptr<env::Stream> stream, Greeted greeted);

  void end();
  void run(Instant now);
  [[nodiscard]] Instant due() const { return due_; }
  [[nodiscard]] bool is_over() const { return state_ == InboundState::kEnded; }
  [[nodiscard]] bool is_greeting() const {
    return state_ == InboundState::kGreeting || state_ == InboundState::kLeaving;
  }
  [[nodiscard]] bool is_up() const { return state_ == InboundState::kUp; }
  // Returns the IP address of the other side.
  [[nodiscard]] std::string host() const { return env::without_port(from_); }
  // Requires: is_up().
  [[nodiscard]] NodeId peer() const { return caller_.from; }
  [[nodiscard]] Channel channel() const { return caller_.channel; }

 private:
  enum class InboundState : std::uint8_t { kGreeting, kUp, kLeaving, kEnded };

  void line_opened() override {}
  void line_received(Frame frame) override;
  void line_drained() override {}
  void line_lost(const Error& /*why*/) override { end(); }
  void line_corrupt(const Error& why) override { give_up(why.message); }

  void hello(const Frame& frame);
  void enquiry(const Frame& frame);
  void refuse(const HandshakeRefusal& why);
  void welcome();
  void transport_frame(const Frame& frame);
  void give_up(const std::string& why);
  void set_state(InboundState state, Instant due);

  TransportContext& context_;
  Greeted greeted_;
  FrameStream line_{*this};
  std::string from_;  // the peer's address, for log lines
  InboundState state_ = InboundState::kGreeting;
  Instant due_;
  Hello caller_;
  // Whether a ping arrived in this ping interval. True at first, because no ping is due yet.
  bool pinged_ = true;
  int silent_beats_ = 0;
};

}  // namespace quorate::net
