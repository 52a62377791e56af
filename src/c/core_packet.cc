#include "c/core_packet.h"

#include <utility>
#include <variant>

#include "base/little_endian.h"
#include "quorate/raft/codec.h"
#include "wire/checksum.h"
#include "wire/decoder.h"
#include "wire/writer.h"

namespace quorate::abi {
namespace {

constexpr std::size_t kPacketChecksum = 4;

bool packet_is_whole(std::string_view bytes) {
  const std::size_t body = bytes.size() - kPacketChecksum;
  return read_little_endian(bytes.substr(body)) ==
         (wire::checksum_of(bytes.substr(0, body)) & 0xffffffffU);
}

}  // namespace

void encode_packet(const Message& message, const Bytes& content, std::string& out) {
  wire::Writer writer{out};
  const std::size_t start = writer.position();
  writer.number(raft::encoded_size(message));
  raft::encode(message, out);
  writer.raw(content.text());
  writer.checksum32(start);
}

Result<CorePacket> decode_packet(const Bytes& in) {
  if (in.size() <= kPacketChecksum) {
    return corrupt("message: cut short, " + std::to_string(in.size()) + " bytes");
  }
  if (!packet_is_whole(in.text())) {
    return corrupt(
        "message: the checksum is wrong; the message was damaged or cut short during its "
        "transmission");
  }
  const Bytes body = in.part(0, in.size() - kPacketChecksum);
  wire::Decoder decoder{body, "message"};
  const Bytes framed = decoder.bytes();
  const Bytes content = decoder.remaining_bytes();
  if (decoder.failed()) {
    return decoder.error();
  }
  auto message = raft::decode(framed);
  QUORATE_RETURN_IF_ERROR(message);
  if (!content.empty() && !std::holds_alternative<InstallSnapshot>(message->body)) {
    return invalid("message: " + std::to_string(content.size()) +
                   " bytes follow, but the message transfers no snapshot");
  }
  return CorePacket{std::move(*message), content};
}

}  // namespace quorate::abi
