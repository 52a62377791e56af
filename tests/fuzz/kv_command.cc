// Decodes a command of the key-value store (server/store/command_codec.h).
#include "harness.h"
#include "server/store/command_codec.h"

using namespace quorate;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view in = fuzz::text_of(data, size);
  const auto command = kv::decode_command(in);
  if (!command) {
    fuzz::expect(!command.error().message.empty(), "an error has a message");
    return 0;
  }
  fuzz::expect(kv::encode(command.value()) == in, "encoding the decoded command returns the input");
  return 0;
}
