// Finds out why two instances of a state machine have disagreed.
//
// Each experiment applies the log to two new instances that differ in one respect: their addresses,
// their clock, their version, or the use of snapshots. The first experiment in which the instances
// disagree shows the cause, and the first command at which it has an effect.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "base/random.h"
#include "testing/instance.h"

namespace quorate::testing {

inline constexpr const char* kDeterminismAdvice =
    "Look for random numbers, global variables, uninitialized fields, and an order that depends "
    "on addresses.";

// Returns the cause, the command and the remedy, or nullopt if the instances always agree. `old`
// is null unless the test has an upgrade.
std::optional<std::string> explain_divergence(const TestedMachine& tested, const TestedMachine* old,
                                              std::span<const Input> inputs);

// Returns true if two different texts consist of the same words and numbers.
bool differ_only_in_order(std::string_view a, std::string_view b);
// Returns the report for such a difference after a snapshot. `seen` names the input and both texts.
std::string explain_order(const std::string& seen);

// Frees small blocks of memory in a random order, which changes the addresses of the next objects.
void shuffle_heap(quorate::Random& random);

}  // namespace quorate::testing
