// A node keeps a tombstone for each group that it has removed. If the node joins the group again,
// it must keep its earlier promises: it must not vote twice in a term, and must not vote for a
// candidate that lacks entries which the node has acknowledged. Otherwise, a member with an
// outdated configuration could become a second leader.
//
// A tombstone is a file `removed-GROUP` in the node's directory. It contains four decimal numbers:
// the term, the vote, and the index and the term of the last entry.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/result.h"
#include "env/files.h"
#include "env/mutex.h"
#include "quorate/raft/configuration.h"
#include "quorate/types.h"

namespace quorate {

struct Tombstone {
  raft::HardState hard_state;
  LogPosition last;
};

// The tombstones of a node. Thread-safe.
class Tombstones {
 public:
  Tombstones(env::Files& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  // Reads all tombstones from the directory.
  Result<void> load();
  [[nodiscard]] std::optional<Tombstone> find(GroupId group) const;
  // Writes a tombstone durably. It replaces an earlier tombstone of the group.
  Result<void> write(GroupId group, Tombstone tombstone);

 private:
  env::Files& files_;
  const std::string directory_;
  mutable Mutex mutex_;
  std::map<GroupId, Tombstone> tombstones_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate
