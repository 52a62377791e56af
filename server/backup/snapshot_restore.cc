#include "server/backup/snapshot_restore.h"

#include <algorithm>
#include <memory>
#include <span>
#include <stop_token>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "server/auth/sha256.h"
#include "server/backend/cluster_backend.h"
#include "server/config/serve_options.h"
#include "server/config/server_config.h"
#include "server/store/record_format.h"
#include "server/store/rocks/rocks_engine.h"
#include "server/store/store.h"
#include "wal/snapshot_store.h"
#include "wal/wal.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kMultiple = 512;  // the size of an archive is a multiple of this
constexpr std::size_t kReadBytes = std::size_t{1} << 20U;
// The magic number of bbolt, etcd's database, and its position in a file.
constexpr std::uint64_t kBoltMarkAt = 16;
constexpr std::string_view kBoltMark = "\xed\xda\x0c\xed";

Error file_error(const std::string& path, const Error& error) {
  return {error.code, fmt::format("{}: {}", path, error.message)};
}

Result<std::string> read_at(env::File& file, std::uint64_t at, std::size_t bytes) {
  std::string text(bytes, '\0');
  const auto read = file.read(at, std::as_writable_bytes(std::span{text}));
  if (!read) {
    return read.error();
  }
  text.resize(*read);
  return text;
}

Result<std::string> digest_of(env::File& file, std::uint64_t bytes) {
  Sha256 digest;
  for (std::uint64_t at = 0; at < bytes;) {
    const auto part = read_at(
        file, at, static_cast<std::size_t>(std::min<std::uint64_t>(kReadBytes, bytes - at)));
    if (!part) {
      return part.error();
    }
    if (part->empty()) {
      return corrupt("it became shorter while it was read");
    }
    digest.add(*part);
    at += part->size();
  }
  return digest.finish();
}

Result<void> check_kind(SnapshotFile& snapshot) {
  const auto mark = read_at(*snapshot.file, kBoltMarkAt, kBoltMark.size());
  if (!mark) {
    return mark.error();
  }
  if (mark.value() == kBoltMark) {
    return invalid(
        "it is a snapshot of etcd's, whose files Quorate does not read; bring the keys over with a "
        "client");
  }
  return {};
}

Result<void> check_size(SnapshotFile& snapshot, bool check_digest) {
  const std::uint64_t rest = snapshot.size % kMultiple;
  const bool has_digest = rest == kDigestBytes;
  if (rest != 0 && !has_digest) {
    return corrupt(
        fmt::format("it is cut short, or data was added to it: its size of {} bytes is not a "
                    "multiple of 512 plus 32 for the SHA-256; save the snapshot again",
                    snapshot.size));
  }
  if (!has_digest && check_digest) {
    return corrupt(
        "it has no SHA-256 at its end, so it is cut short, or was not saved by a client; if it "
        "never had a SHA-256, use --skip-hash-check");
  }
  snapshot.archive_bytes = snapshot.size - rest;
  return {};
}

Result<void> check_content(SnapshotFile& snapshot, bool check_digest) {
  auto digest = digest_of(*snapshot.file, snapshot.archive_bytes);
  if (!digest) {
    return digest.error();
  }
  snapshot.digest = std::move(*digest);
  if (!check_digest) {
    return {};
  }
  const auto stored = read_at(*snapshot.file, snapshot.archive_bytes, kDigestBytes);
  if (!stored) {
    return stored.error();
  }
  return *stored == snapshot.digest
             ? Result<void>{}
             : Result<void>{corrupt("it was altered: its content does not match the SHA-256 at its "
                                    "end; use another copy")};
}

}  // namespace

Result<SnapshotFile> open_snapshot(env::Files& files, const std::string& path, bool check_digest) {
  QUORATE_RETURN_IF_ERROR(check_hash_functions());
  SnapshotFile snapshot;
  snapshot.path = path;
  auto file = files.open(path, env::OpenMode::kRead);
  if (!file) {
    return file.error();
  }
  snapshot.file = std::move(*file);
  const auto size = snapshot.file->size();
  if (!size) {
    return size.error();
  }
  snapshot.size = *size;
  auto checked = check_kind(snapshot);
  checked = checked ? check_size(snapshot, check_digest) : checked;
  checked = checked ? check_content(snapshot, check_digest) : checked;
  return checked ? Result<SnapshotFile>{std::move(snapshot)} : file_error(path, checked.error());
}

Result<kv::ArchiveReader> read_snapshot(SnapshotFile& snapshot,
                                        const std::function<Result<void>(kv::EngineBatch&)>& each) {
  auto reader = kv::ArchiveReader::open(
      snapshot.archive_bytes,
      [&file = *snapshot.file, at = std::uint64_t{0}](std::size_t bytes) mutable {
        auto part = read_at(file, at, bytes);
        at += part ? part.value().size() : 0;
        return part;
      });
  if (!reader) {
    return file_error(snapshot.path, reader.error());
  }
  kv::EngineBatch batch;
  for (;;) {
    const auto more = reader->next(batch);
    if (!more) {
      return file_error(snapshot.path, more.error());
    }
    if (!more.value()) {
      return reader;
    }
    QUORATE_RETURN_IF_ERROR(each(batch));
  }
}

Result<SnapshotStatus> status_of_snapshot(env::Files& files, const std::string& path) {
  auto snapshot = open_snapshot(files, path, true);
  if (!snapshot) {
    return snapshot.error();
  }
  const auto read =
      read_snapshot(*snapshot, [](kv::EngineBatch& /*batch*/) { return Result<void>{}; });
  if (!read) {
    return read.error();
  }
  return SnapshotStatus{read->hash(), read->head().revision, read->pairs(), snapshot->size};
}

namespace {

// The position of the restored snapshot. The log begins after it.
constexpr LogPosition kSnapshotPosition{Index{1}, Term{1}};

// The highest revision that a restore may set. It is half of the maximum, so that enough revisions
// remain for later changes.
constexpr std::int64_t kHighestRevision = std::int64_t{1} << 62U;

Result<ServerConfig> config_for_restore(env::Env& env, const RestoreOptions& options,
                                        const std::string& data_dir, const std::string& digest) {
  ServeOptions serving;
  serving.name = options.name;
  serving.data_dir = data_dir;
  serving.initial_cluster = options.initial_cluster;
  // The token contains the digest, so members with different contents belong to different clusters.
  serving.initial_cluster_token =
      fmt::format("{}/{}", options.initial_cluster_token, hex_of_bytes(digest));
  if (options.bump_revision > 0) {
    serving.initial_cluster_token += fmt::format("+{}", options.bump_revision);
  }
  serving.initial_advertise_peer_urls = options.initial_advertise_peer_urls;
  return make_server_config(serving, env);
}

// Returns the batch without the facts (server/store/command.h), because they describe the members
// of the old cluster.
kv::EngineBatch without_facts(const kv::EngineBatch& batch) {
  kv::EngineBatch kept;
  for (const auto& each : batch.operations()) {
    if (each.key.front() != kv::kFactSpace) {
      kept.put(each.key, each.value);
    }
  }
  return kept;
}

Result<kv::ArchiveHead> copy_records(kv::StorageEngine& map, SnapshotFile& snapshot,
                                     std::int64_t bump) {
  auto read = read_snapshot(
      snapshot, [&map](kv::EngineBatch& batch) { return map.write(without_facts(batch)); });
  if (!read) {
    return read.error();
  }
  kv::ArchiveHead head = read->head();
  if (bump > kHighestRevision - head.revision) {
    return invalid(
        fmt::format("--bump-revision: revision {} plus {} leaves too few revisions for later "
                    "changes; give less, such as 1000000000",
                    head.revision, bump));
  }
  if (bump > 0) {
    kv::EngineBatch amend;
    raise_revision(head, bump, amend);
    QUORATE_RETURN_IF_ERROR(map.write(amend));
    head.revision += bump;
  }
  return head;
}

// Checks that all records can be read, and that the store has the revision that the archive's head
// contains.
Result<void> check_store(std::unique_ptr<kv::StorageEngine> map, const kv::ArchiveHead& head) {
  kv::Store store{std::move(map)};
  QUORATE_RETURN_IF_ERROR(store.open());
  return store.keys().revision() == head.revision
             ? Result<void>{}
             : Result<void>{corrupt(fmt::format("its newest change has revision {}, but its head "
                                                "contains revision {}; use another copy",
                                                store.keys().revision(), head.revision))};
}

SnapshotMeta meta_of(const ServerConfig& config) {
  SnapshotMeta meta;
  meta.last = kSnapshotPosition;
  meta.configuration_index = kSnapshotPosition.index;
  for (const Location& member : config.members.all()) {
    meta.configuration.voters.push_back(member.id);
  }
  meta.configuration.context = config.members.encode();
  return meta;
}

// Creates the node's directory, with the snapshot and a log that begins after it.
Result<void> create_node_directory(env::Env& env, const ServerConfig& config,
                                   kv::StorageEngine& map, const std::string& path) {
  const wal::WalOptions log;
  auto directory = wal::DataDirectory::create(
      env.files(), path, {config.cluster, config.self, Incarnation{env.random() | 1U}},
      log.segment_bytes);
  if (!directory) {
    return directory.error();
  }
  const SnapshotMeta meta = meta_of(config);
  wal::SnapshotStore snapshots{env.files(), directory->snapshots()};
  const auto folder = snapshots.begin(kStoreGroup, meta.last);
  if (!folder) {
    return folder.error();
  }
  const auto finish = map.checkpoint(*folder);
  if (!finish) {
    return finish.error();
  }
  QUORATE_RETURN_IF_ERROR(finish.value()());
  QUORATE_RETURN_IF_ERROR(snapshots.seal(kStoreGroup, meta));
  auto opened = wal::Wal::open(env.files(), std::move(*directory), log);
  if (!opened) {
    return opened.error();
  }
  wal::GroupWrite write;
  write.group = kStoreGroup;
  write.hard_state = HardState{kSnapshotPosition.term, kNoNode};
  write.received_snapshot = meta;
  wal::Wal& wal = *opened->wal;
  auto done = wal.write(std::span{&write, 1});
  done = done ? wal.sync() : done;
  return done ? wal.append_end_marker() : done;
}

// Returns options for a store that fails when the disk is full. By default it would wait, and the
// operator would not know why.
kv::RocksOptions fail_on_full_disk() {
  kv::RocksOptions tuning;
  tuning.waits_for_room = false;
  return tuning;
}

Result<std::int64_t> make_directory(env::Env& env, const RestoreOptions& options,
                                    const ServerConfig& config, SnapshotFile& snapshot,
                                    const std::string& path) {
  auto done = env::remove_all(env.files(), path);  // left by an interrupted restore
  done = done ? env.files().make_directory(path) : done;
  if (!done) {
    return done.error();
  }
  const std::string scratch = env::join(path, "scratch");
  kv::ArchiveHead head;
  {
    kv::RocksEngine map{scratch, fail_on_full_disk()};
    QUORATE_RETURN_IF_ERROR(map.open());
    auto filled = copy_records(map, snapshot, options.bump_revision);
    if (!filled) {
      return filled.error();
    }
    head = std::move(*filled);
    QUORATE_RETURN_IF_ERROR(create_node_directory(env, config, map, env::join(path, "node")));
  }
  auto map = std::make_unique<kv::RocksEngine>(scratch, fail_on_full_disk());
  if (auto checked = check_store(std::move(map), head); !checked) {
    return Error{checked.error().code,
                 fmt::format("{}: {}", snapshot.path, checked.error().message)};
  }
  done = env::remove_all(env.files(), scratch);
  done = done ? store_member_name(path, options.name, env.files()) : done;
  done = done ? env.files().sync_directory(path) : done;
  return done ? Result<std::int64_t>{head.revision} : done.error();
}

Result<void> check_options(env::Env& env, const RestoreOptions& options,
                           const std::string& data_dir) {
  if (options.bump_revision < 0) {
    return invalid("--bump-revision must not be negative: revisions never fall");
  }
  if ((options.bump_revision > 0) != options.mark_compacted) {
    return invalid(
        "--bump-revision and --mark-compacted go together: clients must notice that watches from "
        "before the restore have missed events");
  }
  if (env.files().exists(data_dir)) {
    return invalid(
        fmt::format("--data-dir: {} is there already; give a directory that does not exist, and "
                    "the restore creates it",
                    data_dir));
  }
  return {};
}

}  // namespace

Result<RestoredMember> restore_snapshot(env::Env& env, const RestoreOptions& options) {
  std::string data_dir = options.data_dir.empty() ? options.name + ".etcd" : options.data_dir;
  while (data_dir.size() > 1 && data_dir.ends_with('/')) {
    data_dir.pop_back();
  }
  QUORATE_RETURN_IF_ERROR(check_options(env, options, data_dir));
  auto snapshot = open_snapshot(env.files(), options.file, !options.skip_hash_check);
  if (!snapshot) {
    return snapshot.error();
  }
  const auto config = config_for_restore(env, options, data_dir, snapshot->digest);
  if (!config) {
    return config.error();
  }
  const std::string staged = data_dir + ".restoring";
  const auto revision = make_directory(env, options, *config, *snapshot, staged);
  if (!revision) {
    (void)env::remove_all(env.files(), staged);  // the next restore removes leftovers
    return revision.error();
  }
  auto done = env.files().rename(staged, data_dir);
  done = done ? env.files().sync_directory(env::parent_of(data_dir)) : done;
  if (!done) {
    return done.error();
  }
  return RestoredMember{data_dir, config->self, config->cluster, *revision};
}

}  // namespace quorate::server
