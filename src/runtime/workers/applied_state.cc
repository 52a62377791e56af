#include "runtime/workers/applied_state.h"

#include "wire/schema.h"

namespace quorate {

std::string encode_applied_state(const SnapshotMeta& at) {
  std::string out(1, kAppliedStateVersion);
  wire::append(out, at.last, at.configuration_index, at.configuration);
  return out;
}

Result<SnapshotMeta> decode_applied_state(std::string_view bytes) {
  SnapshotMeta at;
  if (bytes.empty()) {
    return at;
  }
  wire::Decoder decoder{bytes, "position"};
  if (const auto version = decoder.byte(); version != kAppliedStateVersion && !decoder.failed()) {
    return invalid("position.version " + std::to_string(version) +
                   " is unknown; use the version of Quorate that wrote the state");
  }
  decoder("last", at.last);
  decoder("configuration_index", at.configuration_index);
  decoder("configuration", at.configuration);
  decoder.expect_end();
  if (decoder.failed()) {
    return decoder.error();
  }
  return at;
}

}  // namespace quorate
