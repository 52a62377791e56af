// SimulatedMember: a real node with the tested state machine, on a simulated machine.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "env/sim/world.h"
#include "node/node_implementation.h"
#include "testing/machine_checker.h"

namespace quorate::testing {

class SimulatedMember {
 public:
  // The objects that all members of a cluster share.
  struct Context {
    simenv::World& world;
    MachineChecker& checker;
    const NodeOptions& options;  // those that do not depend on the member
    std::function<void(NodeId, const NodeEvent&)> on_event;
    std::function<void(const std::string&)> trace;  // receives JSON lines; may be empty
  };

  // Adds a machine to the world, but does not start it. `members` and `start` are the options for
  // the first start.
  SimulatedMember(Context context, NodeId id, std::vector<Member> members, Start start,
                  const TestedMachine& version);
  SimulatedMember(const SimulatedMember&) = delete;
  SimulatedMember& operator=(const SimulatedMember&) = delete;

  // Returns the id with the address of its simulated machine.
  static Member location_of(NodeId id);

  // Selects the state machine for the next start.
  void install(const TestedMachine& version);
  // Ends the node for good.
  void retire();

  // Sends a command or a query. Requires: machine().up().
  void send(const detail::TestedCommand& command, Done done);
  // Returns a handle that is valid until the machine crashes. Requires: machine().up().
  [[nodiscard]] Group group() const { return node().group(kFirstGroup); }

  [[nodiscard]] NodeId id() const { return id_; }
  [[nodiscard]] simenv::Machine& machine() const { return machine_; }
  // Returns the state machine, or null if the node has none now.
  [[nodiscard]] const Instance* instance() const { return instance_; }
  [[nodiscard]] Index applied() const { return applied_; }
  // Returns the error of the last restart, or an empty string.
  [[nodiscard]] const std::string& start_error() const { return start_error_; }

 private:
  class CheckedMachine;
  class Process;

  std::unique_ptr<simenv::Program> open(env::Env& env);
  [[nodiscard]] NodeOptions node_options();
  [[nodiscard]] NodeImplementation& node() const;
  Outcome run_query(const std::string& query, Outcome outcome);
  void trace_note(const char* what) const;

  Context context_;
  NodeId id_;
  simenv::Machine& machine_;
  std::vector<Member> first_members_;
  Start start_;
  const TestedMachine* version_;
  bool is_retired_ = false;
  std::string start_error_;
  Instance* instance_ = nullptr;
  Index applied_;
};

}  // namespace quorate::testing
