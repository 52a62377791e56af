// The cleaner removes the changes that a compaction made obsolete, in small steps.
//
// A put becomes obsolete only when a newer change replaces it. So the cleaner scans the changes up
// to the compacted revision instead of all keys. It removes the changes that they replaced, and the
// deletions before the compacted revision. Its progress differs between members, but does not
// affect reads, hashes or the quota. It reads summaries instead of records, and prunes them
// afterwards (summary_pages.h).
#pragma once

#include <cstddef>

#include "base/result.h"
#include "server/store/keyspace.h"
#include "server/store/storage_engine.h"

namespace quorate::kv {

// Examines about `budget` changes and removes the obsolete ones. Returns true if more work remains.
// Requires: the store is not applying commands at the moment, because this function writes to the
// storage engine, too.
Result<bool> clean(Keyspace& keys, StorageEngine& engine, std::size_t budget);

}  // namespace quorate::kv
