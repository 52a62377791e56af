// StoppedMember: reads the log and the store of a member of Quorate without changing their files.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/identity.h"
#include "base/result.h"
#include "env/files.h"
#include "server/store/store.h"
#include "server/store/store_salvage.h"
#include "server/tools/migrate/directory.h"
#include "server/tools/migrate/member_state.h"
#include "wal/wal.h"

namespace quorate::migrate {

// What a replay has not applied.
struct LogRest {
  std::uint64_t entries = 0;
  bool has_auth_changes = false;   // among those that are readable
  bool depends_on_losses = false;  // see kv::depends_on_losses()
  bool is_damaged = false;         // so the log may also have had more entries
  bool has_torn_end = false;       // normal after a crash, but damage can look the same
};

struct ReplayedStore {
  std::unique_ptr<kv::Store> store;
  LogPosition last;  // the last entry that the store contains
  LogRest rest = {};
};

// Copies a store into the new folder `scratch`, mostly with symbolic links.
Result<void> copy_store(const std::string& store, const std::string& scratch);
// Copies the intact keys of a store into the new folder `scratch`.
Result<kv::StoreLosses> salvage_store_copy(const std::string& store, const std::string& scratch);
// Opens a copy that one of these two functions has made, without a log.
Result<ReplayedStore> open_store_copy(const std::string& scratch);

class StoppedMember {
 public:
  // Takes no lock. Fails if the log has lost entries.
  static Result<StoppedMember> open(env::Files& files, const MemberPaths& paths);
  // Does the same, but accepts a log that has lost entries.
  static Result<StoppedMember> open_despite_losses(env::Files& files, const MemberPaths& paths);

  [[nodiscard]] ClusterId cluster() const { return log_->directory().identity().cluster; }
  [[nodiscard]] MemberState state() const;
  // Applies the log to the store in the folder `scratch`, up to the first lost entry. If that store
  // is older than the log, or if there is none, this function begins with the Raft snapshot. The
  // log does not record which entries are committed, so this includes uncommitted ones, as after an
  // election. A salvaged store needs its `losses`.
  Result<ReplayedStore> replay(const std::string& scratch, const kv::StoreLosses* losses = nullptr);
  // Copies the member's store into the new folder `scratch`, and calls replay().
  Result<ReplayedStore> copy_and_replay(const std::string& scratch);
  // Returns the store of copy_and_replay(). Fails if an entry is lost.
  Result<std::unique_ptr<kv::Store>> complete_store(const std::string& scratch);
  // Returns the members of the last configuration in the log. Requires: complete_store() has
  // returned `store`.
  [[nodiscard]] std::vector<migrationpb::Member> members(const kv::Store& store) const;

 private:
  StoppedMember() = default;
  Result<void> install_snapshot(kv::Store& store, const std::string& scratch);
  Result<void> apply_log(ReplayedStore& replayed, const kv::StoreLosses* losses);
  Result<void> apply_entry(const Entry& entry, ReplayedStore& replayed,
                           const kv::StoreLosses* losses);

  std::unique_ptr<env::Files> files_;
  MemberPaths paths_;
  std::unique_ptr<wal::Wal> log_;
  bool has_unknown_losses_ = false;
  bool has_torn_end_ = false;
  wal::GroupOutline group_;
  Configuration configuration_;
};

}  // namespace quorate::migrate
