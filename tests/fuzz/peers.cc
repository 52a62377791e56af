// Loads the file `peers`, which lists the known nodes and their incarnations
// (runtime/peers/known_peer_incarnations.h).
#include <algorithm>
#include <array>
#include <charconv>

#include "env/sim/disk.h"
#include "harness.h"
#include "runtime/peers/known_peer_incarnations.h"

using namespace quorate;

namespace {

const std::string kPath = "/peers";

void store(simenv::SimulatedDisk& disk, std::string_view bytes) {
  auto file = disk.files().open(kPath, env::OpenMode::kOverwrite);
  fuzz::expect(file.has_value() && file.value()->write(0, bytes).has_value(),
               "the file can be written");
}

}  // namespace

// Replaces the last line by the checksum of the lines before it.
void fuzz::seal(std::string& bytes) {
  const std::size_t end =
      bytes.size() < 2 ? std::string::npos : bytes.rfind('\n', bytes.size() - 2);
  bytes.resize(end == std::string::npos ? 0 : end + 1);
  std::array<char, 16> digits{};
  const auto last = std::to_chars(digits.begin(), digits.end(), wire::checksum_of(bytes), 16).ptr;
  bytes.append(digits.begin(), last);
  bytes += '\n';
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  simenv::SimulatedDisk disk{1};
  store(disk, fuzz::text_of(data, size));
  const auto known = KnownPeers::load(disk.files(), kPath);
  if (!known) {
    return 0;
  }
  const std::string text = known.value().text();
  store(disk, text);
  const auto again = KnownPeers::load(disk.files(), kPath);
  fuzz::expect(again && again.value().text() == text,
               "encoding and decoding returns the same value");
  return 0;
}
