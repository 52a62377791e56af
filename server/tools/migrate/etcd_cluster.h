// The members of an etcd cluster: reads them from a data directory, and writes them to a new one.
//
// etcd has two lists of members. Up to 3.5, it uses the one in its v2 store, which it rebuilds from
// the newest file *.snap and the log. The list in its database can then contain former members, or
// lack a promotion. Later versions use only the database.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/files.h"
#include "server/etcd_snapshot/etcd_records.h"
#include "server/tools/migrate/directory.h"
#include "server/tools/migrate/etcd_log.h"

namespace quorate::migrate {

using server::EtcdBuckets;

// The content of etcd's data directory, without the keys.
struct EtcdMember {
  EtcdLog log;
  std::uint64_t consistent_index = 0;
  int minor_version = 0;  // of the cluster; 0 if unknown
  std::vector<migrationpb::Member> members;
  bool has_v2_keys = false;
  bool has_corrupt_alarm = false;

  // Returns whether the directory is as `etcdutl snapshot restore` has left it.
  [[nodiscard]] bool is_fresh_restore() const;
};

Result<EtcdMember> read_etcd_member(env::Files& files, const MemberPaths& paths);

// The log of a converted member begins after a snapshot with this index.
inline constexpr std::uint64_t kFirstSnapshotIndex = 1;

// Returns the records that the database of a new cluster with these members needs.
EtcdBuckets buckets_of_new_cluster(std::span<const migrationpb::Member> members);
// Writes the log and the Raft snapshot of a member of this cluster durably.
Result<void> write_etcd_log(env::Files& files, const MemberPaths& paths,
                            const migrationpb::EtcdIdentity& identity,
                            std::span<const migrationpb::Member> members);

}  // namespace quorate::migrate
