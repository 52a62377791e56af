// Scripted tests: each function checks its arguments, takes a step, and throws if a check fails.
#include <algorithm>

#include "base/text.h"
#include "base/trace_record.h"
#include "quorate/testing.h"
#include "testing/simulation.h"

namespace quorate::testing {
namespace {

// advance() simulates each heartbeat for this time, so that elections and requests can end.
constexpr Duration kBusyTime = std::chrono::seconds{10};
// Afterwards, it simulates only this time before and after each timer.
constexpr Duration kTimerMargin = std::chrono::milliseconds{100};

void throw_if_failed(Simulation& simulation) {
  if (simulation.checker().has_failed()) {
    throw Failure{
        simulation.publish_failure(simulation.checker().explain_failure(), simulation.steps())};
  }
}

void begin_step(Simulation& simulation, const std::string& text) {
  throw_if_failed(simulation);
  simulation.add_step(simulation.world().now(), text);
}

void end_step(Simulation& simulation) {
  simulation.catch_up();
  throw_if_failed(simulation);
}

template <class T>
T await_answer(Simulation& simulation, Future<T> future) {
  std::optional<T> answer = simulation.await(std::move(future));
  throw_if_failed(simulation);
  if (!answer) {
    throw Failure{"A request never completed. This is a bug in Quorate."};
  }
  return *std::move(answer);
}

SimulatedMember& existing(Simulation& simulation, NodeId id) {
  if (id == kNoNode) {
    throw std::invalid_argument{
        "0 is not a member; ids begin at 1, and leader() returns 0 if there is no majority"};
  }
  if (!std::ranges::contains(simulation.voters(), id)) {
    throw std::invalid_argument{node_label(id) + " is not a member; use an id of members()"};
  }
  return simulation.member(id);
}

SimulatedMember& running(Simulation& simulation, NodeId id) {
  SimulatedMember& member = existing(simulation, id);
  if (!member.machine().up()) {
    throw std::invalid_argument{node_label(id) + " is down; call restart() first"};
  }
  return member;
}

void start_again(Simulation& simulation, SimulatedMember& member, const std::string& step) {
  begin_step(simulation, step + " of " + node_label(member.id()));
  simenv::Machine& machine = member.machine();
  machine.crash();
  machine.start();
  simulation.run_until([&] { return machine.up() || machine.down(); });
  end_step(simulation);
  if (!machine.up()) {
    throw Failure{member.start_error()};
  }
}

const TestedMachine& old_version_of(const Simulation& simulation) {
  if (simulation.old() == nullptr) {
    throw std::invalid_argument{
        "there is only one version; set ClusterOptions::upgrade_from to old_version<Machine>()"};
  }
  return *simulation.old();
}

void set_voters(Simulation& simulation, std::vector<NodeId> voters) {
  simulation.change_voters(std::move(voters));
  if (!simulation.run_until([&] { return !simulation.is_changing_voters(); })) {
    simulation.checker().fail("progress",
                              "The members cannot change without a majority of the old members and "
                              "of the new ones. Call restart() or heal() first.");
  }
  end_step(simulation);
}

Outcome no_leader() { return refused(Refusal::kNotLeader, "no member reaches a majority"); }

}  // namespace

ClusterBase::ClusterBase(const ClusterOptions& options, TestedMachine machine)
    : simulation_(std::make_unique<Simulation>(options, std::move(machine), true)) {
  end_step(*simulation_);
}
ClusterBase::~ClusterBase() = default;

// ---- Time

Timestamp ClusterBase::now() const { return simulation_->date(); }

void ClusterBase::advance(Duration time) {
  if (time < Duration{0}) {
    throw std::invalid_argument{"advance(): time cannot go back; pass a positive duration"};
  }
  begin_step(*simulation_, "advance by " + detail::print_duration(time));
  const Timestamp end = now() + time;
  simulation_->run_for(std::min(time, kBusyTime));
  while (now() < end && !simulation_->checker().has_failed()) {
    Duration idle = end - now();
    // A timer that is long overdue waits for a majority, which cannot return during this call.
    if (const auto next = simulation_->time_to_next_timer(); next && *next > -kBusyTime) {
      idle = std::min(idle, *next);
    }
    simulation_->skip(std::max(idle - kTimerMargin, Duration{0}));
    simulation_->run_for(std::min(end - now(), 2 * kTimerMargin));
  }
  end_step(*simulation_);
}

// ---- Faults

void ClusterBase::crash(NodeId member) {
  simenv::Machine& machine = running(*simulation_, member).machine();
  begin_step(*simulation_, "crash of " + node_label(member));
  machine.crash();
}

void ClusterBase::restart(NodeId member) {
  start_again(*simulation_, existing(*simulation_, member), "restart");
}

void ClusterBase::partition(const std::vector<NodeId>& side) {
  std::vector<NodeId> others = members();
  std::string names;
  for (const NodeId id : side) {
    names += " " + existing(*simulation_, id).machine().name();
    std::erase(others, id);
  }
  if (side.empty() || others.empty()) {
    throw std::invalid_argument{"partition(): name some of the members, but not all"};
  }
  begin_step(*simulation_, "partition of" + names);
  simenv::World& world = simulation_->world();
  std::string links;
  const auto cut = [&](NodeId from, NodeId to) {
    world.network().cut(simulation_->member(from).machine(), simulation_->member(to).machine());
    links += " " + std::to_string(from.value()) + ">" + std::to_string(to.value());
  };
  for (const NodeId inside : side) {
    for (const NodeId outside : others) {
      cut(inside, outside);
      cut(outside, inside);
    }
  }
  simulation_->trace()(
      TraceRecord{world.now(), "fault", "cut links"}.with("links", links.substr(1)).text());
}

void ClusterBase::heal() {
  begin_step(*simulation_, "end of all partitions");
  simulation_->world().network().heal();
  simulation_->trace()(TraceRecord{simulation_->world().now(), "fault-ends", "all"}.text());
  end_step(*simulation_);
}

// ---- Operation

Outcome ClusterBase::snapshot(NodeId member) {
  const SimulatedMember& found = running(*simulation_, member);
  begin_step(*simulation_, "snapshot of " + node_label(member));
  while (true) {
    Outcome outcome = await_answer(*simulation_, found.group().snapshot());
    if (outcome.done() || outcome.refusal != Refusal::kBusy) {
      return outcome;
    }
    simulation_->run_for(std::chrono::milliseconds{10});  // an automatic snapshot is being written
  }
}

NodeId ClusterBase::add_member() {
  std::vector<NodeId> voters = members();
  const NodeId added = voters.emplace_back(simulation_->start_new_node());
  begin_step(*simulation_, "addition of " + node_label(added));
  set_voters(*simulation_, std::move(voters));
  return added;
}

void ClusterBase::remove_member(NodeId member) {
  std::vector<NodeId> voters = members();
  std::erase(voters, existing(*simulation_, member).id());
  if (voters.empty()) {
    throw std::invalid_argument{node_label(member) + " is the last member; add another one first"};
  }
  begin_step(*simulation_, "removal of " + node_label(member));
  set_voters(*simulation_, std::move(voters));
}

void ClusterBase::upgrade(NodeId member) {
  old_version_of(*simulation_);
  existing(*simulation_, member).install(simulation_->tested());
  start_again(*simulation_, simulation_->member(member), "upgrade");
}

void ClusterBase::downgrade(NodeId member) {
  existing(*simulation_, member).install(old_version_of(*simulation_));
  start_again(*simulation_, simulation_->member(member), "downgrade");
}

// ---- Requests and inspection

Outcome ClusterBase::send(NodeId member, detail::TestedCommand command) {
  throw_if_failed(*simulation_);
  if (member == kNoNode) {
    return no_leader();
  }
  const SentRequest& request =
      simulation_->send(running(*simulation_, member).id(), std::move(command));
  simulation_->run_until([&] { return request.outcome.has_value(); });
  end_step(*simulation_);
  return request.outcome.value_or(Outcome{});
}

Outcome ClusterBase::begin_read(NodeId member) {
  if (member == kNoNode) {
    return no_leader();
  }
  const auto query = [](const StateMachine&) { return true; };
  return await_answer(*simulation_, running(*simulation_, member).group().read(query)).outcome;
}

void ClusterBase::add_invariant(detail::Invariant invariant) {
  simulation_->checker().add_invariant(std::move(invariant));
}

std::vector<NodeId> ClusterBase::members() const { return simulation_->voters(); }

NodeId ClusterBase::leader() {
  const NodeId found = simulation_->find_leader();
  throw_if_failed(*simulation_);
  return found;
}

GroupStatus ClusterBase::status(NodeId member) {
  return await_answer(*simulation_, running(*simulation_, member).group().status()).value();
}

const MemoryMachine& ClusterBase::machine_of(NodeId member) const {
  const Instance* const instance = running(*simulation_, member).instance();
  if (instance == nullptr || &instance->version() != &simulation_->tested()) {
    throw std::invalid_argument{node_label(member) +
                                " does not run the tested version; call upgrade() first, or send a "
                                "query with propose_at()"};
  }
  return instance->machine();
}

Result<void> ClusterBase::save_timeline(const std::string& path) const {
  return simulation_->save_timeline(path, {});
}

}  // namespace quorate::testing
