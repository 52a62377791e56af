// Decodes the list of the files in a snapshot (wal/snapshot_store.h).
#include <array>
#include <charconv>

#include "harness.h"
#include "wal/snapshot_store.h"

using namespace quorate;

// Replaces the last line by the checksum of the lines before it.
void fuzz::seal(std::string& bytes) {
  const std::size_t end = bytes.rfind("checksum ");
  bytes.resize(end == std::string::npos ? bytes.size() : end);
  std::array<char, 16> digits{};
  const auto last = std::to_chars(digits.begin(), digits.end(), wire::checksum_of(bytes), 16).ptr;
  bytes += "checksum ";
  bytes.append(digits.begin(), last);
  bytes += '\n';
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = fuzz::text_of(data, size);
  const auto manifest = wal::Manifest::decode(text);
  if (!manifest) {
    return 0;
  }
  fuzz::expect(manifest.value().encode() == text,
               "encoding the decoded manifest returns the input");
  for (const wal::ManifestFile& file : manifest.value().files) {
    const std::string path = "/" + file.name + "/";
    fuzz::expect(!file.name.starts_with('/') && path.find("/../") == std::string::npos,
                 "no name leaves the snapshot's folder");
  }
  return 0;
}
