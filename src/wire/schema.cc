#include "wire/schema.h"

#include <utility>

#include "wire/checksum.h"

namespace quorate::wire {

void layout(Decoder& decoder, Configuration& v) {
  const Bytes encoded = decoder.bytes();
  if (decoder.failed() || encoded.empty()) {
    return;
  }
  auto decoded = Configuration::decode(encoded);
  if (!decoded) {
    decoder.fail(decoded.error().message);
    return;
  }
  v = std::move(*decoded);
}

void layout(Decoder& decoder, Entry& v) {
  const std::string_view start = decoder.rest();
  decoder("kind", v.kind);
  decoder("term", v.term);
  decoder("index", v.index);
  decoder("payload", v.payload);
  if (decoder.failed()) {
    return;
  }
  const std::uint64_t expected = checksum_of(start.substr(0, start.size() - decoder.rest().size()));
  for (unsigned shift = 0; shift < 32; shift += 8) {
    if (decoder.byte() != ((expected >> shift) & 0xffU)) {
      decoder.fail("wrong checksum; the entry is corrupt", ErrorCode::kCorrupt);
      return;
    }
  }
}

}  // namespace quorate::wire
