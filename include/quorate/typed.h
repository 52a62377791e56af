// Typed state machines: commands are plain structs, and the state machine is a plain struct with
// one function apply() for each command. The library encodes the commands, results and snapshots.
//
//     struct Add { std::int64_t amount; };
//     struct Counter {
//       using Commands = quorate::Commands<Add>;
//       std::int64_t total = 0;
//       std::int64_t apply(Add add) { return total += add.amount; }
//     };
//
//     auto counter = quorate::open<Counter>(options);
//     quorate::Response<std::int64_t> total = counter->propose(Add{5}).get();
//
// - apply() must be deterministic. To reject a command, it throws Rejected before it changes the
//   state. If apply() returns a Result<T>, it can also return Rejected.
// - A command with `static constexpr bool kInternal = true` is refused if a Client sends it.
// - A command with `static constexpr int kSince = 2` is refused until the state machines of all
//   members have `static constexpr int kVersion = 2` or more.
// - apply() can have a second parameter: the Timestamp of the command, or `Timers<Machine>&`.
// - If apply() is const, its command is a query. It runs as a read, isn't written to the log, and
//   has no timestamp.
// - If the state machine has a function fields(), only the members that it lists are replicated.
//   The others are local data, which `void after_load()` can rebuild after a snapshot was loaded.
// - A large state machine can define may_fork() (memory_machine.h).
//
// docs/library/typed.md lists the types of fields. docs/library/upgrades.md explains how to add
// fields and commands.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "quorate/detail/typed_machine.h"
#include "quorate/node.h"

namespace quorate {

// The commands of a state machine. The position of a command in this list identifies it in the log,
// so new commands belong at the end.
template <class... Command>
struct Commands {};
// Replaces a command that the application no longer uses in the list of Commands, so that the later
// commands keep their positions.
struct RemovedCommand {};

// Identifies a timer. A state machine can store it.
struct TimerId {
  Timestamp due;
  std::uint64_t number = 0;
};

// The time and the timers of a state machine, during one call of apply().
template <class Machine>
class Timers {
 public:
  explicit Timers(detail::TypedMachineBase& machine) : machine_(machine) {}

  // Returns the timestamp of the command. It comes from the leader's clock, is the same on all
  // members, and never goes back.
  [[nodiscard]] Timestamp now() const { return machine_.now(); }
  operator Timestamp() const { return now(); }  // NOLINT(google-explicit-constructor)

  // Starts a timer. After the delay, all members apply `command` once, at the same position in the
  // log. Timers survive restarts and leader changes. The result of the command is dropped.
  // A delay that is too long for a Duration, such as milliseconds::max(), never expires.
  template <class Rep, class Period, class Command>
  TimerId start(std::chrono::duration<Rep, Period> delay, const Command& command) {
    using Seconds = std::chrono::duration<double>;
    const bool fits = std::chrono::abs(Seconds{delay}) < Seconds{Duration::max()} / 2;
    const Duration saturated = fits                ? std::chrono::ceil<Duration>(delay)
                               : delay.count() > 0 ? Duration::max()
                                                   : Duration{0};
    std::string bytes;
    machine_.check_timer_version(detail::type_name<Command>(), detail::version_needed_by(command));
    detail::put_command<Machine>(bytes, command, /*is_timer=*/true);
    return machine_.start_timer(saturated, std::move(bytes));
  }
  // Cancels a timer. Returns false if it has expired or was cancelled before.
  bool cancel(const TimerId& timer) { return machine_.cancel_timer(timer); }

 private:
  detail::TypedMachineBase& machine_;
};

// Creates a StateMachine for Node::open() or for the conformance suite. The constructor of
// `Machine` receives the arguments. Do not pass `Base`: it only saves compile time in applications
// that do not call this function.
template <class Machine, class Base = MemoryMachine, class... Argument>
std::unique_ptr<Base> typed_machine(const Argument&... arguments) {
  if constexpr (detail::is_valid_machine<Machine>() &&
                detail::can_be_constructed<Machine, std::decay_t<const Argument>...>()) {
    return std::make_unique<detail::TypedMachine<Machine>>(arguments...);
  } else {
    return nullptr;
  }
}

// Encodes a command with the timestamp `time`, for tests that call a StateMachine directly.
template <class Machine, class Command>
std::string encode_command(const Command& command, Timestamp time = {}) {
  std::string bytes(1, static_cast<char>(detail::TimedKind::kCommand));
  bytes.append(std::bit_cast<std::array<char, sizeof time>>(time).data(), sizeof time);
  detail::put_command<Machine>(bytes, command);
  return bytes;
}

// A handle for a group with a typed state machine. It is copyable and thread-safe.
template <class Machine>
class Replicated {
 public:
  // Uses a group whose state machine comes from typed_machine(). The node runs at least as long as
  // a copy of this handle exists. If the group has another type of state machine, all requests are
  // refused as Refusal::kInvalid.
  explicit Replicated(std::shared_ptr<Node> node, GroupId group)
      : node_(std::move(node)), group_(node_->group(group)) {}

  // Replicates a command and applies it, as Group::propose() does. The Response contains the result
  // of apply().
  template <class Command>
  auto propose(const Command& command, const RequestOptions& options = {}) const {
    return Future<Response<detail::ResultOf<Machine, Command>>>::of(
        [&](auto done) { propose(command, options, std::move(done)); });
  }
  template <class Command, std::invocable<Response<detail::ResultOf<Machine, Command>>> Function>
  void propose(const Command& command, Function done) const {
    propose(command, {}, std::move(done));
  }
  template <class Command, class Function>
  void propose(const Command& command, const RequestOptions& options, Function done) const {
    using Value = detail::ResultOf<Machine, Command>;
    std::string bytes = detail::timed_head(detail::TimedKind::kCommand);
    detail::put_command<Machine>(bytes, command);
    if constexpr (!detail::is_valid_machine<Machine>()) {
      return;
    } else if constexpr (detail::IsQuery<Machine, Command>) {
      const auto query = [command](const detail::TypedMachine<Machine>& machine) {
        return detail::evaluate(command, machine.state());
      };
      group_.read(query, ReadKind::kLinearizable, options).then(std::move(done));
    } else {
      RequestOptions versioned = options;
      versioned.min_version = std::max(options.min_version, detail::version_needed_by(command));
      group_.submit(bytes, typeid(detail::TypedMachine<Machine>), versioned,
                    [done = std::move(done)](Outcome&& outcome) mutable {
                      done(detail::decode_response<Value>(std::move(outcome)));
                    });
    }
  }

  // Calls `query` with the state machine, and returns its result as a Future of a Response. The
  // query is a function or a pointer to a member, such as `&Counter::total`.
  template <class Query>
  auto read(Query query, ReadKind kind = ReadKind::kLinearizable,
            const RequestOptions& options = {}) const {
    static_assert(std::is_invocable_v<Query&, const Machine&>,
                  "a query must accept a const reference to the state machine");
    return group_.read(
        [query = std::move(query)](const detail::TypedMachine<Machine>& machine) mutable {
          return std::invoke(query, machine.state());
        },
        kind, options);
  }

  // Waits until the result of `query` differs from `known`, and returns this result as a Future of
  // a Response. The query is a command with a const apply(), or an argument of read(). The wait
  // continues across leader changes. Group::read_until() describes the options.
  template <class Query>
  auto wait_for_change(Query query, const detail::ValueOf<Machine, Query>& known,
                       const RequestOptions& options = {}) const {
    using Typed = detail::TypedMachine<Machine>;
    auto run = [query = std::move(query)](const Typed& machine) mutable {
      return detail::evaluate(query, machine.state());
    };
    return Future<Response<detail::ValueOf<Machine, Query>>>::of([&](auto done) {
      auto check = [run = std::move(run), done = std::move(done), old = detail::encoding_of(known)](
                       const Outcome& outcome, const StateMachine* machine) mutable {
        auto response = detail::run_query<Typed>(run, outcome, machine);
        if (response && detail::encoding_of(*response) == old) {
          return false;
        }
        done(std::move(response));
        return true;
      };
      group_.read_until(std::move(check), options);
    });
  }

  // Return the Group, for example for its members and its status, and the Node that runs it.
  [[nodiscard]] const Group& group() const { return group_; }
  [[nodiscard]] const std::shared_ptr<Node>& node() const { return node_; }

 private:
  std::shared_ptr<Node> node_;
  Group group_;
};

namespace detail {

// A node that several handles can share, and the first group in its options.
struct SharedNode {
  std::shared_ptr<Node> node;
  GroupId first_group;
};
// Does the part of open() that does not depend on the state machine. Node::open() describes
// `layout`.
QUORATE_API Result<SharedNode> open_shared(const Result<NodeOptions>& options,
                                           Node::Machines machines,
                                           const HeaderLayout& layout = {kHeaderVersion,
                                                                         sizeof(NodeOptions)});

}  // namespace detail

// Opens a node whose groups all have this state machine, as Node::open() does. Returns a handle for
// the first group in `options`. The node stops when the last handle is destroyed.
//
// The node keeps copies of `arguments`, and passes them to the constructor of each state machine.
// To pass a reference, use std::ref(). The object must then exist until the node has stopped.
template <class Machine, class... Argument>
Result<Replicated<Machine>> open(const Result<NodeOptions>& options, Argument&&... arguments) {
  Node::Machines machines;
  if constexpr (detail::can_be_constructed<Machine, std::decay_t<Argument>...>()) {
    machines = [... copies = std::forward<Argument>(arguments)](GroupId) {
      return typed_machine<Machine>(copies...);
    };
  }
  const auto opened = detail::open_shared(options, std::move(machines));
  if (!opened) {
    return opened.error();
  }
  return Replicated<Machine>{opened->node, opened->first_group};
}

}  // namespace quorate
