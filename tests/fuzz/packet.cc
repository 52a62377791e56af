// Decodes the messages that a program passes between cores with the C interface
// (c/core_packet.h).
#include "c/core_packet.h"
#include "harness.h"

using namespace quorate;

void fuzz::seal(std::string& bytes) { seal_end(bytes, 4); }

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const Bytes in = Bytes::copy_of(fuzz::text_of(data, size));
  const auto packet = abi::decode_packet(in);
  if (!packet) {
    fuzz::expect(!packet.error().message.empty(), "an error has a message");
    return 0;
  }
  std::string out;
  abi::encode_packet(packet.value().message, packet.value().content, out);
  fuzz::expect(out == in.text(), "encoding the decoded packet returns the input");
  return 0;
}
