#include "server/tools/migrate/stopped_member.h"

#include <filesystem>
#include <utility>

#include <fmt/format.h>

#include "runtime/workers/applied_state.h"
#include "server/cluster/cluster_backend.h"
#include "server/cluster/member_attributes.h"
#include "server/config/server_config.h"
#include "server/tools/backup/snapshot_restore.h"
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

// RocksDB never changes a table, so a hard link is a sufficient copy of it.
Result<void> copy_store(const std::string& from, const std::string& to) {
  namespace fs = std::filesystem;
  try {
    fs::create_directories(to);
    for (const fs::directory_entry& entry : fs::recursive_directory_iterator{from}) {
      const fs::path copy = to / entry.path().lexically_relative(from);
      if (entry.is_directory()) {
        fs::create_directory(copy);
      } else if (copy.extension() == ".sst") {
        fs::create_hard_link(entry, copy);
      } else {
        fs::copy_file(entry, copy);
      }
    }
  } catch (const fs::filesystem_error& error) {
    return Error{ErrorCode::kIo, error.what()};
  }
  return {};
}

Error damaged_log(const MemberPaths& paths) {
  return corrupt(
      fmt::format("the log in {} has lost entries; run the cluster until the other members have "
                  "repaired it, or remove this member",
                  paths.quorate_node()));
}

}  // namespace

Result<StoppedMember> StoppedMember::open(env::Files& files, const MemberPaths& paths) {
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
  if (!opened->unknown.empty()) {
    return damaged_log(paths);
  }
  member.log_ = std::move(opened->wal);
  auto group = member.log_->recover(kStoreGroup, 0);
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
  if (files_->exists(paths_.quorate_store())) {
    QUORATE_RETURN_IF_ERROR(copy_store(paths_.quorate_store(), scratch));
  }

  auto store = std::make_unique<kv::Store>(server::engine_for_restore(scratch));
  const auto position = store->open();
  QUORATE_RETURN_IF_ERROR(position);
  auto applied = decode_applied_state(*position);
  QUORATE_RETURN_IF_ERROR(applied);
  if (group_.snapshot && applied->last.index < group_.base.index) {
    applied = *group_.snapshot;
    wal::SnapshotStore snapshots{*files_, log_->directory().snapshots()};
    QUORATE_RETURN_IF_ERROR(snapshots.verify(kStoreGroup, applied->last));
    QUORATE_RETURN_IF_ERROR(store->restore(snapshots.files_of(kStoreGroup, applied->last), ""));
  }
  configuration_ = applied->configuration;
  if (group_.snapshot && applied->last.index == Index{}) {
    configuration_ = group_.snapshot->configuration;  // the members with which the cluster began
  }
  QUORATE_RETURN_IF_ERROR(apply_log(*store, applied->last.index));
  return store;
}

Result<void> StoppedMember::apply_log(kv::Store& store, Index after) {
  constexpr std::uint64_t kBatchBytes = std::uint64_t{4} << 20U;
  while (after < group_.last) {
    const auto read = log_->read(kStoreGroup, after.next(), group_.last, kBatchBytes);
    QUORATE_RETURN_IF_ERROR(read);
    if (read->lost) {
      return damaged_log(paths_);
    }
    for (const Entry& entry : read->entries) {
      if (entry.kind == EntryKind::kCommand) {
        // A batch of many commands could have changes that do not fit into memory.
        const std::string_view command = entry.payload.text();
        std::vector<kv::StoreOutcome> outcomes;
        QUORATE_RETURN_IF_ERROR(store.execute_batch({&command, 1}, "", outcomes));
      } else if (entry.kind == EntryKind::kConfiguration) {
        configuration_ = Configuration::decode(entry.payload).value();
      }
      after = entry.index;
    }
  }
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
