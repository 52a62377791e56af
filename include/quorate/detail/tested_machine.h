// Internal: hides the types of a program from the simulator (testing.h).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include "quorate/detail/printing.h"
#include "quorate/typed.h"

namespace quorate::detail {

// One version of a state machine. The defaults are for a state machine with its own format.
struct TestedMachine {
  std::function<std::unique_ptr<MemoryMachine>()> make = {};
  bool is_typed = false;
  std::string (*print_command)(std::string_view command) = print_bytes;
  std::string (*print_result)(std::string_view command, std::string_view result) =
      [](std::string_view, std::string_view result) { return print_bytes(result); };
  std::string (*print_state)(const MemoryMachine& machine) = [](const MemoryMachine& machine) {
    return print_bytes(machine.save());
  };
};

// A command or a query that a test sends.
struct TestedCommand {
  std::string bytes;
  std::uint32_t min_version = 0;
  std::string name = "command";
  bool is_query = false;
};

// A condition that each state must meet.
struct Invariant {
  std::string name;
  std::function<bool(const MemoryMachine&)> holds;
};

// The execution of a command or a query. `before` already contains the effects of expired timers.
struct Execution {
  const MemoryMachine& before;
  std::string_view command;
  Outcome outcome;
  const MemoryMachine& after;
};

// A condition that each execution of one type of command must meet.
struct ResultCheck {
  std::string name;
  std::function<std::optional<bool>(const Execution&)> holds;  // returns nothing for other types
};

// True for a state machine that is not typed.
template <class Machine>
concept HasOwnFormat = std::is_base_of_v<StateMachine, Machine>;

// Checks whether the simulator can run a state machine.
template <class Machine>
consteval bool can_be_simulated() {
  if constexpr (HasOwnFormat<Machine>) {
    static_assert(std::is_base_of_v<MemoryMachine, Machine>,
                  "the simulator cannot replace the files of a StateMachine: simulate a typed "
                  "state machine or a MemoryMachine, or use quorate/conformance.h");
    return std::is_base_of_v<MemoryMachine, Machine>;
  } else {
    return is_valid_machine<Machine>();
  }
}

// Returns the program's object. Requires: tested_machine<Machine>() has created `machine`.
template <class Machine>
const Machine& state_of(const StateMachine& machine) {
  if constexpr (HasOwnFormat<Machine> || !can_be_simulated<Machine>()) {
    return dynamic_cast<const Machine&>(machine);
  } else {
    return dynamic_cast<const TypedMachine<Machine>&>(machine).state();
  }
}

// Calls the function of an invariant or a check. If it has one more parameter, and the state
// machine is typed, also passes the time of `machine`.
template <class Machine, class Function, class... Argument>
auto call_condition(const Function& holds, const MemoryMachine& machine,
                    const Argument&... arguments) {
  if constexpr (std::is_invocable_r_v<bool, const Function&, const Argument&...>) {
    return static_cast<bool>(std::invoke(holds, arguments...));
  } else if constexpr (!HasOwnFormat<Machine> &&
                       std::is_invocable_r_v<bool, const Function&, const Argument&...,
                                             Timestamp>) {
    return static_cast<bool>(
        holds(arguments..., dynamic_cast<const TypedMachineBase&>(machine).now()));
  } else {
    static_assert(
        sizeof...(Argument) != 1,
        "an invariant must accept (const Machine&), optionally a Timestamp, and return bool");
    static_assert(
        sizeof...(Argument) == 1,
        "a check must accept (const Machine& before, const Command&, const auto& response, "
        "const Machine& after), optionally a Timestamp, and return bool");
    return false;
  }
}

// Wraps the function of an invariant.
template <class Machine, class Function>
Invariant invariant_of(std::string name, Function holds) {
  return {std::move(name), [holds = std::move(holds)](const MemoryMachine& machine) {
            return call_condition<Machine>(holds, machine, state_of<Machine>(machine));
          }};
}

// Wraps the function of a check.
template <class Machine, class Command, class Function>
ResultCheck result_check_of(std::string name, Function holds) {
  auto run = [holds = std::move(holds)](const Execution& execution) {
    std::optional<bool> result;
    [[maybe_unused]] const auto check = [&](const auto& command, const auto& response) {
      result = call_condition<Machine>(holds, execution.after, state_of<Machine>(execution.before),
                                       command, response, state_of<Machine>(execution.after));
    };
    if constexpr (HasOwnFormat<Machine>) {
      check(std::string{execution.command}, execution.outcome);
    } else if constexpr (!can_be_simulated<Machine>()) {
      return result;
    } else if constexpr ([]<class... Listed>(Commands<Listed...>* /*list*/) {
                           return (std::is_same_v<Command, Listed> || ...);
                         }(static_cast<Machine::Commands*>(nullptr))) {
      take_command<Machine>(execution.command, [&]<class Decoded>(const Decoded& command) {
        if constexpr (std::is_same_v<Decoded, Command>) {
          check(command, decode_response<ResultOf<Machine, Command>>(Outcome{execution.outcome}));
        }
      });
    } else {
      static_assert(!sizeof(Function),
                    "name one of the state machine's Commands: check<Command>(name, function)");
    }
    return result;
  };
  return {std::move(name), std::move(run)};
}

// Describes a state machine. Each instance is constructed from copies of the arguments.
template <class Machine, class... Argument>
TestedMachine tested_machine(const Argument&... arguments) {
  TestedMachine tested;
  if constexpr (!can_be_simulated<Machine>()) {
    return tested;
  } else if constexpr (!std::is_constructible_v<Machine, const Argument&...> ||
                       !(std::is_copy_constructible_v<std::decay_t<Argument>> && ...)) {
    static_assert(!sizeof(Machine),
                  "the state machine has no constructor for copies of these arguments: pass them "
                  "after the options of the test, and wrap references in std::ref()");
  } else if constexpr (HasOwnFormat<Machine>) {
    tested.make = [... copies = arguments] { return std::make_unique<Machine>(copies...); };
  } else {
    tested.make = [... copies = arguments] { return typed_machine<Machine>(copies...); };
    tested.is_typed = true;
    tested.print_command = [](std::string_view bytes) {
      std::string text;
      take_command<Machine>(bytes, [&](const auto& command) { text = print_value(command); });
      return text;
    };
    tested.print_result = [](std::string_view bytes, std::string_view result) {
      std::string text;
      take_command<Machine>(bytes, [&]<class Command>(const Command&) {
        text = print_value(detail::ValueReader::result<ResultOf<Machine, Command>>(result));
      });
      return text;
    };
    tested.print_state = [](const MemoryMachine& machine) {
      return print_value(state_of<Machine>(machine));
    };
  }
  return tested;
}

// Encodes a command of a test.
template <class Machine, class Command>
TestedCommand tested_command(const Command& command) {
  TestedCommand tested;
  if constexpr (!HasOwnFormat<Machine>) {
    put_command<Machine>(tested.bytes, command);
    tested.min_version = version_needed_by(command);
    tested.name = short_name<Command>();
    tested.is_query = IsQuery<Machine, Command>;
  } else if constexpr (std::is_convertible_v<const Command&, std::string_view>) {
    tested.bytes = std::string_view{command};
  } else if constexpr (requires { TestedCommand{command.bytes, command.min_version}; }) {
    tested = {command.bytes, command.min_version};
  } else {
    static_assert(!sizeof(Command),
                  "the command of a MemoryMachine is a std::string or a testing::VersionedCommand");
  }
  return tested;
}

}  // namespace quorate::detail
