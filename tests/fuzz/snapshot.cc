// Reads a snapshot in etcd's format (server/etcd_snapshot). If the reader accepts it, a store must
// work with its content, and must write a snapshot with the same content.
#include "env/sim/disk.h"
#include "harness.h"
#include "server/etcd_snapshot/content_summary.h"
#include "server/etcd_snapshot/snapshot_bytes_test.h"
#include "server/grpc/protobuf_log.h"

using namespace quorate;
using namespace quorate::server;

namespace {

Result<SnapshotReader> open_bytes(env::Files& files, const std::string& path,
                                  std::string_view bytes, DigestCheck check) {
  env::write_all(files, path, bytes).value();
  return SnapshotReader::open(files, path, check);
}

void execute(kv::Store& store, kv::Request request) {
  kv::Caller caller;
  caller.server = true;
  const std::string command = encode(kv::StoreCommand{caller, std::move(request)});
  const std::string_view view = command;
  std::vector<kv::StoreOutcome> outcomes;
  fuzz::expect(store.execute_batch({&view, 1}, "", outcomes).has_value(), "the store works");
}

void use(kv::Store& store) {
  while (store.clean(2).value()) {
  }
  kv::HistoryRequest watch;
  watch.key = watch.range_end = std::string(1, '\0');
  watch.from.main = std::max<std::int64_t>(store.keys().compacted(), 1);
  watch.prev_kv = true;
  fuzz::expect(read_history(*store.view(), watch).has_value(), "the history can be read");
  for (const std::int64_t lease : store.leases().all()) {
    execute(store, kv::LeaseRevokeRequest{lease});
  }
  execute(store, kv::DeleteRangeRequest{watch.key, watch.range_end, true});
  execute(store, kv::CompactRequest{store.keys().revision()});
  while (store.clean(2).value()) {
  }
  fuzz::expect(store.keys().live_keys() == 0, "all keys can be deleted");
}

}  // namespace

// Corrects the checksum of the first meta page.
void fuzz::seal(std::string& bytes) {
  if (bytes.size() >= sizeof(bolt::PageHeader) + sizeof(bolt::Meta)) {
    auto meta = bolt::load<bolt::Meta>(bytes, sizeof(bolt::PageHeader));
    meta.checksum = bolt::checksum_of(meta);
    bytes.replace(sizeof(bolt::PageHeader), sizeof meta, bolt::bytes_of(meta));
  }
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  rpc::silence_protobuf_log();
  simenv::SimulatedDisk disk{1};
  const auto snapshot =
      open_bytes(disk.files(), "/in", fuzz::text_of(data, size), DigestCheck::kSkipped);
  if (!snapshot) {
    return 0;
  }
  const auto status = snapshot->status();
  const auto store = store_from(*snapshot);
  if (!store) {
    fuzz::expect(!status, "a file that has a status can be restored");
    return 0;
  }
  const kv::StoreView view = (*store)->view().value();
  fuzz::expect(summarize(*snapshot)->revision == view.revision,
               "the store has the file's revision");
  const auto copy = open_bytes(disk.files(), "/out", snapshot_of(view), DigestCheck::kRequired);
  fuzz::expect(*summarize(*copy) == *summarize(view), "the new snapshot has the same content");
  use(**store);
  return 0;
}
