#include "transport/handshake.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "wire/worked_example_test.h"

namespace quorate::net {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

Hello n1() {
  return {.cluster = ClusterId{300},
          .from = NodeId{1},
          .incarnation = Incarnation{7},
          .to = NodeId{2},
          .versions = {1, 2},
          .channel = Channel::kLog,
          .features = 0,
          .address = "a:1",
          .to_address = "b:2",
          .proof = {Index{9}, Term{4}}};
}
Hello n2() {
  Hello hello = n1();
  hello.from = NodeId{2};
  hello.to = NodeId{1};
  hello.incarnation = Incarnation{0x1f};
  hello.address = "b:2";
  return hello;
}

std::string error_of(const std::string& bytes) {
  const auto hello = decode_hello(Bytes::copy_of(bytes));
  return hello ? "none" : hello.error().message;
}
HandshakeRefusal refusal_of(const std::optional<HandshakeRefusal>& refusal) {
  return refusal.value_or(HandshakeRefusal{});
}

TEST(Handshake, TheWorkedExampleIsWhatTheDocumentSays) {
  const Bytes written = wire::testing::worked_example("docs/reference/formats/handshake.md");
  EXPECT_EQ(Bytes::copy_of(encode(n1())), written);
  EXPECT_EQ(decode_hello(written).value(), n1());
}

TEST(Handshake, AHelloOfALaterVersionMayBeLonger) {
  EXPECT_EQ(decode_hello(Bytes::copy_of(encode(n1()) + "more to come")).value(), n1());
}

TEST(Handshake, AnInvalidHelloIsRejectedWithTheReason) {
  const std::string whole = encode(n1());
  for (std::size_t size = 0; size < whole.size(); ++size) {
    EXPECT_THAT(error_of(whole.substr(0, size)), HasSubstr("hello")) << size;
  }
  Hello nobody = n1();
  nobody.from = kNoNode;
  EXPECT_EQ(error_of(encode(nobody)), "hello: 0 is not a node id");
  Hello twisted = n1();
  twisted.versions = {3, 2};
  EXPECT_EQ(error_of(encode(twisted)), "hello: its lowest version is above its highest");
  Hello channel = n1();
  channel.channel = Channel{3};
  EXPECT_THAT(error_of(encode(channel)), HasSubstr("channel 3 is unknown"));
}

TEST(Handshake, TheHighestCommonVersionIsSelected) {
  EXPECT_EQ(common_version({1, 3}, {2, 5}), 3U);
  EXPECT_EQ(common_version({2, 5}, {1, 3}), 3U);
  EXPECT_EQ(common_version({1, 1}, {1, 9}), 1U);
  EXPECT_EQ(common_version({1, 2}, {3, 4}), std::nullopt);
}

TEST(Handshake, AnotherClusterIsRefusedByBothSides) {
  Hello stranger = n2();
  stranger.cluster = ClusterId{0xabc};
  for (const auto& refusal :
       {check_connecting_node(stranger, n1()), check_accepting_node(n1(), stranger)}) {
    EXPECT_EQ(refusal_of(refusal).reason, RefusalReason::kWrongCluster);
    EXPECT_THAT(refusal_of(refusal).text,
                AllOf(HasSubstr("n1 of cluster 12c"), HasSubstr("n2 of cluster abc")));
  }
}

TEST(Handshake, ADuplicateNodeIdIsRefusedAndBothNodesAreNamed) {
  Hello twin = n2();
  twin.from = NodeId{1};
  const HandshakeRefusal refusal = refusal_of(check_connecting_node(twin, n1()));
  EXPECT_EQ(refusal.reason, RefusalReason::kDuplicateId);
  EXPECT_THAT(refusal.text,
              AllOf(HasSubstr("at a:1 (incarnation 7)"), HasSubstr("at b:2 (incarnation 1f)"),
                    HasSubstr("its own id and address")));
}

TEST(Handshake, TheWrongNodeIsRefusedByBothSides) {
  Hello third = n2();
  third.from = NodeId{3};
  EXPECT_EQ(refusal_of(check_connecting_node(third, n1())).text,
            "n1 tried to reach n2, but this is n3 at b:2; unless it has replaced n2, correct the "
            "address of n2 at n1");
  EXPECT_EQ(refusal_of(check_accepting_node(n1(), third)).text,
            "n1 tried to reach n2, but n3 answered at b:2; unless it has replaced n2, correct the "
            "address of n2");
}

TEST(Handshake, NodesWithoutACommonVersionRefuseEachOther) {
  Hello newer = n2();
  newer.versions = {3, 4};
  EXPECT_EQ(
      refusal_of(check_connecting_node(newer, n1())).text,
      "n1 supports versions 1 to 2 of the protocol, n2 versions 3 to 4; upgrade the older one, "
      "one release at a time");
  EXPECT_EQ(refusal_of(check_accepting_node(n1(), newer)).reason, RefusalReason::kNoCommonVersion);
}

TEST(Handshake, TheTextOfARefusalIsSanitizedForTheLog) {
  const HandshakeRefusal refusal{RefusalReason::kWrongNode, "this is n3"};
  EXPECT_EQ(decode_refusal(Bytes::copy_of(encode(refusal))).value(), refusal);
  const HandshakeRefusal ugly{RefusalReason::kWrongNode,
                              "a\nforged \x1b[31mline" + std::string(5000, 'x')};
  const HandshakeRefusal read = decode_refusal(Bytes::copy_of(encode(ugly))).value();
  EXPECT_THAT(read.text, HasSubstr("a?forged ?[31mline"));
  EXPECT_EQ(read.text.size(), kMaxText);
  EXPECT_FALSE(decode_refusal(Bytes::copy_of("\x01\x05text")).has_value());
}

RC_GTEST_PROP(Handshake, AnyBytesAreAHelloOrAnError, (const std::string& noise)) {
  const auto hello = decode_hello(Bytes::copy_of(noise));
  RC_ASSERT((hello.has_value() || !hello.error().message.empty()));
  const auto refusal = decode_refusal(Bytes::copy_of(noise));
  RC_ASSERT((refusal.has_value() || !refusal.error().message.empty()));
}

}  // namespace
}  // namespace quorate::net
