#include "runtime/peers/peer_messages.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <variant>
#include <vector>

#include "quorate/raft/codec.h"

namespace quorate {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

constexpr GroupId kGroup{300};

Message heartbeat(std::uint64_t to, std::uint64_t commit) {
  return {NodeId{1}, NodeId{to}, Term{4}, Heartbeat{Index{commit}, Round{2}}};
}

Message append(std::uint64_t to, std::size_t size) {
  const Bytes payload = Bytes::copy_of(std::string(size, 'x'));
  return {NodeId{1}, NodeId{to}, Term{4},
          Append{{Index{1}, Term{1}},
                 Index{1},
                 Round{2},
                 {{Term{4}, Index{2}, EntryKind::kCommand, payload}}}};
}

// Returns the encoded entries of append(2, size).
Bytes entries_of(std::size_t size) {
  return raft::encode(std::get<Append>(append(2, size).body).entries);
}

std::vector<PeerMessage> decode_all(const Bytes& body) {
  std::vector<PeerMessage> received;
  const auto result = decode(body, received);
  EXPECT_TRUE(result.has_value()) << result.error().message;
  return received;
}

template <class What>
What one(const Bytes& body) {
  const std::vector<PeerMessage> received = decode_all(body);
  EXPECT_THAT(received, SizeIs(1));
  return std::get<What>(received.at(0));
}

TEST(PeerMessagesTest, MessagesOfManyGroupsAreDecodedInOrder) {
  FrameBodyBuilder bundle;
  bundle.add(GroupId{1}, heartbeat(2, 7));
  bundle.add(GroupId{900}, append(2, 40));
  const auto received = decode_all(FrameBody{bundle.take()}.joined());
  ASSERT_THAT(received, SizeIs(2));
  EXPECT_EQ(std::get<GroupMessage>(received[0]).group, GroupId{1});
  EXPECT_EQ(std::get<GroupMessage>(received[0]).message, heartbeat(2, 7));
  EXPECT_EQ(std::get<GroupMessage>(received[1]).message, append(2, 40));
  EXPECT_TRUE(bundle.empty());
}

TEST(PeerMessagesTest, AnAppendIsDecodedTogetherWithItsEncodedEntries) {
  FrameBodyBuilder bundle;
  bundle.add(GroupId{1}, append(2, 100'000));
  bundle.add(GroupId{2}, append(2, 16));  // small payloads are copied to memory of their own
  bundle.add(GroupId{3}, heartbeat(2, 1), {.origin = 77, .applied = Index{}});
  const Bytes body = FrameBody{bundle.take()}.joined();
  FrameBodyBuilder again;
  for (const PeerMessage& received : decode_all(body)) {
    const auto& [group, message, entries, sender] = std::get<GroupMessage>(received);
    const auto* append = std::get_if<Append>(&message.body);
    EXPECT_EQ(entries, append != nullptr ? raft::encode(append->entries) : Bytes{});
    again.add(group, message, entries, sender);
  }
  EXPECT_EQ(again.size(), body.size());
  EXPECT_EQ(FrameBody{again.take()}.joined(), body);
}

TEST(PeerMessagesTest, AFrameRefersToLargeEntriesInsteadOfCopyingThem) {
  const Bytes entries = entries_of(100'000);
  FrameBodyBuilder bundle;
  bundle.add(kGroup, append(2, 100'000), entries);
  bundle.add(kGroup, append(2, 16), entries_of(16));
  const std::vector<Bytes> parts = bundle.take();
  ASSERT_THAT(parts, SizeIs(3));
  EXPECT_EQ(parts[1].span().data(), entries.span().data());
}

TEST(PeerMessagesTest, ForwardedCommandsAreDecodedAsTheyWereEncoded) {
  ForwardedCommands sent{7, kGroup, Term{3}, true, 2, {Bytes::copy_of("one"), Bytes{}}};
  const auto received = one<ForwardedCommands>(encode(sent));
  EXPECT_EQ(encode(received), encode(sent));
  EXPECT_EQ(received.commands, sent.commands);
  for (const std::size_t count : {std::size_t{0}, ForwardedCommands::kMaxCommands + 1}) {
    sent.commands.resize(count);
    std::vector<PeerMessage> messages;
    EXPECT_FALSE(decode(encode(sent), messages).has_value()) << count;
  }
}

// The log of a small group may keep its entries for a long time.
TEST(PeerMessagesTest, ASmallPayloadDoesNotKeepTheWholeFrameInMemory) {
  FrameBodyBuilder bundle;
  bundle.add(GroupId{1}, append(2, 100'000));
  bundle.add(GroupId{2}, append(2, 16));
  const Bytes body = FrameBody{bundle.take()}.joined();
  const auto received = decode_all(body);
  const auto shares = [&](const PeerMessage& each) {
    const auto& message = std::get<GroupMessage>(each).message;
    const char* at = std::get<Append>(message.body).entries.front().payload.text().data();
    return at >= body.text().data() && at < body.text().data() + body.size();
  };
  EXPECT_TRUE(shares(received[0])) << "most of the body is its own: it is not copied";
  EXPECT_FALSE(shares(received[1]));
  EXPECT_EQ(std::get<GroupMessage>(received[1]).message, append(2, 16));
}

TEST(PeerMessagesTest, ARequestAndItsResponseAreDecodedAsTheyWereEncoded) {
  const Bytes bytes = Bytes::copy_of(std::string_view{"between\0programs", 16});
  const auto request = one<PeerRequest>(encode(PeerRequest{7, 3, kGroup, bytes}));
  EXPECT_EQ(request.number, 7U);
  EXPECT_EQ(request.kind, 3U);
  EXPECT_EQ(request.group, kGroup);
  EXPECT_EQ(request.body, bytes);
  Outcome outcome;
  outcome.status = OutcomeStatus::kRefused;
  outcome.refusal = Refusal::kBusy;
  outcome.position = {Index{9}, Term{3}};
  outcome.leader = NodeId{4};
  outcome.result = "some";
  outcome.detail = "later";
  const Bytes whole = encode(PeerResponse{~std::uint64_t{0}, outcome});
  const auto response = one<PeerResponse>(whole);
  EXPECT_EQ(response.number, ~std::uint64_t{0});
  EXPECT_EQ(describe(response.outcome), describe(outcome));
  EXPECT_EQ(response.outcome.result, outcome.result);
  for (std::size_t size = 1; size < whole.size(); ++size) {
    std::vector<PeerMessage> received;
    EXPECT_FALSE(decode(whole.part(0, size), received).has_value()) << size;
  }
  outcome.status = static_cast<OutcomeStatus>(9);
  std::vector<PeerMessage> received;
  EXPECT_FALSE(decode(encode(PeerResponse{1, outcome}), received).has_value());
}

TEST(PeerMessagesTest, MessagesAboutSnapshotsAndRepairsAreDecodedAsTheyWereEncoded) {
  const SnapshotName name{kGroup, {Index{9}, Term{3}}};
  const SnapshotPieceRequest want =
      one<SnapshotPieceRequest>(encode(SnapshotPieceRequest{name, 2, 4096, 512}));
  EXPECT_EQ(want.snapshot, name);
  EXPECT_EQ(want.file, 2U);
  EXPECT_EQ(want.offset, 4096U);
  EXPECT_EQ(want.size, 512U);
  const SnapshotPiece piece =
      one<SnapshotPiece>(encode(SnapshotPiece{name, 1, 7, Bytes::copy_of("bytes")}));
  EXPECT_EQ(piece.offset, 7U);
  EXPECT_EQ(piece.bytes.text(), "bytes");
  EXPECT_EQ(one<SnapshotGone>(encode(SnapshotGone{name})).snapshot, name);
  const LostEntryRequest ask =
      one<LostEntryRequest>(encode(LostEntryRequest{kGroup, name.last, Term{7}}));
  EXPECT_EQ(ask.position, name.last);
  EXPECT_EQ(ask.term, Term{7});
  const Entry entry{Term{3}, Index{9}, EntryKind::kCommand, Bytes::copy_of("lost")};
  EXPECT_EQ(one<EntryFound>(encode(EntryFound{kGroup, entry})).entry, entry);
  const auto missing = one<EntryMissing>(
      encode(EntryMissing{kGroup, name.last, EntryMissing::Why::kLacking, Term{8}}));
  EXPECT_EQ(missing.position, name.last);
  EXPECT_EQ(missing.why, EntryMissing::Why::kLacking);
  EXPECT_EQ(missing.last_term, Term{8});
  const SnapshotOfferRequest wanted =
      one<SnapshotOfferRequest>(encode(SnapshotOfferRequest{kGroup, Index{12}, Term{3}}));
  EXPECT_EQ(wanted.group, kGroup);
  EXPECT_EQ(wanted.reaching, Index{12});
  EXPECT_EQ(wanted.committed, Term{3});
  EXPECT_EQ(one<LogEndRequest>(encode(LogEndRequest{kGroup, Term{5}})).term, Term{5});
  const LeaderLogEnd end = one<LeaderLogEnd>(encode(LeaderLogEnd{kGroup, Term{6}, Index{31}}));
  EXPECT_EQ(end.term, Term{6});
  EXPECT_EQ(end.last, Index{31});
}

TEST(PeerMessagesTest, AnOfferContainsTheInstallMessage) {
  SnapshotMeta meta;
  meta.last = {Index{9}, Term{3}};
  meta.configuration = {{NodeId{1}}, {}, {}, {}};
  const Message install{NodeId{1}, NodeId{2}, Term{4}, InstallSnapshot{meta, Round{1}}};
  const SnapshotOffer offer =
      one<SnapshotOffer>(encode(SnapshotOffer{kGroup, install, Bytes::copy_of("manifest")}));
  EXPECT_EQ(offer.install, install);
  EXPECT_EQ(offer.manifest.text(), "manifest");
}

TEST(PeerMessagesTest, AnOfferWithAnotherMessageIsRefused) {
  std::vector<PeerMessage> received;
  EXPECT_FALSE(decode(encode(SnapshotOffer{kGroup, heartbeat(2, 1), {}}), received).has_value());
}

// A replica may delete entries when it receives this answer. So an invalid one must be refused.
TEST(PeerMessagesTest, AnInvalidAnswerAboutALostEntryIsRefused) {
  const LogPosition lost{Index{9}, Term{3}};
  const Bytes whole = encode(EntryMissing{kGroup, lost, EntryMissing::Why::kLacking, Term{8}});
  std::vector<PeerMessage> received;
  EXPECT_FALSE(decode(whole.part(0, whole.size() - 1), received).has_value());
  EXPECT_FALSE(
      decode(encode(EntryMissing{kGroup, lost, EntryMissing::Why::kCompacted, Term{8}}), received)
          .has_value());
}

TEST(PeerMessagesTest, ABodyOfAnUnknownTypeIsIgnored) {
  EXPECT_THAT(decode_all(Bytes::copy_of("\x7fsomething newer")), IsEmpty());
}

TEST(PeerMessagesTest, ATruncatedBodyIsRefusedOrContainsCompleteMessages) {
  FrameBodyBuilder bundle;
  bundle.add(kGroup, heartbeat(2, 7));
  const std::size_t first = bundle.size();
  bundle.add(kGroup, append(2, 40));
  const Bytes whole = FrameBody{bundle.take()}.joined();
  for (std::size_t size = 0; size < whole.size(); ++size) {
    std::vector<PeerMessage> received;
    const bool ok = decode(whole.part(0, size), received).has_value();
    EXPECT_EQ(ok, size == 1 || size == first) << size;
  }
}

// ---- Outbox

struct Sent {
  NodeId to;
  Channel channel;
  std::size_t messages;
  bool operator==(const Sent&) const = default;
};

std::vector<Sent> flushed(Outbox& outbox) {
  std::vector<Sent> sent;
  outbox.flush([&sent](NodeId to, Channel channel, FrameBody body) {
    sent.push_back({to, channel, decode_all(body.joined()).size()});
    return true;
  });
  return sent;
}

TEST(OutboxTest, HeartbeatsOfAllGroupsToANodeAreOneFrame) {
  Outbox outbox;
  for (std::uint64_t group = 1; group <= 1000; ++group) {
    outbox.add(GroupId{group}, heartbeat(2, group), {});
    outbox.add(GroupId{group}, heartbeat(3, group), {});
  }
  EXPECT_THAT(flushed(outbox), ElementsAre(Sent{NodeId{2}, Channel::kControl, 1000},
                                           Sent{NodeId{3}, Channel::kControl, 1000}));
  EXPECT_THAT(flushed(outbox), IsEmpty());
}

TEST(OutboxTest, EntriesUseAnotherChannelThanHeartbeats) {
  Outbox outbox;
  outbox.add(kGroup, append(2, 100), entries_of(100));
  outbox.add(kGroup, heartbeat(2, 1), {});
  EXPECT_THAT(flushed(outbox), ElementsAre(Sent{NodeId{2}, Channel::kControl, 1},
                                           Sent{NodeId{2}, Channel::kLog, 1}));
}

// The peer rejects an append that arrives too early. The leader then sends the entries twice.
TEST(OutboxTest, AnAppendWithoutEntriesDoesNotOvertakeEarlierEntries) {
  Outbox outbox;
  outbox.add(kGroup, append(2, 100), entries_of(100));
  outbox.add(kGroup, {NodeId{1}, NodeId{2}, Term{4}, Append{{Index{2}, Term{4}}, {}, {}, {}}}, {});
  EXPECT_THAT(flushed(outbox), ElementsAre(Sent{NodeId{2}, Channel::kLog, 2}));
}

TEST(OutboxTest, ALargeBodyIsSentInAFrameOfItsOwn) {
  Outbox outbox;
  for (int i = 0; i < 5; ++i) {
    outbox.add(kGroup, append(2, 3U << 20U), entries_of(3U << 20U));
  }
  EXPECT_THAT(flushed(outbox),
              ElementsAre(Sent{NodeId{2}, Channel::kLog, 2}, Sent{NodeId{2}, Channel::kLog, 2},
                          Sent{NodeId{2}, Channel::kLog, 1}));
}

}  // namespace
}  // namespace quorate
