// Decodes an entry, and the configuration in it (quorate/raft/codec.h).
#include "harness.h"
#include "quorate/raft/codec.h"
#include "quorate/raft/configuration.h"
#include "raft/using_raft.h"

using namespace quorate;

void fuzz::seal(std::string& bytes) { seal_end(bytes, 4); }

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const Bytes in = Bytes::copy_of(fuzz::text_of(data, size));
  const auto entry = raft::decode_entry(in);
  if (!entry) {
    return 0;
  }
  std::string out;
  raft::encode(entry.value(), out);
  fuzz::expect(out == in.text(), "encoding the decoded entry returns the input");
  if (entry.value().kind == EntryKind::kConfiguration) {
    const auto configuration = Configuration::decode(entry.value().payload);
    fuzz::expect(!configuration || configuration.value().encode() == entry.value().payload,
                 "encoding the decoded configuration returns the input");
  }
  return 0;
}
