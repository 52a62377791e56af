#include "server/tools/migrate/conversion.h"

#include <algorithm>
#include <future>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "server/auth/sha256.h"
#include "server/cluster/membership_rules.h"
#include "server/config/server_config.h"
#include "server/etcd_snapshot/content_summary.h"
#include "server/tools/migrate/etcd_cluster.h"
#include "server/tools/restore/snapshot_restore.h"
#include "wal/little_endian.h"

namespace quorate::migrate {
namespace {

constexpr std::string_view kPlanMark = "quorate-migrate1";
constexpr std::size_t kPlanSizeBytes = 8;
// The plan, with the zeros before it and its size and mark, fills this many bytes. This is a
// multiple of each page size of bbolt.
constexpr std::size_t kTrailerBytes = std::size_t{256} << 10U;

Result<std::string> text_of(const Result<server::ContentSummary>& content) {
  QUORATE_RETURN_IF_ERROR(content);
  return fmt::format(
      "  keys    revision {}, hash {}, compacted up to {}\n"
      "  leases  {}, hash {}\n"
      "  users   {}, hash {}\n"
      "  roles   {}, hash {}\n"
      "  auth    {}, revision {}\n",
      content->revision, content->hash_kv, std::max<std::int64_t>(content->compacted, 0),
      content->leases.count, content->leases.hash, content->users.count, content->users.hash,
      content->roles.count, content->roles.hash, content->auth_enabled ? "enabled" : "disabled",
      content->auth_revision);
}

Result<void> compare(const migrationpb::Plan& plan, const Result<server::ContentSummary>& content) {
  const auto text = text_of(content);
  QUORATE_RETURN_IF_ERROR(text);
  if (*text != plan.content()) {
    return corrupt(
        fmt::format("the source has\n"
                    "{}but the converted data has\n"
                    "{}Check the disk and the memory of this host and rerun the command or run "
                    "`quorate migrate undo`",
                    plan.content(), *text));
  }
  return {};
}

Result<void> read_exactly(const SourceFile& source, std::uint64_t at, std::string& into) {
  const auto read = source.pages.file().read(at, std::as_writable_bytes(std::span{into}));
  QUORATE_RETURN_IF_ERROR(read);
  if (*read != into.size()) {
    return source.pages.damaged("it is cut short");
  }
  return {};
}

// Copies the database, and adds it to `digest` unless this is null.
Result<void> copy_pages(const SourceFile& source, env::File& out, server::Sha256* digest,
                        const server::OnProgress& progress) {
  constexpr std::uint64_t kPieceBytes = std::uint64_t{1} << 20U;
  const std::uint64_t total = source.pages.bytes();
  std::string piece;
  for (std::uint64_t at = 0; at < total; at += piece.size()) {
    piece.resize(std::min(kPieceBytes, total - at));
    QUORATE_RETURN_IF_ERROR(read_exactly(source, at, piece));
    QUORATE_RETURN_IF_ERROR(out.write(at, piece));
    if (digest != nullptr) {
      digest->add(piece);
    }
    if (progress) {
      progress("writing", at + piece.size(), total);
    }
  }
  return {};
}

// Syncs the file on another thread, so that the caller can compute hashes while the disk works.
std::future<Result<void>> begin_sync(env::File& file) {
  return std::async(std::launch::async, [&file] { return file.sync(); });
}

std::string trailer_of(const migrationpb::Plan& plan) {
  std::string trailer = plan.SerializeAsString();
  wal::put64(trailer, trailer.size());
  trailer += kPlanMark;
  QUORATE_ASSERT(trailer.size() <= kTrailerBytes);
  return std::string(kTrailerBytes - trailer.size(), '\0') + trailer;
}

Result<Configuration> raft_configuration_of(const migrationpb::Plan& plan) {
  Configuration configuration;
  Members locations;
  for (const migrationpb::Member& member : plan.members()) {
    std::vector<env::Address> addresses;
    for (const std::string& text : member.peer_urls()) {
      const auto url = env::Url::parse(text);
      QUORATE_RETURN_IF_ERROR(url);
      addresses.push_back(url->at);
    }
    if (addresses.empty()) {
      return invalid(
          fmt::format("'{}' has no peer URL; undo the migration, and run `etcdctl member update`",
                      member.name()));
    }
    locations.set(server::location_of(NodeId{member.id()}, std::move(addresses)));
    auto& ids = member.is_learner() ? configuration.learners : configuration.voters;
    ids.emplace_back(member.id());
    std::ranges::sort(ids);
  }
  configuration.context = locations.encode();
  QUORATE_RETURN_IF_ERROR(configuration.validate());
  return configuration;
}

}  // namespace

Result<SourceFile> SourceFile::open(env::Files& files, const std::string& path,
                                    server::DigestCheck check, const server::OnProgress& progress) {
  auto reader = server::SnapshotReader::open(files, path, check, progress);
  QUORATE_RETURN_IF_ERROR(reader);
  auto pages = server::BoltReader::open(files, path);
  QUORATE_RETURN_IF_ERROR(pages);
  return SourceFile{path, std::move(*reader), std::move(*pages)};
}

Result<ExportedData> describe_database(const SourceFile& database, migrationpb::Plan plan) {
  const auto content = text_of(server::summarize(database.reader));
  QUORATE_RETURN_IF_ERROR(content);
  plan.set_content(*content);
  return ExportedData{std::move(plan), database.pages.bytes()};
}

Result<ExportedData> export_database(const SourceFile& database, migrationpb::Plan plan,
                                     env::File& out, const server::OnProgress& progress) {
  server::Sha256 digest;
  QUORATE_RETURN_IF_ERROR(copy_pages(database, out, &digest, progress));
  auto synced = begin_sync(out);
  auto data = describe_database(database, std::move(plan));
  QUORATE_RETURN_IF_ERROR(data);
  QUORATE_RETURN_IF_ERROR(synced.get());
  const std::string trailer = trailer_of(data->plan);
  digest.add(trailer);
  QUORATE_RETURN_IF_ERROR(out.write(data->database_bytes, trailer + digest.finish()));
  QUORATE_RETURN_IF_ERROR(out.sync());
  return data;
}

Result<ExportedData> export_store(kv::Store& store, migrationpb::Plan plan, env::File& out,
                                  const server::OnProgress& progress) {
  const auto view = store.view();
  QUORATE_RETURN_IF_ERROR(view);
  const auto content = text_of(server::summarize(*view));
  QUORATE_RETURN_IF_ERROR(content);
  plan.set_content(*content);
  const std::vector<migrationpb::Member> members{plan.members().begin(), plan.members().end()};
  const auto bytes =
      write_snapshot(*view, {buckets_of_new_cluster(members), trailer_of(plan)}, out, progress);
  QUORATE_RETURN_IF_ERROR(bytes);
  return ExportedData{std::move(plan), *bytes};
}

Result<std::uint64_t> write_snapshot(const kv::StoreView& view, server::SnapshotExtras extras,
                                     env::File& out, const server::OnProgress& progress) {
  server::SnapshotWriter writer{view, std::move(extras)};
  std::string piece;
  for (std::uint64_t at = 0; !writer.done(); at += piece.size()) {
    QUORATE_RETURN_IF_ERROR(writer.next(piece));
    QUORATE_RETURN_IF_ERROR(out.write(at, piece));
    if (progress && at < writer.bytes()) {
      progress("writing", at + piece.size(), writer.bytes());
    }
  }
  QUORATE_RETURN_IF_ERROR(out.sync());
  return writer.bytes();
}

Result<ExportedData> read_exported(const SourceFile& exported) {
  ExportedData data{{}, exported.pages.bytes()};
  std::string trailer(kTrailerBytes, '\0');
  if (exported.reader.has_digest() && read_exactly(exported, data.database_bytes, trailer) &&
      trailer.ends_with(kPlanMark)) {
    const std::size_t end = kTrailerBytes - kPlanMark.size() - kPlanSizeBytes;
    const std::uint64_t size = wal::get64(trailer, end);
    if (size <= end && data.plan.ParseFromString(trailer.substr(end - size, size))) {
      return data;
    }
  }
  return invalid(
      fmt::format("{} is cut short, or is not from `quorate migrate export`; copy the exported "
                  "file again. A backup is not enough, because it is missing the later writes",
                  exported.path));
}

Result<void> create_quorate_member(env::Env& env, const SourceFile& source,
                                   const migrationpb::Plan& plan, const NewMember& member) {
  const auto configuration = raft_configuration_of(plan);
  QUORATE_RETURN_IF_ERROR(configuration);
  const std::string& folder = member.paths.data_dir;
  const std::string scratch = env::join(folder, "scratch");
  QUORATE_RETURN_IF_ERROR(server::make_directories(env.files(), server::member_folder(folder)));
  {
    const auto engine = server::engine_for_restore(scratch);
    QUORATE_RETURN_IF_ERROR(engine->open());
    QUORATE_RETURN_IF_ERROR(source.reader.import_into(*engine));
    QUORATE_RETURN_IF_ERROR(engine->flush());
    QUORATE_RETURN_IF_ERROR(server::create_node_directory(env, ClusterId{member.cluster},
                                                          NodeId{member.self.id()}, *configuration,
                                                          *engine, member.paths.quorate_node()));
  }
  kv::Store store{server::engine_for_restore(scratch)};
  QUORATE_RETURN_IF_ERROR(store.open());
  const auto view = store.view();
  QUORATE_RETURN_IF_ERROR(view);
  QUORATE_RETURN_IF_ERROR(compare(plan, server::summarize(*view)));
  QUORATE_RETURN_IF_ERROR(server::record_origin(member.paths.quorate_store(),
                                                member.paths.quorate_node(), env.files()));
  const bool uses_tls = env::Url::parse(member.self.peer_urls(0)).value().uses_tls;
  QUORATE_RETURN_IF_ERROR(server::store_peer_scheme(folder, uses_tls, env.files()));
  return server::store_member_name(folder, member.self.name(), env.files());
}

Result<void> create_etcd_member(env::Files& files, const SourceFile& source,
                                const migrationpb::Plan& plan, const NewMember& member,
                                const server::OnProgress& progress) {
  const std::string path = member.paths.etcd_database();
  QUORATE_RETURN_IF_ERROR(server::make_directories(files, member.paths.etcd_snapshots()));
  const auto database = files.open(path, env::OpenMode::kCreate);
  QUORATE_RETURN_IF_ERROR(database);
  QUORATE_RETURN_IF_ERROR(copy_pages(source, **database, nullptr, progress));
  auto synced = begin_sync(**database);
  const auto copy =
      server::SnapshotReader::open(files, path, server::DigestCheck::kSkipped, progress);
  QUORATE_RETURN_IF_ERROR(copy);
  QUORATE_RETURN_IF_ERROR(compare(plan, server::summarize(*copy)));
  QUORATE_RETURN_IF_ERROR(synced.get());
  migrationpb::EtcdIdentity identity;
  identity.set_member(member.self.id());
  identity.set_cluster(member.cluster);
  const std::vector<migrationpb::Member> members{plan.members().begin(), plan.members().end()};
  return write_etcd_log(files, member.paths, identity, members);
}

}  // namespace quorate::migrate
