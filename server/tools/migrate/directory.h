// Directory: exchanges the files of etcd and Quorate in a member's data directory. The directory
// itself stays, because it can be a mount point.
//
//     DIR/
//       migration            the journal (migration.proto), written before each phase
//       before-migration-N/  the old files, as a complete data directory
//       migration-work/      the new files until they are complete, and temporary files
//       member/              the files of the program that can start (config/member_folder.h)
//       member/snap/db       etcd's database, or else a short text with which etcd fails to start
//
// With --wal-dir, that directory gets the two folders as well. At most one program can start at any
// moment, and only with all its files: the journal stops Quorate, and the text stops etcd. After a
// crash, each function can be called again.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "env/files.h"
#include "server/config/member_folder.h"
#include "server/proto/migration.pb.h"

namespace quorate::migrate {

using migrationpb::Journal;
using migrationpb::Program;

inline constexpr std::string_view kJournalFile = "migration";

Program other_program(Program program);
const char* name_of(Program program);

// The places of a member's files.
struct MemberPaths {
  std::string data_dir;
  std::string wal_dir{};  // empty if the log is in the data directory

  // Returns the paths of a member whose files are in the subfolders with this name.
  [[nodiscard]] MemberPaths inside(std::string_view folder) const;
  [[nodiscard]] std::string etcd_snapshots() const { return env::join(data_dir, "member/snap"); }
  [[nodiscard]] std::string etcd_database() const { return env::join(etcd_snapshots(), "db"); }
  [[nodiscard]] std::string etcd_log() const;
  [[nodiscard]] std::string quorate_store() const { return server::store_folder(data_dir); }
  [[nodiscard]] std::string quorate_node() const { return server::node_folder(data_dir, wal_dir); }
};

bool has_data_of(Program program, env::Files& files, const MemberPaths& paths);
// Makes etcd fail to start with this directory of Quorate, in which it would otherwise begin with
// an empty store. Keeps an existing database file of etcd, which may hold the original data.
Result<void> block_etcd(env::Files& files, const MemberPaths& paths);
enum class Access : std::uint8_t { kRead, kWrite };
// Takes the lock that the running program would hold. With kRead, it creates no file, and works in
// a read-only directory. Requires: `files` are the real files.
Result<std::unique_ptr<env::FileLock>> lock_out(Program program, env::Files& files,
                                                const MemberPaths& paths,
                                                Access access = Access::kWrite);
// Returns nullopt if the directory has no journal.
Result<std::optional<Journal>> read_journal(env::Files& files, const std::string& data_dir);

class Directory {
 public:
  // Locks the directory against other migrations, and reads its journal.
  static Result<Directory> open(env::Files& files, const std::string& data_dir);

  [[nodiscard]] bool has_journal() const { return journal_.has_phase(); }
  [[nodiscard]] bool is_in(Journal::Phase phase) const {
    return has_journal() && journal_.phase() == phase;
  }
  [[nodiscard]] const Journal& journal() const { return journal_; }
  [[nodiscard]] MemberPaths live() const { return {data_dir_, journal_.wal_dir()}; }
  [[nodiscard]] MemberPaths old() const { return live().inside(journal_.old_folder()); }
  [[nodiscard]] MemberPaths work() const { return live().inside("migration-work"); }

  // Begins a migration with this journal, and moves the old files aside.
  Result<void> move_aside(Journal journal);
  // Creates the empty folders of work(). Requires: the phase is PREPARED.
  Result<void> create_work();
  Result<void> remove_work();
  // Moves the new files from work() into their places. Requires: they are complete and durable.
  Result<void> install(std::uint64_t new_cluster);
  // Deletes the new files, moves the old ones back, and deletes the journal.
  Result<void> move_back();

 private:
  Directory(env::Files& files, std::string data_dir, std::unique_ptr<env::FileLock> lock)
      : files_(&files), data_dir_(std::move(data_dir)), lock_(std::move(lock)) {}

  Result<void> enter(Journal::Phase phase);
  Result<void> take_out(Program program, const MemberPaths& to);
  Result<void> put_in(Program program, const MemberPaths& from);

  env::Files* files_;
  std::string data_dir_;
  std::unique_ptr<env::FileLock> lock_;
  Journal journal_;
};

}  // namespace quorate::migrate
