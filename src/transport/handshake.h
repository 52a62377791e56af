// The handshake identifies two nodes to each other and selects the version of the protocol.
//
// The connecting node sends a hello. The accepting node answers with a welcome, or with a refusal
// and its reason. A welcome is the hello of the accepting node. It contains the highest protocol
// version that both nodes support. The connecting node checks the welcome, and closes the
// connection if it has reached the wrong node.
//
//     hello, welcome = cluster from incarnation to lowest highest channel features address
//                      to_address proof_index proof_term rest
//     refusal        = reason text rest
//
// Numbers are varints (wire/writer.h). A text is its size and its bytes. `rest` is reserved for
// later versions and ignored. This format never changes, because nodes use it to find out that
// their versions differ. docs/reference/formats/handshake.md has an example in bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/identity.h"
#include "base/result.h"
#include "quorate/raft/bytes.h"
#include "quorate/types.h"
#include "transport/channel_kind.h"

namespace quorate::net {

// The versions of the protocol that a node supports.
struct Versions {
  std::uint64_t lowest = 1;
  std::uint64_t highest = 1;
  friend bool operator==(const Versions&, const Versions&) = default;
};
inline constexpr Versions kThisBuild{2, 2};

struct Hello {
  ClusterId cluster;
  NodeId from;
  Incarnation incarnation;  // of the sender
  NodeId to;                // the node that the sender wants to reach
  Versions versions;        // in a welcome, `lowest` and `highest` are the selected version
  Channel channel = Channel::kControl;
  std::uint64_t features = 0;   // one bit for each feature; a feature is used if both nodes have it
  std::string address;          // where other nodes reach the sender, `host:port`; empty if unknown
  std::string to_address = {};  // where the sender reaches the node `to`
  // The end of the sender's log, if this log lists both addresses
  // (runtime/peers/logged_addresses.h).
  LogPosition proof = {};

  friend bool operator==(const Hello&, const Hello&) = default;
};

enum class RefusalReason : std::uint8_t {
  kWrongCluster = 1,
  kWrongNode = 2,    // the accepting node is not the one that the hello names
  kDuplicateId = 3,  // both nodes have the same id
  kNotAdmitted = 4,  // refused by TransportEvents::admit(), for example because of the incarnation
  kNoCommonVersion = 5,
  kTooMany = 6,  // too many connections at the moment
  kMalformed = 7,
  // Later versions may send other reasons, which HandshakeRefusal::text explains.
};

struct HandshakeRefusal {
  RefusalReason reason{};
  std::string text;  // for log lines; names both nodes

  friend bool operator==(const HandshakeRefusal&, const HandshakeRefusal&) = default;
};

std::string encode(const Hello& hello);
Result<Hello> decode_hello(const Bytes& body);
std::string encode(const HandshakeRefusal& refusal);
// Decodes a refusal. The text is cut to kMaxText bytes, and unprintable characters are replaced.
Result<HandshakeRefusal> decode_refusal(const Bytes& body);
inline constexpr std::size_t kMaxText = 1000;

// Returns the highest version that both nodes support, or nullopt.
std::optional<std::uint64_t> common_version(Versions a, Versions b);

// Checks the hello of a connecting node, or the welcome of an accepting node. Returns the reason to
// refuse the connection, or nullopt. `mine` is the hello of this node. The incarnation is not
// checked here, but by TransportEvents::admit().
std::optional<HandshakeRefusal> check_connecting_node(const Hello& mine, const Hello& caller);
std::optional<HandshakeRefusal> check_accepting_node(const Hello& mine, const Hello& host);

// Returns a text such as `n2 of cluster 5f3a`.
std::string describe(const Hello& hello);

}  // namespace quorate::net
