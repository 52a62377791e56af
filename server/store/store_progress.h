// StoreProgress: what the store holds at its log position. Each write of commands contains both, so
// a start can verify that the data belongs to the position.
#pragma once

#include <cstdint>

#include "base/result.h"
#include "server/store/keyspace.h"
#include "server/store/storage_engine.h"

namespace quorate::kv {

struct StoreProgress {
  std::int64_t revision = kFirstRevision;
  std::uint64_t live_keys = 0;
  std::uint64_t digest = 0;        // see BatchChanges::digest()
  std::uint64_t index_growth = 0;  // see Keyspace::index_growth()

  static Result<StoreProgress> read(const EngineReader& engine);
  // Returns the stored progress. Fails with kCorrupt if the loaded keys do not agree with it.
  static Result<StoreProgress> load(const EngineReader& engine, const Keyspace& keys);
  void add_to(EngineBatch& batch) const;
};

}  // namespace quorate::kv
