#include "runtime/peers/peer_messages.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "quorate/raft/codec.h"
#include "quorate/raft/options.h"
#include "runtime/common/outcome_layout.h"
#include "wire/schema.h"

namespace quorate {

// Limits the memory that a frame with many empty commands can occupy.
template <>
struct wire::ListLimits<Bytes> {
  static constexpr std::size_t kMinSize = 1;
  static constexpr std::size_t kMaxCount = ForwardedCommands::kMaxCommands;
};

constexpr std::uint8_t last_of(EntryMissing::Why) {
  return static_cast<std::uint8_t>(EntryMissing::Why::kCompacted);
}

static Message decode_message(wire::Decoder& decoder, const Bytes& encoded) {
  auto message = decoder.failed() ? Result<Message>{Message{}} : raft::decode(encoded);
  if (!message) {
    decoder.fail(message.error().message, message.error().code);
    return {};
  }
  return std::move(*message);
}

// Never called, because FrameBodyBuilder encodes group messages. encode() needs it to compile.
template <class Sink>
static void layout(wire::Encoder<Sink>& /*io*/, const GroupMessage& /*v*/) {
  QUORATE_ASSERT(false);
}
static void layout(auto& io, Is<SnapshotName> auto& v) {
  io("group", v.group);
  io("last", v.last);
}

template <class Sink>
static void layout(wire::Encoder<Sink>& io, const SnapshotOffer& v) {
  std::string install;
  raft::encode(v.install, install);
  io("group", v.group);
  io("install", install);
  io("manifest", v.manifest);
}
static void layout(wire::Decoder& io, SnapshotOffer& v) {
  Bytes install;
  io("group", v.group);
  io("install", install);
  io("manifest", v.manifest);
  v.install = decode_message(io, install);
  if (!std::holds_alternative<InstallSnapshot>(v.install.body)) {
    io.fail("the offer contains no InstallSnapshot");
  }
}
static void layout(auto& io, Is<SnapshotPieceRequest> auto& v) {
  io("snapshot", v.snapshot);
  io("file", v.file);
  io("offset", v.offset);
  io("size", v.size);
}
static void layout(auto& io, Is<SnapshotPiece> auto& v) {
  io("snapshot", v.snapshot);
  io("file", v.file);
  io("offset", v.offset);
  io("bytes", v.bytes);
}
static void layout(auto& io, Is<SnapshotGone> auto& v) { io("snapshot", v.snapshot); }
static void layout(auto& io, Is<LostEntryRequest> auto& v) {
  io("group", v.group);
  io("position", v.position);
  io("term", v.term);
}
static void layout(auto& io, Is<EntryFound> auto& v) {
  io("group", v.group);
  io("entry", v.entry);
}
static void layout(auto& io, Is<EntryMissing> auto& v) {
  io("group", v.group);
  io("position", v.position);
  io("why", v.why);
  io("last_term", v.last_term);
  if constexpr (requires { io.fail(""); }) {
    // Refuses invalid terms, because the receiver may raise its term and delete entries when it
    // gets this message.
    if ((v.why != EntryMissing::Why::kLacking && v.last_term != Term{}) ||
        v.last_term.value() >= raft::kEndOfCounts) {
      io.fail("an unexpected last term");
    }
  }
}
static void layout(auto& io, Is<SnapshotOfferRequest> auto& v) {
  io("group", v.group);
  io("reaching", v.reaching);
  io("committed", v.committed);
}
static void layout(auto& io, Is<LogEndRequest> auto& v) {
  io("group", v.group);
  io("term", v.term);
}
static void layout(auto& io, Is<LeaderLogEnd> auto& v) {
  io("group", v.group);
  io("term", v.term);
  io("last", v.last);
}
static void layout(auto& io, Is<PeerRequest> auto& v) {
  io("number", v.number);
  io("kind", v.kind);
  io("group", v.group);
  io("body", v.body);
}
static void layout(auto& io, Is<ForwardedCommands> auto& v) {
  io("number", v.number);
  io("group", v.group);
  io("term", v.term);
  io("is_timed", v.is_timed);
  io("min_version", v.min_version);
  io("commands", v.commands);
  io("keeps_order", v.keeps_order);
  if constexpr (requires { io.fail(""); }) {
    if (v.commands.empty() || v.term == Term{}) {
      io.fail("the commands or their term are missing");
    }
  }
}
static void layout(auto& io, Is<DelayedCommands> auto& v) {
  io("group", v.group);
  io("number", v.number);
  io("delay", v.delay);
  io("bytes", v.bytes);
}
static void layout(auto& io, Is<VersionReport::OfGroup> auto& v) {
  io("group", v.group);
  io("version", v.version);
}
static void layout(auto& io, Is<VersionReport> auto& v) {
  io("groups", v.groups);
  io("wants_reply", v.wants_reply);
}
static void layout(auto& io, Is<PeerResponse> auto& v) {
  io("number", v.number);
  io("outcome", v.outcome);
}

namespace {

constexpr std::uint8_t kGroupMessages = 1;
// Entries up to this size are copied into a frame, which is cheaper than a part of their own.
constexpr std::size_t kMaxCopiedEntries = 4096;

bool has_entries(const Message& message) {
  const auto* append = std::get_if<Append>(&message.body);
  return append != nullptr && !append->entries.empty();
}

bool has_padding(const Message& message) {
  const auto* write = std::get_if<TestWrite>(&message.body);
  const auto* done = std::get_if<TestWriteDone>(&message.body);
  return (write != nullptr && !write->padding.empty()) ||
         (done != nullptr && !done->padding.empty());
}

// Copies the encoded message, and makes the payloads of its entries point into the copy.
Bytes move_out(const Bytes& encoded, std::vector<Entry>& entries) {
  Bytes own = Bytes::copy_of(encoded.text());
  for (Entry& entry : entries) {
    if (!entry.payload.empty()) {
      const auto offset = entry.payload.text().data() - encoded.text().data();
      entry.payload = own.part(static_cast<std::size_t>(offset), entry.payload.size());
    }
  }
  return own;
}

GroupMessage decode_group_message(wire::Decoder& decoder, std::size_t body_size) {
  GroupMessage received;
  Bytes encoded;
  decoder("group", received.group);
  decoder("origin", received.sender.origin);
  if (const std::uint64_t applied = decoder.number(); applied != 0) {
    received.sender.applied = Index{applied - 1};
  }
  decoder("message", encoded);
  received.message = decode_message(decoder, encoded);
  if (has_entries(received.message)) {
    if (encoded.size() < body_size / 2) {
      encoded = move_out(encoded, std::get<Append>(received.message.body).entries);
    }
    const std::size_t head = raft::head_size(received.message);
    received.entries = encoded.part(head, encoded.size() - head);
  }
  return received;
}

// Decodes a body that contains one message. Searches its type among the alternatives of
// PeerMessage, starting at index I. Ignores a message of an unknown type.
template <std::size_t I>
void decode_one(std::uint8_t type, wire::Decoder& decoder, std::vector<PeerMessage>& received) {
  if constexpr (I < std::variant_size_v<PeerMessage>) {
    if (type != I + 1) {
      decode_one<I + 1>(type, decoder, received);
      return;
    }
    std::variant_alternative_t<I, PeerMessage> content;
    layout(decoder, content);
    decoder.expect_end();
    received.emplace_back(std::move(content));
  }
}

}  // namespace

Result<void> decode(const Bytes& body, std::vector<PeerMessage>& received) {
  wire::Decoder decoder{body, "frame body"};
  const std::uint8_t type = decoder.byte();
  if (type != kGroupMessages) {
    decode_one<kGroupMessages>(type, decoder, received);
  }
  while (type == kGroupMessages && !decoder.rest().empty()) {
    received.emplace_back(decode_group_message(decoder, body.size()));
  }
  if (decoder.failed()) {
    return decoder.error();
  }
  return {};
}

Bytes encode(const PeerMessage& message) {
  const auto write = [&message](auto& sink) {
    sink.byte(static_cast<std::uint8_t>(message.index() + 1));
    wire::Encoder encoder{sink};
    std::visit([&encoder](const auto& content) { layout(encoder, content); }, message);
  };
  wire::SizeCounter size;
  write(size);
  BytesBuilder out{size.position()};
  wire::WriterTo writer{out};
  write(writer);
  return out.finish();
}

void FrameBodyBuilder::add(GroupId group, const Message& message, const SenderState& sender) {
  add(group, message,
      has_entries(message) ? raft::encode(std::get<Append>(message.body).entries) : Bytes{},
      sender);
}

void FrameBodyBuilder::add(GroupId group, const Message& message, const Bytes& entries,
                           const SenderState& sender) {
  QUORATE_ASSERT(has_entries(message) != entries.empty());
  wire::Writer writer{text_};
  if (empty()) {
    writer.byte(kGroupMessages);
  }
  writer.number(group.value());
  writer.number(sender.origin);
  writer.number(sender.applied ? sender.applied->value() + 1 : 0);
  writer.number(raft::head_size(message) + entries.size());
  raft::encode_head(message, text_);
  if (entries.size() <= kMaxCopiedEntries) {
    text_ += entries.text();
  } else {
    end_text();
    add_part(entries);
  }
}

void FrameBodyBuilder::add_part(Bytes part) {
  parts_size_ += part.size();
  parts_.push_back(std::move(part));
}

void FrameBodyBuilder::end_text() {
  if (!text_.empty()) {
    add_part(Bytes::copy_of(text_));
    text_.clear();
  }
}

std::vector<Bytes> FrameBodyBuilder::take() {
  end_text();
  parts_size_ = 0;
  return std::exchange(parts_, {});
}

// ---- Outbox

// Sends all appends on the channel of the log. On another channel, an append without entries could
// overtake earlier entries. The peer would then reject it, and the leader would send the entries
// again. The padding of a speed test takes the same way as the entries for which it stands.
void Outbox::add(GroupId group, const Message& message, const Bytes& entries,
                 const SenderState& sender) {
  PeerOutbox& peer = outbox_of(message.to);
  if (!std::holds_alternative<Append>(message.body) && !has_padding(message)) {
    peer.control.add(group, message, entries, sender);
    return;
  }
  peer.log.add(group, message, entries, sender);
  if (peer.log.size() >= kLargeBody) {
    peer.full.push_back(peer.log.take());
  }
}

// Ignores refusals. The peer's window (peer_windows.h) keeps the appends below the limit of the
// transport's queue, so a refusal usually means that there is no connection. The cores treat it
// like any other loss, and repeat the entries after their deadline. An earlier repetition would
// only fill the queue with entries that it already contains.
void Outbox::flush(const Send& send) {
  for (PeerOutbox& peer : peers_) {
    if (!peer.control.empty()) {
      send(peer.to, Channel::kControl, peer.control.take());
    }
    for (const std::vector<Bytes>& body : peer.full) {
      send(peer.to, Channel::kLog, body);
    }
    peer.full.clear();
    if (!peer.log.empty()) {
      send(peer.to, Channel::kLog, peer.log.take());
    }
  }
}

Outbox::PeerOutbox& Outbox::outbox_of(NodeId to) {
  const auto at = std::ranges::find(peers_, to, &PeerOutbox::to);
  return at != peers_.end() ? *at : peers_.emplace_back(PeerOutbox{to, {}, {}, {}});
}

}  // namespace quorate
