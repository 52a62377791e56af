#include "server/member/runtime_log.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace quorate::server {

Severity RuntimeLog::choose_severity(const RuntimeEvent& event) const {
  // The members of a new cluster usually start one after another.
  const bool awaits_start = event.topic == RuntimeEvent::Topic::kConnectFailed && awaits_peers_ &&
                            !ever_connected_.contains(event.node);
  const bool has_left = (event.kind == NodeEvent::Kind::kPeerDown ||
                         event.topic == RuntimeEvent::Topic::kConnectFailed) &&
                        !roles_.empty() && !roles_.contains(event.node);
  if (awaits_start || has_left || event.is_progress()) {
    return Severity::kInfo;
  }
  switch (event.kind) {
    case NodeEvent::Kind::kPeerDown:
    case NodeEvent::Kind::kDiskFull:
    case NodeEvent::Kind::kSlowLeader:
    case NodeEvent::Kind::kStalled:
    case NodeEvent::Kind::kNote:
      return Severity::kWarn;
    case NodeEvent::Kind::kFenced:
    case NodeEvent::Kind::kDiskFailed:
    case NodeEvent::Kind::kStateMachineFailed:
    case NodeEvent::Kind::kInternalError:
      return Severity::kError;
    default:
      return Severity::kInfo;
  }
}

void RuntimeLog::end_grace_period() {
  const MutexLock lock{mutex_};
  if (!std::exchange(awaits_peers_, false)) {
    return;
  }
  for (const auto& [member, role] : roles_) {
    if (member != self_ && !ever_connected_.contains(member)) {
      log_.warn("a peer cannot be reached",
                {{"peer", member}, {"advice", "start it, or check its peer URL and the firewall"}});
    }
  }
}

void RuntimeLog::on_runtime_event(const RuntimeEvent& event) {
  if (event.kind == NodeEvent::Kind::kMembers) {
    return;  // on_configuration() logs the members with their names
  }
  if (event.kind == NodeEvent::Kind::kStalled && disk_is_full_()) {
    return;  // the cause was logged when the disk became full
  }
  std::vector<LogField> fields;
  for (const RuntimeEvent::Field& field : event.fields) {
    std::visit([&](const auto& value) { fields.emplace_back(field.name, value); }, field.value);
  }
  const MutexLock lock{mutex_};
  if (event.kind == NodeEvent::Kind::kPeerUp) {
    ever_connected_.insert(event.node);
  }
  log_.write(choose_severity(event), event.message.text, fields);
}

void RuntimeLog::on_state_change(GroupId /*group*/, const BasicStatus& status, StateChange change) {
  const LogField term{"term", status.term.value()};
  if (change == StateChange::kSnapshotInstalled) {
    log_.info("installed a snapshot", {{"index", status.snapshot.value()}});
  } else if (change == StateChange::kSteppedDownNoQuorum) {
    log_.warn("leader stepped down; no response from a majority", {term});
  } else {
    log_.debug("Raft state changed",
               {{"change", describe(change)}, term, {"last-index", status.last.index.value()}});
  }
}

void RuntimeLog::on_configuration(GroupId /*group*/, const Configuration& configuration) {
  const Configuration target = configuration.final_form();
  const MutexLock lock{mutex_};
  auto previous = std::exchange(roles_, {});
  for (const NodeId member : target.members()) {
    const char* const role = std::ranges::contains(target.voters, member) ? "voter" : "learner";
    roles_[member] = role;
    if (previous[member] != role) {
      log_.info("a member is in the cluster", {{"member", member}, {"role", role}});
    }
    previous.erase(member);
  }
  for (const auto& [member, role] : previous) {
    log_.info("a member leaves the cluster", {{"member", member}});
  }
}

void RuntimeLog::on_vote_or_rejection(GroupId /*group*/, const raft::Message& message) {
  if (!log_.is_enabled(Severity::kDebug)) {
    return;
  }
  const bool is_sent = message.from == self_;
  const LogField peer{"peer", is_sent ? message.to : message.from};
  const LogField term{"term", message.term.value()};
  const auto debug = [&](Logger::Constant sent, Logger::Constant received, Logger::Fields fields) {
    log_.debug(is_sent ? sent : received, fields);
  };
  if (const auto* vote = std::get_if<raft::VoteAnswer>(&message.body)) {
    debug("sent a vote", "received a vote",
          {peer, term, {"granted", vote->granted ? "yes" : "no"}});
  } else if (const auto* pre_vote = std::get_if<raft::PreVoteAnswer>(&message.body)) {
    debug("sent a pre-vote", "received a pre-vote",
          {peer,
           {"term", pre_vote->candidate_term.value()},
           {"granted", pre_vote->granted ? "yes" : "no"}});
  } else if (const auto* rejection = std::get_if<raft::AppendRejected>(&message.body)) {
    debug("rejected an append", "a peer has rejected an append",
          {peer,
           term,
           {"previous-index", rejection->prev.value()},
           {"last-index", rejection->last.value()}});
  }
}

}  // namespace quorate::server
