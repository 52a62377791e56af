// Decodes the addresses of the members in a configuration (runtime/common/members.h).
#include "runtime/common/members.h"

#include "harness.h"

using namespace quorate;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto members = Members::decode(Bytes::copy_of(fuzz::text_of(data, size)));
  if (!members) {
    return 0;
  }
  const auto again = Members::decode(members.value().encode());
  fuzz::expect(again && again.value() == members.value(),
               "encoding and decoding returns the same value");
  for (const Location& member : members.value().all()) {
    fuzz::expect(members.value().find(member.id) != nullptr, "find() returns each member");
  }
  return 0;
}
