// A packet: a Raft message in the format of the C ABI, with the snapshot that it transfers.
//
//     packet = size message content checksum
//
// `size` is the size of the message (quorate/raft/codec.h), as a varint. `content` is the content
// of the snapshot that an InstallSnapshot message transfers. It is empty for all other messages.
// `checksum` is the low 32 bits of the XXH3 hash of all bytes before it, the lowest byte first. It
// detects corruption that the caller's transport misses. docs/reference/formats/packet.md has an
// example.
#pragma once

#include <string>

#include "base/result.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/message.h"
#include "raft/using_raft.h"

namespace quorate::abi {

struct CorePacket {
  Message message;
  Bytes content;
};

// Appends the packet to `out`.
void encode_packet(const Message& message, const Bytes& content, std::string& out);
// Decodes a packet. Requires: `in` contains nothing else. Payloads share the memory of `in`.
Result<CorePacket> decode_packet(const Bytes& in);

}  // namespace quorate::abi
