#include "runtime/node_storage.h"

#include <utility>

#include "runtime/common/witness.h"

namespace quorate {
namespace {

Result<wal::DataDirectory> take_directory(env::Env& env, const RuntimeOptions& options) {
  auto directory =
      wal::DataDirectory::open(env.files(), options.directory, options.cluster, options.id);
  if (directory || directory.error().code != ErrorCode::kNotFound || !options.create) {
    return directory;
  }
  const wal::Identity identity{options.cluster, options.id, Incarnation{env.random() | 1U}};
  return wal::DataDirectory::create(env.files(), options.directory, identity,
                                    options.log.segment_bytes);
}

}  // namespace

Result<NodeStorage> NodeStorage::open(env::Env& env, const RuntimeOptions& options,
                                      RuntimeObserver* observer) {
  NodeStorage storage;
  for (const std::string& folder :
       {options.directory, wal::DataDirectory::log_of(options.directory),
        wal::DataDirectory::snapshots_of(options.directory)}) {
    auto pin = env.files().pin(folder);
    QUORATE_RETURN_IF_ERROR(pin);
    storage.pins.push_back(std::move(*pin));
  }
  auto directory = take_directory(env, options);
  QUORATE_RETURN_IF_ERROR(directory);
  // Reads the other files first, so that an invalid one stops the start before the log changes.
  auto known_peers = KnownPeers::load(env.files(), env::join(directory->path(), kKnownPeersFile));
  QUORATE_RETURN_IF_ERROR(known_peers);
  storage.known_peers = std::move(*known_peers);
  storage.snapshots = std::make_unique<wal::SnapshotStore>(env.files(), directory->snapshots());
  QUORATE_RETURN_IF_ERROR(storage.snapshots->check_versions());
  auto opened = wal::Wal::open(env.files(), std::move(*directory), options.log);
  QUORATE_RETURN_IF_ERROR(opened);
  if (!opened->unknown.empty()) {
    storage.unknown_loss = wal::describe(opened->unknown.front());
    log_note(observer, "the log is corrupt", {{"error", storage.unknown_loss}});
  }
  storage.lost = std::move(opened->lost);
  if (opened->torn) {
    log_note(observer, "the end of the log is torn or damaged; truncating it",
             {{"error", wal::describe(*opened->torn)},
              {"advice",
               "this is normal after a crash. Otherwise check the disk, because the end may have "
               "had acknowledged entries"}});
  }
  storage.wal = std::move(opened->wal);
  storage.groups = std::move(opened->groups);
  QUORATE_RETURN_IF_ERROR(
      check_role(env.files(), options.directory, options.is_witness, storage.groups.empty()));
  storage.tombstones = std::make_unique<Tombstones>(env.files(), options.directory);
  QUORATE_RETURN_IF_ERROR(storage.tombstones->load());
  return storage;
}

}  // namespace quorate
