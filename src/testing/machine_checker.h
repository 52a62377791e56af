// MachineChecker: checks each command that a simulated member applies.
//
// The first member that applies an entry determines its effect. All other members must have the
// same effect, also when they apply the entry again after a restart. So must the checker's own
// copy, which is as different as a real member can be: it runs the tested version, has a false
// clock, and is restored from a snapshot after each command. Most mistakes therefore show at their
// first command, and need no fault. A second copy misses half of the commands, and loads a snapshot
// over its old state instead.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "testing/instance.h"

namespace quorate::testing {

class MachineChecker {
 public:
  struct AppliedEntry {
    Input input;
    Effect effect;
    NodeId member;  // the first one that has applied it
  };

  // `old` is null unless the test has an upgrade. Both must outlive the checker.
  MachineChecker(const TestedMachine& tested, const TestedMachine* old, std::uint64_t seed)
      : tested_(tested), old_(old), seed_(seed) {}

  void add_invariant(detail::Invariant invariant) { invariants_.push_back(std::move(invariant)); }
  void add_check(detail::ResultCheck check) { checks_.push_back(std::move(check)); }
  // Executes an entry or a query on the instance of a member, and checks its effect.
  Effect execute(NodeId member, Instance& instance, const Input& input);
  // Checks the instance of a member that has loaded a snapshot of the entries up to `index`.
  void on_restored(NodeId member, Instance& instance, Index index);

  // Records a failure, unless there is one already. Shrinking keeps the `kind` of a failure.
  void fail(std::string kind, std::string text);
  [[nodiscard]] bool has_failed() const { return !kind_.empty(); }
  [[nodiscard]] const std::string& failure_kind() const { return kind_; }
  // Returns the reason of the failure. If instances have disagreed, first searches for the cause.
  [[nodiscard]] std::string explain_failure() const;

  [[nodiscard]] const std::map<Index, AppliedEntry>& log() const { return log_; }
  [[nodiscard]] Index last_index() const { return log_.empty() ? Index{} : log_.rbegin()->first; }
  // Returns the state after the last entry, in the tested version.
  [[nodiscard]] MemoryMachine& newest_state() const { return copy_.machine(); }
  [[nodiscard]] std::vector<detail::PendingTimer> newest_timers() const { return copy_.timers(); }
  // Returns how often each ResultCheck has run.
  [[nodiscard]] const std::map<std::string, std::size_t>& check_counts() const {
    return check_counts_;
  }
  // Returns the name of the entry or the query that execute() is working on, or an empty string.
  [[nodiscard]] std::string name_current_input() const;

 private:
  void check_effect(const AppliedEntry& entry, const Instance& instance);
  void check_new_entry(const AppliedEntry& entry, const Instance& instance);
  [[nodiscard]] std::optional<Instance> state_before(const AppliedEntry& entry) const;
  void check_result(const AppliedEntry& entry, const Instance& before);
  void check_rejection(const AppliedEntry& entry, Instance& trial);
  void check_copy(const AppliedEntry& entry);
  void check_lagging_copy(const AppliedEntry& entry);
  void compare(const AppliedEntry& first, const std::string& other, const Effect& effect);
  void check_invariants(const AppliedEntry& entry, const std::string& owner,
                        const Instance& instance);
  [[nodiscard]] std::string name_of(const AppliedEntry& entry) const {
    return name_input(tested_, entry.input, entry.effect);
  }

  const TestedMachine& tested_;
  const TestedMachine* old_;
  std::uint64_t seed_;
  std::vector<detail::Invariant> invariants_;
  std::vector<detail::ResultCheck> checks_;
  std::map<std::string, std::size_t> check_counts_;
  std::map<Index, AppliedEntry> log_;
  Instance copy_{tested_, Instance::Clock::kFalse};
  Instance lagging_copy_{tested_, Instance::Clock::kFalse};
  const Input* current_input_ = nullptr;
  std::string kind_;
  std::string failure_;
  std::optional<Input> disputed_;  // the input at which two instances have disagreed
};

}  // namespace quorate::testing
