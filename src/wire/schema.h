// Defines how the types of the Raft core are encoded (encoder.h).
//
// The order of the fields and the type numbers never change. A message that needs other fields gets
// a new type number (quorate/raft/codec.h has the table).
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/varint.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "quorate/raft/message.h"
#include "raft/using_raft.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::raft {
constexpr std::uint8_t last_of(EntryKind) {
  return static_cast<std::uint8_t>(EntryKind::kConfiguration);
}
constexpr std::uint8_t last_of(Symptom) {
  return static_cast<std::uint8_t>(Symptom::kSlowForwarding);
}
}  // namespace quorate::raft

namespace quorate::wire {

// An entry consists at least of kind, term, index, payload size and checksum.
template <>
struct ListLimits<Entry> {
  static constexpr std::size_t kMinSize = 8;
  static constexpr std::size_t kMaxCount = ~std::size_t{0};
};
template <>
struct ListLimits<TermRun> {
  static constexpr std::size_t kMinSize = 2;
  static constexpr std::size_t kMaxCount = AppendRejected::kMaxRuns;
};

// ---- Values

void layout(auto& io, Is<LogPosition> auto& v) {
  io("index", v.index);
  io("term", v.term);
}
void layout(auto& io, Is<TermRun> auto& v) {
  io("first", v.first);
  io("term", v.term);
}
void layout(auto& io, Is<ReadTag> auto& v) {
  io("run_id", v.run_id);
  io("batch", v.batch);
}
void layout(auto& io, Is<HardState> auto& v) {
  io("term", v.term);
  io("vote", v.vote);
}

// Configuration::encode() defines the bytes and their version. A configuration without members has
// no bytes.
template <class Sink>
void layout(Encoder<Sink>& io, const Configuration& v) {
  io("configuration", v == Configuration{} ? Bytes{} : v.encode());
}
void layout(Decoder& decoder, Configuration& v);

// Returns the encoded fields of an entry that precede its payload: kind, term, index and the size
// of the payload.
inline auto head_of(const Entry& entry) {
  ArrayWriter<1 + 3 * kMaxVarint> head;
  Encoder encoder{head};
  encoder("kind", entry.kind);
  encoder("term", entry.term);
  encoder("index", entry.index);
  head.number(entry.payload.size());
  return head;
}

// A checksum follows the fields of an entry.
template <class Sink>
void layout(Encoder<Sink>& io, const Entry& v) {
  Sink& sink = io.sink();
  const std::size_t start = sink.position();
  sink.raw(head_of(v).text());
  sink.raw(v.payload.text());
  sink.checksum32(start);
}
void layout(Decoder& decoder, Entry& v);

void layout(auto& io, Is<SnapshotMeta> auto& v) {
  io("last", v.last);
  io("configuration", v.configuration);
  io("configuration_index", v.configuration_index);
}

// ---- Messages: type numbers and fields

template <class Body>
inline constexpr std::uint8_t kTypeNumber = 0;
template <>
inline constexpr std::uint8_t kTypeNumber<PreVote> = 1;
template <>
inline constexpr std::uint8_t kTypeNumber<PreVoteAnswer> = 2;
template <>
inline constexpr std::uint8_t kTypeNumber<RequestVote> = 3;
template <>
inline constexpr std::uint8_t kTypeNumber<VoteAnswer> = 4;
template <>
inline constexpr std::uint8_t kTypeNumber<Append> = 5;
template <>
inline constexpr std::uint8_t kTypeNumber<AppendAccepted> = 6;
template <>
inline constexpr std::uint8_t kTypeNumber<AppendRejected> = 7;
template <>
inline constexpr std::uint8_t kTypeNumber<Heartbeat> = 8;
template <>
inline constexpr std::uint8_t kTypeNumber<HeartbeatAnswer> = 9;
template <>
inline constexpr std::uint8_t kTypeNumber<InstallSnapshot> = 10;
template <>
inline constexpr std::uint8_t kTypeNumber<SnapshotAccepted> = 11;
template <>
inline constexpr std::uint8_t kTypeNumber<StaleTerm> = 12;
template <>
inline constexpr std::uint8_t kTypeNumber<TryLater> = 13;
template <>
inline constexpr std::uint8_t kTypeNumber<TimeoutNow> = 14;
template <>
inline constexpr std::uint8_t kTypeNumber<ReadIndex> = 15;
template <>
inline constexpr std::uint8_t kTypeNumber<ReadIndexAnswer> = 16;
template <>
inline constexpr std::uint8_t kTypeNumber<ReadIndexRefused> = 17;
template <>
inline constexpr std::uint8_t kTypeNumber<Quiesce> = 18;
template <>
inline constexpr std::uint8_t kTypeNumber<Wake> = 19;
template <>
inline constexpr std::uint8_t kTypeNumber<Removed> = 20;
template <>
inline constexpr std::uint8_t kTypeNumber<SpeedTest> = 21;
template <>
inline constexpr std::uint8_t kTypeNumber<TestWrite> = 22;
template <>
inline constexpr std::uint8_t kTypeNumber<TestWriteDone> = 23;
template <>
inline constexpr std::uint8_t kTypeNumber<SpeedTestPassed> = 24;
template <>
inline constexpr std::uint8_t kTypeNumber<SlowLeader> = 25;

void layout(auto& io, Is<PreVote> auto& v) {
  io("candidate_term", v.candidate_term);
  io("last", v.last);
  io("attempt", v.attempt);
}
void layout(auto& io, Is<PreVoteAnswer> auto& v) {
  io("candidate_term", v.candidate_term);
  io("attempt", v.attempt);
  io("granted", v.granted);
}
void layout(auto& io, Is<RequestVote> auto& v) {
  io("last", v.last);
  io("handover", v.handover);
}
void layout(auto& io, Is<VoteAnswer> auto& v) { io("granted", v.granted); }
void layout(auto& io, Is<Append> auto& v) {
  io("prev", v.prev);
  io("commit", v.commit);
  io("round", v.round);
  io("entries", v.entries);
}
void layout(auto& io, Is<AppendAccepted> auto& v) {
  io("match", v.match);
  io("round", v.round);
}
void layout(auto& io, Is<AppendRejected> auto& v) {
  io("prev", v.prev);
  io("last", v.last);
  io("runs", v.runs);
  io("round", v.round);
}
void layout(auto& io, Is<Heartbeat> auto& v) {
  io("commit", v.commit);
  io("round", v.round);
}
void layout(auto& io, Is<HeartbeatAnswer> auto& v) { io("round", v.round); }
void layout(auto& io, Is<InstallSnapshot> auto& v) {
  io("snapshot", v.snapshot);
  io("round", v.round);
}
void layout(auto& io, Is<SnapshotAccepted> auto& v) {
  io("match", v.match);
  io("round", v.round);
}
void layout(auto& /*io*/, Is<StaleTerm> auto& /*v*/) {}
void layout(auto& io, Is<TryLater> auto& v) { io("round", v.round); }
void layout(auto& /*io*/, Is<TimeoutNow> auto& /*v*/) {}
void layout(auto& io, Is<ReadIndex> auto& v) {
  io("tag", v.tag);
  io("lease", v.lease);
}
void layout(auto& io, Is<ReadIndexAnswer> auto& v) {
  io("tag", v.tag);
  io("index", v.index);
}
void layout(auto& io, Is<ReadIndexRefused> auto& v) { io("tag", v.tag); }
void layout(auto& io, Is<Quiesce> auto& v) { io("last", v.last); }
void layout(auto& /*io*/, Is<Wake> auto& /*v*/) {}
void layout(auto& io, Is<Removed> auto& v) { io("as_of", v.as_of); }
void layout(auto& io, Is<SpeedTest> auto& v) {
  io("bytes", v.bytes);
  io("limit", v.limit);
}
void layout(auto& io, Is<TestWrite> auto& v) {
  io("id", v.id);
  io("padding", v.padding);
}
void layout(auto& io, Is<TestWriteDone> auto& v) {
  io("id", v.id);
  io("padding", v.padding);
}
void layout(auto& io, Is<SpeedTestPassed> auto& v) {
  io("bytes", v.bytes);
  io("slowest", v.slowest);
  io("round_trip", v.round_trip);
}
void layout(auto& io, Is<SlowLeader> auto& v) {
  io("symptom", v.symptom);
  io("delay", v.delay);
  io("test_write", v.test_write);
  io("handovers", v.handovers);
  io("follower", v.follower);
}

}  // namespace quorate::wire
