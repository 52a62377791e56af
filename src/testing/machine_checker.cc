#include "testing/machine_checker.h"

#include <algorithm>

#include "base/text.h"
#include "runtime/common/user_callback.h"
#include "testing/divergence.h"
#include "wire/checksum.h"

namespace quorate::testing {
namespace {

// Returns a line for each timer of `some` that `others` lacks.
std::string name_missing_timers(const TestedMachine& version, const char* verb,
                                const std::vector<detail::PendingTimer>& some,
                                const std::vector<detail::PendingTimer>& others) {
  std::string lines;
  for (const detail::PendingTimer& timer : some) {
    if (!std::ranges::contains(others, timer.number, &detail::PendingTimer::number)) {
      lines += std::string{"\n  it "} + verb + " the timer " + name_command(version, timer.command);
    }
  }
  return lines;
}

// Returns the outcome that the sender of the input receives.
Outcome outcome_of(const Input& input, const Effect& effect) {
  Outcome outcome;
  outcome.position.index = input.index;
  outcome.position.term = input.term;
  if (!effect.result) {
    return detail::query_rejected(outcome.position, Rejected{effect.result.error()});
  }
  outcome.status = OutcomeStatus::kDone;
  outcome.result = *effect.result;
  return outcome;
}

}  // namespace

Effect MachineChecker::execute(NodeId member, Instance& instance, const Input& input) {
  current_input_ = &input;
  const AppliedEntry entry{input, instance.execute(input), member};
  if (!has_failed()) {
    check_effect(entry, instance);
  }
  current_input_ = nullptr;
  return entry.effect;
}

std::string MachineChecker::name_current_input() const {
  return current_input_ != nullptr ? name_input(tested_, *current_input_, {}) : std::string{};
}

void MachineChecker::check_effect(const AppliedEntry& entry, const Instance& instance) {
  const Input& input = entry.input;
  const NodeId member = entry.member;
  if (input.is_query) {
    // An old version need not know the query, and the copy has only the newest state.
    const bool is_unknown = &instance.version() == old_ && !entry.effect.failure.empty();
    if (!is_unknown && input.index >= last_index()) {
      check_copy(entry);
      check_result(entry, copy_);
      check_lagging_copy(entry);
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
}

void MachineChecker::check_new_entry(const AppliedEntry& entry, const Instance& instance) {
  std::optional<Instance> before = state_before(entry);
  check_copy(entry);
  if (before) {
    check_result(entry, *before);
    check_rejection(entry, *before);
  }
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
  check_lagging_copy(entry);
}

// Returns the state just before the command of the entry, if a check needs it. Requires: the copy
// has not executed the entry yet.
std::optional<Instance> MachineChecker::state_before(const AppliedEntry& entry) const {
  const bool is_only_time = tested_.is_typed && command_in(tested_, entry.input).empty();
  if (is_only_time || (entry.effect.result && checks_.empty())) {
    return std::nullopt;
  }
  Instance before{tested_, Instance::Clock::kFalse};
  if (!before.load_from(copy_)) {
    return std::nullopt;
  }
  before.expire_timers_before(entry.input);
  return before;
}

// Runs the checks of the test. Requires: the copy has executed the input.
void MachineChecker::check_result(const AppliedEntry& entry, const Instance& before) {
  for (const detail::ResultCheck& check : checks_) {
    if (has_failed()) {
      return;
    }
    const auto holds = call_user_code("the check", [&] {
      const std::optional<bool> result =
          check.holds({before.machine(), command_in(tested_, entry.input),
                       outcome_of(entry.input, entry.effect), copy_.machine()});
      check_counts_[check.name] += result ? 1U : 0U;
      return Result<bool>{result.value_or(true)};
    });
    if (!holds.value_or(false)) {
      const std::string old_state = tested_.print_state(before.machine());
      const std::string new_state = tested_.print_state(copy_.machine());
      const std::size_t at = first_difference(old_state, new_state);
      fail("check " + check.name,
           "The check \"" + check.name + "\" fails, first at " + name_of(entry) + "\n  it " +
               excerpt(name_effect(tested_, entry.input, entry.effect)) +
               "\n  before: " + excerpt(old_state, at) + "\n  after:  " + excerpt(new_state, at) +
               (holds ? "" : "\n  " + holds.error().message));
    }
  }
}

// Checks that a rejected command leaves the state and the timers as they were. Compares the printed
// states, because a hash also covers the time. `trial` has the state just before the command.
void MachineChecker::check_rejection(const AppliedEntry& entry, Instance& trial) {
  if (entry.effect.result || has_failed()) {
    return;
  }
  const std::string before = tested_.print_state(trial.machine());
  const std::vector<detail::PendingTimer> timers = trial.timers();
  if (!have_same_result(trial.execute(entry.input), entry.effect)) {
    return;  // the state machine is not deterministic, which the comparisons report
  }
  const std::string changed = name_missing_timers(tested_, "cancels", timers, trial.timers()) +
                              name_missing_timers(tested_, "starts", trial.timers(), timers);
  if (!changed.empty()) {
    fail("rejection", "A rejected command changes a timer, first at " + name_of(entry) +
                          excerpt(changed) + "\nReject it before the first change.");
  }
  if (const std::string after = tested_.print_state(trial.machine()); after != before) {
    const std::size_t at = first_difference(before, after);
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

// Finds local data that survives the loading of a snapshot. Requires: the copy has executed the
// input. Whether the lagging copy misses a command depends on its bytes and not on its position, so
// that a shrunk run makes the same choices.
void MachineChecker::check_lagging_copy(const AppliedEntry& entry) {
  if (has_failed()) {
    return;
  }
  const std::string choice = std::to_string(seed_).append(command_in(tested_, entry.input));
  Effect effect = entry.effect;
  if (entry.input.is_query || wire::checksum_of(choice) % 2 == 0) {
    effect = lagging_copy_.execute(entry.input);
  } else if (const auto loaded = lagging_copy_.load_from(copy_); loaded) {
    effect.hash = lagging_copy_.hash();
  } else {
    effect.failure = loaded.error().message;
  }
  if (agree(effect, entry.effect)) {
    return;
  }
  const bool shows_states = have_same_result(effect, entry.effect);
  const std::string expected =
      shows_states ? name_state(copy_) : name_effect(tested_, entry.input, entry.effect);
  const std::string problem =
      shows_states ? name_state(lagging_copy_) : name_effect(tested_, entry.input, effect);
  const std::size_t at = first_difference(expected, problem);
  const std::string seen =
      name_of(entry) + "\n  " + node_label(entry.member) + " " + excerpt(expected, at) +
      "\n  a copy that has loaded a snapshot over an older state " + excerpt(problem, at) + "\n";
  disputed_ = entry.input;
  fail("divergence", differ_only_in_order(expected, problem)
                         ? explain_order(seen)
                         : "Old data survives a snapshot, which shows first at " + seen +
                               "Check that " + (tested_.is_typed ? "after_load()" : "load()") +
                               " replaces all local data.");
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
