#include "server/tools/migrate/extraction.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include <absl/strings/str_replace.h>
#include <fmt/format.h>

#include "server/auth/sha256.h"
#include "server/config/markers.h"
#include "server/tools/migrate/conversion.h"
#include "server/tools/migrate/migration.h"
#include "server/tools/migrate/stopped_member.h"

namespace quorate::migrate {
namespace {

// The temporary folder of an extraction.
struct WorkFolder {
  std::string path;

  [[nodiscard]] std::string store() const { return env::join(path, "store"); }
  [[nodiscard]] std::string snapshot() const { return env::join(path, "snapshot"); }
};

// Returns whether this is a store that a member has set aside, instead of a data directory.
bool is_store_folder(env::Files& files, const std::string& folder) {
  return files.exists(env::join(folder, "live"));
}

Result<void> check_member(env::Files& files, const MemberPaths& paths) {
  QUORATE_RETURN_IF_ERROR(files.list(paths.data_dir));
  if (has_data_of(migrationpb::QUORATE, files, paths)) {
    if (files.exists(env::join(paths.quorate_node(), server::marker::kStoreRepair))) {
      return invalid(fmt::format(
          "the member in {0} has set its store aside, and has not replaced it yet; use another "
          "member, or give the folder of the old store instead: {1}.damaged or {1}.outvoted-DATE",
          paths.data_dir, paths.quorate_store()));
    }
    return {};
  }
  if (has_data_of(migrationpb::ETCD, files, paths)) {
    return invalid(fmt::format(
        "{} is a data directory of etcd; stop etcd, copy {}, and restore this copy with "
        "--skip-hash-check",
        paths.data_dir, paths.etcd_database()));
  }
  return check_has_only(migrationpb::QUORATE, files, paths);
}

bool is_inside(const std::string& path, const std::string& folder) {
  std::error_code error;
  const std::filesystem::path outer = std::filesystem::canonical(folder, error);
  const std::filesystem::path inner = std::filesystem::canonical(path, error);
  return !outer.empty() && std::ranges::mismatch(outer, inner).in1 == outer.end();
}

Result<void> check_target(env::Files& files, const MemberPaths& paths, const std::string& file,
                          const WorkFolder& work) {
  if (files.exists(file)) {
    return invalid(fmt::format("{} already exists; give the name of a new file", file));
  }
  if (files.exists(work.path)) {
    return invalid(fmt::format(
        "{} already exists; delete it unless another command is still writing it", work.path));
  }
  for (const std::string& folder : {paths.data_dir, paths.wal_dir}) {
    if (is_inside(env::parent_of(file), folder)) {
      return invalid(fmt::format(
          "{} is inside of {}, which must stay unchanged; give a file in another folder", file,
          folder));
    }
  }
  return {};
}

Result<Extracted> write_store(env::Files& files, const Result<ReplayedStore>& replayed,
                              const WorkFolder& work, const server::OnProgress& progress) {
  QUORATE_RETURN_IF_ERROR(replayed);
  if (replayed->last.index == Index{}) {
    return invalid("this member has no data that can be read; use another member");
  }
  kv::Store& store = *replayed->store;
  const auto view = store.view();
  QUORATE_RETURN_IF_ERROR(view);
  const auto out = files.open(work.snapshot(), env::OpenMode::kOverwrite);
  QUORATE_RETURN_IF_ERROR(out);
  QUORATE_RETURN_IF_ERROR(write_snapshot(*view, {}, **out, progress));
  return Extracted{.revision = view->revision,
                   .keys = store.keys().live_keys(),
                   .last = replayed->last,
                   .has_whole_log = replayed->has_whole_log,
                   .has_corrupt_alarm = store.settings().is_active(kv::AlarmKind::kCorrupt)};
}

// Uses the store. If it is damaged, rebuilds it from the Raft snapshot and the log.
Result<Extracted> write_readable_data(env::Files& files, const MemberPaths& paths,
                                      const WorkFolder& work, const server::OnProgress& progress) {
  auto member = StoppedMember::open_despite_losses(files, paths);
  QUORATE_RETURN_IF_ERROR(member);
  auto extracted =
      write_store(files, member->replay(work.store(), ReplayFrom::kStore), work, progress);
  if (extracted ||
      (extracted.error().code != ErrorCode::kCorrupt && !kv::is_disk_error(extracted.error()))) {
    return extracted;
  }
  // The engine's errors name the temporary copy.
  const std::string damage =
      absl::StrReplaceAll(extracted.error().message, {{work.store(), paths.quorate_store()}});
  QUORATE_RETURN_IF_ERROR(env::remove_all(files, work.store()));
  extracted =
      write_store(files, member->replay(work.store(), ReplayFrom::kRaftSnapshot), work, progress);
  if (extracted) {
    extracted->store_damage = damage;
  } else if (extracted.error().code != ErrorCode::kExhausted) {
    return corrupt(fmt::format(
        "the store is damaged ({}), and the Raft snapshot and the log cannot replace it ({}); use "
        "another member or a backup",
        damage, extracted.error().message));
  }
  return extracted;
}

Result<Extracted> create_file(env::Files& files, const MemberPaths& paths, const std::string& file,
                              const WorkFolder& work, const server::OnProgress& progress) {
  QUORATE_RETURN_IF_ERROR(files.make_directory(work.path));
  auto extracted =
      is_store_folder(files, paths.data_dir)
          ? write_store(files, open_store_copy(paths.data_dir, work.store()), work, progress)
          : write_readable_data(files, paths, work, progress);
  QUORATE_RETURN_IF_ERROR(extracted);
  QUORATE_RETURN_IF_ERROR(files.rename(work.snapshot(), file));
  QUORATE_RETURN_IF_ERROR(files.sync_directory(env::parent_of(file)));
  return extracted;
}

}  // namespace

Result<Extracted> extract_snapshot(env::Files& files, const MemberPaths& paths,
                                   const std::string& file, const server::OnProgress& progress) {
  QUORATE_RETURN_IF_ERROR(server::check_hash_functions());
  const WorkFolder work{file + ".part"};
  Result<std::unique_ptr<env::FileLock>> lock = std::unique_ptr<env::FileLock>{};
  if (!is_store_folder(files, paths.data_dir)) {
    QUORATE_RETURN_IF_ERROR(check_member(files, paths));
    lock = lock_out(migrationpb::QUORATE, files, paths, Access::kRead);
    QUORATE_RETURN_IF_ERROR(lock);
  }
  QUORATE_RETURN_IF_ERROR(check_target(files, paths, file, work));
  auto extracted = create_file(files, paths, file, work, progress);
  (void)env::remove_all(files, work.path);  // the next extraction reports what remains
  if (!extracted && extracted.error().code == ErrorCode::kExhausted) {
    return Error{
        ErrorCode::kExhausted,
        fmt::format("the disk is full; make room in {}, or give a file on another disk ({})",
                    env::parent_of(file), extracted.error().message)};
  }
  return extracted;
}

}  // namespace quorate::migrate
