// NodeStorage: everything that a node keeps in its directory, except for its state machines.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "runtime/common/tombstones.h"
#include "runtime/peers/known_peer_incarnations.h"
#include "runtime/runtime_options.h"
#include "wal/snapshot_store.h"
#include "wal/wal.h"

namespace quorate {

struct NodeStorage {
  // Pins, locks and reads the directory. Creates it first if the options permit this. `observer`
  // may be null.
  static Result<NodeStorage> open(env::Env& env, const RuntimeOptions& options,
                                  RuntimeObserver* observer);

  std::vector<env::Files::Pin> pins;  // of the directory and its folders; released last
  std::unique_ptr<wal::Wal> wal;
  std::unique_ptr<Tombstones> tombstones;
  std::unique_ptr<wal::SnapshotStore> snapshots;
  KnownPeers known_peers;  // after the start, used only on the event loop

  // ---- As of the start

  std::vector<GroupId> groups;
  std::vector<wal::LostEntry> lost;
  // Describes a loss of unknown data, which may have belonged to any group. Empty if there is none.
  std::string unknown_loss;
};

}  // namespace quorate
