// PortConnection: the connection of a Client to the client port of one node. All groups share it.
// It is opened when a group needs it, and a group that moves to another node leaves it open.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "env/env.h"
#include "node/client_protocol.h"
#include "transport/frame_stream.h"

namespace quorate::detail {

// A connection that has answered none of its requests for this time counts as dead.
inline constexpr Duration kMaxResponseTimeout = std::chrono::seconds{8};
// The pause before the client tries a node again.
inline constexpr Duration kPauseBetweenRounds = std::chrono::milliseconds{20};

// Identifies the call to which a request belongs.
struct RequestOrigin {
  GroupId group;
  std::uint64_t call = 0;
  std::uint64_t attempt = 0;  // counts the nodes that the group has tried
};

// All functions must run on the client's actor.
class PortConnection final : private net::FrameStream::Owner {
 public:
  // Receives the events of all connections. `port` is the position in the client's addresses.
  class Events {
   public:
    virtual std::unique_ptr<env::Stream> connect(const env::Address& address) = 0;
    virtual void on_port_opened(std::size_t port) = 0;
    virtual void on_port_response(std::size_t port, const RequestOrigin& origin,
                                  ClientResponse response) = 0;
    // The unanswered requests will get no response.
    virtual void on_port_lost(std::size_t port) = 0;

   protected:
    ~Events() = default;
  };

  PortConnection(env::Env& env, Events& events, std::size_t port, env::Address address)
      : env_(env), events_(events), port_(port), address_(std::move(address)) {}

  // Starts to connect if necessary. Returns false if the connection has failed a moment ago.
  bool open();
  // Returns whether the group can send a request now. If not, an event that concerns this group
  // will follow. So a group never waits for the responses of other groups.
  [[nodiscard]] bool has_room_for(GroupId group) const;
  [[nodiscard]] bool awaits_response_for(GroupId group) const {
    return unanswered_by_group_.contains(group);
  }
  // Sends a request, after it has set its number. Requires: has_room_for() its group.
  void send(ClientRequest request, const RequestOrigin& origin);
  // Treats the connection as lost if it has been silent for kMaxResponseTimeout.
  void close_if_dead();
  // Closes the connection without an event.
  void close() { frames_.close(); }

  [[nodiscard]] std::string name() const { return describe(address_); }
  [[nodiscard]] const std::string& last_error() const { return last_error_; }

 private:
  void line_opened() override;
  void line_received(net::Frame frame) override;
  void line_drained() override {}
  void line_lost(const Error& why) override { fail(why.message); }
  void line_corrupt(const Error& why) override { fail(name() + ": " + why.message); }
  void fail(std::string why);

  env::Env& env_;
  Events& events_;
  const std::size_t port_;
  const env::Address address_;
  net::FrameStream frames_{*this};
  bool is_connected_ = false;
  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, RequestOrigin> unanswered_;  // by the number of the request
  std::map<GroupId, std::uint64_t> unanswered_by_group_;
  Instant silent_since_ = kNever;  // kNever while the connection waits for nothing
  Instant open_at_ = Instant::min();
  std::string last_error_;
};

}  // namespace quorate::detail
