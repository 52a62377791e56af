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
  explicit WorkFolder(const std::string& file) : path(file + ".part") {}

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
          "member, or pass the old store's directory instead: {1}.damaged or {1}.quarantined-DATE",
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
          "{} is inside of {}, which must stay unchanged; choose a file in another directory", file,
          folder));
    }
  }
  return {};
}

Result<Extracted> write_store(env::Files& files, const Result<ReplayedStore>& replayed,
                              const WorkFolder& work, const server::OnProgress& progress) {
  QUORATE_RETURN_IF_ERROR(replayed);
  kv::Store& store = *replayed->store;
  if (replayed->last.index == Index{} && store.keys().live_keys() == 0) {
    return invalid("this member has no data that can be read; use another member");
  }
  const auto view = store.view();
  QUORATE_RETURN_IF_ERROR(view);
  const auto out = files.open(work.snapshot(), env::OpenMode::kOverwrite);
  QUORATE_RETURN_IF_ERROR(out);
  QUORATE_RETURN_IF_ERROR(write_snapshot(*view, {}, **out, progress));
  return Extracted{.revision = view->revision,
                   .keys = store.keys().live_keys(),
                   .last = replayed->last,
                   .rest = replayed->rest,
                   .has_auth = store.auth().enabled(),
                   .has_corrupt_alarm = store.settings().is_active(kv::AlarmKind::kCorrupt)};
}

// The files from which a snapshot is extracted.
struct Source {
  std::string store;
  std::optional<StoppedMember> member;  // nullopt for a store that was set aside
};

Result<ReplayedStore> open_store(Source& source, const WorkFolder& work) {
  if (source.member) {
    return source.member->copy_and_replay(work.store());
  }
  QUORATE_RETURN_IF_ERROR(copy_store(source.store, work.store()));
  return open_store_copy(work.store());
}

Result<Extracted> write_intact_keys(env::Files& files, Source& source, const WorkFolder& work,
                                    const server::OnProgress& progress) {
  QUORATE_RETURN_IF_ERROR(env::remove_all(files, work.store()));
  auto losses = salvage_store_copy(source.store, work.store());
  QUORATE_RETURN_IF_ERROR(losses);
  const auto replayed =
      source.member ? source.member->replay(work.store(), &*losses) : open_store_copy(work.store());
  QUORATE_RETURN_IF_ERROR(replayed);
  const bool has_corrupt_alarm = replayed->store->settings().is_active(kv::AlarmKind::kCorrupt);
  QUORATE_RETURN_IF_ERROR(kv::remove_placeholders(*replayed->store, *losses));
  auto extracted = write_store(files, replayed, work, progress);
  QUORATE_RETURN_IF_ERROR(extracted);
  extracted->has_corrupt_alarm = has_corrupt_alarm;
  extracted->losses = std::move(*losses);
  return extracted;
}

// Uses the store. If it is damaged, rebuilds it from the Raft snapshot and the log. Only if that
// fails too, leaves out the damaged parts of the store.
Result<Extracted> write_readable_data(env::Files& files, Source& source, OnDamage on_damage,
                                      const WorkFolder& work, const server::OnProgress& progress) {
  auto extracted = write_store(files, open_store(source, work), work, progress);
  if (extracted || !kv::is_damage(extracted.error())) {
    return extracted;
  }
  const auto is_final = [&] {
    return extracted || extracted.error().code == ErrorCode::kExhausted;
  };
  // The engine's errors name the temporary copy.
  const std::string damage =
      absl::StrReplaceAll(extracted.error().message, {{work.store(), source.store}});
  std::string problem = fmt::format("the store is damaged ({})", damage);
  if (source.member) {
    QUORATE_RETURN_IF_ERROR(env::remove_all(files, work.store()));
    extracted = write_store(files, source.member->replay(work.store()), work, progress);
    problem += fmt::format(", and the Raft snapshot and the log cannot replace it ({})",
                           extracted ? "" : extracted.error().message);
  }
  if (!is_final() && on_damage == OnDamage::kFail) {
    return corrupt(problem +
                   "; use another member or a backup, or add --skip-damaged to save the keys that "
                   "are intact");
  }
  if (!is_final()) {
    extracted = write_intact_keys(files, source, work, progress);
  }
  if (!is_final()) {
    return corrupt(fmt::format("{}; no keys can be saved ({}), so use another member or a backup",
                               problem, extracted.error().message));
  }
  if (extracted) {
    extracted->store_damage = damage;
  }
  return extracted;
}

Result<Extracted> create_file(env::Files& files, const MemberPaths& paths, const std::string& file,
                              OnDamage on_damage, const server::OnProgress& progress) {
  const WorkFolder work{file};
  QUORATE_RETURN_IF_ERROR(files.make_directory(work.path));
  Source source{paths.data_dir, std::nullopt};
  if (!is_store_folder(files, paths.data_dir)) {
    auto member = StoppedMember::open_despite_losses(files, paths);
    QUORATE_RETURN_IF_ERROR(member);
    source = {paths.quorate_store(), std::move(*member)};
  }
  auto extracted = write_readable_data(files, source, on_damage, work, progress);
  QUORATE_RETURN_IF_ERROR(extracted);
  QUORATE_RETURN_IF_ERROR(files.rename(work.snapshot(), file));
  QUORATE_RETURN_IF_ERROR(files.sync_directory(env::parent_of(file)));
  return extracted;
}

}  // namespace

Result<Extracted> extract_snapshot(env::Files& files, const MemberPaths& paths,
                                   const std::string& file, OnDamage on_damage,
                                   const server::OnProgress& progress) {
  QUORATE_RETURN_IF_ERROR(server::check_hash_functions());
  const WorkFolder work{file};
  Result<std::unique_ptr<env::FileLock>> lock = std::unique_ptr<env::FileLock>{};
  if (!is_store_folder(files, paths.data_dir)) {
    QUORATE_RETURN_IF_ERROR(check_member(files, paths));
    lock = lock_out(migrationpb::QUORATE, files, paths, Access::kRead);
    QUORATE_RETURN_IF_ERROR(lock);
  }
  QUORATE_RETURN_IF_ERROR(check_target(files, paths, file, work));
  auto extracted = create_file(files, paths, file, on_damage, progress);
  (void)env::remove_all(files, work.path);  // the next extraction reports what remains
  if (!extracted && extracted.error().code == ErrorCode::kExhausted) {
    return Error{
        ErrorCode::kExhausted,
        fmt::format("the disk is full; free up space in {}, or choose a file on another disk ({})",
                    env::parent_of(file), extracted.error().message)};
  }
  return extracted;
}

}  // namespace quorate::migrate
