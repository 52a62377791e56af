#include "runtime/common/members.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "runtime/workers/applied_state.h"

namespace quorate {
namespace {

using testing::HasSubstr;

Members three() {
  Members members;
  members.set({NodeId{3}, {"c.example", 7003}, true});
  members.set({NodeId{1}, {"a.example", 7001}, false});
  members.set({NodeId{2}, {"::1", 65535}, false});
  return members;
}

TEST(MembersTest, AreDecodedAsTheyWereEncoded) {
  const auto decoded = Members::decode(three().encode());
  ASSERT_TRUE(decoded.has_value()) << decoded.error().message;
  EXPECT_EQ(decoded.value(), three());
  EXPECT_EQ(decoded.value().find(NodeId{3})->address.port, 7003);
  EXPECT_EQ(decoded.value().find(NodeId{4}), nullptr);
}

TEST(MembersTest, MayHaveSeveralAddresses) {
  Members members = three();
  members.set({NodeId{1}, {"a.example", 7001}, false, {{"::1", 1}, {"b.example", 2}}});
  const auto decoded = Members::decode(members.encode());
  ASSERT_TRUE(decoded.has_value()) << decoded.error().message;
  EXPECT_EQ(decoded.value(), members);
  for (std::size_t size = 1; size < members.encode().size(); ++size) {
    EXPECT_FALSE(Members::decode(members.encode().part(0, size)).has_value()) << size;
  }
}

TEST(MembersTest, MayHaveAVersionAndAnOrigin) {
  Members members = three();
  members.set_version(300);
  members.set_origin(200);
  const auto decoded = Members::decode(members.encode());
  ASSERT_TRUE(decoded.has_value()) << decoded.error().message;
  EXPECT_EQ(decoded.value(), members);
  for (std::size_t size = 1; size < members.encode().size(); ++size) {
    EXPECT_FALSE(Members::decode(members.encode().part(0, size)).has_value()) << size;
  }
}

TEST(MembersTest, AnEmptyContextHasNoMembers) {
  EXPECT_TRUE(Members::decode(Bytes{}).value().all().empty());
}

TEST(MembersTest, SettingAMemberAgainReplacesItsAddress) {
  Members members = three();
  members.set({NodeId{1}, {"b.example", 1}, false});
  EXPECT_EQ(members.all().size(), 3U);
  EXPECT_EQ(members.find(NodeId{1})->address.host, "b.example");
  members.remove(NodeId{1});
  EXPECT_EQ(members.find(NodeId{1}), nullptr);
}

TEST(MembersTest, ATruncatedContextIsRefused) {
  const Bytes whole = three().encode();
  for (std::size_t size = 1; size < whole.size(); ++size) {
    EXPECT_FALSE(Members::decode(whole.part(0, size)).has_value()) << size;
  }
}

TEST(MembersTest, OtherVersionsAreRefused) {
  std::string bytes{three().encode().text()};
  for (const int version : {1, 7, 9}) {
    bytes.front() = static_cast<char>(version);
    EXPECT_THAT(Members::decode(Bytes::copy_of(bytes)).error().message,
                HasSubstr("version " + std::to_string(version) + " is unknown"));
  }
}

TEST(MembersTest, AnInvalidPortIsReported) {
  // version 8, one member: id 1, no flags, port 65536, host "a"
  const Bytes context =
      Bytes::copy_of(std::string_view{"\x08\x01\x01\x00\x80\x80\x04\x01"
                                      "a",
                                      9});
  EXPECT_THAT(Members::decode(context).error().message, HasSubstr("65536"));
}

TEST(AppliedStateTest, IsDecodedAsItWasEncoded) {
  SnapshotMeta at;
  at.last = {Index{300}, Term{7}};
  at.configuration = {{NodeId{1}, NodeId{2}}, {}, {NodeId{9}}, three().encode()};
  at.configuration_index = Index{280};
  EXPECT_EQ(decode_applied_state(encode_applied_state(at)).value(), at);
}

TEST(AppliedStateTest, NoBytesMeanThatNothingWasApplied) {
  EXPECT_EQ(decode_applied_state("").value(), SnapshotMeta{});
}

TEST(AppliedStateTest, ANewerVersionIsReported) {
  EXPECT_THAT(decode_applied_state("\x02\x01\x01").error().message, HasSubstr("is unknown"));
}

TEST(AppliedStateTest, ATruncatedOneIsRefused) {
  SnapshotMeta at;
  at.last = {Index{300}, Term{7}};
  at.configuration = {{NodeId{1}}, {}, {}, {}};
  const std::string whole = encode_applied_state(at);
  for (std::size_t size = 1; size < whole.size(); ++size) {
    EXPECT_FALSE(decode_applied_state(whole.substr(0, size)).has_value()) << size;
  }
}

}  // namespace
}  // namespace quorate
