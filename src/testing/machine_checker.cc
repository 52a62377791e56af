#include "testing/machine_checker.h"

#include <algorithm>

#include "base/text.h"
#include "runtime/common/user_callback.h"
#include "testing/divergence.h"

namespace quorate::testing {

Effect MachineChecker::execute(NodeId member, Instance& instance, const Input& input) {
  const AppliedEntry entry{input, instance.execute(input), member};
  if (has_failed()) {
    return entry.effect;
  }
  if (input.is_query) {
    // An old version need not know the query, and the copy has only the newest state.
    const bool is_unknown = &instance.version() == old_ && !entry.effect.failure.empty();
    if (!is_unknown && input.index >= last_index()) {
      check_copy(entry);
    }
  } else if (input.index > last_index()) {
    log_.emplace(input.index, entry);
    check_new_entry(entry, instance);
  } else if (const auto first = log_.find(input.index);
             first != log_.end() && first->second.input.payload == input.payload) {
    compare(first->second, node_label(member), entry.effect);
    check_invariants(entry, node_label(member), instance);
  } else {
    fail("log", "Only " + node_label(member) + " applies " + name_of(entry) +
                    ". This is a bug in Quorate.");
  }
  return entry.effect;
}

void MachineChecker::check_new_entry(const AppliedEntry& entry, const Instance& instance) {
  check_rejection(entry);
  check_copy(entry);
  check_invariants(entry, node_label(entry.member), instance);
  if (has_failed()) {
    return;
  }
  if (const auto restored = copy_.restore_from(instance); !restored) {
    fail("snapshot", "The snapshot after " + name_of(entry) + " cannot be loaded\n  " +
                         restored.error().message);
  } else if (copy_.hash() != entry.effect.hash) {
    fail("snapshot", "A snapshot changes the state, first after " + name_of(entry) +
                         "\n  the original has the state " +
                         excerpt(instance.version().print_state(instance.machine())) +
                         "\n  a restored copy has the state " +
                         excerpt(tested_.print_state(copy_.machine())));
  }
  check_invariants(entry, "a copy that was restored from a snapshot", copy_);
}

// Checks that a rejected command leaves the state as it was. Compares the printed states, because a
// hash also covers the time. Requires: the copy has not executed the entry yet.
void MachineChecker::check_rejection(const AppliedEntry& entry) {
  if (entry.effect.result || !entry.effect.timers.empty()) {
    return;  // timers may change the state before the command runs
  }
  Instance trial{tested_, Instance::Clock::kFalse};
  if (!trial.restore_from(copy_)) {
    return;
  }
  const std::string before = tested_.print_state(trial.machine());
  if (!agree(trial.execute(entry.input), entry.effect)) {
    return;  // check_copy() finds the cause
  }
  if (const std::string after = tested_.print_state(trial.machine()); after != before) {
    const auto at =
        static_cast<std::size_t>(std::ranges::mismatch(before, after).in1 - before.begin());
    fail("rejection",
         "A rejected command changes the state, first at " + name_of(entry) +
             "\n  before: " + excerpt(before, at) + "\n  after:  " + excerpt(after, at) +
             "\nReject it before the first change. Note that map[key] adds an element.");
  }
}

// Executes the input on the copy, too. Both instances must agree, and must not fail.
void MachineChecker::check_copy(const AppliedEntry& entry) {
  compare(entry, "a restored copy", copy_.execute(entry.input));
  if (!entry.effect.failure.empty()) {
    fail("exception", "The state machine fails at " + name_of(entry) + "\n  " +
                          entry.effect.failure +
                          "\nHandle this case, or reject the command with quorate::Rejected.");
  }
}

void MachineChecker::on_restored(NodeId member, Instance& instance, Index index) {
  const auto next = log_.upper_bound(index);
  if (next != log_.begin() && std::prev(next)->second.effect.hash != instance.hash()) {
    fail("restore", node_label(member) + " has a wrong state after it has loaded the snapshot of " +
                        name_of(std::prev(next)->second) +
                        "\nLoading a snapshot must replace all of the previous state.");
  }
}

void MachineChecker::compare(const AppliedEntry& first, const std::string& other,
                             const Effect& effect) {
  if (agree(first.effect, effect) || has_failed()) {
    return;
  }
  const std::string member = node_label(first.member);
  const std::string difference =
      have_same_result(first.effect, effect)
          ? member + " and " + other + " have different states"
          : member + " " + excerpt(name_effect(tested_, first.input, first.effect)) + "\n  " +
                other + " " + excerpt(name_effect(tested_, first.input, effect));
  disputed_ = first.input;
  fail("divergence", "The members disagree, first at " + name_of(first) + "\n  " + difference +
                         "\n" + kDeterminismAdvice +
                         "\nAlso check that loading a snapshot replaces all local data.");
}

void MachineChecker::check_invariants(const AppliedEntry& entry, const std::string& owner,
                                      const Instance& instance) {
  if (&instance.version() != &tested_ || has_failed()) {
    return;
  }
  for (const detail::Invariant& invariant : invariants_) {
    const auto holds = call_user_code(
        "the invariant", [&] { return Result<bool>{invariant.holds(instance.machine())}; });
    if (!holds.value_or(false)) {
      fail("invariant " + invariant.name, "The invariant \"" + invariant.name +
                                              "\" fails, first after " + name_of(entry) + "\n  " +
                                              owner + " has the state " +
                                              excerpt(tested_.print_state(instance.machine())) +
                                              (holds ? "" : "\n  " + holds.error().message));
    }
  }
}

void MachineChecker::fail(std::string kind, std::string text) {
  if (!has_failed()) {
    kind_ = std::move(kind);
    failure_ = std::move(text);
  }
}

std::string MachineChecker::explain_failure() const {
  if (!disputed_) {
    return failure_;
  }
  std::vector<Input> inputs;
  for (const auto& [index, entry] : log_) {
    if (index <= disputed_->index) {
      inputs.push_back(entry.input);
    }
  }
  if (disputed_->is_query) {
    inputs.push_back(*disputed_);
  }
  return explain_divergence(tested_, old_, inputs).value_or(failure_);
}

}  // namespace quorate::testing
