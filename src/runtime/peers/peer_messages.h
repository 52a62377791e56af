// The messages that two nodes exchange after the handshake. Each one is the body of a frame:
//
//     frame body = type rest
//
//     1 messages   (group sender size message)...       Raft messages of any number of groups
//     2 offer      group snapshot manifest              offers a snapshot, and lists its files
//     3 want       group index term file offset size    requests a piece; size 0: all have arrived
//     4 piece      group index term file offset bytes   the answer to `want`
//     5 gone       group index term                     the sender has deleted this snapshot
//     6 ask        group index term own-term            requests a lost entry (log_repairs.h)
//     7 entry      group entry                          the entry that `ask` requested
//     8 no-entry   group index term why last-term       the sender cannot send this entry
//     9 ask-offer  group index term                     requests a snapshot up to this index
//    10 request    number kind group bytes              a request to a member (peer_requests.h)
//    11 ask-end    group term                           requests the end of the leader's log
//    12 end        group term index                     the end of the log of this term's leader
//    13 response   number outcome                       the response to `request` or `commands`
//    14 versions   count (group version)... reply       versions of the sender's state machines
//    15 commands   number group term timed version      commands for the leader of this term
//                  count bytes... ordered
//    16 delayed    group number delay bytes             forwarded commands are still waiting
//
// The type is one byte, and numbers are varints. Messages and entries are encoded as in
// quorate/raft/codec.h. Unknown types are skipped, so that newer versions can add types. `sender`
// is a SenderState: the origin, and then the applied index plus one, or 0.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/result.h"
#include "quorate/outcome.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/entry.h"
#include "quorate/raft/message.h"
#include "quorate/types.h"
#include "raft/using_raft.h"
#include "transport/channel_kind.h"
#include "transport/frame_body.h"

namespace quorate {

using net::Channel;
using net::FrameBody;

// Identifies a snapshot of a group by the last entry that it covers.
struct SnapshotName {
  GroupId group;
  LogPosition last;
  friend bool operator==(const SnapshotName&, const SnapshotName&) = default;
};

struct SnapshotOffer {
  GroupId group;
  Message install;  // an InstallSnapshot
  Bytes manifest;   // the list of files
};
struct SnapshotPieceRequest {
  SnapshotName snapshot;
  std::uint64_t file = 0;  // the position of the file in the manifest
  std::uint64_t offset = 0;
  std::uint64_t size = 0;  // 0: the sender of this request has all pieces
};
struct SnapshotPiece {
  SnapshotName snapshot;
  std::uint64_t file = 0;
  std::uint64_t offset = 0;
  Bytes bytes;  // empty: the piece is not available yet
};
struct SnapshotGone {
  SnapshotName snapshot;
};
struct LostEntryRequest {
  GroupId group;
  LogPosition position;
  Term term{};  // the term of the requesting replica if it is fenced, or 0
};
struct EntryFound {
  GroupId group;
  Entry entry;
};
struct EntryMissing {
  enum class Why : std::uint8_t {
    kNotNow,     // this node cannot send the entry now, or has lost it, too
    kLacking,    // neither the log nor the pending writes contain the entry
    kCompacted,  // a snapshot replaces the entry
  };
  GroupId group;
  LogPosition position;
  Why why = Why::kNotNow;
  Term last_term{};  // kLacking: the term of the last entry in the sender's log
};
struct SnapshotOfferRequest {
  GroupId group;
  Index reaching;  // the snapshot must cover this entry; a new one is taken if necessary
  // The term of the entry at `reaching` if that entry is known to be committed, or 0.
  Term committed;
};
// Requests the last index of the leader's log. Only a leader of `term` or a later term answers.
struct LogEndRequest {
  GroupId group;
  Term term;
};
struct LeaderLogEnd {
  GroupId group;
  Term term;
  Index last;  // the last index of the log when the request arrived
};
// A request to another member (peer_requests.h).
struct PeerRequest {
  std::uint64_t number = 0;  // the response contains the same number
  std::uint64_t kind = 0;
  GroupId group;
  Bytes body;
};
// Commands that a member forwards to the leader of `term` (command_router.h). If the leader appends
// any, its PeerResponse has the position of the first one, and their number as the result.
struct ForwardedCommands {
  static constexpr std::size_t kMaxCommands = 65536;

  std::uint64_t number = 0;  // the response contains the same number
  GroupId group;
  Term term;
  bool is_timed = false;          // RequestConditions::is_timed
  std::uint32_t min_version = 0;  // RequestConditions::min_version
  std::vector<Bytes> commands;    // at least one
  bool keeps_order = true;        // RuntimeOptions::keeps_command_order of the sender
};
// Tells a leader that forwarded commands still wait for its response (raft::ForwardingDelayed).
struct DelayedCommands {
  GroupId group;
  std::uint64_t number = 0;  // of the oldest ForwardedCommands, which may not even be sent yet
  Duration delay{0};
  std::uint64_t bytes = 0;
};
struct PeerResponse {
  std::uint64_t number = 0;
  Outcome outcome;
};
// Reports the versions of the sender's state machines (machine_versions.h).
struct VersionReport {
  struct OfGroup {
    GroupId group;
    std::uint32_t version = 0;
  };
  std::vector<OfGroup> groups;
  bool wants_reply = false;  // the receiver then reports its versions for the same groups
};
// The state of a replica that it reports with each of its Raft messages.
struct SenderState {
  std::uint64_t origin = 0;      // see Members::origin()
  std::optional<Index> applied;  // nullopt if the replica cannot apply commands now
};
struct GroupMessage {
  GroupId group;
  Message message;
  Bytes entries = {};  // the encoded entries of an append
  SenderState sender = {};
};
// The type number of a message in a frame is its index in this variant plus 1.
using PeerMessage = std::variant<GroupMessage, SnapshotOffer, SnapshotPieceRequest, SnapshotPiece,
                                 SnapshotGone, LostEntryRequest, EntryFound, EntryMissing,
                                 SnapshotOfferRequest, PeerRequest, LogEndRequest, LeaderLogEnd,
                                 PeerResponse, VersionReport, ForwardedCommands, DelayedCommands>;

// Collects messages of many groups for one frame.
class FrameBodyBuilder {
 public:
  void add(GroupId group, const Message& message, const SenderState& sender = {});
  // Adds a message whose entries are already encoded (quorate/raft/codec.h).
  void add(GroupId group, const Message& message, const Bytes& entries,
           const SenderState& sender = {});
  [[nodiscard]] bool empty() const { return size() == 0; }
  [[nodiscard]] std::size_t size() const { return parts_size_ + text_.size(); }
  // Returns the parts of the frame's body. The builder is then empty.
  std::vector<Bytes> take();

 private:
  void add_part(Bytes part);
  void end_text();

  std::vector<Bytes> parts_;
  std::size_t parts_size_ = 0;
  std::string text_;  // follows the parts
};

// Outbox: collects the messages of one turn. Each peer receives one frame on each channel, however
// many groups have messages for it. So the heartbeats of all groups between two nodes are one
// frame.
class Outbox {
 public:
  // Sends a frame body, and returns false if it was dropped (peer_transport.h).
  using Send = std::function<bool(NodeId to, Channel channel, FrameBody body)>;

  // `entries` contains the encoded entries of the message (quorate/raft/codec.h).
  void add(GroupId group, const Message& message, const Bytes& entries,
           const SenderState& sender = {});
  void flush(const Send& send);

 private:
  // When the appends for a peer reach this size, they are put into a frame of their own.
  static constexpr std::size_t kLargeBody = 4U << 20U;

  struct PeerOutbox {
    NodeId to;
    FrameBodyBuilder control;
    FrameBodyBuilder log;
    std::vector<std::vector<Bytes>> full;  // finished bodies for the channel of the log
  };

  PeerOutbox& outbox_of(NodeId to);

  std::vector<PeerOutbox> peers_;
};

// Returns the body of a frame that contains only this message.
Bytes encode(const PeerMessage& message);
// Appends the messages in the body of a frame to `received`. After an error, `received` must not be
// used. Large payloads share the memory of `body`. Small ones are copied, so that the log of a
// small group does not keep a large frame in memory.
Result<void> decode(const Bytes& body, std::vector<PeerMessage>& received);

}  // namespace quorate
