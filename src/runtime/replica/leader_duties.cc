#include "runtime/replica/leader_duties.h"

#include <algorithm>
#include <utility>

namespace quorate {
namespace {

constexpr Duration kBetweenPromotions = std::chrono::milliseconds{500};
// How often a leader checks the progress of a member that it waits for.
constexpr Duration kProgressCheckInterval = std::chrono::milliseconds{50};
// The length of a promotion round (see promote_learners). A learner can be this far behind when it
// becomes a voter, and may then delay commits for as long.
constexpr Duration kRound = std::chrono::seconds{1};
// The shortest and the longest pause before a leader tries to transfer the leadership to a voter
// with a higher priority. A transfer delays commands, and may fail or be undone by the next
// election. So the pause doubles after each attempt, until this member has made none for an hour.
constexpr Duration kFirstHandoverPause = std::chrono::seconds{1};
constexpr Duration kMaxHandoverPause = std::chrono::minutes{5};
constexpr Duration kHandoverMemory = std::chrono::hours{1};
// A backlog that arises in a leader's own term may follow the role, for example because of slow
// callbacks. So each member hands over because of such a backlog at most once in this time.
constexpr Duration kBetweenBacklogHandovers = std::chrono::minutes{10};
// The time by which a successor must be ahead of a leader with a backlog. A leader that applies
// nothing thus hands over just when it reports the stall.
constexpr Duration kMinLead = ApplyStallDetector::kStalledAfter - ApplyStallDetector::kBehindAfter;

// Returns a request whose outcome is ignored. If it fails, the duty is simply due again.
ReplicaEvent own_request(Event event, Instant deadline) {
  return {std::move(event), {[](const Outcome&, StateMachine*) {}, deadline}};
}

bool may_promote(const Raft& raft) {
  const BasicStatus at = raft.basic_status();
  return !raft.configuration().joint() && at.role == Role::kLeader && !at.stopped;
}

}  // namespace

NodeId best_successor(const Raft& raft, const raft::SuccessorConditions& conditions) {
  const Members members = Members::of(raft.configuration());
  std::vector<raft::PossibleSuccessor> peers;
  for (const PeerStatus& peer : raft.status().peers) {
    const Location* member = members.find(peer.id);
    peers.push_back({.id = peer.id,
                     .is_voter = peer.voter,
                     .is_witness = member != nullptr && member->is_witness,
                     .is_responsive = peer.pace == ProgressState::kReplicate,
                     .priority = member != nullptr ? member->priority : 0,
                     .match = peer.match,
                     .applied = peer.applied});
  }
  return raft::choose_successor(peers, conditions);
}

void LeaderDuties::on_configuration(const Raft& raft, const Members& members) {
  has_learners_to_promote_ = std::ranges::any_of(raft.configuration().learners, [&](NodeId id) {
    const Location* member = members.find(id);
    return member != nullptr && member->promote;
  });
  const Location* self = members.find(raft.basic_status().id);
  const bool has_better_leader =
      self != nullptr && std::ranges::any_of(members.all(), [self](const Location& other) {
        return other.priority > self->priority;
      });
  handover_ = has_better_leader ? std::make_unique<Handover>() : nullptr;
}

Instant LeaderDuties::wake_at(const Raft& raft) const {
  if (backlog_ == nullptr && !has_learners_to_promote_ && handover_ == nullptr &&
      command_timer_ == nullptr) {
    return kNever;
  }
  const BasicStatus at = raft.basic_status();
  if (at.role != Role::kLeader || at.stopped) {
    return kNever;
  }
  return std::min({backlog_ != nullptr ? backlog_->next_check : kNever,
                   has_learners_to_promote_ && may_promote(raft) ? next_promotion_ : kNever,
                   // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): it misses this check
                   handover_ != nullptr ? handover_->next : kNever,
                   command_timer_ != nullptr ? command_timer_->wake_at() : kNever});
}

void LeaderDuties::set_command_timer(std::optional<Timestamp> due) {
  if (!due) {
    command_timer_.reset();
    return;
  }
  if (command_timer_ == nullptr) {
    command_timer_ = std::make_unique<CommandTimer>();
  }
  command_timer_->set(*due);
}

LeaderDuties::Request LeaderDuties::expire_command_timer(const Raft& raft, DriverTurn& turn) {
  const BasicStatus at = raft.basic_status();
  if (at.role != Role::kLeader || !command_timer_->expire(turn.now, turn.wall_clock(), at.term)) {
    return std::nullopt;
  }
  const Bytes command = Bytes::copy_of(kTimeOnlyCommand);
  write_timestamp(command, turn.wall_clock());
  return own_request(Propose{{}, command}, turn.now + kResponseLifetime);
}

// Transfers the leadership, because the leader's heartbeats would otherwise keep the clients at a
// member that cannot answer them. The successor must be caught up, and must have been so for a
// while. Otherwise, members that are equally slow or blocked would take turns.
LeaderDuties::Request LeaderDuties::hand_over_while_behind(const Raft& raft, Stall stall,
                                                           Instant now) {
  const BasicStatus at = raft.basic_status();
  if (backlog_ == nullptr) {
    backlog_ = std::make_unique<Backlog>(Backlog{at.committed, now});
  }
  Backlog& backlog = *backlog_;
  if (now < backlog.next_check) {
    return std::nullopt;
  }
  backlog.next_check = now + kProgressCheckInterval;
  const NodeId successor = best_successor(
      raft,
      {.must_be_responsive = true, .min_applied = std::max(backlog.target, at.applied.next())});
  // Any voter that makes progress is better than a leader that makes none, so its target stays.
  const bool is_target_outdated =
      stall == Stall::kBehind &&
      (at.applied >= backlog.target ||
       (successor == kNoNode && backlog.target_set_at + kMinLead <= now));
  if (is_target_outdated) {
    backlog.target = at.committed;
    backlog.target_set_at = now;
  }
  if (successor == kNoNode || is_target_outdated) {
    backlog.overtaken_at = kNever;
    return std::nullopt;
  }
  backlog.overtaken_at = std::min(backlog.overtaken_at, now);
  if (stall != Stall::kPaused && now < backlog.overtaken_at + kMinLead) {
    return std::nullopt;
  }
  backlog.next_check = now + kFirstHandoverPause;
  if (stall == Stall::kBehind && raft.term_at(at.applied) == at.term) {
    if (now < keeps_own_backlog_until_) {
      return std::nullopt;
    }
    keeps_own_backlog_until_ = now + kBetweenBacklogHandovers;
  }
  return own_request(TransferLeadership{{}, successor}, kNever);
}

// Transfers the leadership to the voter with the highest priority whose state machine has caught
// up, if its priority is higher than this member's. A new leader waits first, because the previous
// leader may have transferred the leadership in order to stop.
LeaderDuties::Request LeaderDuties::prefer_better_leader(const Raft& raft, Instant now) {
  const BasicStatus at = raft.basic_status();
  if (at.role == Role::kLeader && at.term != handover_->term) {
    const bool has_tried = now < handover_->tried_at + kHandoverMemory;
    const Duration pause = has_tried ? handover_->pause : kFirstHandoverPause;
    *handover_ = {at.term, now + pause, pause, at.committed, now, handover_->tried_at};
  }
  if (at.role != Role::kLeader || now < handover_->next) {
    return std::nullopt;
  }
  // If the leader has appended an entry in this term, it waits until such an entry is committed. On
  // slow links, leaders could otherwise replace each other for ever without committing anything.
  if (at.last.term == at.term && raft.term_at(at.committed) != at.term) {
    handover_->next = now + kFirstHandoverPause;
    return std::nullopt;
  }
  // The member with the highest priority may be the slow one, and may still be slow.
  if (const auto slow = raft.status().slow_leader; slow && now < slow->backoff_until) {
    handover_->next = slow->backoff_until;
    return std::nullopt;
  }
  const Members members = Members::of(raft.configuration());
  const Location* self = members.find(at.id);
  if (self == nullptr) {
    return std::nullopt;  // the leader is removing itself, and on_configuration() will follow
  }
  const bool is_recent = now < handover_->checked_at + 2 * kFirstHandoverPause;
  const Location* best = members.find(
      best_successor(raft, {.prefers = raft::SuccessorConditions::Preference::kPriority,
                            .must_be_responsive = true,
                            .min_applied = handover_->committed}));
  handover_->committed = at.committed;
  handover_->checked_at = now;
  handover_->next = now + kFirstHandoverPause;
  if (is_recent && best != nullptr && best->priority > self->priority) {
    handover_->pause = std::min(2 * handover_->pause, kMaxHandoverPause);
    handover_->next = now + handover_->pause;
    handover_->tried_at = now;
    return own_request(TransferLeadership{{}, best->id}, kNever);
  }
  return std::nullopt;
}

// Promotes the learners that have caught up and shall become voters. A learner has caught up if it
// receives, within a round, all entries that were committed when the round began (dissertation
// 4.2.1). While clients write, a distant learner never has all entries that are committed now.
//
// A learner whose restore can still fail must not vote. So it must also have applied the latest
// configuration, and all entries that the leader had applied when the previous round began. If the
// core refuses the change, the leader tries again later.
LeaderDuties::Request LeaderDuties::promote_learners(const Raft& raft,
                                                     const CommandAdmission& admission,
                                                     Instant now) {
  if (now < next_promotion_ || !may_promote(raft)) {
    return std::nullopt;
  }
  next_promotion_ = now + kProgressCheckInterval;
  const Status status = raft.status();
  if (raft.term_at(status.at.committed) != status.at.term) {
    return std::nullopt;  // a new leader does not know the commit index yet
  }
  if (round_began_ + kRound <= now) {
    round_began_ = now;
    round_target_ = status.at.committed;
    applied_target_ = std::exchange(applied_at_round_, status.at.applied);
  }
  const Members members = Members::of(raft.configuration());
  const Configuration& current = raft.configuration();
  Configuration target = current;
  for (const PeerStatus& peer : status.peers) {
    const Location* member = members.find(peer.id);
    const bool wanted = member != nullptr && member->promote && !peer.voter &&
                        (member->is_witness || admission.has_group_version(peer.id));
    // A learner with the wrong role stops before it applies this configuration
    // (Replica::check_own_role).
    const bool has_applied =
        peer.applied >= std::max(applied_target_, status.at.configuration_index);
    if (wanted && has_applied && peer.pace == ProgressState::kReplicate &&
        peer.match >= round_target_) {
      std::erase(target.learners, peer.id);
      target.voters.push_back(peer.id);
    }
  }
  if (target.voters.size() == current.voters.size()) {
    return std::nullopt;
  }
  std::ranges::sort(target.voters);
  next_promotion_ = now + kBetweenPromotions;
  return own_request(ChangeMembership{{}, std::move(target)}, next_promotion_);
}

}  // namespace quorate
