#include "server/tools/migrate/extraction.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include <absl/strings/str_replace.h>
#include <fmt/format.h>

#include "server/auth/sha256.h"
#include "server/store/rocks/database.h"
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

Result<void> check_member(env::Files& files, const MemberPaths& paths) {
  QUORATE_RETURN_IF_ERROR(files.list(paths.data_dir));
  if (has_data_of(migrationpb::QUORATE, files, paths)) {
    // Such a store may differ from those of the other members (member/store_repair.h).
    if (files.exists(env::join(paths.quorate_store(), "rejected")) ||
        files.exists(paths.quorate_store() + ".rejected")) {
      return invalid(fmt::format(
          "the member in {} has rejected its store, and has not replaced it yet; use another "
          "member, or first return to the old store (docs/server/troubleshooting.md)",
          paths.data_dir));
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

Result<Extracted> replay_and_write(env::Files& files, StoppedMember& member, ReplayFrom from,
                                   const WorkFolder& work, const server::OnProgress& progress) {
  QUORATE_RETURN_IF_ERROR(env::remove_all(files, work.store()));
  const auto replayed = member.replay(work.store(), from);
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
  // The engine's errors name the temporary copy, and end with advice for a running member.
  const std::string advice = kv::how_to_rebuild(work.store());
  const auto is_damage = [&](const Error& error) {
    return error.code == ErrorCode::kCorrupt || error.message.ends_with(advice);
  };
  auto extracted = replay_and_write(files, *member, ReplayFrom::kStore, work, progress);
  if (extracted || !is_damage(extracted.error())) {
    return extracted;
  }
  const std::string damage = absl::StrReplaceAll(
      extracted.error().message, {{advice, ""}, {work.store(), paths.quorate_store()}});
  extracted = replay_and_write(files, *member, ReplayFrom::kRaftSnapshot, work, progress);
  if (extracted) {
    extracted->store_damage = damage;
  } else if (extracted.error().code != ErrorCode::kExhausted) {
    return corrupt(fmt::format(
        "the store is damaged ({}), and the Raft snapshot and the log cannot replace it ({}); use "
        "another member or a backup",
        damage, absl::StrReplaceAll(extracted.error().message, {{advice, ""}})));
  }
  return extracted;
}

Result<Extracted> create_file(env::Files& files, const MemberPaths& paths, const std::string& file,
                              const WorkFolder& work, const server::OnProgress& progress) {
  QUORATE_RETURN_IF_ERROR(files.make_directory(work.path));
  auto extracted = write_readable_data(files, paths, work, progress);
  QUORATE_RETURN_IF_ERROR(extracted);
  QUORATE_RETURN_IF_ERROR(files.rename(work.snapshot(), file));
  QUORATE_RETURN_IF_ERROR(files.sync_directory(env::parent_of(file)));
  return extracted;
}

}  // namespace

Result<Extracted> extract_snapshot(env::Files& files, const MemberPaths& paths,
                                   const std::string& file, const server::OnProgress& progress) {
  QUORATE_RETURN_IF_ERROR(server::check_hash_functions());
  QUORATE_RETURN_IF_ERROR(check_member(files, paths));
  const WorkFolder work{file + ".part"};
  QUORATE_RETURN_IF_ERROR(check_target(files, paths, file, work));
  const auto lock = lock_out(migrationpb::QUORATE, files, paths, Access::kRead);
  QUORATE_RETURN_IF_ERROR(lock);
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
