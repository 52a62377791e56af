// LibraryCluster: a test fixture that runs the nodes of the library on simulated machines.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

#include "env/sim/world.h"
#include "lab/sim/runtime/registers.h"
#include "node/node_implementation.h"

namespace quorate::simenv {

using namespace std::chrono_literals;

struct LibraryProgram final : Program {
  explicit LibraryProgram(std::shared_ptr<NodeImplementation> opened) : node(std::move(opened)) {}
  ~LibraryProgram() override { node->close(); }

  std::shared_ptr<NodeImplementation> node;
};

// The machines n1, n2 and n3, each with a node of the same new cluster.
class LibraryCluster {
 public:
  // Can change the options of a node, and returns its state machines. The default is Registers.
  using Prepare = std::function<Node::Machines(NodeId, NodeOptions&, env::Files&)>;

  explicit LibraryCluster(std::uint64_t seed, Prepare prepare = {})
      : world(seed), prepare_(std::move(prepare)) {
    for (const char* name : {"n1", "n2", "n3"}) {
      add_machine(name);
    }
    start_all();
  }
  ~LibraryCluster() {
    for (const auto& violation : world.violations()) {
      ADD_FAILURE() << violation.what;
    }
  }

  void add_machine(const std::string& name) {
    world.add(name).run([this, name](env::Env& env) { return open(env, name); });
  }
  void run_until(const std::function<bool()>& condition) {
    QUORATE_ASSERT(world.run_until(condition, 60s), start_error);
  }
  void start_all() {
    world.heal();
    run_until([&] { return std::ranges::all_of(world.machines(), &Machine::up); });
  }
  // Runs the simulation until the future has its value.
  template <class T>
  T await(Future<T> future) {
    const auto result = std::make_shared<std::optional<T>>();
    future.then([result](T value) { result->emplace(std::move(value)); });
    run_until([&] { return result->has_value(); });
    return **result;
  }

  Machine& machine(NodeId id) const { return *world.machines().at(id.value() - 1); }
  NodeImplementation& node(NodeId id) const {
    return *dynamic_cast<LibraryProgram&>(*machine(id).program()).node;
  }
  Group group(NodeId id) const { return node(id).group(kFirstGroup); }
  // Waits until a running node has become the leader.
  NodeId leader() {
    run_until([&] { return last_leader != kNoNode && machine(last_leader).up(); });
    return last_leader;
  }
  Outcome append(std::string_view text) {
    return await(group(leader()).propose(Registers::command(sim::Act::kAppend, "k", text).text()));
  }
  std::string read(NodeId id) {
    return *await(group(id).read([](const Registers& all) { return all.get("k"); }));
  }
  Future<Outcome> wait_for(NodeId id, const std::string& text,
                           const RequestOptions& options = {}) const {
    return Future<Outcome>::of([&](const Done& done) {
      const auto check = [done, text](const Outcome& outcome, const StateMachine* state) {
        const bool is_over =
            state == nullptr || dynamic_cast<const Registers&>(*state).get("k") == text;
        if (is_over) {
          done(outcome);
        }
        return is_over;
      };
      group(id).read_until(check, options);
    });
  }
  // Blocks the state machine in a query, until the returned notification is notified.
  auto block_machine(NodeId id) const {
    auto unblocked = envs.at(id)->make_notification();
    const auto block = [unblocked](const StateMachine& /*machine*/) {
      unblocked->wait();
      return true;
    };
    static_cast<void>(group(id).read(block, ReadKind::kLocal));
    return unblocked;
  }
  Outcome transfer_to_best_successor(NodeId from) {
    return await(Future<Outcome>::of([&](const Done& done) {
      node(from).with_runtime(
          [&](Runtime& runtime) { runtime.transfer(kFirstGroup, kNoNode, done); });
    }));
  }

  Start start = Start::kNewCluster;
  std::string start_error;
  NodeId last_leader;
  std::map<NodeId, env::Env*> envs;
  World world;

 private:
  std::unique_ptr<Program> open(env::Env& env, const std::string& name) {
    envs[NodeId{world.machine(name).index() + 1}] = &env;
    NodeOptions options;
    options.directory = "/data";
    options.address = name + ":7000";
    options.client_port.address = name + ":7001";
    options.members = {{NodeId{1}, "n1:7000"}, {NodeId{2}, "n2:7000"}, {NodeId{3}, "n3:7000"}};
    options.start = start;
    options.segment_bytes = 64U << 10U;
    const NodeId id{world.machine(name).index() + 1};
    options.on_event = [this, id](const NodeEvent& event) {
      if (event.kind == NodeEvent::Kind::kLeaderReady) {
        last_leader = id;
      }
    };
    const std::shared_ptr<env::Env> owned_by_machine{&env, [](env::Env*) {}};
    Node::Machines machines = [&env](GroupId) { return std::make_unique<Registers>(env.files()); };
    if (prepare_) {
      machines = prepare_(id, options, env.files());
    }
    auto opened = NodeImplementation::open(owned_by_machine, options, machines);
    if (!opened) {
      start_error = opened.error().message;
      return nullptr;
    }
    return std::make_unique<LibraryProgram>(std::move(*opened));
  }

  Prepare prepare_;
};

}  // namespace quorate::simenv
