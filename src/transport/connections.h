// The connections of a transport to and from its peers.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/random.h"
#include "env/actor.h"
#include "env/env.h"
#include "transport/frame_stream.h"
#include "transport/send_queue.h"
#include "transport/transport.h"

namespace quorate::net {

// The state that the transport shares with its connections.
struct TransportContext {
  TransportContext(env::Env& the_env, env::Actor& the_actor, Hello the_self,
                   TransportOptions the_options, Random the_random, TransportEvents& the_events)
      : env(the_env),
        actor(the_actor),
        self(std::move(the_self)),
        options(std::move(the_options)),
        random(the_random),
        events(the_events) {}

  env::Env& env;
  env::Actor& actor;
  Hello self;
  const TransportOptions options;
  Random random;
  TransportEvents& events;
  TransportCounters counters;
  std::vector<Bytes> pieces;      // scratch memory for OutboundConnection::flush()
  bool schedule_changed = false;  // a deadline has changed
  bool turn_requested = false;

  // Wakes the actor, so that it calls turn().
  void request_turn() {
    if (!std::exchange(turn_requested, true)) {
      actor.wake();
    }
  }
  void reschedule() {
    schedule_changed = true;
    request_turn();
  }
  // Returns the time of the next ping. All connections send their pings at the same times, so that
  // an idle node wakes up only once for all of them.
  [[nodiscard]] Instant next_beat(Instant now) const {
    const auto interval = options.ping_interval.count();
    return instant((micros(now) / interval + 1) * interval);
  }
  // Reports `text` to the owner, but only once a minute for the same problem, peer and `reason`.
  void notice(Problem problem, NodeId peer, const std::string& text,
              const std::string& reason = {}) {
    constexpr Duration kNoticeInterval = std::chrono::minutes{1};
    constexpr std::size_t kMaxRemembered = 1000;
    const Instant now = env.now();
    if (reported_.size() >= kMaxRemembered) {
      reported_.clear();
    }
    const auto [found, is_new] = reported_.try_emplace({problem, peer, reason}, now);
    if (is_new || now - found->second >= kNoticeInterval) {
      found->second = now;
      events.on_problem(problem, peer, text);
    }
  }

 private:
  std::map<std::tuple<Problem, NodeId, std::string>, Instant> reported_;
};

// Keeps one channel to one peer connected, and sends its frames.
//
//     waiting -> dialing -> greeting -> up
//        ^----------------------------------  after any error
class OutboundConnection final : private FrameStream::Owner {
 public:
  // Tries the addresses one after another. Requires: there is at least one.
  OutboundConnection(TransportContext& context, NodeId peer, Channel channel,
                     std::vector<env::Address> addresses);

  // Closes the connection. No event follows.
  void end();
  // Replaces the addresses. Returns false, without a change, if there is no connection and the
  // current address is not in the new list. An established connection stays open until it breaks.
  // If an operator has mistyped the new address, the peer therefore remains reachable.
  bool set_addresses(const std::vector<env::Address>& addresses);
  // Must be called when the peer has connected to this node. Ends the delay before the next attempt
  // to connect. If another address than the first is being tried, begins again with the first.
  void connect_now();
  SendResult send(FrameType type, bool skippable, FrameBody body);
  // Passes queued frames to the stream, as many as the window permits.
  void flush();
  // Runs the timer if it is due.
  void run(Instant now);
  [[nodiscard]] Instant due() const { return due_; }

  [[nodiscard]] bool is_up() const { return state_ == OutboundState::kUp; }
  // Returns the address that is being tried, or that is connected.
  [[nodiscard]] const env::Address& address() const { return addresses_[address_index_]; }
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
  void time_out(std::string why);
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
  std::size_t address_index_ = 0;  // the current address in `addresses_`
  FrameStream stream_{*this};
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
  std::uint64_t sent_bytes_ = 0;  // bytes passed to the stream since the connection was established
  std::uint64_t moved_at_ping_ = 0;
};

// A connection that another node has opened to this one.
//
//     greeting -> up -> ended
//         \-> leaving -/          has sent its last frame, and waits until the peer reads it
class InboundConnection final : private FrameStream::Owner {
 public:
  // Called when the handshake has succeeded.
  using Greeted = std::function<void(InboundConnection&)>;

  InboundConnection(TransportContext& context, std::unique_ptr<env::Stream> stream,
                    Greeted greeted);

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
  void on_enquiry(const Frame& frame);
  void refuse(const HandshakeRefusal& why);
  void welcome();
  void transport_frame(const Frame& frame);
  void give_up(const std::string& why);
  void set_state(InboundState state, Instant due);

  TransportContext& context_;
  Greeted on_greeted_;
  FrameStream stream_{*this};
  std::string from_;  // the peer's address, for log lines
  InboundState state_ = InboundState::kGreeting;
  Instant due_;
  Hello caller_;
  // True if the peer has sent a ping in the current ping interval. It is also true in the first
  // interval, because the peer does not have to send a ping in that one.
  bool pinged_ = true;
  int missed_heartbeats_ = 0;
};

}  // namespace quorate::net
