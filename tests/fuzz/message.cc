// Decodes a message of a core (quorate/raft/codec.h).
#include "harness.h"
#include "quorate/raft/codec.h"
#include "raft/using_raft.h"

using namespace quorate;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const Bytes in = Bytes::copy_of(fuzz::text_of(data, size));
  const auto message = raft::decode(in);
  if (!message) {
    fuzz::expect(!message.error().message.empty(), "an error has a message");
    return 0;
  }
  std::string out;
  raft::encode(message.value(), out);
  fuzz::expect(out == in.text(), "encoding the decoded message returns the input");
  fuzz::expect(raft::encoded_size(message.value()) == out.size(), "encoded_size is exact");
  fuzz::expect(!describe(message.value()).empty(), "every message has a description");
  return 0;
}
