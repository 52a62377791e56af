// The describe() functions of the core's types.
#include <string>

#include "raft/event_fields.h"

namespace quorate::raft {
namespace {

std::string number(Index index) { return std::to_string(index.value()); }

std::string line_of(const PeerStatus& peer) {
  return "  " + text_of(peer.id) + " " + (peer.voter ? "voter" : "learner") + " " +
         describe(peer.pace) + " match=" + number(peer.match) + " next=" + number(peer.next) +
         " inflight=" + std::to_string(peer.inflight);
}

}  // namespace

std::string describe(const Event& event) { return line_of(event); }
std::string describe(const Answer& answer) { return line_of(answer); }
std::string describe(const LoadEntries& read) { return line_of(read); }
std::string describe(const Persist& persist) { return line_of(persist); }

const char* describe(StateChange what) {
  switch (what) {
    case StateChange::kBecameFollower:
      return "became follower";
    case StateChange::kBecamePreCandidate:
      return "became pre-candidate";
    case StateChange::kBecameCandidate:
      return "became candidate";
    case StateChange::kBecameLeader:
      return "became leader";
    case StateChange::kSteppedDownNoQuorum:
      return "stepped down: heard no majority";
    case StateChange::kSteppedDownSlow:
      return "stepped down: the others are faster";
    case StateChange::kSteppedDownRemoved:
      return "stepped down: no voter any more";
    case StateChange::kTruncated:
      return "truncated";
    case StateChange::kSnapshotInstalled:
      return "snapshot installed";
    case StateChange::kRemoved:
      return "removed";
    case StateChange::kBecameQuiescent:
      return "fell asleep";
    case StateChange::kWokeUp:
      return "woke up";
    case StateChange::kLeaderWasSlow:
      return "the leader was slow";
    case StateChange::kSlowLeaderStays:
      return "a slow leader stays";
  }
  return "unknown";
}

const char* describe(ProgressState pace) {
  switch (pace) {
    case ProgressState::kProbe:
      return "probe";
    case ProgressState::kReplicate:
      return "replicate";
    case ProgressState::kSnapshot:
      return "snapshot";
  }
  return "unknown";
}

std::string describe(const BasicStatus& p) {
  std::string text = text_of(p.id) + " " + describe(p.role) + " t" + text_of(p.term);
  if (p.vote != kNoNode) {
    text += " vote=" + text_of(p.vote);
  }
  if (p.leader != kNoNode && p.leader != p.id) {
    text += " leader=" + text_of(p.leader);
  }
  text += " log=" + number(p.base.next()) + ".." + describe(p.last) +
          " commit=" + number(p.committed) + " applied=" + number(p.applied);
  if (p.stable != p.last.index) {
    text += " stable=" + number(p.stable);
  }
  if (p.snapshot != Index{}) {
    text += " snapshot=" + number(p.snapshot);
  }
  for (const auto& [holds, what] : {std::pair{p.joint, " joint"},
                                    {p.quiescent, " asleep"},
                                    {p.removed, " removed"},
                                    {p.restoring, " restoring"},
                                    {p.stopped, " stopped"}}) {
    text += holds ? what : "";
  }
  return text;
}

std::string describe(const Status& status) {
  std::string text = describe(status.at) + "\n  members " + describe(status.configuration) + "@" +
                     number(status.at.configuration_index);
  if (status.pending_reads > 0) {
    text += " reads=" + std::to_string(status.pending_reads);
  }
  if (status.pending_writes > 0) {
    text += " writes=" + std::to_string(status.pending_writes);
  }
  if (status.uncommitted_bytes > 0) {
    text += " uncommitted_bytes=" + std::to_string(status.uncommitted_bytes);
  }
  text += status.transferring ? " transferring" : "";
  for (const PeerStatus& peer : status.peers) {
    text += "\n" + line_of(peer);
  }
  return text;
}

}  // namespace quorate::raft

namespace quorate {

const char* describe(Role role) {
  switch (role) {
    case Role::kFollower:
      return "follower";
    case Role::kPreCandidate:
      return "pre-candidate";
    case Role::kCandidate:
      return "candidate";
    case Role::kLeader:
      return "leader";
  }
  return "unknown";
}

const char* describe(Refusal refusal) {
  switch (refusal) {
    case Refusal::kNotLeader:
      return "not leader";
    case Refusal::kBusy:
      return "busy";
    case Refusal::kTransferring:
      return "transferring";
    case Refusal::kChangePending:
      return "change pending";
    case Refusal::kNotReady:
      return "not ready";
    case Refusal::kTimedOut:
      return "timed out";
    case Refusal::kInvalid:
      return "invalid";
    case Refusal::kShutDown:
      return "shut down";
    case Refusal::kInternalError:
      return "internal error";
    case Refusal::kRejected:
      return "rejected";
    case Refusal::kForbidden:
      return "forbidden";
    case Refusal::kNeedsUpgrade:
      return "needs upgrade";
    case Refusal::kSuperseded:
      return "superseded";
    case Refusal::kCancelled:
      return "cancelled";
    case Refusal::kIo:
      return "io";
    case Refusal::kConflict:
      return "conflict";
  }
  return "unknown";
}

}  // namespace quorate
