// Decodes the applied position that a state machine stores for the runtime
// (runtime/workers/applied_state.h).
#include "runtime/workers/applied_state.h"

#include "harness.h"

using namespace quorate;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view in = fuzz::text_of(data, size);
  const auto position = decode_applied_state(in);
  if (!position) {
    return 0;
  }
  const auto again = decode_applied_state(encode_applied_state(position.value()));
  fuzz::expect(again && again.value() == position.value(),
               "encoding and decoding returns the same value");
  return 0;
}
