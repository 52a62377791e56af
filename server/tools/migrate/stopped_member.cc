#include "server/tools/migrate/stopped_member.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <fmt/format.h>

#include "env/posix/files.h"
#include "runtime/workers/applied_state.h"
#include "server/cluster/cluster_backend.h"
#include "server/cluster/member_attributes.h"
#include "server/config/server_config.h"
#include "server/store/rocks/rocks_engine.h"
#include "server/tools/restore/snapshot_restore.h"
#include "wal/snapshot_store.h"

namespace quorate::migrate {
namespace {

using server::kStoreGroup;

// Drops all changes. Wal::open() repairs the disk for later writes, which a reader does not need.
class UnchangedFiles final : public env::Files {
 public:
  explicit UnchangedFiles(env::Files& files) : files_(files) {}

  Result<std::unique_ptr<env::File>> open(const std::string& path, env::OpenMode /*how*/) override {
    auto file = files_.open(path, env::OpenMode::kRead);
    QUORATE_RETURN_IF_ERROR(file);
    return std::unique_ptr<env::File>{std::make_unique<UnchangedFile>(std::move(*file))};
  }
  Result<std::vector<env::DirectoryEntry>> list(const std::string& path) override {
    return files_.list(path);
  }
  bool exists(const std::string& path) override { return files_.exists(path); }
  bool same(const std::string& path, const std::string& other) override {
    return files_.same(path, other);
  }
  Result<std::uint64_t> free_bytes(const std::string& path) override {
    return files_.free_bytes(path);
  }
  Result<void> make_directory(const std::string& /*path*/) override { return {}; }
  Result<void> rename(const std::string& /*from*/, const std::string& /*to*/) override {
    return {};
  }
  Result<void> remove(const std::string& /*path*/) override { return {}; }
  Result<void> link(const std::string& /*from*/, const std::string& /*to*/) override { return {}; }
  Result<void> sync_directory(const std::string& /*path*/) override { return {}; }
  Result<std::unique_ptr<env::FileLock>> lock(const std::string& /*path*/) override {
    return std::make_unique<env::FileLock>();
  }

 private:
  class UnchangedFile final : public env::File {
   public:
    explicit UnchangedFile(std::unique_ptr<env::File> file) : file_(std::move(file)) {}
    Result<std::size_t> read(std::uint64_t offset, std::span<std::byte> into) override {
      return file_->read(offset, into);
    }
    Result<std::uint64_t> size() override { return file_->size(); }
    Result<void> write(std::uint64_t /*offset*/,
                       std::span<const std::string_view> /*parts*/) override {
      return {};
    }
    Result<void> sync() override { return {}; }
    Result<void> resize(std::uint64_t /*size*/) override { return {}; }

   private:
    std::unique_ptr<env::File> file_;
  };

  env::Files& files_;
};

Error damaged_log(const MemberPaths& paths) {
  return corrupt(
      fmt::format("the log in {} has lost entries; run the cluster until the other members have "
                  "repaired it, or remove this member",
                  paths.quorate_node()));
}

}  // namespace

// RocksDB never changes a table, so a link is a sufficient copy of it. Unlike a hard link, a
// symbolic one works across file systems, and does not change the inode of the table.
Result<void> copy_store(const std::string& store, const std::string& scratch) {
  namespace fs = std::filesystem;
  constexpr std::uint64_t kMaxFileBytes = std::uint64_t{1} << 30U;
  env::PosixFiles files;
  try {
    fs::create_directories(scratch);
    for (const fs::directory_entry& entry : fs::recursive_directory_iterator{store}) {
      const fs::path copy = scratch / entry.path().lexically_relative(store);
      if (entry.is_directory()) {
        fs::create_directory(copy);
      } else if (copy.extension() == ".sst") {
        fs::create_symlink(fs::absolute(entry), copy);
      } else {
        // fs::copy_file() would report a full disk as an I/O error.
        const auto content = env::read_all(files, entry.path(), kMaxFileBytes);
        QUORATE_RETURN_IF_ERROR(content);
        QUORATE_RETURN_IF_ERROR(env::write_all(files, copy, *content));
      }
    }
  } catch (const fs::filesystem_error& error) {
    const bool is_full = error.code() == std::errc::no_space_on_device;
    return Error{is_full ? ErrorCode::kExhausted : ErrorCode::kIo, error.what()};
  }
  return {};
}

Result<kv::StoreLosses> salvage_store_copy(const std::string& store, const std::string& scratch) {
  const std::string copy = scratch + "-damaged";
  QUORATE_RETURN_IF_ERROR(copy_store(store, copy));
  kv::RocksOptions options;
  options.waits_for_room = false;
  options.tolerates_damage = true;
  kv::RocksEngine damaged{copy, options};
  const auto salvaged = server::engine_for_restore(scratch);
  QUORATE_RETURN_IF_ERROR(damaged.open());
  QUORATE_RETURN_IF_ERROR(salvaged->open());
  return kv::salvage_store(damaged, *salvaged);
}

Result<ReplayedStore> open_store_copy(const std::string& scratch) {
  auto copy = std::make_unique<kv::Store>(server::engine_for_restore(scratch));
  const auto position = copy->open();
  QUORATE_RETURN_IF_ERROR(position);
  const auto applied = decode_applied_state(*position);
  QUORATE_RETURN_IF_ERROR(applied);
  return ReplayedStore{std::move(copy), applied->last};
}

Result<StoppedMember> StoppedMember::open(env::Files& files, const MemberPaths& paths) {
  auto member = open_despite_losses(files, paths);
  QUORATE_RETURN_IF_ERROR(member);
  if (member->has_unknown_losses_) {
    return damaged_log(paths);
  }
  QUORATE_RETURN_IF_ERROR(member->log_->recover(kStoreGroup, 0));  // reads all configurations
  return member;
}

Result<StoppedMember> StoppedMember::open_despite_losses(env::Files& files,
                                                         const MemberPaths& paths) {
  StoppedMember member;
  member.files_ = std::make_unique<UnchangedFiles>(files);
  member.paths_ = paths;
  const auto identity = wal::DataDirectory::read_identity(files, paths.quorate_node());
  QUORATE_RETURN_IF_ERROR(identity);
  QUORATE_RETURN_IF_ERROR(server::check_origin(paths.quorate_store(), paths.quorate_node(), files));
  auto directory = wal::DataDirectory::open(*member.files_, paths.quorate_node(), identity->cluster,
                                            identity->node);
  QUORATE_RETURN_IF_ERROR(directory);
  auto opened = wal::Wal::open(*member.files_, std::move(*directory), {});
  QUORATE_RETURN_IF_ERROR(opened);
  member.has_unknown_losses_ = !opened->unknown.empty();
  member.has_torn_end_ = opened->torn.has_value();
  member.log_ = std::move(opened->wal);
  auto group = member.log_->outline(kStoreGroup);
  QUORATE_RETURN_IF_ERROR(group);
  member.group_ = std::move(*group);
  return member;
}

MemberState StoppedMember::state() const {
  constexpr std::uint64_t kMaxNameBytes = 4096;
  const auto name = env::read_all(
      *files_, env::join(server::member_folder(paths_.data_dir), "name"), kMaxNameBytes);
  MemberState state;
  state.name = name ? *name : "";
  state.id = log_->directory().identity().node.value();
  state.term = log_->term_at(kStoreGroup, group_.last).value_or(Term{}).value();
  state.index = group_.last.value();
  state.last_index = state.index;
  return state;
}

Result<std::unique_ptr<kv::Store>> StoppedMember::complete_store(const std::string& scratch) {
  auto replayed = copy_and_replay(scratch);
  QUORATE_RETURN_IF_ERROR(replayed);
  if (replayed->rest.is_damaged) {
    return damaged_log(paths_);
  }
  return std::move(replayed->store);
}

Result<ReplayedStore> StoppedMember::copy_and_replay(const std::string& scratch) {
  if (files_->exists(paths_.quorate_store())) {
    QUORATE_RETURN_IF_ERROR(copy_store(paths_.quorate_store(), scratch));
  }
  return replay(scratch);
}

Result<ReplayedStore> StoppedMember::replay(const std::string& scratch,
                                            const kv::StoreLosses* losses) {
  auto store = std::make_unique<kv::Store>(server::engine_for_restore(scratch));
  const auto position = store->open();
  QUORATE_RETURN_IF_ERROR(position);
  auto applied = decode_applied_state(*position);
  QUORATE_RETURN_IF_ERROR(applied);
  const bool has_position = losses == nullptr || !losses->position;
  if (group_.snapshot && applied->last.index < group_.base.index && has_position) {
    applied = *group_.snapshot;
    QUORATE_RETURN_IF_ERROR(install_snapshot(*store, scratch));
  }
  configuration_ = applied->configuration;
  if (group_.snapshot && applied->last.index == Index{}) {
    configuration_ = group_.snapshot->configuration;  // the members with which the cluster began
  }
  ReplayedStore replayed{std::move(store), applied->last};
  QUORATE_RETURN_IF_ERROR(apply_log(replayed, losses));
  return replayed;
}

// Installs a copy, because the store would create hard links to the snapshot's own files.
Result<void> StoppedMember::install_snapshot(kv::Store& store, const std::string& scratch) {
  wal::SnapshotStore snapshots{*files_, log_->directory().snapshots()};
  if (const auto verified = snapshots.verify(kStoreGroup, group_.snapshot->last); !verified) {
    // With --wal-dir, a member deletes old entries without writing a snapshot.
    return invalid(
        fmt::format("the log begins after entry {}, and the Raft snapshot of the earlier entries "
                    "cannot be read: {}",
                    group_.base.index.value(), verified.error().message));
  }
  const std::string copy = env::join(scratch, "raft-snapshot");
  QUORATE_RETURN_IF_ERROR(copy_store(snapshots.files_of(kStoreGroup, group_.snapshot->last), copy));
  return store.restore(copy, "");
}

// Reads the log to its end, also after the last entry that it can apply.
Result<void> StoppedMember::apply_log(ReplayedStore& replayed, const kv::StoreLosses* losses) {
  constexpr std::uint64_t kBatchBytes = std::uint64_t{4} << 20U;
  LogRest& rest = replayed.rest;
  rest.depends_on_losses = losses != nullptr && losses->position;
  // A damaged or outdated log can lack the store's last entry. Its later entries are then stale.
  rest.is_damaged = !rest.depends_on_losses &&
                    log_->term_at(kStoreGroup, replayed.last.index) != replayed.last.term;
  for (Index last = std::max(replayed.last.index, group_.base.index); last < group_.last;) {
    const auto read = log_->read(kStoreGroup, last.next(), group_.last, kBatchBytes);
    QUORATE_RETURN_IF_ERROR(read);
    for (const Entry& entry : read->entries) {
      QUORATE_RETURN_IF_ERROR(apply_entry(entry, replayed, losses));
      last = last.next();
    }
    if (read->lost) {
      rest.is_damaged = true;
      ++rest.entries;
      last = last.next();
    }
  }
  rest.is_damaged = rest.is_damaged || has_unknown_losses_;
  rest.has_torn_end = has_torn_end_;
  return {};
}

// Applies the entry, unless the replay has already ended at a damaged or unsafe entry. Otherwise,
// counts it among the entries that are left out.
Result<void> StoppedMember::apply_entry(const Entry& entry, ReplayedStore& replayed,
                                        const kv::StoreLosses* losses) {
  LogRest& rest = replayed.rest;
  const bool is_command = entry.kind == EntryKind::kCommand;
  const std::string_view command = entry.payload.text();
  if (is_command && losses != nullptr && !rest.is_damaged && !rest.depends_on_losses) {
    const auto depends = kv::depends_on_losses(*replayed.store, *losses, command);
    QUORATE_RETURN_IF_ERROR(depends);
    rest.depends_on_losses = *depends;
  }
  if (rest.is_damaged || rest.depends_on_losses) {
    ++rest.entries;
    rest.has_auth_changes = rest.has_auth_changes || (is_command && kv::changes_auth(command));
    return {};
  }
  if (is_command) {
    // A batch of many commands could have changes that do not fit into memory.
    std::vector<kv::StoreOutcome> outcomes;
    QUORATE_RETURN_IF_ERROR(replayed.store->execute_batch({&command, 1}, "", outcomes));
  } else if (entry.kind == EntryKind::kConfiguration) {
    configuration_ = Configuration::decode(entry.payload).value();
  }
  replayed.last = entry.position();
  return {};
}

std::vector<migrationpb::Member> StoppedMember::members(const kv::Store& store) const {
  Status status;
  status.configuration = configuration_;
  const bool uses_tls =
      files_->exists(env::join(server::member_folder(paths_.data_dir), server::kPeerTlsMarker));
  std::vector<migrationpb::Member> members;
  for (const etcdserverpb::Member& each : server::members_of(status, store.settings(), uses_tls)) {
    migrationpb::Member& member = members.emplace_back();
    member.set_id(each.id());
    member.set_name(each.name());
    *member.mutable_peer_urls() = each.peerurls();
    member.set_is_learner(each.islearner());
  }
  return members;
}

}  // namespace quorate::migrate
