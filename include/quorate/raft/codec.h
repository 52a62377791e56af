// Encodes messages and entries. Later versions of Quorate can decode them, too.
//
//     message = version type from to term field...
//
// Version and type are one byte each, and all numbers are varints of the shortest form. A flag is
// one byte, 0 or 1. A position is index and term; a run is its first index and its term; a read's
// tag is run id and batch. A list is its count, then its elements. A configuration is a size and
// the bytes of Configuration::encode(); its size is 0 if it has no members. An encoded message does
// not contain its own size, so the application must send the size, too.
//
//      1 pre-vote             candidate_term last attempt
//      2 pre-vote-answer      candidate_term attempt granted
//      3 request-vote         last handover
//      4 vote-answer          granted
//      5 append               prev commit round entries
//      6 append-accepted      match round
//      7 append-rejected      prev last runs round
//      8 heartbeat            commit round
//      9 heartbeat-answer     round
//     10 install-snapshot     last configuration configuration_index round
//     11 snapshot-accepted    match round
//     12 stale-term           -
//     13 try-later            round
//     14 timeout-now          -
//     15 read-index           tag lease
//     16 read-index-answer    tag index
//     17 read-index-refused   tag
//     18 quiesce              last
//     19 wake                 -
//     20 removed              as_of (index, term)
//     21 speed-test           bytes limit (microseconds, like all times)
//     22 test-write           id padding (size, bytes)
//     23 test-write-done      id padding
//     24 speed-test-passed    bytes slowest round_trip
//     25 slow-leader          symptom (one byte) delay test_write handovers follower
//
//     entry = kind term index size payload checksum
//
// Kind is one byte: 0 empty, 1 command, 2 configuration. The checksum is the low 32 bits, low byte
// first, of XXH3 over the preceding bytes of the entry. An entry keeps its checksum on the network
// and on disk. The rest of a message has none, because the transport's frames have their own.
//
// Worked example: n1, leader in term 4, sends n2 the command "hi" as entry 300/4, after 299/3.
//
//     01 05           version 1, append
//     01 02 04        from n1 to n2, term 4
//     ab 02 03        prev: index 299, term 3
//     aa 02 07        commit 298, round 7
//     01              one entry
//     01 04 ac 02     a command, term 4, index 300
//     02 68 69        payload: 2 bytes, "hi"
//     4b 2e ab db     checksum of the entry
//
// docs/reference/formats/message.md has more details. A test checks the example there and this one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "quorate/export.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/entry.h"
#include "quorate/raft/message.h"
#include "quorate/result.h"

namespace quorate::raft {

// The version that encode() writes.
inline constexpr std::uint8_t kMessageVersion = 1;

// Appends the encoded message to `out`.
QUORATE_API void encode(const Message& message, std::string& out);
// Returns the number of bytes that encode() appends.
[[nodiscard]] QUORATE_API std::size_t encoded_size(const Message& message);
// Decodes the message in `in`, or returns an error that names the invalid field. Payloads share the
// memory of `in`. Raft::step() checks whether the message is valid for the receiver.
QUORATE_API Result<Message> decode(const Bytes& in);
// Encodes an append without its entries, for applications that have already encoded them. The
// application must send the entries after these bytes. Other messages are encoded as a whole.
QUORATE_API void encode_head(const Message& message, std::string& out);
[[nodiscard]] QUORATE_API std::size_t head_size(const Message& message);

// Encodes an entry, as in an append.
QUORATE_API void encode(const Entry& entry, std::string& out);
[[nodiscard]] QUORATE_API std::size_t encoded_size(const Entry& entry);
// Encodes consecutive entries, as in an append.
[[nodiscard]] QUORATE_API Bytes encode(std::span<const Entry> entries);
// Decodes the entry in `in`, or returns an error that names the invalid field.
QUORATE_API Result<Entry> decode_entry(const Bytes& in);

}  // namespace quorate::raft
