#include "lab/explorer/bounds.h"

#include <algorithm>
#include <variant>

namespace quorate::sim {
namespace {

using std::chrono::milliseconds;

constexpr NodeId k1{1};
constexpr NodeId k2{2};
constexpr NodeId k3{3};
constexpr NodeId k4{4};
constexpr std::uint8_t kAny = Budget::kUnlimited;

Configuration voters(std::vector<NodeId> ids) { return {std::move(ids), {}, {}, {}}; }

// Returns options that keep the number of states small: timeouts are not random, and few of them
// differ. Their values have no influence, because the explorer fires the timers in every order.
TestOptions plain_options() {
  TestOptions options;
  options.heartbeat_interval = milliseconds{10};
  options.election_timeout = milliseconds{20};
  options.election_jitter = milliseconds{0};
  options.resend_timeout = milliseconds{20};
  options.snapshot_timeout = milliseconds{20};
  options.persist_timeout = std::chrono::seconds{3600};
  options.read_timeout = milliseconds{20};
  options.transfer_timeout = milliseconds{20};
  options.pre_vote = false;
  options.check_quorum = false;
  options.compaction_tail = 0;
  return options;
}

CoreCluster::Setup three_nodes() {
  return {.nodes = {k1, k2, k3},
          .bootstrap = voters({k1, k2, k3}),
          .options = plain_options(),
          .instant_disk = true,
          .instant_apply = true};
}

// ---- Additional checks of some bounds

std::optional<std::string> no_term_above(const CoreCluster& cluster, Term limit) {
  for (const NodeId id : cluster.nodes()) {
    if (cluster.up(id) && cluster.at(id).term > limit) {
      return "PreVote (dissertation 9.6): " + raft::describe(cluster.at(id)) +
             " has raised its term though a leader is alive";
    }
  }
  return std::nullopt;
}

// Checks that node 2 does not vote for node 3. The clock of node 2 stands still, so this node
// always believes that it has just heard its leader.
std::optional<std::string> no_vote_of_2_for_3(const CoreCluster& cluster) {
  if (cluster.up(k2) && cluster.at(k2).vote == k3) {
    return "Stickiness (dissertation 4.2.3): n2 has voted for n3 though it hears a leader";
  }
  return std::nullopt;
}

// A quiescent follower must have all entries of its leader, because the leader will not send them
// any more. A quiescent leader must have committed all of its entries.
std::optional<std::string> sleepers_hold_everything(const CoreCluster& cluster) {
  for (const NodeId leader : cluster.nodes()) {
    const BasicStatus at = cluster.at(leader);
    if (at.role != Role::kLeader || !at.quiescent) {
      continue;
    }
    if (at.committed < at.last.index) {
      return "Quiescence (rule 14): a quiescent leader has uncommitted entries: " +
             raft::describe(at);
    }
    for (const NodeId id : cluster.nodes()) {
      const BasicStatus other = cluster.at(id);
      const bool follows = id != leader && other.term == at.term && other.quiescent;
      if (follows && (other.last != at.last || other.committed != at.committed)) {
        return "Quiescence (rule 14): a quiescent follower is not up to date: " +
               raft::describe(other);
      }
    }
  }
  return std::nullopt;
}

// Checks that only a node with all entries of the leader receives TimeoutNow.
std::optional<std::string> heirs_hold_everything(const CoreCluster& cluster) {
  for (const auto& in_flight : cluster.in_flight()) {
    const Message& message = in_flight.message;
    if (!std::holds_alternative<TimeoutNow>(message.body)) {
      continue;
    }
    const BasicStatus leader = cluster.at(message.from);
    const BasicStatus successor = cluster.at(message.to);
    const bool under_way = leader.role == Role::kLeader && leader.term == message.term &&
                           successor.term == message.term &&
                           cluster.raft(message.from).status().transferring;
    if (under_way && successor.last != leader.last) {
      return "Transfer (dissertation 3.10): the target may campaign, but lacks entries: " +
             raft::describe(successor);
    }
  }
  return std::nullopt;
}

// Checks that a leader that has removed itself steps down when this change is committed.
std::optional<std::string> no_leader_after_its_removal(const CoreCluster& cluster) {
  for (const NodeId id : cluster.nodes()) {
    const BasicStatus at = cluster.at(id);
    if (at.role != Role::kLeader || at.joint || at.configuration_index > at.committed) {
      continue;
    }
    if (!cluster.raft(id).status().configuration.is_voter(id)) {
      return "Removal (dissertation 4.2.2): the leader did not step down after its removal: " +
             raft::describe(at);
    }
  }
  return std::nullopt;
}

// ---- Bounds

Bound election() {
  Bound bound;
  bound.name = "election";
  bound.states = 1'095'624;
  bound.covers = "elections on a slow disk, with crashes and lost messages";
  bound.setup = three_nodes();
  bound.setup.instant_disk = false;
  bound.small = {{EventKind::kTimeout, 2}, {EventKind::kCrash, 1}, {EventKind::kLoss, kAny}};
  bound.large = {{EventKind::kTimeout, 3},
                 {EventKind::kCrash, 1},
                 {EventKind::kLoss, kAny},
                 {EventKind::kBeat, 1}};
  bound.first_mover = k1;
  return bound;
}

// Node 1 has requested votes in term 1, and node 2 has granted its vote. Now, node 1 requests votes
// in term 2, while the old answer is still in flight.
Bound candidacy() {
  Bound bound;
  bound.name = "candidacy";
  bound.states = 221'992;
  bound.covers = "overlapping elections, with lost and late votes";
  bound.setup = three_nodes();
  bound.prelude = {"tick 1", "deliver 1->2 request-vote", "tick 1"};
  bound.small = {{EventKind::kTimeout, 1}, {EventKind::kLoss, kAny}, {EventKind::kOvertake, 1}};
  bound.large = {{EventKind::kTimeout, 2},
                 {EventKind::kLoss, kAny},
                 {EventKind::kOvertake, 1},
                 {EventKind::kDuplicate, 1},
                 {EventKind::kBeat, 1}};
  return bound;
}

// Node 1 leads. Nodes 1 and 2 do not time out, because only the clock of node 3 advances.
Bound prevote() {
  Bound bound;
  bound.name = "prevote";
  bound.states = 576'797;
  bound.covers = "a node without heartbeats uses PreVote, and must not raise the term";
  bound.setup = three_nodes();
  bound.setup.options.pre_vote = true;
  bound.setup.options.check_quorum = true;
  bound.prelude = {"tick 1", "settle"};
  bound.clocks = {k3};
  bound.small = {{EventKind::kTimeout, 3},
                 {EventKind::kProposal, 1},
                 {EventKind::kLoss, kAny},
                 {EventKind::kOvertake, 1},
                 {EventKind::kDuplicate, 1}};
  bound.large = {{EventKind::kTimeout, 4},
                 {EventKind::kProposal, 2},
                 {EventKind::kLoss, kAny},
                 {EventKind::kOvertake, 2},
                 {EventKind::kDuplicate, 2}};
  bound.extra_check = [](const CoreCluster& cluster) { return no_term_above(cluster, Term{1}); };
  return bound;
}

Bound stickiness() {
  Bound bound;
  bound.name = "stickiness";
  bound.states = 1'095'085;
  bound.covers = "the same without PreVote: followers of a live leader must not grant votes";
  bound.setup = three_nodes();
  bound.setup.options.check_quorum = true;
  bound.prelude = {"tick 1", "settle"};
  bound.clocks = {k1, k3};
  bound.small = {{EventKind::kTimeout, 3},
                 {EventKind::kBeat, 1},
                 {EventKind::kProposal, 1},
                 {EventKind::kLoss, kAny}};
  bound.large = {{EventKind::kTimeout, 4},
                 {EventKind::kBeat, 2},
                 {EventKind::kProposal, 1},
                 {EventKind::kLoss, kAny},
                 {EventKind::kOvertake, 1}};
  bound.extra_check = no_vote_of_2_for_3;
  return bound;
}

Bound replication() {
  Bound bound;
  bound.name = "replication";
  bound.states = 810'757;
  bound.covers = "two entries while the leader changes, with lost and late messages";
  bound.setup = three_nodes();
  bound.prelude = {"tick 1", "settle", "propose 1 x id=99"};
  bound.small = {{EventKind::kProposal, 1},
                 {EventKind::kTimeout, 1},
                 {EventKind::kLoss, kAny},
                 {EventKind::kOvertake, 1}};
  bound.large = {{EventKind::kProposal, 1}, {EventKind::kTimeout, 1},   {EventKind::kLoss, kAny},
                 {EventKind::kOvertake, 1}, {EventKind::kDuplicate, 1}, {EventKind::kBeat, 1}};
  return bound;
}

// A single leader may resend two entries. Late and duplicate messages must not remove them.
Bound disorder() {
  Bound bound;
  bound.name = "disorder";
  bound.states = 555'882;
  bound.covers = "two entries of one leader, with lost, late and duplicate messages";
  bound.setup = three_nodes();
  bound.prelude = {"tick 1", "settle", "propose 1 x id=99"};
  bound.small = {{EventKind::kProposal, 1},
                 {EventKind::kBeat, 1},
                 {EventKind::kLoss, kAny},
                 {EventKind::kOvertake, 1},
                 {EventKind::kDuplicate, 1}};
  bound.large = {{EventKind::kProposal, 2},
                 {EventKind::kBeat, 1},
                 {EventKind::kLoss, kAny},
                 {EventKind::kOvertake, 2},
                 {EventKind::kDuplicate, 1}};
  return bound;
}

// Figure 8 of the Raft paper with three nodes. Node 1 has an entry of term 1, node 3 has another
// one of term 2 at the same index, and node 2 has neither. Each message contains only one entry, so
// that the old entry can arrive alone.
Bound figure8() {
  Bound bound;
  bound.name = "figure8";
  bound.states = 251'349;
  bound.covers = "Figure 8 of the Raft paper: an entry of an earlier term on a majority";
  bound.setup = three_nodes();
  bound.setup.options.max_append_bytes = 1;
  bound.prelude = {"tick 1",
                   "settle",
                   "propose 1 x id=99",
                   "lose",
                   "tick 3",
                   "deliver 3->1 request-vote",
                   "deliver 3->2 request-vote",
                   "deliver 2->3 vote-answer",
                   "lose"};
  bound.small = {{EventKind::kTimeout, 2}, {EventKind::kLoss, kAny}, {EventKind::kOvertake, 1}};
  bound.large = {{EventKind::kTimeout, 3},
                 {EventKind::kLoss, kAny},
                 {EventKind::kOvertake, 1},
                 {EventKind::kCrash, 1},
                 {EventKind::kBeat, 1}};
  return bound;
}

// Node 2 has received an entry, but has not written it yet. Node 3 requests votes. Each new leader
// can replace this entry by another one.
Bound persistence() {
  Bound bound;
  bound.name = "persistence";
  bound.states = 1'236'624;
  bound.covers = "a slow disk still writes an entry while new leaders replace it";
  bound.setup = three_nodes();
  bound.setup.instant_disk = false;
  bound.setup.instant_apply = false;
  bound.prelude = {"tick 1", "settle", "propose 1 x id=99", "deliver 1->2 append",
                   "lose",   "tick 3"};
  bound.crashing_nodes = {k1, k2};
  bound.small = {{EventKind::kTimeout, 1}, {EventKind::kCrash, 1}, {EventKind::kLoss, kAny}};
  bound.large = {{EventKind::kTimeout, 2},
                 {EventKind::kCrash, 1},
                 {EventKind::kLoss, kAny},
                 {EventKind::kBeat, 1}};
  return bound;
}

Bound joint() {
  Bound bound;
  bound.name = "joint";
  bound.states = 805'177;
  bound.covers = "a membership change that replaces a voter, while the leader changes";
  bound.setup = three_nodes();
  bound.setup.nodes = {k1, k2, k3, k4};
  bound.prelude = {"tick 1", "settle"};
  bound.targets = {voters({k1, k2, k4})};
  bound.small = {{EventKind::kChange, 1}, {EventKind::kTimeout, 1}, {EventKind::kLoss, kAny}};
  bound.large = {{EventKind::kChange, 1},
                 {EventKind::kTimeout, 2},
                 {EventKind::kLoss, kAny},
                 {EventKind::kBeat, 1}};
  return bound;
}

// Nodes 1 and 4 have a joint configuration. Nodes 2 and 3 do not know it.
Bound split() {
  Bound bound;
  bound.name = "split";
  bound.states = 129'315;
  bound.covers = "an uncommitted joint configuration, with a candidate on each side";
  bound.setup = three_nodes();
  bound.setup.nodes = {k1, k2, k3, k4};
  bound.prelude = {"tick 1", "settle", "change 1 {1,2,4} id=99", "settle 1 4", "lose", "tick 2"};
  bound.small = {{EventKind::kTimeout, 1}, {EventKind::kLoss, kAny}, {EventKind::kOvertake, 1}};
  bound.large = {{EventKind::kTimeout, 2}, {EventKind::kLoss, kAny}, {EventKind::kBeat, 1}};
  return bound;
}

Bound removal() {
  Bound bound;
  bound.name = "removal";
  bound.states = 27'164;
  bound.covers = "a leader that removes itself, and another membership change";
  bound.setup = three_nodes();
  bound.prelude = {"tick 1", "settle"};
  bound.targets = {voters({k2, k3})};
  bound.small = {{EventKind::kChange, 2}, {EventKind::kTimeout, 1}, {EventKind::kLoss, 1}};
  bound.large = {{EventKind::kChange, 2},
                 {EventKind::kTimeout, 2},
                 {EventKind::kBeat, 1},
                 {EventKind::kLoss, kAny}};
  bound.extra_check = no_leader_after_its_removal;
  return bound;
}

// While node 3 was not reachable, two entries were committed and compacted.
Bound snapshot() {
  Bound bound;
  bound.name = "snapshot";
  bound.states = 139'276;
  bound.covers = "a follower that needs a snapshot, with a crash and lost messages";
  bound.setup = three_nodes();
  bound.setup.instant_disk = false;
  bound.setup.durable_machine = true;
  bound.prelude = {"tick 1",     "settle", "propose 1 x id=98", "settle 1 2", "propose 1 y id=99",
                   "settle 1 2", "lose",   "snapshot 1",        "settle 1 2", "tick 1",
                   "settle 1 2"};
  bound.snapshot_nodes = {k1, k3};
  bound.crashing_nodes = {k3};
  bound.small = {{EventKind::kBeat, 1},
                 {EventKind::kProposal, 1},
                 {EventKind::kSnapshot, 1},
                 {EventKind::kCrash, 1},
                 {EventKind::kLoss, 1}};
  bound.large = {{EventKind::kBeat, 1},  {EventKind::kProposal, 1},  {EventKind::kSnapshot, 1},
                 {EventKind::kCrash, 1}, {EventKind::kDuplicate, 1}, {EventKind::kOvertake, 1},
                 {EventKind::kLoss, 1}};
  return bound;
}

Bound transfer() {
  Bound bound;
  bound.name = "transfer";
  bound.states = 618'158;
  bound.covers = "a leadership transfer while an entry is replicated";
  bound.setup = three_nodes();
  bound.prelude = {"tick 1", "settle"};
  bound.transfer_targets = {k2};
  bound.small = {{EventKind::kTransfer, 1},
                 {EventKind::kProposal, 1},
                 {EventKind::kTimeout, 1},
                 {EventKind::kLoss, kAny}};
  bound.large = {{EventKind::kTransfer, 1},
                 {EventKind::kProposal, 1},
                 {EventKind::kBeat, 2},
                 {EventKind::kTimeout, 1},
                 {EventKind::kLoss, kAny}};
  bound.extra_check = heirs_hold_everything;
  return bound;
}

// Node 1 has committed an entry. Node 2 has the entry, but does not know that it is committed, and
// may lead next. Node 3 does not have the entry.
Bound reads() {
  Bound bound;
  bound.name = "reads";
  bound.states = 413'502;
  bound.covers = "linearizable reads at a leader and a follower, while the leader changes";
  bound.setup = three_nodes();
  bound.prelude = {"tick 1",
                   "settle",
                   "propose 1 x id=99",
                   "deliver 1->2 append",
                   "deliver 2->1 append-accepted",
                   "lose"};
  bound.readers = {k1, k3};
  bound.crashing_nodes = {k3};
  bound.small = {{EventKind::kRead, 2}, {EventKind::kTimeout, 1}, {EventKind::kCrash, 1}};
  bound.large = {{EventKind::kRead, 2},  {EventKind::kProposal, 1}, {EventKind::kTimeout, 1},
                 {EventKind::kCrash, 1}, {EventKind::kLoss, kAny},  {EventKind::kOvertake, 1},
                 {EventKind::kBeat, 1}};
  return bound;
}

// The group becomes quiescent if nothing happens for one heartbeat interval.
Bound quiesce() {
  Bound bound;
  bound.name = "quiesce";
  bound.states = 157'661;
  bound.covers = "an idle group becomes quiescent, and wakes up";
  bound.setup = three_nodes();
  bound.setup.options.quiesce_after = milliseconds{10};
  bound.setup.options.pre_vote = bound.setup.options.check_quorum = true;
  bound.prelude = {"tick 1", "settle"};
  bound.small = {{EventKind::kBeat, 3},
                 {EventKind::kProposal, 1},
                 {EventKind::kWake, 1},
                 {EventKind::kLoss, kAny}};
  bound.large = {{EventKind::kBeat, 3},
                 {EventKind::kProposal, 2},
                 {EventKind::kTimeout, 1},
                 {EventKind::kWake, 1},
                 {EventKind::kLoss, kAny}};
  bound.extra_check = sleepers_hold_everything;
  return bound;
}

// Node 3 is a witness. Node 1 leads, and can commit an entry with the witness alone if node 2 does
// not answer.
Bound witness() {
  Bound bound;
  bound.name = "witness";
  bound.states = 166'969;
  bound.covers = "a witness completes majorities, times out, and is asked to lead";
  bound.setup = three_nodes();
  bound.setup.witness = k3;
  bound.prelude = {"tick 1", "settle", "propose 1 x id=99"};
  bound.transfer_targets = {k3};
  bound.small = {{EventKind::kUnreachable, 1},
                 {EventKind::kTransfer, 1},
                 {EventKind::kTimeout, 1},
                 {EventKind::kLoss, kAny}};
  bound.large = {{EventKind::kUnreachable, 1},
                 {EventKind::kTransfer, 1},
                 {EventKind::kTimeout, 2},
                 {EventKind::kCrash, 1},
                 {EventKind::kLoss, kAny}};
  return bound;
}

// Node 1 has removed both other nodes. Node 2 does not know this. Node 3 has deleted its log, and
// is added again. While it catches up, its log ends with the old configuration, in which nodes 2
// and 3 are a majority.
Bound rejoin() {
  Bound bound;
  bound.name = "rejoin";
  bound.states = 1'821;
  bound.covers = "a removed node has deleted its log and joins again, next to an outdated member";
  bound.setup = three_nodes();
  bound.setup.deletes_removed_logs = true;
  bound.setup.options.max_append_bytes = 1;  // one entry in each append
  bound.prelude = {"tick 1",
                   "settle",
                   "change 1 {1,2,3} id=97",
                   "settle",
                   "change 1 {1} id=98",
                   "settle 1 3",
                   "lose",
                   "crash 3",
                   "restart 3",
                   "change 1 {1,3} id=99"};
  bound.crashing_nodes = {k3};
  bound.small = {{EventKind::kTimeout, 1}, {EventKind::kLoss, 1}};
  bound.large = {{EventKind::kTimeout, 2}, {EventKind::kCrash, 1}, {EventKind::kLoss, 1}};
  return bound;
}

}  // namespace

void Budget::fingerprint(Fingerprint& into) const {
  for (std::size_t at = 0; at < kEventKinds; at += 7) {
    std::uint64_t word = 0;
    for (std::size_t i = at; i < std::min(at + 7, kEventKinds); ++i) {
      word = word << 8U | left_[i];
    }
    into.add(word);
  }
}

std::string_view name_of(EventKind event_kind) {
  static constexpr std::array<std::string_view, kEventKinds> kNames = {"",
                                                                       "timeouts",
                                                                       "heartbeats",
                                                                       "crashes",
                                                                       "lost messages",
                                                                       "reordered messages",
                                                                       "duplicate messages",
                                                                       "proposals",
                                                                       "reads",
                                                                       "membership changes",
                                                                       "transfers",
                                                                       "snapshots",
                                                                       "failed disk reads",
                                                                       "unreachable peers",
                                                                       "wake-ups"};
  return kNames[static_cast<std::size_t>(event_kind)];
}

std::string Budget::describe() const {
  std::string text;
  for (std::size_t i = 1; i < kEventKinds; ++i) {
    if (left_[i] > 0) {
      text += text.empty() ? "" : ", ";
      text += std::string{name_of(static_cast<EventKind>(i))} + ": " +
              (left_[i] == kUnlimited ? "any" : std::to_string(left_[i]));
    }
  }
  return text;
}

std::span<const Bound> bounds() {
  static const std::vector<Bound> kAll = {
      election(), candidacy(),   prevote(), stickiness(), replication(), disorder(),
      figure8(),  persistence(), joint(),   split(),      removal(),     snapshot(),
      transfer(), reads(),       quiesce(), witness(),    rejoin()};
  return kAll;
}

const Bound* find_bound(std::string_view name) {
  const auto all = bounds();
  const auto found = std::ranges::find(all, name, &Bound::name);
  return found == all.end() ? nullptr : &*found;
}

}  // namespace quorate::sim
