// Reads the file `identity`, which names the owner of a directory (wal/data_directory.h).
#include "env/sim/disk.h"
#include "harness.h"
#include "wal/data_directory.h"

using namespace quorate;

// Replaces the last line by the checksum of the lines before it.
void fuzz::seal(std::string& bytes) {
  const std::size_t end = bytes.rfind("checksum ");
  bytes.resize(end == std::string::npos ? bytes.size() : end);
  bytes += "checksum " + std::to_string(wire::checksum_of(bytes)) + "\n";
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = fuzz::text_of(data, size);
  simenv::SimulatedDisk disk{1};
  auto file = disk.files().open("/identity", env::OpenMode::kCreate);
  fuzz::expect(file.has_value() && file.value()->write(0, text).has_value(),
               "the file can be written");
  const auto found = wal::DataDirectory::read_identity(disk.files(), "/");
  if (!found) {
    return 0;
  }
  const wal::Identity& identity = found.value();
  const auto opened = wal::DataDirectory::open(disk.files(), "/", identity.cluster, identity.node);
  fuzz::expect(opened && opened.value().identity() == identity, "the owner can open the directory");
  const auto other = wal::DataDirectory::open(disk.files(), "/", identity.cluster,
                                              NodeId{identity.node.value() + 1});
  fuzz::expect(!other, "another node cannot open the directory");
  return 0;
}
