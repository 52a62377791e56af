#include "server/tools/backup/snapshot_job.h"

#include <algorithm>
#include <optional>

#include <absl/cleanup/cleanup.h>
#include <absl/container/flat_hash_set.h>
#include <fmt/format.h>

#include "server/proto/maintenance.pb.h"
#include "server/tools/backup/sample.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::backup {
namespace {

constexpr const char* kDownloadName = "snapshot.db.part";
constexpr const char* kCompressedName = "snapshot.db.zst.part";

// Refuses a download that would fill the disk, because the changes need room as well.
Result<void> check_room(env::Files& files, const std::string& folder, std::uint64_t bytes) {
  const auto room = files.free_bytes(folder);
  QUORATE_RETURN_IF_ERROR(room);
  if (*room < bytes) {
    return Error{ErrorCode::kExhausted,
                 fmt::format("the disk is full: the snapshot has {}, but {} has space for {}; grow "
                             "the disk, or shorten --retention",
                             ctl::human_bytes(bytes), folder, ctl::human_bytes(*room))};
  }
  return {};
}

}  // namespace

SnapshotJob::SnapshotJob(env::Env& env, client::ClusterClient& client, std::string folder,
                         const Probe& probe, const ClusterStatus& status,
                         std::optional<Reached> recorded)
    : env_(env),
      client_(client),
      folder_(std::move(folder)),
      recorded_(recorded),
      result_(
          std::async(std::launch::async, [this, probe, status] { return run(probe, status); })) {}

Result<TakenSnapshot> SnapshotJob::run(const Probe& probe, const ClusterStatus& status) {
  const auto plain = TemporaryFile::create(env_.files(), env::join(folder_, kDownloadName));
  QUORATE_RETURN_IF_ERROR(plain);
  const auto time = download(**plain);
  QUORATE_RETURN_IF_ERROR(time);

  auto content =
      server::SnapshotReader::open(env_.files(), (*plain)->path(), server::DigestCheck::kRequired);
  QUORATE_RETURN_IF_ERROR(content);
  TakenSnapshot taken{{}, {}, std::move(*content), {kv::kFirstRevision, probe.sent_at}};
  QUORATE_RETURN_IF_ERROR(examine(taken));
  if (taken.last.revision < probe.revision) {
    return invalid(fmt::format("the snapshot has revision {}, but the cluster had reached {}",
                               taken.last.revision, probe.revision));
  }
  recordingpb::SnapshotHeader& header = taken.header;
  header.set_time(milliseconds_of(*time));
  header.set_bytes((*plain)->bytes());
  header.set_auth_enabled(status.auth_enabled);
  header.set_auth_revision(status.auth_revision);
  header.mutable_sample()->set_cluster_id(probe.cluster_id);
  header.mutable_sample()->set_raft_index(status.applied_index);

  auto compressed = TemporaryFile::create(env_.files(), env::join(folder_, kCompressedName));
  QUORATE_RETURN_IF_ERROR(compressed);
  taken.file = std::move(*compressed);
  QUORATE_RETURN_IF_ERROR(compress_snapshot(header, (*plain)->file(), *taken.file, cancelled_));
  return taken;
}

// Returns the time at which the first bytes have arrived. The member has fixed the content before.
Result<Time> SnapshotJob::download(TemporaryFile& to) {
  constexpr auto kPollInterval = std::chrono::milliseconds{100};
  constexpr auto kMaxSilence = std::chrono::minutes{10};
  const auto queue = std::make_shared<client::CallEventQueue>();
  client::CallRequest request;
  request.path = "/etcdserverpb.Maintenance/Snapshot";
  // A later connection could lead to another cluster than the one that has answered the probe.
  request.start_within = std::chrono::seconds{1};
  const client::CallId call = client_.begin(std::move(request), queue);
  const absl::Cleanup cancel = [&] { client_.cancel(call); };
  std::optional<Time> first_arrival;
  etcdserverpb::SnapshotResponse piece;
  for (Instant deadline = env_.now() + kMaxSilence; !cancelled_ && env_.now() < deadline;) {
    const auto event = queue->next(kPollInterval);
    if (!event) {
      continue;
    }
    deadline = env_.now() + kMaxSilence;
    if (event->kind == client::CallEvent::CallEventKind::kEnded) {
      if (!event->status.ok() || !first_arrival) {
        return invalid("the member has not sent the whole snapshot: " + event->status.message);
      }
      return *first_arrival;
    }
    if (!piece.ParseFromString(event->bytes)) {
      return invalid("a piece of the snapshot cannot be read");
    }
    if (!first_arrival) {
      first_arrival = now_rounded_up(env_);
      QUORATE_RETURN_IF_ERROR(
          check_room(env_.files(), folder_, piece.blob().size() + piece.remaining_bytes()));
    }
    QUORATE_RETURN_IF_ERROR(to.append(piece.blob()));
  }
  return invalid("the member has stopped sending the snapshot");
}

// Checks all records, and sets the sample and `complete_until` of the header.
Result<void> SnapshotJob::examine(TakenSnapshot& taken) {
  const std::int64_t compacted = std::max(taken.content.metadata().compacted, kv::kFirstRevision);
  const bool ends_gap = recorded_ && recorded_->revision < compacted;
  taken.last.revision = std::max(taken.last.revision, compacted);
  recordingpb::Sample& sample = *taken.header.mutable_sample();
  absl::flat_hash_set<kv::KeyDigest> existing;
  const auto visit = [&](const server::EtcdRecord& record) -> Result<void> {
    const kv::KeyChange& change = record.change;
    if (cancelled_) {
      return invalid("the snapshot was cancelled");
    }
    if (change.is_bump_mark()) {
      taken.raised_to = change.revision.main;
      return {};
    }
    taken.last.revision = std::max(taken.last.revision, change.revision.main);
    if (ends_gap && change.revision.main > compacted) {
      return {};
    }
    if (change.tombstone) {
      existing.erase(kv::digest_of_key(change.key));
    } else {
      existing.insert(kv::digest_of_key(change.key));
    }
    add_to_sample(sample, change);
    return {};
  };
  QUORATE_RETURN_IF_ERROR(taken.content.scan({}, visit));
  const Reached described = ends_gap && compacted < taken.last.revision
                                ? Reached{compacted, recorded_->complete_until}
                                : taken.last;
  sample.set_keys(std::ssize(existing));
  sample.set_revision(described.revision);
  taken.header.set_complete_until(milliseconds_of(described.complete_until));
  return {};
}

Result<void> remove_unfinished_snapshot(env::Files& files, const std::string& folder) {
  for (const char* name : {kDownloadName, kCompressedName}) {
    if (const std::string path = env::join(folder, name); files.exists(path)) {
      QUORATE_RETURN_IF_ERROR(files.remove(path));
    }
  }
  return {};
}

}  // namespace quorate::backup
