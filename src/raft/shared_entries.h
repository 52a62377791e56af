// Destroys entries whose payloads share their memory (base/spare_references.h).
#pragma once

#include <vector>

#include "base/spare_references.h"
#include "quorate/raft/entry.h"

namespace quorate::raft {

// Does the same as `entries.clear()`.
inline void clear_entries(std::vector<Entry>& entries) {
  if (entries.size() > 1) {
    SpareReferences references;
    for (Entry& entry : entries) {
      references.release(entry.payload);
    }
  }
  entries.clear();
}

}  // namespace quorate::raft
