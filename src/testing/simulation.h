// Simulation: one run of a cluster with the tested state machine. It owns the members, and records
// the steps of the test. Scripted tests (cluster.cc) and random tests (random_runs.cc) drive it.
//
// After a check has failed, no more time passes.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "diagnosis/timeline_page.h"
#include "env/sim/faults.h"
#include "env/sim/world.h"
#include "quorate/testing.h"
#include "testing/fatal_signals.h"
#include "testing/machine_checker.h"
#include "testing/requests.h"
#include "testing/simulated_member.h"

namespace quorate::testing {

class Simulation {
 public:
  // Starts the members, and waits for a leader. Throws std::invalid_argument for invalid options.
  Simulation(ClusterOptions options, TestedMachine tested, bool records_timeline);
  Simulation(const Simulation&) = delete;
  Simulation& operator=(const Simulation&) = delete;

  simenv::World& world() { return world_; }
  // Creates the random faults of this run, which then appear among the steps.
  simenv::Faults& add_faults(simenv::Faults::Setup setup, simenv::Faults::Cluster targets) {
    return faults_.emplace(world_, std::move(setup), std::move(targets));
  }
  MachineChecker& checker() { return checker_; }
  [[nodiscard]] const TestedMachine& tested() const { return tested_; }
  // Returns the version with which the members have begun, or null if there is no upgrade.
  [[nodiscard]] const TestedMachine* old() const {
    return options_.upgrade_from.make ? &options_.upgrade_from : nullptr;
  }

  // ---- Time

  // Runs until the condition is true. Returns false after a failure, or if the condition remains
  // false for much longer than a healthy cluster needs for any task.
  bool run_until(const std::function<bool()>& condition);
  void run_for(Duration time);
  // Runs until the future has its value. Returns nullopt if run_until() fails.
  template <class T>
  std::optional<T> await(Future<T> future) {
    const auto result = std::make_shared<std::optional<T>>();
    future.then([result](T value) { result->emplace(std::move(value)); });
    run_until([&] { return result->has_value(); });
    return *result;
  }
  // Runs until the members that reach a majority have applied all commands.
  void catch_up();
  // Returns the date on a clock that no fault has changed.
  [[nodiscard]] Timestamp date() const { return origin_ + world_.now().time_since_epoch(); }
  // Advances the date on all machines, which affects timers, but not the timeouts of Raft.
  void skip(Duration time);
  // Returns the time until the next timer expires on the clock of the last leader.
  std::optional<Duration> time_to_next_timer();

  // ---- Members

  [[nodiscard]] const std::vector<NodeId>& voters() const { return voters_; }
  SimulatedMember& member(NodeId id) { return members_.at(id.value() - 1); }
  // Returns the leader of the newest term, which may have crashed since.
  SimulatedMember& last_leader() { return member(leader_); }
  // Waits for a leader that reaches a majority, or returns kNoNode.
  NodeId find_leader();
  // Starts a node that can join the cluster.
  NodeId start_new_node();
  // Repeats a change of the voters until it succeeds, and then retires the removed members.
  // Requires: no other change is in progress.
  void change_voters(std::vector<NodeId> target);
  [[nodiscard]] bool is_changing_voters() const { return !next_voters_.empty(); }

  // ---- Steps and reports

  // Sends a request. The result receives its outcome later. Requires: the member is up.
  const SentRequest& send(NodeId to, detail::TestedCommand command);
  // Fails unless the outcomes of all requests match the log.
  void check_outcomes();
  // Adds an action of the test to the list of steps.
  void add_step(Instant at, const std::string& text) { actions_.emplace(at, text); }
  // Returns a function that adds a line to the timeline. It is empty if there is no timeline.
  std::function<void(const std::string&)> trace();
  // Returns the actions, faults and requests in the order of their times.
  [[nodiscard]] std::vector<std::string> steps() const;
  // Adds the outcomes of the requests and the snapshots to Report::counts.
  void add_counts(std::map<std::string, std::size_t>& counts) const;
  // Writes the timeline, which ends with `failure` unless it is empty. Requires: there is one.
  Result<void> save_timeline(const std::string& path, const std::string& failure) const;
  // Saves the timeline of a failed run, and returns the text for the user.
  [[nodiscard]] std::string publish_failure(const std::string& failure,
                                            const std::vector<std::string>& steps) const;

 private:
  [[nodiscard]] NodeOptions node_options() const;
  NodeId start_node(const std::vector<NodeId>& members, Start start, const TestedMachine& version);
  bool run_until(const std::function<bool()>& condition, Duration limit);
  void on_event(NodeId id, const NodeEvent& event);
  void on_outcome(std::size_t number, Outcome outcome);
  void request_change();
  void on_change_ended(bool is_done);
  bool reaches_majority(NodeId id);
  [[nodiscard]] std::string name_steps(const std::vector<std::string>& steps) const;
  [[nodiscard]] std::string explain_fatal_signal() const;

  const ClusterOptions options_;
  const TestedMachine tested_;
  const NodeOptions node_options_ = node_options();
  MachineChecker checker_{tested_, old(), options_.seed};
  std::unique_ptr<sim::TimelinePage> timeline_;
  Timestamp origin_ = std::chrono::sys_days{std::chrono::year{2020} / 1 / 1};
  std::deque<SimulatedMember> members_;  // including the retired ones
  std::vector<NodeId> voters_;
  std::vector<NodeId> next_voters_;  // empty unless a change is in progress
  NodeId leader_{1};
  Term leader_term_;
  std::size_t snapshots_taken_ = 0;
  std::size_t snapshots_installed_ = 0;
  std::multimap<Instant, std::string> actions_;
  std::deque<SentRequest> requests_;
  Index acknowledged_;
  simenv::World world_{options_.seed};  // its processes use the fields above
  std::optional<simenv::Faults> faults_;
  FatalSignalReport signal_report_{options_.seed, [this] { return explain_fatal_signal(); }};
};

}  // namespace quorate::testing
