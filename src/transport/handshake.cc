#include "transport/handshake.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "base/text.h"
#include "raft/using_raft.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::net {
namespace {

constexpr std::size_t kMaxAddress = 300;

std::string printable(std::string_view text) {
  std::string clean{text.substr(0, kMaxText)};
  std::ranges::replace_if(clean, [](unsigned char c) { return std::isprint(c) == 0; }, '?');
  return clean;
}

std::string text_of_versions(Versions versions) {
  return versions.lowest == versions.highest ? "version " + std::to_string(versions.lowest)
                                             : "versions " + std::to_string(versions.lowest) +
                                                   " to " + std::to_string(versions.highest);
}

std::string at(const Hello& hello) { return hello.address.empty() ? "" : " at " + hello.address; }

std::optional<HandshakeRefusal> check_cluster(const Hello& mine, const Hello& other) {
  if (mine.cluster == other.cluster) {
    return std::nullopt;
  }
  return HandshakeRefusal{
      RefusalReason::kWrongCluster,
      describe(other) + " and " + describe(mine) +
          " belong to different clusters; were they bootstrapped with different members, or is an "
          "address of one in the configuration of the other?"};
}

std::optional<HandshakeRefusal> check_versions(const Hello& mine, const Hello& other) {
  if (common_version(mine.versions, other.versions)) {
    return std::nullopt;
  }
  return HandshakeRefusal{RefusalReason::kNoCommonVersion,
                          node_label(other.from) + " supports " + text_of_versions(other.versions) +
                              " of the protocol, " + node_label(mine.from) + " " +
                              text_of_versions(mine.versions) +
                              "; upgrade the older one, one release at a time"};
}

}  // namespace

std::string encode(const Hello& hello) {
  std::string out;
  wire::append(out, hello.cluster, hello.from, hello.incarnation, hello.to, hello.versions.lowest,
               hello.versions.highest, static_cast<std::uint64_t>(hello.channel), hello.features,
               hello.address, hello.to_address, hello.proof.index, hello.proof.term);
  return out;
}

Result<Hello> decode_hello(const Bytes& body) {
  wire::Decoder decoder{body, "hello"};
  Hello hello;
  decoder("cluster", hello.cluster);
  decoder("from", hello.from);
  decoder("incarnation", hello.incarnation);
  decoder("to", hello.to);
  decoder("lowest", hello.versions.lowest);
  decoder("highest", hello.versions.highest);
  std::uint64_t channel = 0;
  decoder("channel", channel);
  decoder("features", hello.features);
  decoder("address", hello.address);
  decoder("to_address", hello.to_address);
  decoder("proof_index", hello.proof.index);
  decoder("proof_term", hello.proof.term);
  if (hello.from == kNoNode) {
    decoder.fail("0 is not a node id");
  } else if (channel >= kChannels) {
    decoder.fail("channel " + std::to_string(channel) + " is unknown; sent by a newer Quorate?");
  } else if (hello.versions.lowest > hello.versions.highest) {
    decoder.fail("its lowest version is above its highest");
  } else if (const auto size = std::max(hello.address.size(), hello.to_address.size());
             size > kMaxAddress) {
    decoder.fail("its address has " + std::to_string(size) + " bytes");
  }
  if (decoder.failed()) {
    return decoder.error();
  }
  hello.channel = Channel{static_cast<std::uint8_t>(channel)};
  hello.address = printable(hello.address);
  hello.to_address = printable(hello.to_address);
  return hello;
}

std::string encode(const HandshakeRefusal& refusal) {
  std::string out;
  wire::append(out, static_cast<std::uint64_t>(refusal.reason),
               std::string_view{refusal.text}.substr(0, kMaxText));
  return out;
}

Result<HandshakeRefusal> decode_refusal(const Bytes& body) {
  wire::Decoder decoder{body, "refusal"};
  const std::uint64_t reason = decoder.number();
  const std::string_view text = decoder.text();
  if (decoder.failed()) {
    return decoder.error();
  }
  return HandshakeRefusal{
      RefusalReason{static_cast<std::uint8_t>(std::min<std::uint64_t>(reason, 255))},
      printable(text)};
}

std::optional<std::uint64_t> common_version(Versions a, Versions b) {
  const std::uint64_t highest = std::min(a.highest, b.highest);
  if (highest < std::max(a.lowest, b.lowest)) {
    return std::nullopt;
  }
  return highest;
}

std::optional<HandshakeRefusal> check_connecting_node(const Hello& mine, const Hello& caller) {
  if (mine.from == kNoNode) {  // this node only answers discovery requests
    return HandshakeRefusal{RefusalReason::kWrongNode,
                            "the node at this address has no data, and is not a member yet"};
  }
  if (auto refusal = check_cluster(mine, caller)) {
    return refusal;
  }
  if (caller.from == mine.from) {
    return HandshakeRefusal{
        RefusalReason::kDuplicateId,
        describe(caller) + at(caller) + " (incarnation " +
            hex_of_number(caller.incarnation.value()) + ") and " + describe(mine) + at(mine) +
            " (incarnation " + hex_of_number(mine.incarnation.value()) +
            ") have the same node id, or a node has connected to itself; give each "
            "node its own id and address"};
  }
  if (caller.to != mine.from) {
    return HandshakeRefusal{
        RefusalReason::kWrongNode,
        node_label(caller.from) + " tried to reach " + node_label(caller.to) + ", but this is " +
            node_label(mine.from) + at(mine) + "; unless it has replaced " + node_label(caller.to) +
            ", correct the address of " + node_label(caller.to) + " at " + node_label(caller.from)};
  }
  return check_versions(mine, caller);
}

std::optional<HandshakeRefusal> check_accepting_node(const Hello& mine, const Hello& host) {
  if (auto refusal = check_cluster(mine, host)) {
    return refusal;
  }
  if (host.from != mine.to) {
    return HandshakeRefusal{RefusalReason::kWrongNode,
                            node_label(mine.from) + " tried to reach " + node_label(mine.to) +
                                ", but " + node_label(host.from) + " answered" + at(host) +
                                "; unless it has replaced " + node_label(mine.to) +
                                ", correct the address of " + node_label(mine.to)};
  }
  return check_versions(mine, host);
}

std::string describe(const Hello& hello) {
  return node_label(hello.from) + " of cluster " + hex_of_number(hello.cluster.value());
}

}  // namespace quorate::net
