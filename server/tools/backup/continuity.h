// Finds out whether a cluster continues the recorded history. A restored cluster can have the same
// id and the same revisions as its predecessor, so the content must be compared.
#pragma once

#include <cstdint>
#include <string>

#include "server/proto/recording.pb.h"
#include "server/tools/backup/connection.h"
#include "server/tools/backup/folder.h"

namespace quorate::backup {

// Returns the sample of the highest revision of the history. Requires: it has a snapshot.
Result<recordingpb::Sample> read_last_sample(env::Files& files, const History& history);

struct Continuity {
  enum class Verdict : std::uint8_t { kContinues, kReplaced, kUnknown };
  Verdict verdict = Verdict::kContinues;
  std::string reason = {};
};
Result<Continuity> check_continuity(Connection& connection, const recordingpb::Sample& sample);

// The Raft indexes and the state of authentication, which the recorder reads every few seconds.
struct ClusterStatus {
  std::uint64_t committed_index = 0;
  std::uint64_t applied_index = 0;
  bool auth_enabled = false;
  std::uint64_t auth_revision = 0;  // changes with the users and roles
};
Result<ClusterStatus> read_status(Connection& connection);

}  // namespace quorate::backup
