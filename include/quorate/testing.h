// Tests a state machine on real nodes with a simulated network, disks and time. The tests need no
// threads, ports or test framework. Link them with the CMake target quorate::testing.
//
//     quorate::testing::Cluster<Counter> cluster;  // the test controls each step
//     cluster.propose(Add{5});
//     cluster.crash(cluster.leader());
//     assert(*cluster.propose(Add{1}) == 6);
//
//     quorate::testing::RandomTest<Counter> test;  // the simulator chooses commands and faults
//     test.generate([](auto& random) { return Add{random.between(0, 9)}; });
//     test.invariant("the total is not negative", [](const Counter& c) { return c.total >= 0; });
//     assert(test.run());
//
// The state machine is typed (typed.h), or derives from MemoryMachine. docs/library/testing.md
// lists the checks. Functions throw std::invalid_argument if the test itself has a mistake. If the
// process aborts or crashes during a simulation, it first prints the seed and the steps.
#pragma once

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "quorate/detail/tested_machine.h"

namespace quorate::testing {

// Returns an earlier version of a state machine, for the option `upgrade_from`. Its constructor
// receives the arguments.
template <class Machine, class... Argument>
detail::TestedMachine old_version(const Argument&... arguments) {
  return detail::tested_machine<Machine>(arguments...);
}

// A command of a MemoryMachine that needs a version (RequestOptions::min_version).
struct VersionedCommand {
  std::string bytes;
  std::uint32_t min_version = 0;
};

// The options of a simulated cluster.
struct ClusterOptions {
  std::size_t members = 3;  // from 1 to 9; their ids are 1, 2, 3 and so on
  std::uint64_t seed = 1;   // determines the whole run; a RandomTest begins with this seed
  // If this is the result of old_version(), the members begin with that version.
  detail::TestedMachine upgrade_from = {};
  // Changes the options of each node, such as its timeouts. The simulator ignores the directory,
  // the addresses, the members, the groups and the TLS files.
  std::function<void(NodeOptions&)> configure = {};
  // The file that receives the timeline of a failed run. If it is empty, no file is written.
  std::string timeline = "quorate-timeline.html";
};

// ---- Scripted tests

// Each function of a Cluster throws this exception if a check has failed. Its text has the reason,
// the steps of the test, and the path of the timeline.
class Failure : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

class Simulation;

// The part of a Cluster that does not depend on the type of the state machine.
class ClusterBase {
 public:
  ClusterBase(const ClusterBase&) = delete;
  ClusterBase& operator=(const ClusterBase&) = delete;

  // ---- Time

  // Returns the time on the clocks of the members. It begins on 1 January 2020.
  [[nodiscard]] Timestamp now() const;
  // Lets time pass, so that timers expire. Idle periods are skipped, so days take milliseconds.
  void advance(Duration time);

  // ---- Faults

  // Cuts the power of a member. Its disk may lose or tear the writes that were not synced.
  void crash(NodeId member);
  // Starts a member again. A running member crashes first. If the node refuses to start, throws
  // Failure with its error, and the test can continue without it.
  void restart(NodeId member);
  // Cuts the network between these members and all others.
  void partition(const std::vector<NodeId>& side);
  // Ends all partitions.
  void heal();

  // ---- Operation

  // Lets a member take a snapshot, from which it restores its state after a restart.
  Outcome snapshot(NodeId member);
  // Adds a voter with an empty disk and the tested version, and returns its id. Requires: a
  // majority is running.
  NodeId add_member();
  // Removes a member and stops it permanently. Requires: a majority is running.
  void remove_member(NodeId member);
  // Restarts a member with the tested version.
  void upgrade(NodeId member);
  // Restarts a member with the version in ClusterOptions::upgrade_from.
  void downgrade(NodeId member);

  // ---- Inspection

  // Returns the ids of all members, including crashed ones.
  [[nodiscard]] std::vector<NodeId> members() const;
  // Waits for a leader that reaches a majority. Returns kNoNode after 40 election timeouts.
  NodeId leader();
  // Returns the status of a running member.
  GroupStatus status(NodeId member);
  // Writes the run so far as an HTML report.
  Result<void> save_timeline(const std::string& path) const;

 protected:
  ClusterBase(const ClusterOptions& options, detail::TestedMachine machine);
  ~ClusterBase();

  void add_invariant(detail::Invariant invariant);
  Outcome send(NodeId member, detail::TestedCommand command);
  // Waits until a linearizable read at the member may proceed.
  Outcome begin_read(NodeId member);
  [[nodiscard]] const MemoryMachine& machine_of(NodeId member) const;

 private:
  std::unique_ptr<Simulation> simulation_;
};

// A simulated cluster that a test controls step by step. Time passes only within its functions.
// They return when the members that reach a majority have applied all commands.
template <class Machine>
class Cluster : public ClusterBase {
 public:
  // Starts the members, and waits for a leader. The constructor of each state machine receives
  // copies of the arguments.
  template <class... Argument>
  explicit Cluster(const ClusterOptions& options, const Argument&... arguments)
      : ClusterBase(options, detail::tested_machine<Machine>(arguments...)) {}
  Cluster() : Cluster(ClusterOptions{}) {}

  // Sends a command or a query to the leader, and returns the Response. For a MemoryMachine, the
  // command is a string, and the function returns an Outcome.
  template <class Command>
  auto propose(const Command& command) {
    return propose_at(leader(), command);
  }
  // Sends a command or a query to this member, which forwards it to the leader if it can.
  template <class Command>
  auto propose_at(NodeId member, const Command& command) {
    Outcome outcome = send(member, detail::tested_command<Machine>(command));
    if constexpr (detail::HasOwnFormat<Machine> || !detail::can_be_simulated<Machine>()) {
      return outcome;
    } else {
      return detail::decode_response<detail::ResultOf<Machine, Command>>(std::move(outcome));
    }
  }
  // Runs a linearizable read at the leader, and returns the Response. The query is a function or a
  // pointer to a member, such as `&Counter::total`. Requires: the leader has the tested version.
  template <class Query>
  auto read(Query query) {
    static_assert(std::is_invocable_v<Query&, const Machine&>,
                  "a query must accept a const reference to the state machine");
    const NodeId member = leader();
    using Value = std::remove_cvref_t<std::invoke_result_t<Query&, const Machine&>>;
    Response<Value> response{begin_read(member)};
    if (response.outcome.done()) {
      response.value.emplace(std::invoke(query, state(member)));
    }
    return response;
  }

  // Returns the state machine of a member, which is valid until the member crashes. Requires: the
  // member runs the tested version.
  [[nodiscard]] const Machine& state(NodeId member) const {
    return detail::state_of<Machine>(machine_of(member));
  }
  // Checks an invariant after each further command, as RandomTest::invariant() does.
  template <class Function>
  void invariant(std::string name, Function holds) {
    add_invariant(detail::invariant_of<Machine>(std::move(name), std::move(holds)));
  }
};

// ---- Random tests

// The random numbers for the generators of commands. They depend only on the seed of the run. In
// half of the runs, a draw from up to 16 values usually repeats the previous draw from as many
// values, so that several commands in a row concern the same item.
class Random {
 public:
  // `below` returns a random number below its argument, or 64 random bits for the argument 0.
  explicit Random(std::function<std::uint64_t(std::uint64_t)> below) : below_(std::move(below)) {}

  // Returns a number from `low` to `high`, both included. It has the type of `high`.
  template <std::integral Number>
  Number between(std::type_identity_t<Number> low, Number high) {
    if (high < low) {
      throw std::invalid_argument{"Random::between(): `low` is above `high`; swap them"};
    }
    const auto first = static_cast<std::uint64_t>(low);
    const std::uint64_t count = static_cast<std::uint64_t>(high) - first + 1;
    return static_cast<Number>(first + below_(count));
  }
  // Returns a duration from `low` to `high`, both included.
  std::chrono::milliseconds between(std::chrono::milliseconds low, std::chrono::milliseconds high) {
    return std::chrono::milliseconds{between(low.count(), high.count())};
  }
  // Returns true with the probability 1/n.
  bool one_in(int n) { return between(1, n) == 1; }
  // Returns a copy of an element of a container.
  template <class Container>
  auto pick(const Container& elements) {
    if (std::empty(elements)) {
      throw std::invalid_argument{"Random::pick(): the container is empty; check this first"};
    }
    return *std::next(std::begin(elements), between(0, std::ssize(elements) - 1));
  }
  // Returns one of the values, as in `pick({"ann", "bob"})`.
  template <class T>
  T pick(std::initializer_list<T> values) {
    return pick<std::initializer_list<T>>(values);
  }

 private:
  std::function<std::uint64_t(std::uint64_t)> below_;
};

// The size of a random test.
struct RunOptions {
  std::uint64_t seeds = 100;   // the number of runs, with consecutive seeds
  std::size_t commands = 100;  // in each run; about ten are sent in a simulated second
};

// The result of a random test. It converts to true if all runs have passed.
struct [[nodiscard]] Report {
  std::string failure;             // the reason of the first failure, or empty
  std::uint64_t seed = 0;          // the seed of the failed run
  std::vector<std::string> steps;  // the commands and faults that the failure needs
  // How often each fault and each outcome has occurred, such as `crash` or `Buy: rejected`.
  std::map<std::string, std::size_t> counts;

  explicit operator bool() const { return failure.empty(); }
};

}  // namespace quorate::testing

namespace quorate::detail {

// A RandomTest without the types of the application.
struct RandomSetup {
  // A generator of commands, and how often it is chosen.
  struct Generator {
    int weight = 1;
    std::function<TestedCommand(testing::Random&, const MemoryMachine&)> generate;
  };
  testing::ClusterOptions options;
  TestedMachine machine;
  std::vector<Generator> generators = {};
  std::vector<Invariant> invariants = {};
  std::vector<ResultCheck> checks = {};
};
// Implements RandomTest::run().
testing::Report run_random_test(const RandomSetup& setup, const testing::RunOptions& size);

}  // namespace quorate::detail

namespace quorate::testing {

// Sends random commands to simulated clusters, while members crash, lose their connections, take
// snapshots and are replaced. Between commands, the time sometimes skips to a timer. With
// ClusterOptions::upgrade_from, each run has a rolling upgrade.
template <class Machine>
class RandomTest {
 public:
  // The constructor of each state machine receives copies of the arguments.
  template <class... Argument>
  explicit RandomTest(const ClusterOptions& options, const Argument&... arguments)
      : setup_{options, detail::tested_machine<Machine>(arguments...)} {}
  RandomTest() : RandomTest(ClusterOptions{}) {}

  // Adds a function that returns a command or a query. It receives a `Random&`, and optionally the
  // newest state as a `const Machine&`. A generator with twice the weight is called twice as often.
  template <class Function>
  void generate(Function function, int weight = 1) {
    if constexpr (std::is_invocable_v<const Function&, Random&, const Machine&>) {
      setup_.generators.push_back(
          {weight, [function = std::move(function)](Random& random, const MemoryMachine& machine) {
             return detail::tested_command<Machine>(
                 function(random, detail::state_of<Machine>(machine)));
           }});
    } else if constexpr (std::is_invocable_v<const Function&, Random&>) {
      generate([function = std::move(function)](Random& random,
                                                const Machine&) { return function(random); },
               weight);
    } else {
      static_assert(!sizeof(Function),
                    "a generator must accept (Random&) or (Random&, const Machine&), and must not "
                    "be mutable, because only the seed may determine a run");
    }
  }
  // Checks after each command that `holds` returns true for the state machine. If the state machine
  // is typed, `holds` can take the Timestamp of the command as a second parameter.
  template <class Function>
  void invariant(std::string name, Function holds) {
    setup_.invariants.push_back(detail::invariant_of<Machine>(std::move(name), std::move(holds)));
  }
  // Checks that `holds(before, command, response, after)` returns true for each generated command
  // or query of this type, also if it is rejected. `before` and `after` are the states around it,
  // and `response` is what Cluster::propose() would return. A fifth parameter can take the
  // Timestamp. For a MemoryMachine, omit the type.
  template <class Command = std::string, class Function>
  void check(std::string name, Function holds) {
    setup_.checks.push_back(
        detail::result_check_of<Machine, Command>(std::move(name), std::move(holds)));
  }

  // Runs one seed after the other, until one fails. Then removes all commands and faults that the
  // failure does not need, prints the rest to standard error, and saves the timeline.
  Report run(const RunOptions& size = {}) const { return detail::run_random_test(setup_, size); }

 private:
  detail::RandomSetup setup_;
};

}  // namespace quorate::testing
