// Helpers for the tests and the fuzz target of snapshots.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "server/etcd_snapshot/snapshot_reader.h"
#include "server/etcd_snapshot/snapshot_writer.h"
#include "server/store/memory_engine.h"
#include "server/store/store.h"

namespace quorate::server {

inline std::string snapshot_of(const kv::StoreView& view) {
  std::string all;
  std::string piece;
  for (SnapshotWriter writer{view}; !writer.done(); all += piece) {
    writer.next(piece).value();
  }
  return all;
}

// Returns an open store in memory with the content of the snapshot. Throws if the import succeeds,
// but the store does not open.
inline Result<std::unique_ptr<kv::Store>> store_from(const SnapshotReader& snapshot,
                                                     std::int64_t bump = 0) {
  kv::ImageFiles files;
  files.read = [](const std::string& path) -> Result<std::string> {
    return Error{ErrorCode::kNotFound, path};
  };
  auto engine = std::make_unique<kv::MemoryEngine>(std::move(files), "image");
  QUORATE_RETURN_IF_ERROR(snapshot.import_into(*engine, bump));
  auto store = std::make_unique<kv::Store>(std::move(engine));
  store->open().value();
  return store;
}

}  // namespace quorate::server
