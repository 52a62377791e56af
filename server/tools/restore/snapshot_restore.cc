#include "server/tools/restore/snapshot_restore.h"

#include <memory>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "server/cluster/cluster_backend.h"
#include "server/config/markers.h"
#include "server/config/serve_options.h"
#include "server/config/server_config.h"
#include "server/store/rocks/rocks_engine.h"
#include "server/store/store.h"
#include "wal/snapshot_store.h"
#include "wal/wal.h"

namespace quorate::server {
namespace {

// The position of the restored snapshot. The log begins after it.
constexpr LogPosition kSnapshotPosition{Index{1}, Term{1}};

bool is_left_by_migration(std::string_view name) {
  return name == "migration" || name == "migration.lock" || name.starts_with("before-migration-");
}

// A directory that a restore fills. It may be a mount point, so it cannot be prepared elsewhere and
// renamed. Instead, the folder `restoring` marks it as incomplete. The destructor removes the
// restored files unless commit() was called.
class RestoreTarget {
 public:
  // The files are written to `path`, which is `directory` or its folder `member`.
  RestoreTarget(env::Files& files, std::string directory, std::string path)
      : files_(files), directory_(std::move(directory)), path_(std::move(path)) {}
  RestoreTarget(const RestoreTarget&) = delete;
  RestoreTarget& operator=(const RestoreTarget&) = delete;
  ~RestoreTarget() {
    // If a step fails, the mark stays, and the next restore removes the remaining files.
    if (lock_ != nullptr && clear() && env::remove_all(files_, mark())) {
      for (const std::string& folder : created_) {
        (void)files_.remove(folder);
      }
    }
  }

  // Marks and locks the directory, and removes the files of an interrupted restore.
  Result<void> begin(std::string_view flag) {
    if (!files_.exists(mark())) {
      for (const std::string& folder : {path_, directory_}) {
        if (files_.exists(folder)) {
          QUORATE_RETURN_IF_ERROR(check_empty(flag, folder));
        } else {
          created_.push_back(folder);
        }
      }
      QUORATE_RETURN_IF_ERROR(make_directories(files_, path_));
      QUORATE_RETURN_IF_ERROR(files_.make_directory(mark()));
    }
    auto lock = files_.lock(env::join(mark(), "lock"));
    QUORATE_RETURN_IF_ERROR(lock);
    lock_ = std::move(*lock);
    return clear();
  }

  Result<void> commit() {
    const auto lock = std::move(lock_);
    QUORATE_RETURN_IF_ERROR(env::remove_all(files_, mark()));
    return files_.sync_directory(path_);
  }

  [[nodiscard]] std::string mark() const { return env::join(path_, kRestoringFolder); }
  [[nodiscard]] std::string scratch() const { return env::join(mark(), "scratch"); }
  [[nodiscard]] std::string node() const { return env::join(path_, "node"); }
  [[nodiscard]] std::string store() const { return env::join(path_, "store"); }

 private:
  // Accepts the files of a migration, because a script that deletes `member` does not know them.
  Result<void> check_empty(std::string_view flag, const std::string& folder) {
    const auto entries = files_.list(folder);
    QUORATE_RETURN_IF_ERROR(entries);
    for (const env::DirectoryEntry& entry : *entries) {
      if (entry.name != "lost+found" && entry.name != "member" &&
          !is_left_by_migration(entry.name)) {
        return invalid(
            fmt::format("{}: {} is not empty, because it contains '{}'; move its content away, or "
                        "give another directory",
                        flag, folder, entry.name));
      }
    }
    return {};
  }

  Result<void> clear() {
    QUORATE_RETURN_IF_ERROR(env::remove_all(files_, scratch()));
    QUORATE_RETURN_IF_ERROR(env::remove_all(files_, node()));
    QUORATE_RETURN_IF_ERROR(env::remove_all(files_, store()));
    for (const char* name : {"name", "name.new"}) {
      if (const std::string file = env::join(path_, name); files_.exists(file)) {
        QUORATE_RETURN_IF_ERROR(files_.remove(file));
      }
    }
    return files_.sync_directory(path_);
  }

  env::Files& files_;
  std::string directory_;
  std::string path_;
  std::vector<std::string> created_;
  std::unique_ptr<env::FileLock> lock_;
};

// Returns the ids and members that a first start in `unused_directory` would have.
Result<ServerConfig> config_for_restore(env::Env& env, const RestoreOptions& options,
                                        const std::string& unused_directory,
                                        std::uint64_t content_hash) {
  ServeOptions serving;
  serving.name = options.name;
  serving.data_dir = unused_directory;
  serving.initial_cluster = options.initial_cluster;
  // The token contains the hash, so members with different contents belong to different clusters.
  serving.initial_cluster_token =
      fmt::format("{}/{:x}", options.initial_cluster_token, content_hash);
  serving.initial_advertise_peer_urls = options.initial_advertise_peer_urls;
  return make_server_config(serving, env);
}

Configuration configuration_of(const ServerConfig& config) {
  Configuration configuration;
  for (const Location& member : config.members.all()) {
    configuration.voters.push_back(member.id);
  }
  configuration.context = config.members.encode();
  return configuration;
}

Result<RestoredMember> restore_node(env::Env& env, const RestoreOptions& options,
                                    const RestoreTarget& data, const std::string& node) {
  // This call reports wrong flags before the long work begins.
  QUORATE_RETURN_IF_ERROR(config_for_restore(env, options, data.mark(), 0));
  const auto check = options.skip_hash_check ? DigestCheck::kSkipped : DigestCheck::kRequired;
  const auto snapshot = SnapshotReader::open(env.files(), options.file, check, options.progress);
  QUORATE_RETURN_IF_ERROR(snapshot);
  const auto engine = engine_for_restore(data.scratch());
  QUORATE_RETURN_IF_ERROR(engine->open());
  const auto imported = snapshot->import_into(*engine, options.bump_revision);
  QUORATE_RETURN_IF_ERROR(imported);
  QUORATE_RETURN_IF_ERROR(engine->flush());
  const auto config = config_for_restore(env, options, data.mark(), imported->hash);
  QUORATE_RETURN_IF_ERROR(config);
  QUORATE_RETURN_IF_ERROR(create_node_directory(env, config->cluster, config->self,
                                                configuration_of(*config), *engine, node));
  return RestoredMember{options.data_dir, config->self, config->cluster, imported->revision};
}

Result<RestoredMember> restore_directories(env::Env& env, const RestoreOptions& options) {
  RestoreTarget data{env.files(), options.data_dir, member_folder(options.data_dir)};
  QUORATE_RETURN_IF_ERROR(data.begin("--data-dir"));
  std::optional<RestoreTarget> log;
  if (!options.wal_dir.empty() &&
      !env.files().same(options.wal_dir, member_folder(options.data_dir))) {
    QUORATE_RETURN_IF_ERROR(
        log.emplace(env.files(), options.wal_dir, options.wal_dir).begin("--wal-dir"));
  }
  const std::string node = node_folder(options.data_dir, options.wal_dir);
  auto member = restore_node(env, options, data, node);
  QUORATE_RETURN_IF_ERROR(member);
  // The origin makes a server refuse to start without this log.
  QUORATE_RETURN_IF_ERROR(record_origin(data.store(), node, env.files()));
  QUORATE_RETURN_IF_ERROR(store_member_name(options.data_dir, options.name, env.files()));
  QUORATE_RETURN_IF_ERROR(env::remove_all(env.files(), data.scratch()));
  if (log) {
    QUORATE_RETURN_IF_ERROR(log->commit());
  }
  QUORATE_RETURN_IF_ERROR(data.commit());
  return member;
}

}  // namespace

Result<void> create_node_directory(env::Env& env, ClusterId cluster, NodeId self,
                                   const Configuration& configuration, kv::StorageEngine& map,
                                   const std::string& path) {
  const wal::WalOptions log;
  auto directory = wal::DataDirectory::create(
      env.files(), path, {cluster, self, Incarnation{env.random() | 1U}}, log.segment_bytes);
  QUORATE_RETURN_IF_ERROR(directory);
  // Restored members do not know each other's incarnations, so an exclusion would not stop them.
  const bool is_alone = configuration.voters.size() == 1;
  QUORATE_RETURN_IF_ERROR(write_marker(
      env.files(), path, is_alone ? marker::kRestoredAlone : marker::kIgnoreForce, ""));
  const SnapshotMeta meta{kSnapshotPosition, configuration, kSnapshotPosition.index};
  wal::SnapshotStore snapshots{env.files(), directory->snapshots()};
  const auto folder = snapshots.begin(kStoreGroup, meta.last);
  QUORATE_RETURN_IF_ERROR(folder);
  const auto finish = map.checkpoint(*folder);
  QUORATE_RETURN_IF_ERROR(finish);
  QUORATE_RETURN_IF_ERROR(finish.value()());
  QUORATE_RETURN_IF_ERROR(snapshots.seal(kStoreGroup, meta));
  auto opened = wal::Wal::open(env.files(), std::move(*directory), log);
  QUORATE_RETURN_IF_ERROR(opened);
  wal::GroupWrite write;
  write.group = kStoreGroup;
  write.hard_state = HardState{kSnapshotPosition.term, kNoNode};
  write.received_snapshot = meta;
  wal::Wal& wal = *opened->wal;
  QUORATE_RETURN_IF_ERROR(wal.write(std::span{&write, 1}));
  QUORATE_RETURN_IF_ERROR(wal.sync());
  return wal.append_end_marker();
}

std::unique_ptr<kv::StorageEngine> engine_for_restore(const std::string& folder) {
  kv::RocksOptions tuning;
  tuning.waits_for_room = false;
  tuning.throttles_flushes = false;
  return std::make_unique<kv::RocksEngine>(folder, tuning);
}

Result<RestoredMember> restore_snapshot(env::Env& env, RestoreOptions options) {
  if (options.bump_revision < 0) {
    return invalid("--bump-revision must not be negative: revisions never fall");
  }
  if ((options.bump_revision > 0) != options.mark_compacted) {
    return invalid(
        "--bump-revision and --mark-compacted go together: clients must notice that watches from "
        "before the restore have missed events");
  }
  if (options.data_dir.empty()) {
    options.data_dir = options.name + ".etcd";
  }
  while (options.data_dir.size() > 1 && options.data_dir.ends_with('/')) {
    options.data_dir.pop_back();
  }
  auto member = restore_directories(env, options);
  if (!member && member.error().code == ErrorCode::kExhausted) {
    return Error{
        ErrorCode::kExhausted,
        fmt::format(
            "the disk is full; free up the size of {} plus 200 MB and rerun the command ({})",
            options.file, member.error().message)};
  }
  return member;
}

}  // namespace quorate::server
