// StreamEnd: one side of a simulated connection. Port: accepts connections for an actor.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/ring.h"
#include "env/actor.h"
#include "env/sim/event_queue.h"
#include "env/sim/network.h"
#include "env/sim/sickness.h"
#include "env/sim/simulated_actor.h"
#include "quorate/raft/bytes.h"

namespace quorate::simenv {

class Port;

class StreamEnd final : public EventHandler,
                        public EventSource,
                        public std::enable_shared_from_this<StreamEnd> {
 public:
  StreamEnd(Network& network, std::shared_ptr<SimulatedActor> actor, std::string peer);

  [[nodiscard]] const SimulatedActor& actor() const { return *actor_; }
  [[nodiscard]] Machine& machine() const { return actor_->machine(); }
  [[nodiscard]] Machine* other() const { return other_; }
  [[nodiscard]] bool closed() const { return state_ == State::kClosed; }

  // ---- Functions for the owner (see env::Stream)

  void listen(env::StreamEvents& events) { events_ = &events; }
  void send(std::span<const Bytes> parts);
  void want(bool more);
  [[nodiscard]] std::size_t unsent() const { return unsent_; }
  [[nodiscard]] const std::string& peer() const { return peer_; }
  // Closes the stream. The owner receives no event for this.
  void close();

  // ---- Functions for the network

  void connect(const env::Address& to);
  // Removes the stream of a machine that has lost power. The peer is not notified.
  void vanish();
  // Loses all later data, in both directions.
  void drop_all_data() { drops_data_ = true; }
  // Ends the stream with an error, which the owner receives as an event.
  void fail(Error why);
  void fail_by_reset();
  // Ends the stream as the operating system does after the end of the process: it either sends the
  // data that it has already accepted, or resets the connection.
  void end_by_system(bool reset);
  // Schedules a check whether the peer has read data, so that there is room for more.
  void request_credit();
  // Sends the data that waits for the link. Returns false if the link is still cut.
  bool try_again();

  void on_event(std::uint32_t what) override;
  void deliver_events() override;
  void turn_ended() override;
  // Opens an accepted stream. Called before the actor receives it.
  void begin() { state_ = State::kOpen; }
  // Notifies the actor if the stream has events.
  void notify_actor();

 private:
  enum class State : std::uint8_t { kConnecting, kAccepted, kOpen, kClosed };
  enum What : std::uint32_t { kConnect, kRefused, kOpened, kAccept, kArrive, kCredit, kReset };
  struct Piece {
    std::string bytes;
    bool last = false;  // the sender has closed the stream
  };

  [[nodiscard]] EventQueue& event_queue() const { return network_.event_queue(); }
  // Return whether data from this side can reach the peer, and data from the peer this side.
  [[nodiscard]] bool reaches() const;
  [[nodiscard]] bool is_reached() const;
  // Returns whether one of the two machines has this sickness.
  [[nodiscard]] bool suffers_from(Sickness sickness) const;
  [[nodiscard]] bool is_first_piece_blocked() const;
  Duration draw_retransmissions(std::size_t bytes);
  void at_turn_end();
  void try_to_connect();
  void create_peer(const std::shared_ptr<Port>& port);
  void accepted();
  void send_queued();
  Piece cut_piece(std::size_t max_bytes);
  void put_on_the_wire(Piece piece);
  void arrive();
  void deliver(StreamEnd& to, Piece piece);
  void be_reset();
  void forget_output();
  void take_credit();
  void deliver_received();
  void finish(const Error& why);

  Network& network_;
  std::shared_ptr<SimulatedActor> actor_;
  std::string peer_;
  env::StreamEvents* events_ = nullptr;
  State state_ = State::kConnecting;
  Machine* other_ = nullptr;
  std::weak_ptr<StreamEnd> far_;
  std::optional<env::Address> target_;
  std::uint32_t attempts_ = 0;
  std::shared_ptr<Port> port_;  // the port that has not accepted the stream yet
  bool drops_data_ = false;

  // Data to send.
  Ring<Bytes> queue_;
  std::size_t sent_of_first_ = 0;
  std::size_t unsent_ = 0;
  std::size_t in_system_ = 0;  // bytes that are in transit or that the peer has not read
  Ring<Piece> wire_;
  Instant last_arrival_;
  std::uint32_t stalled_ = 0;  // pieces that wait because the link is cut
  bool at_turn_end_ = false;
  bool must_notify_drained_ = false;
  bool credit_scheduled_ = false;

  // Received data.
  Ring<std::string> received_;
  std::size_t consumed_ = 0;  // read by the actor, but not reported to the sender yet
  bool want_ = true;
  bool is_ready_ = false;
  bool opened_ = false;   // the actor has not received the event `opened` yet
  bool drained_ = false;  // the actor has not received the event `drained` yet
  bool last_piece_received_ = false;
  std::optional<Error> failure_;  // the actor has not received this error yet
};

// A port on which an actor accepts connections.
class Port final : public EventSource, public std::enable_shared_from_this<Port> {
 public:
  Port(std::shared_ptr<SimulatedActor> actor, env::Address at, env::Actor::Accept accept)
      : actor_(std::move(actor)), at_(std::move(at)), accept_(std::move(accept)) {}

  [[nodiscard]] const std::shared_ptr<SimulatedActor>& actor() const { return actor_; }
  [[nodiscard]] const env::Address& address() const { return at_; }
  [[nodiscard]] bool open() const { return open_ && actor_->open(); }
  void close();
  void on_connection(const std::shared_ptr<StreamEnd>& end);
  void deliver_events() override;

 private:
  std::shared_ptr<SimulatedActor> actor_;
  env::Address at_;
  env::Actor::Accept accept_;
  bool open_ = true;
  std::vector<std::shared_ptr<StreamEnd>> waiting_;
};

std::unique_ptr<env::Stream> own(std::shared_ptr<StreamEnd> end);

}  // namespace quorate::simenv
