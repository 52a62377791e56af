// Decodes the request that a new node sends instead of a handshake, and the answer
// (runtime/peers/discovery.h).
#include "runtime/peers/discovery.h"

#include "harness.h"

using namespace quorate;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const Bytes input = Bytes::copy_of(fuzz::text_of(data, size));
  if (const auto request = decode_discovery_request(input)) {
    fuzz::expect(encode_discovery_request(request->group, request->data) == input.text(),
                 "encoding the decoded value returns the input");
  }
  const auto report = decode_discovery_report(input);
  if (!report) {
    return 0;
  }
  const auto again = decode_discovery_report(Bytes::copy_of(encode(report.value())));
  fuzz::expect(again.has_value(), "the encoding of a decoded value can be decoded");
  // The encoding omits a configuration without voters.
  fuzz::expect(report.value().configuration.voters.empty() || again.value() == report.value(),
               "encoding and decoding returns the same value");
  return 0;
}
