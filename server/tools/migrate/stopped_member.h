// StoppedMember: reads the log and the store of a member of Quorate without changing their files.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/files.h"
#include "server/store/store.h"
#include "server/tools/migrate/directory.h"
#include "server/tools/migrate/member_state.h"
#include "wal/wal.h"

namespace quorate::migrate {

class StoppedMember {
 public:
  // Takes no lock. Fails if the log has lost entries.
  static Result<StoppedMember> open(env::Files& files, const MemberPaths& paths);

  [[nodiscard]] ClusterId cluster() const { return log_->directory().identity().cluster; }
  [[nodiscard]] MemberState state() const;
  // Copies the store into the new folder `scratch`, mostly with hard links, and applies the rest of
  // the log to it. This includes entries that are not committed, as after an election.
  Result<std::unique_ptr<kv::Store>> complete_store(const std::string& scratch);
  // Returns the members of the last configuration in the log. Requires: complete_store() has
  // returned `store`.
  [[nodiscard]] std::vector<migrationpb::Member> members(const kv::Store& store) const;

 private:
  StoppedMember() = default;
  Result<void> apply_log(kv::Store& store, Index after);

  std::unique_ptr<env::Files> files_;
  MemberPaths paths_;
  std::unique_ptr<wal::Wal> log_;
  wal::RecoveredGroup group_;
  Configuration configuration_;
};

}  // namespace quorate::migrate
