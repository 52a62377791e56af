// The messages between a Client (quorate/client.h) and the client port of a node. Each message is
// one frame (transport/frame.h). A client may send many requests, whose responses arrive in any
// order.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "quorate/client.h"
#include "quorate/options.h"
#include "quorate/outcome.h"
#include "runtime/common/outcome_layout.h"
#include "transport/frame.h"
#include "wire/checksum.h"
#include "wire/schema.h"

namespace quorate {

// The name of the protocol in a TLS handshake.
inline constexpr const char* kClientProtocol = "quorate-client";
inline constexpr auto kClientRequestFrame = static_cast<net::FrameType>(32);
inline constexpr auto kClientResponseFrame = static_cast<net::FrameType>(33);
inline constexpr std::size_t kMaxClientRequest = kMaxCommandBytes + 1024;
// A client keeps at most this many requests of one group unanswered on a connection. The limit is
// lower than the number of results that a session can keep.
inline constexpr std::uint64_t kMaxClientRequests = 1000;
// If a connection has this many unanswered requests, a client sends only one at a time for each
// group. The port accepts twice as many.
inline constexpr std::uint64_t kMaxRequestsOfConnection = 10'000;
// The group ends a session that has sent no command for this time. The port refuses longer ones.
inline constexpr Duration kSessionLifetime = std::chrono::minutes{10};
// The port answers a waiting query after this time at the latest, so that the client can tell an
// idle group from a node that has failed silently.
inline constexpr std::chrono::milliseconds kMaxWaitAtPort{500};

// Returns the value of ClientRequest::known for an encoded result. It is never 0.
inline std::uint64_t digest_of_result(std::string_view result) {
  return wire::checksum_of(result) | 1U;
}

namespace detail {
constexpr std::uint8_t last_of(ClientRequestKind) {
  return static_cast<std::uint8_t>(ClientRequestKind::kMembers);
}
}  // namespace detail
using detail::ClientRequestKind;

struct ClientRequest {
  std::uint64_t number = 0;
  GroupId group;
  ClientRequestKind kind = ClientRequestKind::kCommand;
  bool may_forward = false;  // a node that does not lead forwards a command or a query
  // A command of a session (session_codec.h), a query, or a MembersRequest (member_requests.h).
  std::string_view bytes;
  // If this is not 0, a query waits until its result has another digest. If this does not happen
  // within kMaxWaitAtPort, the outcome is done, but has no result. The port gives this answer at
  // once if the client has too many waits. The client then pauses for the rest of this time.
  std::uint64_t known = 0;
};
void layout(auto& io, Is<ClientRequest> auto& v) {
  io("number", v.number);
  io("group", v.group);
  io("kind", v.kind);
  io("may_forward", v.may_forward);
  io("bytes", v.bytes);
  io("known", v.known);
}

struct ClientResponse {
  std::uint64_t number = 0;
  NodeId node;  // the sender
  Outcome outcome;
};
void layout(auto& io, Is<ClientResponse> auto& v) {
  io("number", v.number);
  io("node", v.node);
  io("outcome", v.outcome);
  bool has_reason = v.outcome.reason.has_value();
  int reason = v.outcome.reason.value_or(0);
  io("has_reason", has_reason);
  io("reason", reason);
  if constexpr (requires { v.outcome.reason.reset(); }) {
    v.outcome.reason = has_reason ? std::optional{reason} : std::nullopt;
  }
}

template <class Message>
std::string encode_client_message(const Message& message) {
  std::string out;
  wire::append(out, message);
  return out;
}

// Decodes a frame of the expected type. The `bytes` of a request point into the frame.
template <class Message>
Result<Message> decode_client_message(const net::Frame& frame, net::FrameType expected) {
  if (frame.type != expected) {
    return invalid("the other side speaks another protocol; check the port");
  }
  Message message;
  wire::Decoder decoder{frame.body.text(), "frame"};
  decoder("body", message);
  decoder.expect_end();
  if (decoder.failed()) {
    return decoder.error();
  }
  return message;
}

}  // namespace quorate
