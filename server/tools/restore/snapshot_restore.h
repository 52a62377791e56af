// Restores a data directory from a snapshot. `quorate serve` can then start with it. The folder
// server/etcd_snapshot has the code that reads, writes and compares snapshots.
//
// The restored members form a new cluster. Their ids are computed from their URLs, the token and a
// hash of the restored content, so members with different contents refuse each other. Each member
// gets a random incarnation, so no peer can mistake it for the member that it was before.
//
// The restored store becomes the Raft snapshot at index 1, and the log begins after it. A member
// that joins later receives this snapshot.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/identity.h"
#include "base/result.h"
#include "env/env.h"
#include "quorate/raft/configuration.h"
#include "quorate/types.h"
#include "server/etcd_snapshot/content_summary.h"
#include "server/etcd_snapshot/progress.h"

namespace quorate::server {

struct RestoreOptions {
  std::string file;
  std::string data_dir;  // default: `<name>.etcd`
  std::string wal_dir;   // default: inside of `data_dir`
  std::string name = "default";
  std::string initial_cluster;  // default: only this member
  std::string initial_cluster_token = "etcd-cluster";
  std::vector<std::string> initial_advertise_peer_urls{"http://localhost:2380"};
  bool skip_hash_check = false;  // necessary for etcd's `member/snap/db`
  std::int64_t bump_revision = 0;
  bool mark_compacted = false;
  OnProgress progress;
};

struct RestoredMember {
  std::string data_dir;
  NodeId member;
  ClusterId cluster;
  std::int64_t revision = 0;
};

// Fills the data directory, which may contain only the files of a migration. It is complete and
// durable when this function returns. After an error, it is as before. After a crash, it contains
// the folder `member/restoring`: then `quorate serve` refuses it, and the next restore begins anew.
Result<RestoredMember> restore_snapshot(env::Env& env, RestoreOptions options);

// Returns an engine that fails when the disk is full. By default it would wait, and the operator
// would not know why.
std::unique_ptr<kv::StorageEngine> engine_for_restore(const std::string& folder);
// Creates the node's directory, with a snapshot of `map` and a log that begins after it.
Result<void> create_node_directory(env::Env& env, ClusterId cluster, NodeId self,
                                   const raft::Configuration& configuration, kv::StorageEngine& map,
                                   const std::string& path);

}  // namespace quorate::server
