// Internal: wraps a typed state machine (typed.h) in a StateMachine, and checks the program's types
// at compile time.
#pragma once

#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <vector>

#include "quorate/detail/encoding.h"
#include "quorate/detail/timed_machine.h"
#include "quorate/future.h"
#include "quorate/memory_machine.h"
#include "quorate/time.h"

namespace quorate {

template <class... Command>
struct Commands;
struct RemovedCommand;
template <class Machine>
class Timers;
struct TimerId;

namespace detail {

// The first byte of a command with a timestamp. The next eight bytes are the leader's time.
enum class TimedKind : std::uint8_t {
  kTimeOnly = 0xa0,
  kCommand = 0xa1,
  kFromClient = 0xa3,
};
inline constexpr std::size_t kTimedHeadBytes = 9;
// The maximum depth of nested structs in a command.
inline constexpr std::size_t kMaxCommandDepth = 200;
// The client port refuses a command whose containers need more memory than this. The state machine
// has no such limit, because the sizes of types can differ between members.
inline constexpr std::size_t kMaxCommandMemory = std::size_t{64} << 20U;

// Returns the head of a command with a timestamp. The leader fills in the time.
inline std::string timed_head(TimedKind kind) {
  std::string head(kTimedHeadBytes, '\0');
  head[0] = static_cast<char>(kind);
  return head;
}

// A command of a client, with the declarations of its type.
struct DecodedCommand {
  const void* value;
  const std::type_info* type;
  std::string_view name;
  std::uint32_t needed_version;
  bool is_internal;
  bool is_query;
};
// What the client port needs to check commands without access to the state machine.
struct CommandCheck {
  using Inspect = std::function<void(const DecodedCommand&)>;
  std::uint32_t version = 0;  // of the state machine
  // Passes the decoded command to `inspect`, or throws DecodingError.
  void (*decode)(std::string_view command, const Inspect& inspect) = nullptr;
};

// A timer that has neither expired nor been cancelled.
struct PendingTimer {
  Timestamp due;
  std::uint64_t number = 0;
  std::string command;
};

// The part of a typed state machine that does not depend on the program's types: the time, the
// timers and the sessions.
class QUORATE_API TypedMachineBase : public MemoryMachine, public TimedMachine {
 public:
  ~TypedMachineBase() override;

  // Returns the time of the last command.
  [[nodiscard]] Timestamp now() const { return now_; }
  // Starts a timer that executes the command after this delay.
  TimerId start_timer(Duration delay, std::string command);
  // Throws unless a command has already needed the version that the command of a new timer needs.
  void check_timer_version(std::string_view name, std::uint32_t version) const;
  // Cancels a timer. Returns false if it has expired or was cancelled before.
  bool cancel_timer(const TimerId& timer);
  // Lets each timer that expires append its command to `commands`, unless this is null. The
  // simulator names these commands in its reports.
  void record_timers(std::vector<std::string>* commands);
  // Returns the number of the timer at whose command apply() has failed, or 0.
  [[nodiscard]] std::uint64_t failed_timer() const { return running_timer_; }
  // Returns the timers in the order in which they expire, for the simulator.
  [[nodiscard]] std::vector<PendingTimer> pending_timers() const;
  // Executes a command whose apply() is const. Returns the encoded result.
  [[nodiscard]] virtual std::string query(std::string_view command) const = 0;
  // Returns the check for the commands of clients.
  [[nodiscard]] virtual CommandCheck command_check() const = 0;

  // ---- The functions of MemoryMachine and TimedMachine

  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) final;
  std::string execute(std::string_view entry) final;
  [[nodiscard]] std::string save() const final;
  Result<void> load(std::string_view saved) final;
  [[nodiscard]] std::optional<Timestamp> next_timer() const final;
  [[nodiscard]] const std::type_info& handle_type() const final { return typeid(*this); }
  [[nodiscard]] std::uint32_t version() const noexcept final { return version_; }

 protected:
  // `version` is the version of the program's state machine, or 0.
  explicit TypedMachineBase(std::uint32_t version);

 private:
  virtual std::string run(std::string_view command) = 0;
  virtual void save_state(std::string& out, const WritePiece& write) const = 0;
  virtual void load_state(ValueReader& in) = 0;

  void save_in_pieces(const WritePiece& write) const final;
  void advance_time(Timestamp leader_time);
  void run_expired_timers();
  [[noreturn]] void fail_command(const DecodingError& error, std::string_view command) const;
  std::string run_or_reject(std::string_view command);
  [[nodiscard]] std::string name_needed_version(const DecodingError& error,
                                                std::uint64_t version) const;

  const std::uint32_t version_;
  // The highest version that any applied command has needed. A snapshot contains it instead of
  // `version_`, so that members with different versions save the same bytes.
  std::uint64_t newest_version_ = 0;
  Timestamp now_;
  Term term_;                    // the term of the last command
  Duration ahead_of_leader_{0};  // how far now_ is ahead of the leader's clock
  std::uint64_t started_timers_ = 0;
  std::uint64_t running_timer_ = 0;  // remains set if the command of the timer throws
  struct Tables;  // the timers and the sessions, whose containers are slow to compile
  std::shared_ptr<Tables> tables_;
};

// ---- The apply() functions of a state machine

// True if apply() takes the timers or the time as its second argument.
template <class Machine, class Command>
concept TakesTime =
    requires(Machine& machine, Command command, Timers<std::remove_const_t<Machine>>& time) {
      machine.apply(std::move(command), time);
    };
// True if the state machine has an apply() for the command.
template <class Machine, class Command>
concept HasApply = TakesTime<Machine, Command> || requires(Machine& machine, Command command) {
  machine.apply(std::move(command));
};
// True if the command only reads the state.
template <class Machine, class Command>
concept IsQuery =
    requires(const Machine& machine, Command command) { machine.apply(std::move(command)); };

// True for each Result<T>.
template <class T>
concept IsResult = std::is_same_v<T, Result<typename T::value_type>>;

// Calls apply(), and returns its result, or std::monostate if apply() returns void. If it returns a
// Result, returns the value, or throws the error as Rejected.
template <class Machine, class Command, class Time>
auto call_apply(Machine& machine, Command command, Time& time) {
  const auto call = [&]() -> decltype(auto) {
    if constexpr (!std::is_const_v<Machine> && TakesTime<Machine, Command>) {
      return machine.apply(std::move(command), time);
    } else if constexpr (HasApply<Machine, Command>) {  // otherwise is_valid_command() fails
      return machine.apply(std::move(command));
    }
  };
  if constexpr (std::is_void_v<decltype(call())>) {
    call();
    return std::monostate{};
  } else if constexpr (IsResult<std::remove_cvref_t<decltype(call())>>) {
    auto result = call();
    if (!result) {
      throw Rejected{result.error()};
    }
    return *std::move(result);
  } else {
    return call();
  }
}
// The type of a command's result.
template <class Machine, class Command>
using ResultOf = decltype(call_apply(std::declval<Machine&>(), std::declval<Command>(),
                                     std::declval<Timers<Machine>&>()));

// ---- Versions and internal commands

// Returns Machine::kVersion, or 0 if the state machine has none.
template <class Machine>
consteval std::uint32_t version_of() {
  if constexpr (requires { requires std::is_member_pointer_v<decltype(&Machine::kVersion)>; }) {
    static_assert(!sizeof(Machine),
                  "declare the version as a constant: static constexpr int kVersion = 2;");
  } else if constexpr (requires { Machine::kVersion; }) {
    return std::uint32_t{Machine::kVersion};
  }
  return 0;
}
// Returns Command::kSince, or 0 if the command has none.
template <class Command>
consteval std::uint32_t since_of() {
  if constexpr (requires { requires std::is_member_pointer_v<decltype(&Command::kSince)>; }) {
    static_assert(!sizeof(Command),
                  "declare the version as a constant: static constexpr int kSince = 2;");
  } else if constexpr (requires { Command::kSince; }) {
    return std::uint32_t{Command::kSince};
  }
  return 0;
}
// Returns the version that the members need for this command.
template <class Command>
std::uint32_t version_needed_by(const Command& command) {
  if constexpr (requires { command.needed_version(); }) {
    return std::max(since_of<Command>(), static_cast<std::uint32_t>(command.needed_version()));
  } else {
    static_assert(
        !requires { &Command::needed_version; },
        "declare needed_version as a function: int needed_version() const");
    return since_of<Command>();
  }
}
// Returns Command::kInternal, or false if the command has none.
template <class Command>
consteval bool is_internal() {
  if constexpr (requires { typename std::bool_constant<Command::kInternal>; }) {
    return Command::kInternal;
  } else {
    static_assert(
        !requires { &Command::kInternal; },
        "declare kInternal as a constant: static constexpr bool kInternal = true;");
    return false;
  }
}
// Returns false if a command follows a newer one in the list, which shows that it lacks kSince.
template <class Machine, class... Listed>
consteval bool are_ordered_by_version() {
  std::uint32_t previous = 0;
  return ((std::is_same_v<Listed, RemovedCommand> || IsQuery<Machine, Listed> ||
           std::exchange(previous, since_of<Listed>()) <= since_of<Listed>()) &&
          ...);
}

// ---- Compile-time checks. After a failed check, callers skip code that would cause more errors.

// Checks one of the commands in the list of a state machine.
template <class Machine, class Command>
consteval bool is_valid_command() {
  if constexpr (std::is_same_v<Command, RemovedCommand>) {
    return true;
  } else if constexpr (!HasApply<Machine, Command>) {
    static_assert(!sizeof(Command), "the state machine has no apply() for one of its Commands");
    return false;
  } else if constexpr (TakesTime<const Machine, Command>) {
    static_assert(!sizeof(Command),
                  "a query has no timestamp: put the caller's time into the query, or remove const "
                  "from apply() to make it a command");
    return false;
  } else {
    static_assert(since_of<Command>() <= version_of<Machine>(),
                  "a command's kSince is above the state machine's kVersion: increase kVersion");
    return all_of(can_be_encoded<Command>(), can_be_encoded<ResultOf<Machine, Command>>());
  }
}
// The names of the optional functions of a state machine. In WithOptionalNames, such a name is
// ambiguous if the state machine declares it in any way.
struct OptionalNames {
  int after_load, may_fork;
};
// Combines a state machine with these names.
template <class Machine>
struct WithOptionalNames : std::conditional_t<std::is_final_v<Machine>, std::monostate, Machine>,
                           OptionalNames {};
// Checks that the library can call the optional functions, because it would otherwise ignore them.
template <class Machine>
consteval void check_optional_functions() {
  using Names = WithOptionalNames<Machine>;
  static_assert(
      requires { &Names::after_load; } ||
          requires(Machine& machine) {
            { machine.after_load() } -> std::same_as<void>;
          },
      "declare after_load as a public function: void after_load()");
  static_assert(
      requires { &Names::may_fork; } || requires(const Machine& machine) { machine.may_fork(); },
      "declare may_fork as a public function: bool may_fork() const");
}
// Checks a state machine and all its commands.
template <class Machine>
consteval bool is_valid_machine() {
  if constexpr (requires { typename Machine::Commands; }) {
    check_optional_functions<Machine>();
    return []<class... Listed>(Commands<Listed...>* /*list*/) {
      static_assert(are_ordered_by_version<Machine, Listed...>(),
                    "a command follows a newer one in Commands: add new commands at the end, and "
                    "give each a kSince");
      return all_of(is_valid_command<Machine, Listed>()..., can_be_encoded<Machine>());
    }(static_cast<Machine::Commands*>(nullptr));
  } else {
    static_assert(!sizeof(Machine),
                  "the state machine must list its commands: "
                  "using Commands = quorate::Commands<First, Second>;");
    return false;
  }
}

// Checks whether the library can store copies of these arguments, and construct a state machine
// from them.
template <class Machine, class... Argument>
consteval bool can_be_constructed() {
  constexpr bool kFits = (std::is_copy_constructible_v<Argument> && ...) &&
                         std::is_constructible_v<Machine, const Argument&...>;
  static_assert(kFits,
                "the state machine has no constructor for copies of these arguments: call "
                "open<Machine>(options, arguments...), and wrap references in std::ref()");
  return kFits;
}

// ---- Commands and results as bytes

// Appends the version that the command needs, its position in the list, and its fields.
template <class Machine, class Command>
void put_command(std::string& out, const Command& command, bool is_timer = false) {
  if constexpr (is_valid_machine<Machine>()) {
    constexpr auto kPosition = []<class... Listed>(Commands<Listed...>* /*list*/) {
      const std::array<bool, sizeof...(Listed)> matches{std::is_same_v<Command, Listed>...};
      for (std::size_t position = 0; position < matches.size(); ++position) {
        if (matches[position]) {
          return position;
        }
      }
      return std::size_t{SIZE_MAX};
    }(static_cast<Machine::Commands*>(nullptr));
    static_assert(kPosition != SIZE_MAX,
                  "this command is not one of the state machine's Commands: add it at their end");
    // Timers are part of the state, which must not depend on the declarations of a program.
    put_number(out, is_timer ? 0 : version_needed_by(command));
    put_number(out, kPosition);
    put_value(out, command);
  }
}

// Decodes the result of put_command(), and calls `use` with the command.
template <class Machine, class Use>
void take_command(std::string_view bytes, Use use, std::size_t max_memory = SIZE_MAX) {
  ValueReader in{bytes, kMaxCommandDepth, max_memory};
  in.number();
  const std::uint64_t position = in.number();
  const auto take = [&]<class Command>(Command* /*type*/) {
    if constexpr (std::is_same_v<Command, RemovedCommand>) {
      return false;
    } else {
      auto command = in.next<Command>();
      in.expect_end();
      use(std::move(command));
      return true;
    }
  };
  const bool is_known = [&]<class... Listed>(Commands<Listed...>* /*list*/) {
    std::uint64_t each = 0;
    return ((each++ == position && take(static_cast<Listed*>(nullptr))) || ...);
  }(static_cast<Machine::Commands*>(nullptr));
  if (!is_known) {
    throw DecodingError{"this binary does not know command number " + std::to_string(position + 1) +
                            " of " + std::string{type_name<Machine>()},
                        true};
  }
}

// Returns the outcome and the decoded result. If decoding succeeds, `outcome.result` is empty.
template <class T>
Response<T> decode_response(Outcome&& outcome) {
  if (outcome.done()) {
    try {
      return {{OutcomeStatus::kDone, outcome.position, {}, {}, outcome.leader, {}},
              std::optional<T>{std::in_place, ValueReader::result<T>(outcome.result)}};
    } catch (const DecodingError& error) {
      // Without a value, the caller sees a failure. It must not conclude that a retry is safe.
      outcome.status = OutcomeStatus::kUnknown;
      outcome.detail =
          std::string{"the request was executed, but its result can't be decoded: "} + error.what();
    }
  }
  return {std::move(outcome)};
}

// Returns the encoding of a result. A wait compares encodings, so that structs need no operator==.
template <class T>
std::string encoding_of(const T& value) {
  std::string bytes;
  if constexpr (can_be_encoded<T>()) {
    put_value(bytes, value, nullptr, /*is_result=*/true);
  }
  return bytes;
}
// Returns an encoded result without the fields that T doesn't have.
template <class T>
std::string known_part_of(std::string_view result) {
  try {
    return encoding_of(ValueReader::result<T>(result));
  } catch (const DecodingError&) {
    return std::string{result};
  }
}

// Returns the result of a query, which is a function, a pointer to a member, or a command.
template <class Machine, class Query>
auto evaluate(Query& query, const Machine& state) {
  if constexpr (std::is_invocable_v<Query&, const Machine&>) {
    return std::invoke(query, state);
  } else {
    static_assert(IsQuery<Machine, std::remove_const_t<Query>>,
                  "only a query can be waited for: pass a command whose apply() is const, or a "
                  "function that accepts a const reference to the state machine");
    std::monostate no_time;
    return call_apply(state, query, no_time);
  }
}
// The type of the result of evaluate().
template <class Machine, class Query>
using ValueOf = decltype(evaluate(std::declval<Query&>(), std::declval<const Machine&>()));

// The StateMachine that wraps the program's typed state machine.
template <class Machine>
class TypedMachine final : public TypedMachineBase {
 public:
  // Passes the arguments to the constructor of the program's state machine.
  template <class... Argument>
  explicit TypedMachine(const Argument&... arguments)
      : TypedMachineBase(version_of<Machine>()), state_(arguments...) {
    put_value(initial_fields_, fields_of(state_));
  }

  // Returns the state machine of the program.
  [[nodiscard]] const Machine& state() const { return state_; }

  // ---- The functions of TypedMachineBase

  [[nodiscard]] std::string query(std::string_view command) const override {
    std::string result;
    // NOLINTNEXTLINE(performance-unnecessary-value-param): a query is moved into apply()
    take_command<Machine>(command, [&]<class Command>(Command decoded) {
      if constexpr (IsQuery<Machine, Command>) {
        std::monostate no_time;
        result = encoding_of(call_apply(state_, std::move(decoded), no_time));
      } else {
        throw Rejected{std::string{type_name<Command>()} + " is not a query"};
      }
    });
    return result;
  }
  [[nodiscard]] CommandCheck command_check() const override {
    const auto decode = [](std::string_view bytes, const CommandCheck::Inspect& inspect) {
      const auto use = [&]<class Command>(const Command& command) {
        inspect({&command, &typeid(Command), type_name<Command>(), version_needed_by(command),
                 is_internal<Command>(), IsQuery<Machine, Command>});
      };
      take_command<Machine>(bytes, use, kMaxCommandMemory);
    };
    return {version(), decode};
  }
  [[nodiscard]] bool may_fork() const override {
    if constexpr (requires { state_.may_fork(); }) {
      return state_.may_fork();
    }
    return false;
  }

 private:
  std::string run(std::string_view command) override {
    std::string result;
    Timers<Machine> timers{*this};
    take_command<Machine>(command, [&](auto decoded) {
      put_value(result, call_apply(state_, std::move(decoded), timers), nullptr,
                /*is_result=*/true);
    });
    return result;
  }
  void save_state(std::string& out, const WritePiece& write) const override {
    put_struct(out, state_, initial_fields(), &write);
  }
  void load_state(ValueReader& in) override {
    in.take_struct(state_, initial_fields());
    if constexpr (requires { state_.after_load(); }) {
      state_.after_load();
    }
  }
  // Returns a tuple with the values that the constructor has given to the replicated fields.
  // Snapshots need them, and constructing a second state machine could have side effects.
  [[nodiscard]] auto initial_fields() const {
    return [this]<class... Field>(std::tuple<Field...>* /*types*/) {
      return ValueReader{initial_fields_}.next<std::tuple<std::remove_cvref_t<Field>...>>();
    }(static_cast<FieldsOf<Machine>*>(nullptr));
  }

  Machine state_;
  std::string initial_fields_;  // encoded
};

}  // namespace detail
}  // namespace quorate
