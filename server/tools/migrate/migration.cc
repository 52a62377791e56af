#include "server/tools/migrate/migration.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "server/auth/sha256.h"
#include "server/tools/migrate/stopped_member.h"
#include "wal/little_endian.h"

namespace quorate::migrate {
namespace {

using migrationpb::ETCD;
using migrationpb::QUORATE;

constexpr int kOldestMinorVersion = 4;
constexpr int kNewestMinorVersion = 7;

std::string flags_of(const MemberPaths& paths) {
  return fmt::format("--data-dir {}{}{}", paths.data_dir,
                     paths.wal_dir.empty() ? "" : " --wal-dir ", paths.wal_dir);
}

Error unfinished(const Journal& journal, const std::string& data_dir) {
  std::string next = fmt::format("quorate migrate convert --data-dir {} FILE", data_dir);
  if (journal.phase() == Journal::MOVING_OLD || journal.phase() == Journal::REMOVING_NEW) {
    next = prepare_command(journal.from(), {data_dir, journal.wal_dir()});
  }
  if (journal.is_automatic()) {
    next = "quorate serve";
  }
  return invalid(
      fmt::format("the migration of {0} to {1} is unfinished; continue it with `{2}`, or cancel it "
                  "with `quorate migrate undo --data-dir {0}`",
                  data_dir, name_of(other_program(journal.from())), next));
}

// Refuses data that something else has put into the directory since the last step, because the next
// step would overwrite it.
Result<void> check_no_other_data(env::Files& files, const Directory& directory) {
  for (const Program program : {ETCD, QUORATE}) {
    const bool must_be_absent =
        directory.is_in(Journal::PREPARED) ||
        (directory.is_in(Journal::CONVERTED) && program == directory.journal().from());
    if (must_be_absent && has_data_of(program, files, directory.live())) {
      return invalid(
          fmt::format("{} has received other data of {} since `quorate migrate prepare`; move this "
                      "data away first",
                      directory.live().data_dir, name_of(program)));
    }
  }
  return {};
}

// Opens a directory with a journal.
Result<Directory> open_begun(env::Files& files, const std::string& data_dir) {
  auto directory = Directory::open(files, data_dir);
  QUORATE_RETURN_IF_ERROR(directory);
  if (!directory->has_journal()) {
    return invalid(fmt::format(
        "no migration of {} has begun; `quorate migrate prepare` is the first step", data_dir));
  }
  QUORATE_RETURN_IF_ERROR(check_no_other_data(files, *directory));
  return directory;
}

// ---- Preparing

Journal journal_of(const EtcdMember& member, const MemberPaths& paths) {
  MemberState state = state_of_etcd(member.log, member.consistent_index,
                                    member.minor_version == kOldestMinorVersion);
  Journal journal;
  for (const migrationpb::Member& each : member.members) {
    *journal.add_members() = each;
    if (each.id() == state.id) {
      state.name = each.name();
    }
  }
  journal.set_from(ETCD);
  journal.set_wal_dir(paths.wal_dir);
  journal.set_old_cluster(member.log.identity.cluster());
  journal.set_state(encode_state(state, journal.old_cluster()));
  return journal;
}

Result<Journal> inspect(env::Files& files, Program from, const MemberPaths& paths,
                        bool discards_v2_data) {
  if (from == ETCD) {
    const auto member = read_etcd_member(files, paths);
    QUORATE_RETURN_IF_ERROR(member);
    QUORATE_RETURN_IF_ERROR(check_convertible(*member, discards_v2_data));
    return journal_of(*member, paths);
  }
  const auto member = StoppedMember::open(files, paths);
  QUORATE_RETURN_IF_ERROR(member);
  Journal journal;
  journal.set_from(QUORATE);
  journal.set_wal_dir(paths.wal_dir);
  journal.set_old_cluster(member->cluster().value());
  journal.set_state(encode_state(member->state(), journal.old_cluster()));
  return journal;
}

// Completes or reverts a move of files that a crash has interrupted. Afterwards, the directory is
// prepared, or one of the programs can start.
Result<void> settle(Directory& directory) {
  if (directory.is_in(Journal::INSTALLING)) {
    return directory.install(directory.journal().new_cluster());
  }
  if (directory.is_in(Journal::MOVING_OLD) || directory.is_in(Journal::REMOVING_NEW)) {
    return directory.move_back();
  }
  return {};
}

// ---- Exporting

struct ClusterStates {
  MemberState own;
  std::vector<MemberState> all;
};

// Decodes the states, and checks that they include the current state of this member.
Result<ClusterStates> decode_states(const Journal& journal, const std::vector<std::string>& words) {
  const auto own = decode_state(journal.state(), journal.old_cluster());
  QUORATE_RETURN_IF_ERROR(own);
  ClusterStates states{*own, {}};
  for (const std::string& word : words) {
    const auto state = decode_state(word, journal.old_cluster());
    QUORATE_RETURN_IF_ERROR(state);
    if (state->id == own->id && *state != *own) {
      return invalid(
          fmt::format("'{}' has run since its state was {}; export again with the current states "
                      "of all members. The state of this member is {}",
                      own->name, word, journal.state()));
    }
    states.all.push_back(*state);
  }
  if (!std::ranges::contains(states.all, own->id, &MemberState::id)) {
    return invalid(
        fmt::format("the state of '{}' is missing; give {} to `quorate migrate export` as well",
                    own->name, journal.state()));
  }
  return states;
}

Result<ExportedData> export_quorate(env::Files& files, Directory& directory,
                                    const ClusterStates& states, migrationpb::Plan plan,
                                    env::File& out, const server::OnProgress& progress) {
  auto member = StoppedMember::open(files, directory.old());
  QUORATE_RETURN_IF_ERROR(member);
  QUORATE_RETURN_IF_ERROR(directory.create_work());
  const auto store = member->complete_store(directory.work().quorate_store());
  QUORATE_RETURN_IF_ERROR(store);
  if ((*store)->settings().is_active(kv::AlarmKind::kCorrupt)) {
    return invalid(
        "the CORRUPT alarm is active, so this member may have wrong data; undo the migration, "
        "replace the corrupt member, and run `etcdctl alarm disarm`");
  }
  const std::vector<migrationpb::Member> members = member->members(**store);
  QUORATE_RETURN_IF_ERROR(check_source(states.own, states.all, members));
  *plan.mutable_members() = {members.begin(), members.end()};
  return export_store(**store, std::move(plan), out, progress);
}

// ---- Converting

// Members agree on the id only if they come from the same cluster, states and data.
std::uint64_t new_cluster_id(const Journal& journal, const migrationpb::Plan& plan) {
  server::Sha256 hash;
  hash.add(fmt::format("{} {} {}", journal.old_cluster(), fmt::join(plan.states(), " "),
                       plan.content()));
  return wal::get64(hash.finish(), 0);
}

// Creates the new files and moves them into their places. Requires: the directory is prepared.
Result<void> fill(env::Env& env, Directory& directory, const SourceFile& source,
                  const ExportedData& data, const server::OnProgress& progress) {
  const Journal& journal = directory.journal();
  const auto own = decode_state(journal.state(), journal.old_cluster());
  QUORATE_RETURN_IF_ERROR(own);
  const auto self = std::ranges::find(data.plan.members(), own->id, &migrationpb::Member::id);
  if (self == data.plan.members().end()) {
    return invalid(fmt::format("'{}' was removed from its cluster; convert only the other members",
                               own->name));
  }
  const NewMember member{*self, new_cluster_id(journal, data.plan), directory.work()};
  QUORATE_RETURN_IF_ERROR(directory.create_work());
  auto created = journal.from() == ETCD
                     ? create_quorate_member(env, source, data.plan, member)
                     : create_etcd_member(env.files(), source, data.plan, member, progress);
  if (!created) {
    (void)directory.remove_work();  // the next attempt removes what remains
    return created;
  }
  return directory.install(member.cluster);
}

// Returns whether the member is as the conversion has left it. It is not if it has run, or if a
// restore has replaced the folder `member`.
Result<bool> is_freshly_converted(env::Files& files, const Directory& directory) {
  const auto is_fresh = [&](std::uint64_t cluster, std::uint64_t last_index) {
    return cluster == directory.journal().new_cluster() && last_index <= kFirstSnapshotIndex;
  };
  if (directory.journal().from() == QUORATE) {
    const auto log = read_etcd_log(files, directory.live().etcd_log());
    QUORATE_RETURN_IF_ERROR(log);
    return is_fresh(log->identity.cluster(), log->last_index());
  }
  const auto member = StoppedMember::open(files, directory.live());
  QUORATE_RETURN_IF_ERROR(member);
  return is_fresh(member->cluster().value(), member->state().last_index);
}

// ---- Serving

Error needs_migration(const MemberPaths& paths) {
  return invalid(
      fmt::format("--data-dir: {} is a data directory of etcd. To convert it, stop all members, "
                  "and run `{}` on each host, which prints the next step",
                  paths.data_dir, prepare_command(ETCD, paths)));
}

Result<void> prepare_restored(env::Files& files, Directory& directory, const MemberPaths& paths) {
  QUORATE_RETURN_IF_ERROR(check_has_only(ETCD, files, paths));
  const auto lock = lock_out(ETCD, files, paths);
  if (!lock) {
    return needs_migration(paths);
  }
  const auto member = read_etcd_member(files, paths);
  if (!member || !member->is_fresh_restore()) {
    return needs_migration(paths);
  }
  Journal journal = journal_of(*member, paths);
  journal.set_is_automatic(true);
  return directory.move_aside(std::move(journal));
}

Result<void> import_restored(env::Env& env, const MemberPaths& paths, server::Logger& log) {
  auto directory = Directory::open(env.files(), paths.data_dir);
  QUORATE_RETURN_IF_ERROR(directory);
  QUORATE_RETURN_IF_ERROR(settle(*directory));
  if (has_data_of(ETCD, env.files(), paths)) {
    QUORATE_RETURN_IF_ERROR(prepare_restored(env.files(), *directory, paths));
  }
  if (!directory->is_in(Journal::PREPARED)) {
    return {};
  }
  QUORATE_RETURN_IF_ERROR(check_no_other_data(env.files(), *directory));
  log.info("importing the snapshot that etcd's tools have restored",
           {{"data-dir", paths.data_dir}, {"old-files", directory->old().data_dir}});
  auto database = SourceFile::open(env.files(), directory->old().etcd_database(),
                                   server::DigestCheck::kSkipped, {});
  QUORATE_RETURN_IF_ERROR(database);
  migrationpb::Plan plan;
  *plan.mutable_members() = directory->journal().members();
  const auto data = describe_database(*database, std::move(plan));
  QUORATE_RETURN_IF_ERROR(data);
  return fill(env, *directory, *database, *data, {});
}

}  // namespace

Result<void> check_has_only(Program program, env::Files& files, const MemberPaths& paths) {
  const bool has_other = has_data_of(other_program(program), files, paths);
  if (has_data_of(program, files, paths)) {
    if (!has_other) {
      return {};
    }
    return invalid(
        fmt::format("{} contains data of both etcd and Quorate, and either may be the newer "
                    "one. To use etcd's, move {} and {} "
                    "away; to use Quorate's, move {} and {}/*.wal away",
                    paths.data_dir, paths.quorate_store(), paths.quorate_node(),
                    paths.etcd_snapshots(), paths.etcd_log()));
  }
  if (has_other) {
    return invalid(fmt::format(
        "{} already contains data of {}; for the other direction, give `--to {}`", paths.data_dir,
        name_of(other_program(program)), program == ETCD ? "etcd" : "quorate"));
  }
  if (const auto journal = read_journal(files, paths.data_dir); journal && *journal) {
    return unfinished(**journal, paths.data_dir);
  }
  return invalid(fmt::format("{} contains no data of {}; give the --data-dir of the member",
                             paths.data_dir, name_of(program)));
}

Result<void> check_convertible(const EtcdMember& member, bool discards_v2_data) {
  const int version = member.minor_version;
  if (version != 0 && (version < kOldestMinorVersion || version > kNewestMinorVersion)) {
    return invalid(
        fmt::format("the cluster runs etcd 3.{}; bring it to a version from 3.{} to 3.{} first",
                    version, kOldestMinorVersion, kNewestMinorVersion));
  }
  if (member.has_corrupt_alarm) {
    return invalid(
        "etcd's CORRUPT alarm is active, so a member has wrong data; replace this member, and run "
        "`etcdctl alarm disarm`");
  }
  if (member.has_v2_keys && !discards_v2_data) {
    return invalid(
        "clients have written keys of etcd's v2 API, which Quorate does not serve; move these "
        "clients to the v3 API, and give --discard-v2-data to `quorate migrate prepare`");
  }
  return {};
}

std::string prepare_command(Program from, const MemberPaths& paths) {
  return fmt::format("quorate migrate prepare {}{}", from == ETCD ? "" : "--to etcd ",
                     flags_of(paths));
}

Result<Journal> prepare(env::Files& files, Program from, const MemberPaths& paths,
                        bool discards_v2_data) {
  auto directory = Directory::open(files, paths.data_dir);
  QUORATE_RETURN_IF_ERROR(directory);
  QUORATE_RETURN_IF_ERROR(settle(*directory));
  if (directory->is_in(Journal::PREPARED) && directory->journal().from() == from &&
      !has_data_of(from, files, paths)) {
    return directory->journal();
  }
  QUORATE_RETURN_IF_ERROR(check_has_only(from, files, paths));
  const auto lock = lock_out(from, files, paths);
  QUORATE_RETURN_IF_ERROR(lock);
  const auto journal = inspect(files, from, paths, discards_v2_data);
  QUORATE_RETURN_IF_ERROR(journal);
  QUORATE_RETURN_IF_ERROR(directory->move_aside(*journal));
  return directory->journal();
}

Result<std::optional<std::string>> member_ahead(env::Files& files, const std::string& data_dir,
                                                const std::vector<std::string>& states) {
  const auto directory = open_begun(files, data_dir);
  QUORATE_RETURN_IF_ERROR(directory);
  const auto decoded = decode_states(directory->journal(), states);
  QUORATE_RETURN_IF_ERROR(decoded);
  const MemberState source = most_advanced(decoded->own, decoded->all);
  return source == decoded->own ? std::nullopt : std::optional{source.name};
}

Result<Transfer> export_data(env::Files& files, const std::string& data_dir,
                             std::vector<std::string> states, env::File& out,
                             const server::OnProgress& progress) {
  auto directory = open_begun(files, data_dir);
  QUORATE_RETURN_IF_ERROR(directory);
  const Journal& journal = directory->journal();
  if (directory->is_in(Journal::CONVERTED)) {
    return invalid(
        fmt::format("{} is already converted; to export its old data again, run `quorate migrate "
                    "undo` and `prepare` first",
                    data_dir));
  }
  if (!directory->is_in(Journal::PREPARED)) {
    return unfinished(journal, data_dir);
  }
  const auto decoded = decode_states(journal, states);
  QUORATE_RETURN_IF_ERROR(decoded);
  QUORATE_ASSERT(most_advanced(decoded->own, decoded->all) == decoded->own);
  std::ranges::sort(states);
  migrationpb::Plan plan;
  *plan.mutable_states() = {states.begin(), std::ranges::unique(states).begin()};
  if (journal.from() == QUORATE) {
    const auto data = export_quorate(files, *directory, *decoded, std::move(plan), out, progress);
    (void)directory->remove_work();  // the next step removes what remains
    QUORATE_RETURN_IF_ERROR(data);
    return Transfer{ETCD, *data};
  }
  const std::vector<migrationpb::Member> members{journal.members().begin(),
                                                 journal.members().end()};
  QUORATE_RETURN_IF_ERROR(check_source(decoded->own, decoded->all, members));
  *plan.mutable_members() = journal.members();
  auto database = SourceFile::open(files, directory->old().etcd_database(),
                                   server::DigestCheck::kSkipped, progress);
  QUORATE_RETURN_IF_ERROR(database);
  const auto data = export_database(*database, std::move(plan), out, progress);
  QUORATE_RETURN_IF_ERROR(data);
  return Transfer{QUORATE, *data};
}

Result<Transfer> convert(env::Env& env, const std::string& data_dir, const SourceFile& exported,
                         const server::OnProgress& progress) {
  auto directory = open_begun(env.files(), data_dir);
  QUORATE_RETURN_IF_ERROR(directory);
  const Journal& journal = directory->journal();
  const auto data = read_exported(exported);
  QUORATE_RETURN_IF_ERROR(data);
  const auto& states = data->plan.states();
  if (states.empty() || !decode_state(states[0], journal.old_cluster())) {
    return invalid(
        fmt::format("{} is from another cluster or an earlier migration; copy the file that "
                    "`quorate migrate export` has just written",
                    exported.path));
  }
  QUORATE_RETURN_IF_ERROR(decode_states(journal, {states.begin(), states.end()}));
  if (directory->is_in(Journal::PREPARED)) {
    QUORATE_RETURN_IF_ERROR(fill(env, *directory, exported, *data, progress));
  } else if (directory->is_in(Journal::INSTALLING)) {
    QUORATE_RETURN_IF_ERROR(settle(*directory));
  } else if (!directory->is_in(Journal::CONVERTED)) {
    return unfinished(journal, data_dir);
  }
  if (journal.new_cluster() != new_cluster_id(journal, data->plan)) {
    return invalid(fmt::format(
        "{} was converted with another file; run `quorate migrate undo` and `prepare` first",
        data_dir));
  }
  return Transfer{other_program(journal.from()), *data};
}

Result<Program> undo(env::Files& files, const std::string& data_dir) {
  auto directory = open_begun(files, data_dir);
  QUORATE_RETURN_IF_ERROR(directory);
  const Program from = directory->journal().from();
  const Program to = other_program(from);
  if (directory->is_in(Journal::INSTALLING)) {
    QUORATE_RETURN_IF_ERROR(settle(*directory));
  }
  Result<std::unique_ptr<env::FileLock>> lock = std::unique_ptr<env::FileLock>{};
  if (directory->is_in(Journal::CONVERTED)) {
    lock = lock_out(to, files, directory->live());
    QUORATE_RETURN_IF_ERROR(lock);
    const auto is_fresh = is_freshly_converted(files, *directory);
    QUORATE_RETURN_IF_ERROR(is_fresh);
    if (!*is_fresh) {
      return invalid(fmt::format(
          "{} has already run with {}, and the old files don't have its writes; to return to {} "
          "with all writes, begin with `{}` on each host",
          name_of(to), data_dir, name_of(from), prepare_command(to, directory->live())));
    }
  }
  if (!directory->is_in(Journal::MOVING_OLD) && !has_data_of(from, files, directory->old())) {
    return invalid(
        fmt::format("the old files are no longer in {}; put them back, or complete the migration",
                    directory->old().data_dir));
  }
  QUORATE_RETURN_IF_ERROR(directory->move_back());
  return from;
}

Result<void> make_servable(env::Env& env, const MemberPaths& paths, server::Logger& log) {
  if (env.files().exists(env::join(paths.data_dir, "store/live")) ||
      (paths.wal_dir.empty() && env.files().exists(env::join(paths.data_dir, "node/identity")))) {
    return invalid(fmt::format("--data-dir: {} is the `member` subdirectory; pass its parent",
                               paths.data_dir));
  }
  const auto journal = read_journal(env.files(), paths.data_dir);
  QUORATE_RETURN_IF_ERROR(journal);
  const bool is_unfinished = *journal && (*journal)->phase() != Journal::CONVERTED;
  if (is_unfinished && !(*journal)->is_automatic()) {
    return unfinished(**journal, paths.data_dir);
  }
  if (is_unfinished || has_data_of(ETCD, env.files(), paths)) {
    auto imported = import_restored(env, paths, log);
    if (!imported && imported.error().code == ErrorCode::kExhausted) {
      return Error{ErrorCode::kExhausted,
                   fmt::format("the disk is too full to import the restored snapshot; free up the "
                               "snapshot's size plus 200 MB and restart. The import needs only the "
                               "newest of the directories {}/before-migration-* ({})",
                               paths.data_dir, imported.error().message)};
    }
    return imported;
  }
  if (env.files().exists(env::join(paths.data_dir, "snap/db"))) {  // the folder `member` itself
    return needs_migration({env::parent_of(paths.data_dir), paths.wal_dir});
  }
  // A new member must not begin here. For example, the --wal-dir may be missing.
  if (env.files().exists(env::join(paths.data_dir, "member/snap")) &&
      !has_data_of(QUORATE, env.files(), paths)) {
    return invalid(
        fmt::format("--data-dir: {} has belonged to a member, whose data is missing; give its "
                    "--wal-dir, or give a new member an empty directory",
                    paths.data_dir));
  }
  return {};
}

}  // namespace quorate::migrate
