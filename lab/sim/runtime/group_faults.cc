#include "lab/sim/runtime/group_faults.h"

#include <algorithm>

#include "lab/sim/runtime/registers.h"

namespace quorate::simenv {
namespace {

constexpr int kAttemptsToLeave = 10;
constexpr Duration kBetweenAttemptsToLeave = std::chrono::milliseconds{100};

void ignore_outcome(const Outcome& /*outcome*/) {}

}  // namespace

void GroupFaults::add_to(Faults& faults, bool with_rejoins) {
  faults.add("temporary group", 4, [this](Faults::Fault& fault) { use_temporary_group(fault); });
  if (with_rejoins) {
    faults.add("node that leaves the group", 4,
               [this](Faults::Fault& fault) { leave(fault.victim->index(), kAttemptsToLeave); });
    faults.add("broken state machine", 3, [this](Faults::Fault& fault) { break_replica(fault); });
  }
}

// Creates a group on one node, and removes it while it writes commands and a snapshot.
void GroupFaults::use_temporary_group(Faults::Fault& fault) {
  const std::size_t i = fault.victim->index();
  fault.happened = node_(i) != nullptr;
  if (!fault.happened) {
    return;
  }
  const GroupId group = last_group_ = GroupId{last_group_.value() + 1};
  Members alone;
  alone.set(members_.all()[i]);
  node_(i)->create(group, alone, ignore_outcome);
  const Duration remove_after = fault.random.between(Duration{1}, 2 * fault.length);
  for (const Duration before : {Duration{5000}, Duration{500}, Duration{0}}) {
    world_.after(remove_after + (Duration{5000} - before), [this, i, group, before] {
      if (Runtime* one = node_(i)) {
        one->propose(group, Registers::command(sim::Act::kPut, "k", "v"), RequestRoute::kThisMember,
                     ignore_outcome);
        one->snapshot(group, ignore_outcome);
        if (before == Duration{0}) {
          end_group(*one, group);
        }
      }
    });
  }
}

void GroupFaults::end_group(Runtime& node, GroupId group) {
  node.remove(group, true, [this, group](const Outcome& outcome) {
    report_.counts["removed group"] += outcome.done() && ended_.insert(group).second ? 1 : 0;
  });
}

// Lets the state machine fail, in half of the cases at a restart, and then replaces the replica.
// The node gets another group, which must start nevertheless.
void GroupFaults::break_replica(Faults::Fault& fault) {
  const std::size_t i = fault.victim->index();
  fault.happened = node_(i) != nullptr;
  if (!fault.happened) {
    return;
  }
  Members alone;
  alone.set(members_.all()[i]);
  last_group_ = GroupId{last_group_.value() + 1};
  node_(i)->create(last_group_, alone, ignore_outcome);
  machines_.make_broken(i);
  if (fault.random.one_in(2)) {
    world_.after(kBetweenAttemptsToLeave, [this, &host = *fault.victim] {
      host.kill();
      world_.start_after(Duration{1}, host);
    });
  }
  const Duration failing = 3 * kBetweenAttemptsToLeave;
  world_.after(failing, [this, i] { leave(i, kAttemptsToLeave); });
  world_.after(failing + fault.length, [this, i] { machines_.repair(world_, i); });
}

// Removes the node from the members. As soon as the node knows this, it deletes its log.
void GroupFaults::leave(std::size_t i, int attempts) {
  Runtime* const one = node_(i);
  if (is_stopped_ || attempts == 0 || one == nullptr) {
    return;
  }
  set_voter(members_.all()[i].id, false);
  one->status(kSimulatedGroup, [this, one, i, attempts](const Result<Status>& status) {
    const Term term = status ? status->at.term : Term{};
    one->remove(kSimulatedGroup, false, [this, i, attempts, term](const Outcome& outcome) {
      if (outcome.done()) {
        machines_.on_replaced(i);
      }
      world_.after(kBetweenAttemptsToLeave, [this, i, attempts, term, done = outcome.done()] {
        if (done) {
          join_again(i, term);
        } else {
          leave(i, attempts - 1);
        }
      });
    });
  });
}

// Joins the group, checks that the node remembers its term, and makes it a voter.
void GroupFaults::join_again(std::size_t i, Term term_before) {
  Runtime* const one = node_(i);
  if (one == nullptr) {
    return;  // the node joins when it starts
  }
  one->join(kSimulatedGroup, [this, one, i, term_before](const Outcome& outcome) {
    ++report_.counts[outcome.done() ? "group joined again" : "refused request"];
    one->status(kSimulatedGroup, [this, term_before](const Result<Status>& status) {
      if (status && status->at.term < term_before) {
        report_.note("a node that has joined again has forgotten its term: " +
                     describe(status->at));
      }
    });
    world_.after(Duration{1}, [this, i] { set_voter(members_.all()[i].id, true); });
  });
}

// Asks all nodes to make this node a voter, or to remove it. Only the leader accepts the request.
void GroupFaults::set_voter(NodeId id, bool is_voter) {
  const auto revise = [id, is_voter](const Configuration& now) -> Result<Configuration> {
    Configuration next = now.final_form();
    std::erase(next.learners, id);
    std::erase(next.voters, id);
    if (is_voter) {
      next.voters.insert(std::ranges::upper_bound(next.voters, id), id);
    }
    const bool is_change = next != now && !next.voters.empty();
    return is_change ? Result<Configuration>{next} : invalid("no change is possible");
  };
  for (std::size_t i = 0; i < members_.all().size() && !is_stopped_; ++i) {
    if (Runtime* one = node_(i)) {
      one->change(kSimulatedGroup, revise, ignore_outcome);
    }
  }
}

}  // namespace quorate::simenv
