#include "lab/sim/runtime/membership_faults.h"

#include <algorithm>

#include "lab/sim/runtime/cluster_observer.h"

namespace quorate::simenv {

void MembershipFaults::add_to(Faults& faults, const ClusterSetup& setup, NodeId unreliable) {
  unreliable_ = unreliable;
  // Most runs retire no node, so that the group can spare its leader at the end. GroupFaults adds
  // nodes again by itself, so it must not meet a retired one.
  retires_nodes_ = setup.two_voters || (setup.seed % 4 == 1 && !setup.group_faults);
  leaves_two_voters_ = setup.two_voters;
  report_.counts["retired node"] = 0;
  faults.add("change of voters", 2, [this](Faults::Fault& fault) { change_voters(fault); });
}

// Returns the next configuration. With ClusterSetup::two_voters, its voters are the unreliable node
// and one other node. Otherwise, each node is a voter, a learner or no member at random. The result
// is then empty if the reliable voters alone would not be a majority.
std::optional<Configuration> MembershipFaults::draw_configuration(Random& random) const {
  Configuration target;
  if (leaves_two_voters_) {
    const NodeId other{unreliable_.value() % members_.all().size() + 1};
    target.voters = {std::min(unreliable_, other), std::max(unreliable_, other)};
    return target;
  }
  for (const Location& member : members_.all()) {
    if (!random.one_in(6) && !is_retired(member.id)) {
      (random.one_in(3) ? target.learners : target.voters).push_back(member.id);
    }
  }
  const auto reliable = std::ssize(target.voters) - std::ranges::count(target.voters, unreliable_);
  return 2 * reliable > std::ssize(target.voters) ? std::optional{target} : std::nullopt;
}

void MembershipFaults::change_voters(Faults::Fault& fault) {
  const std::optional<Configuration> drawn = draw_configuration(fault.random);
  fault.happened = drawn.has_value();
  if (!drawn) {
    return;
  }
  const Configuration& target = *drawn;
  const std::uint64_t number = fault.number;
  const auto revise = [this, target, number](const Configuration& now) -> Result<Configuration> {
    if (std::ranges::any_of(retired_, [&target](NodeId id) { return target.contains(id); })) {
      return invalid("a member has been retired in the meantime");
    }
    changes_.push_back(number);
    Configuration next = target;
    next.context = now.context;
    return next;
  };
  const auto done = [this, target, number](const Outcome& outcome) {
    if (outcome.done() && retires_nodes_) {
      world_.after(Duration{1}, [this, target, number] { retire_removed_nodes(target, number); });
    }
  };
  for_each_node_([&](Runtime& node) { node.change(kSimulatedGroup, revise, done); });
}

// Retires the nodes that the fault `number` has removed, so that later repairs must succeed without
// them. At least two nodes keep running, so that their states can be compared. Does nothing if a
// later change has begun, because this change may add the nodes again.
void MembershipFaults::retire_removed_nodes(const Configuration& configuration,
                                            std::uint64_t number) {
  const auto is_other = [number](std::uint64_t change) { return change != number; };
  if (!retires_nodes_ ||
      std::any_of(std::ranges::find(changes_, number), changes_.end(), is_other)) {
    return;
  }
  for (const Location& member : members_.all()) {
    if (!configuration.contains(member.id) && retired_.size() + 2 < members_.all().size() &&
        retired_.insert(member.id).second) {
      world_.machine(name_of_node(member.id)).kill();
      ++report_.counts["retired node"];
    }
  }
}

void MembershipFaults::add_removed_nodes() {
  const auto revise = [this](const Configuration& now) -> Result<Configuration> {
    Configuration next = now;
    for (const Location& member : members_.all()) {
      if (!now.contains(member.id) && !is_retired(member.id)) {
        next.learners.push_back(member.id);
      }
    }
    std::ranges::sort(next.learners);
    return next == now ? invalid("no node is removed") : Result<Configuration>{next};
  };
  for_each_node_(
      [&](Runtime& node) { node.change(kSimulatedGroup, revise, [](const Outcome&) {}); });
}

}  // namespace quorate::simenv
