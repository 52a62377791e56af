// A model of Raft with log entries that can become corrupt. It checks the rule that decides when a
// replica may delete such an entry (docs/internals/adr/0009).
//
//   build/bin/repair_model            small groups, in about a second
//   build/bin/repair_model --night    larger groups, in some minutes
//
// The program visits every reachable state of each group, and searches for two errors: a committed
// entry is lost, or a leader counts on an entry that a replica has deleted. It also searches for
// states from which the group never recovers although all replicas run. To prove that the search
// works, it must also find an error in each of several wrong rules.
//
// A replica can receive an entry at any time after a leader has appended it. A crash keeps the
// synced part of the log. A replica with a corrupt entry still knows its term and index. Until the
// entry is repaired or deleted, the replica neither votes, campaigns nor accepts entries. The
// membership changes by joint consensus. There are no snapshots.
#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "lab/explorer/fingerprint_set.h"

namespace {

// The sizes of the arrays, which no search may exceed.
constexpr int kNodes = 5;
constexpr int kTerms = 8;
constexpr int kEntries = 3;

enum class Rule {
  kProduct,         // the rule in src/runtime/repair/log_repairs.cc
  kAllLack,         // wrong: deletes an entry if each other member has lacked it at some time
  kOwnTermIgnored,  // wrong: accepts an answer if its log ends in a term below the replica's own
  // Wrong: accepts a joint configuration, so one of the two voters may be about to be replaced.
  kJointAccepted,
  kTermKept,  // wrong: the replica does not raise its term
};
constexpr const char* kNames[] = {
    "the product's rule", "wrong: all others have lacked it", "wrong: the own term is ignored",
    "wrong: a joint configuration is accepted", "wrong: the term is not raised"};

struct Limits {
  int nodes;
  int terms;
  int entries;
  int crashes;
  int corruptions;
  bool changes;  // the membership changes, and the group may begin with a single voter
};

enum class Result { kImpossible, kDone, kCommittedLost, kLeaderDeceived };

// All members of the following types are bytes. So a state has no padding, and can be hashed
// directly.
using Byte = std::uint8_t;
using Nodes = unsigned;  // a set: bit n is node n

struct Entry {
  Byte term = 0;
  Byte voters = 0;      // the configuration from this entry on
  Byte old_voters = 0;  // not 0: the configuration is joint
  [[nodiscard]] bool configures_as(const Entry& other) const {
    return voters == other.voters && old_voters == other.old_voters;
  }
  friend bool operator==(const Entry&, const Entry&) = default;
};

bool majority(Nodes of, Nodes all) { return 2 * std::popcount(of & all) > std::popcount(all); }
bool quorum(Nodes of, const Entry& in) {
  return majority(of, in.voters) && (in.old_voters == 0 || majority(of, in.old_voters));
}

enum class Role : Byte { kFollower, kCandidate, kLeader };

// A member's answer that its log lacks an entry.
struct Answer {
  Byte from = 0;  // the member's number + 1; 0: there is no answer
  Byte entry = 0;
  Byte last_term = 0;  // in which the member's log ends
  friend bool operator==(const Answer&, const Answer&) = default;
};

struct Replica {
  Byte term = 0;
  Byte vote = 0;  // the candidate's number + 1
  Role role = Role::kFollower;
  Byte votes = 0;  // for a candidate: the set of voters that have granted their vote
  Byte size = 0;   // the length of the log
  Byte synced = 0;
  Byte lost = 0;     // bit i: entry i is corrupt; if any is, the replica is fenced
  Byte lacking = 0;  // for kAllLack: the members that have ever lacked the first corrupt entry
  Answer answer;     // on its way to this replica
  Entry log[kEntries];

  [[nodiscard]] bool has(int i, const Entry& entry) const {
    return i < size && log[i].term == entry.term;
  }
  [[nodiscard]] bool has_lost(int i) const { return (lost >> i & 1) != 0; }
  [[nodiscard]] int last_term() const { return size == 0 ? 0 : log[size - 1].term; }
  [[nodiscard]] bool up_to_date(const Replica& than) const {
    return std::pair{last_term(), size} >= std::pair{than.last_term(), than.size};
  }
  void follow(int newer) {
    vote = term < newer ? 0 : vote;
    term = std::max<Byte>(term, newer);
    role = Role::kFollower;
    votes = 0;
  }
  void truncate(int to) {
    std::fill(log + to, log + kEntries, Entry{});
    size = to;
    synced = std::min(synced, size);
    lost &= (1 << to) - 1;
  }
};

// The log of a term's leader, and how many entries of it each replica has acknowledged.
struct Leadership {
  Byte leader = 0;  // its number + 1
  Byte size = 0;
  Byte acked[kNodes] = {};
  Entry log[kEntries];
};

struct World {
  Entry first;  // the configuration at the beginning
  Byte crashes = 0;
  Byte corruptions = 0;
  Byte committed_size = 0;
  Entry committed[kEntries];
  Replica node[kNodes];
  Leadership terms[kTerms + 1];

  [[nodiscard]] const Entry& latest(const Replica& r) const {
    return r.size == 0 ? first : r.log[r.size - 1];
  }
  [[nodiscard]] bool may_lead(int a) const {
    const Entry& now = latest(node[a]);
    return node[a].lost == 0 && ((now.voters | now.old_voters) >> a & 1) != 0;
  }
  [[nodiscard]] bool is_led(int term) const {
    const int leader = terms[term].leader - 1;
    return leader >= 0 && node[leader].role == Role::kLeader && node[leader].term == term;
  }
  // Removes information that has no influence any more, so that equal states look alike.
  void forget_old_terms(int nodes) {
    for (int t = 1; t <= kTerms; ++t) {
      if (!is_led(t)) {
        std::fill_n(terms[t].acked, kNodes, Byte{0});
      }
      if (std::all_of(node, node + nodes, [t](const Replica& r) { return r.term > t; })) {
        terms[t] = {};
      }
    }
  }

  // ---- Raft

  Result campaign(int a, const Limits& limits) {
    Replica& r = node[a];
    if (!may_lead(a) || r.role == Role::kLeader || r.term >= limits.terms) {
      return Result::kImpossible;
    }
    r.follow(r.term + 1);
    r.role = Role::kCandidate;
    r.vote = a + 1;
    r.votes = 1 << a;
    return Result::kDone;
  }
  // Candidate a requests the vote of replica b.
  Result vote(int a, int b) {
    Replica& r = node[a];
    Replica& voter = node[b];
    if (a == b || r.role != Role::kCandidate || voter.lost != 0) {
      return Result::kImpossible;
    }
    const bool grants = r.up_to_date(voter);
    if (voter.term > r.term || (voter.term == r.term && (voter.vote != 0 || !grants))) {
      return Result::kImpossible;
    }
    voter.follow(r.term);
    voter.vote = grants ? a + 1 : 0;
    r.votes |= grants ? 1 << b : 0;
    return Result::kDone;
  }
  Result win(int a, const Limits& limits) {
    Replica& r = node[a];
    if (r.role != Role::kCandidate || r.size >= limits.entries || !quorum(r.votes, latest(r))) {
      return Result::kImpossible;
    }
    r.role = Role::kLeader;
    r.votes = 0;
    terms[r.term].leader = a + 1;
    append(r, latest(r));
    return Result::kDone;
  }
  // The leader appends an entry. If `voters` is not 0, the entry begins a membership change.
  Result propose(int a, Nodes voters, const Limits& limits) {
    Replica& r = node[a];
    if (r.role != Role::kLeader || r.size >= limits.entries) {
      return Result::kImpossible;
    }
    Entry entry = latest(r);
    const Entry& last = committed_size == 0 ? first : committed[committed_size - 1];
    const bool settled = last.term == r.term && last.configures_as(entry);
    if (voters != 0) {
      if (!settled || entry.old_voters != 0) {
        return Result::kImpossible;
      }
      entry.old_voters = std::exchange(entry.voters, voters);
    } else if (settled) {
      entry.old_voters = 0;  // the joint configuration is committed: the final one follows
    }
    append(r, entry);
    return Result::kDone;
  }
  void append(Replica& leader, Entry entry) {
    entry.term = leader.term;
    leader.log[leader.size++] = entry;
    Leadership& term = terms[leader.term];
    term.size = leader.size;
    std::copy_n(leader.log, kEntries, term.log);
  }
  Result sync(int a) {
    Replica& r = node[a];
    if (r.role != Role::kLeader || r.synced == r.size) {
      return Result::kImpossible;
    }
    r.synced = r.size;
    return acknowledge(a, r.term, r.size);
  }
  // Replica a receives entry i of the leader of a term, makes it durable and acknowledges it.
  Result receive(int a, int term, int i) {
    Replica& r = node[a];
    const Leadership& from = terms[term];
    const bool fits = i == 0 || r.has(i - 1, from.log[i - 1]);
    if (r.lost != 0 || term < r.term || from.leader == a + 1 || !fits) {
      return Result::kImpossible;
    }
    r.follow(term);
    if (!r.has(i, from.log[i])) {
      r.truncate(i);
    }
    r.log[i] = from.log[i];
    r.size = std::max<Byte>(r.size, i + 1);
    r.synced = std::max<Byte>(r.synced, i + 1);
    return acknowledge(a, term, i + 1);
  }
  // Commits entries of the leader's own term that a quorum has acknowledged.
  Result acknowledge(int a, int term, int size) {
    if (!is_led(term)) {
      return Result::kDone;
    }
    Leadership& t = terms[term];
    const Replica& leader = node[t.leader - 1];
    t.acked[a] = std::max<Byte>(t.acked[a], size);
    for (int end = leader.size; end > 0 && leader.log[end - 1].term == term; --end) {
      Nodes have = 0;
      for (int n = 0; n < kNodes; ++n) {
        have |= t.acked[n] >= end ? 1U << n : 0U;
      }
      if (quorum(have, latest(leader))) {
        return commit(leader, end);
      }
    }
    return Result::kDone;
  }
  Result commit(const Replica& leader, int end) {
    const int both = std::min<int>(end, committed_size);
    if (!std::equal(committed, committed + both, leader.log)) {
      return Result::kCommittedLost;
    }
    committed_size = std::max<Byte>(committed_size, end);
    std::copy_n(leader.log, end, committed);
    return Result::kDone;
  }

  // ---- Faults and repair

  Result crash(int a, const Limits& limits) {
    Replica& r = node[a];
    if (crashes == limits.crashes) {
      return Result::kImpossible;
    }
    ++crashes;
    r.truncate(r.synced);
    r.follow(r.term);
    r.lacking = 0;
    r.answer = {};
    return Result::kDone;
  }
  // A replica notices corruption only when it starts. So it also crashes here.
  Result corrupt(int a, int i, const Limits& limits) {
    Replica& r = node[a];
    if (corruptions == limits.corruptions || i >= r.synced || r.has_lost(i)) {
      return Result::kImpossible;
    }
    ++corruptions;
    r.lost |= 1 << i;
    return crash(a, limits);
  }
  Result fetch(int a, int b, int i) {
    Replica& r = node[a];
    if (!r.has_lost(i) || !node[b].has(i, r.log[i]) || node[b].has_lost(i)) {
      return Result::kImpossible;
    }
    r.lost &= ~(1 << i);
    r.lacking = 0;
    return Result::kDone;
  }
  // Replica b answers the fenced replica a that it lacks entry i. The answer can arrive much later.
  Result answer(int a, int b, int i) {
    Replica& r = node[a];
    const Answer answer{Byte(b + 1), Byte(i), Byte(node[b].last_term())};
    if (a == b || !r.has_lost(i) || node[b].has(i, r.log[i]) || r.answer == answer) {
      return Result::kImpossible;
    }
    r.answer = answer;
    r.lacking |= i == std::countr_zero(r.lost) ? 1 << b : 0;
    return Result::kDone;
  }
  // Delivers the answer. The replica deletes the entry if the rule permits it. If `crashes_between`
  // is set, the replica crashes after its new term is durable, and before the entry is deleted.
  Result remove(Rule rule, const Limits& limits, int a, bool crashes_between) {
    Replica& r = node[a];
    const Answer answer = std::exchange(r.answer, {});
    if (answer.from == 0 || !r.has_lost(answer.entry) || !may_remove(rule, limits, a, answer)) {
      return Result::kImpossible;
    }
    if (rule != Rule::kTermKept && rule != Rule::kAllLack) {
      r.follow(std::max<int>(answer.last_term, r.term + 1));
    }
    if (crashes_between) {
      return crash(a, limits);
    }
    r.truncate(answer.entry);
    r.lacking = 0;
    return is_led(r.term) && terms[r.term].acked[a] > r.size ? Result::kLeaderDeceived
                                                             : Result::kDone;
  }
  [[nodiscard]] bool may_remove(Rule rule, const Limits& limits, int a,
                                const Answer& answer) const {
    const Replica& r = node[a];
    if (rule == Rule::kAllLack) {
      return std::popcount(r.lacking) == limits.nodes - 1;
    }
    const bool later = answer.last_term > r.log[answer.entry].term &&
                       (answer.last_term >= r.term || rule == Rule::kOwnTermIgnored);
    return later || are_the_voters(r, 1U << a | 1U << (answer.from - 1), rule);
  }
  [[nodiscard]] bool are_the_voters(const Replica& r, Nodes two, Rule rule) const {
    for (int i = 0; i < r.size; ++i) {
      if (r.has_lost(i) && !r.log[i].configures_as(i == 0 ? first : r.log[i - 1])) {
        return false;  // a configuration is lost
      }
    }
    return latest(r).voters == two && (latest(r).old_voters == 0 || rule == Rule::kJointAccepted);
  }

  // Returns whether all replicas can be repaired if there are no more faults and no client writes.
  [[nodiscard]] bool recovers(const Limits& limits) const {
    World w = *this;
    const Nodes all = (1U << limits.nodes) - 1;
    for (int election = 0; election < 2; ++election) {
      w.repair_all(limits);
      Nodes whole = 0;
      int best = -1;
      for (int a = 0; a < limits.nodes; ++a) {
        whole |= w.node[a].lost == 0 ? 1U << a : 0U;
        if (w.may_lead(a) && (best < 0 || w.node[a].up_to_date(w.node[best]))) {
          best = a;
        }
      }
      if (whole == all || best < 0 || !quorum(whole, w.latest(w.node[best]))) {
        return whole == all;
      }
      Replica& leader = w.node[best];
      leader.term = kTerms - 1;  // later than all other terms
      w.append(leader, w.latest(leader));
    }
    return false;
  }
  void repair_all(const Limits& limits) {
    for (int a = 0; a < limits.nodes; ++a) {
      for (int b = 0; b < limits.nodes; ++b) {
        for (int i = 0; i < kEntries; ++i) {
          fetch(a, b, i);
        }
      }
    }
    for (int a = 0; a < limits.nodes; ++a) {
      for (int b = 0; b < limits.nodes; ++b) {
        for (int i = 0; i < kEntries; ++i) {
          answer(a, b, i);
          remove(Rule::kProduct, limits, a, false);
        }
      }
    }
  }
};
static_assert(std::has_unique_object_representations_v<World>);

// Searches all states. If the rule is wrong, the search ends at the first error.
class Search {
 public:
  Search(Rule rule, const Limits& limits) : rule_(rule), limits_(limits) {
    const Nodes all = (1U << limits.nodes) - 1;
    for (Nodes voters = limits.changes ? 1 : all; voters <= all; voters = 2 * voters + 1) {
      World world;
      world.first.voters = voters;
      // All replicas are alike, so the first candidate is always replica 0.
      world.campaign(0, limits);
      open_.push_back(world);
    }
  }
  // Returns whether the outcome is the expected one.
  bool run() {
    while (!open_.empty() && (rule_ == Rule::kProduct || errors() == 0)) {
      const World world = open_.back();
      open_.pop_back();
      ++states_;
      const bool checked = rule_ == Rule::kProduct && !limits_.changes && limits_.corruptions == 1;
      stuck_ += checked && !world.recovers(limits_) ? 1 : 0;
      visit_all_after(world);
    }
    const bool expected = (rule_ == Rule::kProduct) == (errors() == 0) && stuck_ == 0;
    std::printf("  %-42s %9ld states, %ld lose an entry, %ld deceive a leader, %ld stuck%s\n",
                kNames[static_cast<int>(rule_)], states_, lost_, deceived_, stuck_,
                expected ? "" : "  <- WRONG");
    std::fflush(stdout);
    return expected;
  }

 private:
  [[nodiscard]] long errors() const { return lost_ + deceived_; }

  void visit_all_after(const World& world) {
    for (int a = 0; a < limits_.nodes; ++a) {
      visit_after(world, [&](World& w) { return w.campaign(a, limits_); });
      visit_after(world, [&](World& w) { return w.win(a, limits_); });
      visit_after(world, [&](World& w) { return w.sync(a); });
      visit_after(world, [&](World& w) { return w.crash(a, limits_); });
      visit_after(world, [&](World& w) { return w.remove(rule_, limits_, a, false); });
      visit_after(world, [&](World& w) { return w.remove(rule_, limits_, a, true); });
      for (Nodes voters = 0; voters >> limits_.nodes == 0; ++voters) {
        if (voters == 0 || limits_.changes) {
          visit_after(world, [&](World& w) { return w.propose(a, voters, limits_); });
        }
      }
      for (int term = 1; term <= limits_.terms; ++term) {
        for (int i = 0; i < world.terms[term].size; ++i) {
          visit_after(world, [&](World& w) { return w.receive(a, term, i); });
        }
      }
      for (int i = 0; i < world.node[a].size; ++i) {
        visit_after(world, [&](World& w) { return w.corrupt(a, i, limits_); });
      }
      for (int b = 0; b < limits_.nodes; ++b) {
        visit_after(world, [&](World& w) { return w.vote(a, b); });
        for (int i = 0; world.node[a].lost >> i != 0; ++i) {
          visit_after(world, [&](World& w) { return w.fetch(a, b, i); });
          visit_after(world, [&](World& w) { return w.answer(a, b, i); });
        }
      }
    }
  }
  template <class Step>
  void visit_after(const World& world, const Step& step) {
    World next = world;
    const Result result = step(next);
    lost_ += result == Result::kCommittedLost ? 1 : 0;
    deceived_ += result == Result::kLeaderDeceived ? 1 : 0;
    if (result != Result::kDone) {
      return;
    }
    next.forget_old_terms(limits_.nodes);
    const std::string_view bytes{reinterpret_cast<const char*>(&next), sizeof next};
    if (visited_.insert(std::hash<std::string_view>{}(bytes))) {
      open_.push_back(next);
    }
  }

  Rule rule_;
  Limits limits_;
  std::vector<World> open_;
  quorate::sim::FingerprintSet visited_;
  long states_ = 0;
  long lost_ = 0;
  long deceived_ = 0;
  long stuck_ = 0;
};

struct Bound {
  Limits limits;
  std::vector<Rule> rules;
  std::vector<Rule> rules_at_night;
};

const std::vector<Bound>& bounds() {
  using enum Rule;
  static const std::vector<Bound> all = {
      {{3, 2, 2, 2, 1, false}, {kProduct, kAllLack}, {}},
      {{2, 3, 3, 2, 1, false}, {kProduct}, {}},
      {{3, 2, 2, 1, 1, true}, {kJointAccepted}, {kProduct}},
      {{5, 2, 1, 1, 1, false}, {kTermKept}, {kProduct}},
      {{3, 4, 2, 1, 1, false}, {}, {kProduct, kOwnTermIgnored}},
      {{3, 2, 2, 2, 2, false}, {}, {kProduct}},
      {{3, 2, 2, 2, 1, true}, {}, {kProduct}},
      {{2, 3, 3, 3, 3, false}, {}, {kProduct}},
  };
  return all;
}

}  // namespace

int main(int argc, char** argv) {
  const bool at_night = argc > 1 && std::string_view{argv[1]} == "--night";
  int passed = 0;
  int failed = 0;
  for (const Bound& bound : bounds()) {
    std::vector<Rule> rules = bound.rules;
    if (at_night) {
      rules.insert(rules.end(), bound.rules_at_night.begin(), bound.rules_at_night.end());
    }
    const Limits& l = bound.limits;
    for (const Rule rule : rules) {
      std::printf("%d replicas, %d terms, %d entries, %d crashes, corrupt entries: %d%s\n", l.nodes,
                  l.terms, l.entries, l.crashes, l.corruptions,
                  l.changes ? ", with changes of the membership" : "");
      (Search{rule, l}.run() ? passed : failed) += 1;
    }
  }
  std::printf("%d passed, %d failed\n", passed, failed);
  return failed == 0 ? 0 : 1;
}
