// The places of a member's files. All of them are in the folder `member`, as with etcd, because
// scripts swap or delete this folder (ADR 34).
//
//     DATA-DIR/member/
//       node/           the identity, the log, the snapshots and the markers (markers.h); with
//                       --wal-dir, it is WAL-DIR/node
//       store/          the keys, and the file `origin`, which names the log that has written them
//       snap/db         a short text with which etcd fails to start (tools/migrate/directory.h)
//       name            and other small files that server_config.h reads and writes
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "env/files.h"

namespace quorate::server {

inline std::string member_folder(const std::string& data_dir) {
  return env::join(data_dir, "member");
}

inline std::string store_folder(const std::string& data_dir) {
  return env::join(member_folder(data_dir), "store");
}

// `wal_dir` is empty if the log is in the data directory.
inline std::string node_folder(const std::string& data_dir, const std::string& wal_dir) {
  return env::join(wal_dir.empty() ? member_folder(data_dir) : wal_dir, "node");
}

// Pins the folders `member`, `store` and `node`, which need not exist yet (ADR 42).
Result<std::vector<env::Files::Pin>> pin_folders(const std::string& data_dir,
                                                 const std::string& wal_dir, env::Files& files);

// Fails if the path of a pinned folder leads to another directory than at the start.
Result<void> check_pinned_folders(const std::string& data_dir, const std::string& wal_dir,
                                  env::Files& files);

// Records in the folder `store` that it belongs to the log in the folder `node`, unless it already
// has an origin. Creates the folder `store` if necessary.
Result<void> record_origin(const std::string& store, const std::string& node, env::Files& files);

// Fails if the store belongs to another log. Accepts a store without an origin, because it is new.
Result<void> check_origin(const std::string& store, const std::string& node, env::Files& files);

}  // namespace quorate::server
