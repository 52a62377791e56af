#include "server/tools/backup/continuity.h"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "server/proto/auth.pb.h"
#include "server/proto/maintenance.pb.h"
#include "server/tools/backup/sample.h"

namespace quorate::backup {
namespace {

namespace pb = etcdserverpb;
using recordingpb::Sample;
using Verdict = Continuity::Verdict;

Result<pb::RangeResponse> read_key(Connection& connection, const std::string& key,
                                   std::int64_t revision) {
  pb::RangeRequest request;
  request.set_key(key);
  request.set_revision(revision);
  return connection.call<pb::RangeResponse>(kRangePath, request);
}

// Returns whether the cluster's keys at the revision of the sample agree with it. Fails with
// kNotFound if a compaction has removed the evidence.
Result<bool> has_same_keys(Connection& connection, const Sample& sample) {
  pb::RangeRequest count;
  count.set_key(std::string(1, '\0'));
  count.set_range_end(std::string(1, '\0'));
  count.set_revision(sample.revision());
  count.set_count_only(true);
  const auto counted = connection.call<pb::RangeResponse>(kRangePath, count);
  QUORATE_RETURN_IF_ERROR(counted);
  if (counted->count() != sample.keys()) {
    return false;
  }
  for (const Sample::Put& put : sample.puts()) {
    const auto read = read_key(connection, put.key(), sample.revision());
    QUORATE_RETURN_IF_ERROR(read);
    if (read->kvs().empty() || digest_of(change_of(read->kvs(0))) != put.digest()) {
      return false;
    }
  }
  if (sample.deleted_key().empty()) {
    return true;
  }
  const auto after = read_key(connection, sample.deleted_key(), sample.revision());
  QUORATE_RETURN_IF_ERROR(after);
  if (!after->kvs().empty()) {
    return false;
  }
  // Without puts to compare, the deleted key must at least have existed. A transaction can create
  // and delete a key in one revision, so its absence proves nothing.
  if (sample.puts().empty() && sample.keys() > 0) {
    const auto before = read_key(connection, sample.deleted_key(), sample.revision() - 1);
    // The cluster has compacted exactly the recorded revision, as it does when it is idle.
    if (!before && before.error().code == ErrorCode::kNotFound) {
      return true;
    }
    QUORATE_RETURN_IF_ERROR(before);
    if (before->kvs().empty()) {
      return Error{ErrorCode::kNotFound, "no recorded key can be compared"};
    }
  }
  return true;
}

}  // namespace

Result<Sample> read_last_sample(env::Files& files, const History& history) {
  const auto last = std::ranges::max_element(
      history.changes, {}, [](const ChangesFile& file) { return std::tie(file.last, file.time); });
  if (last == history.changes.end() || last->last < history.snapshots.back().revision) {
    const auto header = read_snapshot_header(files, history.snapshots.back());
    QUORATE_RETURN_IF_ERROR(header);
    return header->sample();
  }
  Sample sample;
  const auto on_change = [&](const kv::KeyChange& change, Time /*time*/) -> Result<void> {
    add_to_sample(sample, change);
    return {};
  };
  const auto on_block = [&](const recordingpb::Block& block) {
    if (block.has_sample()) {
      sample = block.sample();
    }
    sample.set_raft_index(std::max(sample.raft_index(), block.raft_index()));
  };
  Reached reached{last->first - 1};
  QUORATE_RETURN_IF_ERROR(read_changes(files, *last, {}, reached, {on_change, on_block}));
  return sample;
}

Result<Continuity> check_continuity(Connection& connection, const Sample& sample) {
  const auto probe = connection.probe();
  QUORATE_RETURN_IF_ERROR(probe);
  if (probe->cluster_id != sample.cluster_id()) {
    return Continuity{Verdict::kReplaced, fmt::format("its id has changed from {:x} to {:x}",
                                                      sample.cluster_id(), probe->cluster_id)};
  }
  if (probe->revision < sample.revision()) {
    return Continuity{Verdict::kReplaced, fmt::format("its revision has fallen from {} to {}",
                                                      sample.revision(), probe->revision)};
  }
  // A restored cluster begins a new Raft log.
  const auto status = read_status(connection);
  QUORATE_RETURN_IF_ERROR(status);
  if (status->committed_index < sample.raft_index()) {
    return Continuity{Verdict::kReplaced,
                      fmt::format("its Raft index has fallen from {} to {}", sample.raft_index(),
                                  status->committed_index)};
  }
  const auto is_same = has_same_keys(connection, sample);
  if (!is_same && is_same.error().code == ErrorCode::kNotFound) {
    return Continuity{Verdict::kUnknown, fmt::format("revision {} cannot be compared: {}",
                                                     sample.revision(), is_same.error().message)};
  }
  QUORATE_RETURN_IF_ERROR(is_same);
  if (!*is_same) {
    return Continuity{Verdict::kReplaced,
                      fmt::format("it has other keys at revision {}", sample.revision())};
  }
  return Continuity{};
}

Result<ClusterStatus> read_status(Connection& connection) {
  const auto member =
      connection.call<pb::StatusResponse>("/etcdserverpb.Maintenance/Status", pb::StatusRequest{});
  QUORATE_RETURN_IF_ERROR(member);
  ClusterStatus status{member->raftindex(), member->raftappliedindex()};
  const auto auth = connection.call<pb::AuthStatusResponse>("/etcdserverpb.Auth/AuthStatus",
                                                            pb::AuthStatusRequest{});
  // etcd 3.4 lacks this method. Its users and roles are saved only with the regular snapshots.
  if (!auth && auth.error().code == ErrorCode::kNotFound) {
    return status;
  }
  QUORATE_RETURN_IF_ERROR(auth);
  status.auth_enabled = auth->enabled();
  status.auth_revision = auth->authrevision();
  return status;
}

}  // namespace quorate::backup
