// Reads a file of `quorate backup` (server/tools/backup). Each input is tried in three
// ways: as a whole file of changes, as one block in a valid frame, and as a compressed snapshot.
#include "env/sim/disk.h"
#include "harness.h"
#include "server/grpc/protobuf_log.h"
#include "server/tools/backup/changes_file.h"
#include "server/tools/backup/sample.h"
#include "server/tools/backup/snapshot_file.h"

using namespace quorate;
using namespace quorate::backup;

namespace {

void read_open_file(env::Files& files, const std::string& bytes) {
  ChangesFile file = *parse_changes_name("/", "changes-2.open", time_of(1));
  env::write_all(files, file.path, bytes).value();
  fuzz::expect(scan_open_file(files, file).has_value(), "damage only shortens an open file");
  recordingpb::Sample sample;
  kv::Revision last{1, UINT32_MAX};
  const auto visit = [&](const kv::KeyChange& change, Time time) -> Result<void> {
    fuzz::expect(std::exchange(last, change.revision) < change.revision, "revisions ascend");
    fuzz::expect(time <= file.time, "no change is later than the time of its file");
    add_to_sample(sample, change);
    return {};
  };
  Reached reached{1};
  fuzz::expect(read_changes(files, file, {}, reached, {visit}).has_value(),
               "the scanned part can be read");
  fuzz::expect(reached.revision == file.last && last.main == file.last,
               "the scanned part ends with its last revision");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  rpc::silence_protobuf_log();
  simenv::SimulatedDisk disk{1};
  const std::string input{fuzz::text_of(data, size)};
  read_open_file(disk.files(), input);

  static FrameCompressor compressor;
  recordingpb::Block first;
  first.set_history(1);
  first.mutable_sample()->set_revision(1);
  std::string frames{compressor.compress(first.SerializeAsString())};
  frames += compressor.compress(input);
  read_open_file(disk.files(), frames);

  env::write_all(disk.files(), "/snapshot", input).value();
  const auto plain = TemporaryFile::create(disk.files(), "/plain").value();
  const auto header =
      expand_snapshot(disk.files(), {"/snapshot", 1, time_of(1), size}, plain.get(), {});
  fuzz::expect(!header || header->bytes() == plain->bytes(), "a snapshot has the announced size");
  return 0;
}
