#include "c/core_packet.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck.h>

#include "quorate/raft/codec.h"
#include "wire/checksum.h"
#include "wire/random_messages_test.h"
#include "wire/worked_example_test.h"

namespace quorate::abi {
namespace {

using ::testing::HasSubstr;

std::string packet_of(const Message& message, const Bytes& content) {
  std::string out;
  encode_packet(message, content, out);
  return out;
}

Message install_snapshot() {
  SnapshotMeta meta;
  meta.last = {Index{9}, Term{2}};
  meta.configuration.voters = {NodeId{1}, NodeId{2}};
  return {NodeId{1}, NodeId{2}, Term{3}, InstallSnapshot{meta, Round{4}}};
}

Message heartbeat() { return {NodeId{1}, NodeId{2}, Term{4}, Heartbeat{Index{300}, Round{7}}}; }

TEST(CorePacket, MatchTheDocumentedExample) {
  EXPECT_EQ(Bytes::copy_of(packet_of(heartbeat(), {})),
            wire::testing::worked_example("docs/reference/formats/packet.md"));
}

TEST(CorePacket, ContainTheMessageAndTheSnapshot) {
  const Bytes content = Bytes::copy_of("the state machine's state");
  const auto packet = decode_packet(Bytes::copy_of(packet_of(install_snapshot(), content)));
  ASSERT_TRUE(packet.has_value()) << packet.error().message;
  EXPECT_EQ(packet.value().message, install_snapshot());
  EXPECT_EQ(packet.value().content, content);
}

TEST(CorePacket, AreRefusedIfABitOrTheEndIsWrong) {
  const std::string whole = packet_of(install_snapshot(), Bytes::copy_of("content"));
  for (std::size_t bit = 0; bit < 8 * whole.size(); ++bit) {
    std::string damaged = whole;
    damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1U << (bit % 8)));
    const auto packet = decode_packet(Bytes::copy_of(damaged));
    ASSERT_FALSE(packet.has_value()) << bit;
    EXPECT_EQ(packet.error().code, ErrorCode::kCorrupt);
  }
  for (std::size_t size = 0; size < whole.size(); ++size) {
    EXPECT_FALSE(decode_packet(Bytes::copy_of(whole.substr(0, size))).has_value()) << size;
  }
}

TEST(CorePacket, AreRefusedIfAHeartbeatHasASnapshot) {
  const auto packet = decode_packet(Bytes::copy_of(packet_of(heartbeat(), Bytes::copy_of("x"))));
  ASSERT_FALSE(packet.has_value());
  EXPECT_THAT(packet.error().message,
              HasSubstr("1 bytes follow, but the message transfers no snapshot"));
}

TEST(CorePacket, AreRefusedIfTheMessageIsIncomplete) {
  std::string packet{"\x7f\x01\x02"};
  const std::uint64_t checksum = wire::checksum_of(packet);
  for (unsigned shift = 0; shift < 32; shift += 8) {
    packet.push_back(static_cast<char>(checksum >> shift & 0xffU));
  }
  const auto decoded = decode_packet(Bytes::copy_of(packet));
  ASSERT_FALSE(decoded.has_value());
  EXPECT_THAT(decoded.error().message, HasSubstr("127 bytes expected"));
}

}  // namespace
}  // namespace quorate::abi
