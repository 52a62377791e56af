// Instance: an object of the tested state machine. It reports the effect of each command, so that
// instances can be compared.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "quorate/detail/tested_machine.h"

namespace quorate::testing {

using detail::TestedMachine;

// An entry of the log, or a query after this entry.
struct Input {
  Index index;
  Term term;
  std::string payload;
  bool is_query = false;
};

// The effect of an Input on an instance.
struct Effect {
  Result<std::string> result = std::string{};  // an Error if the command was rejected
  std::string failure;                         // not empty if the state machine has failed
  bool timer_has_failed = false;               // the failure is that of the last one of `timers`
  std::vector<std::string> timers;             // the commands of the timers that expired before
  std::uint64_t hash = 0;                      // of the state afterwards
};
bool have_same_result(const Effect& a, const Effect& b);
inline bool agree(const Effect& a, const Effect& b) {
  return have_same_result(a, b) && a.hash == b.hash;
}

class Instance {
 public:
  enum class Clock : std::uint8_t { kReal, kFalse };  // see false_clock.h

  // Requires: `version` outlives the instance.
  Instance(const TestedMachine& version, Clock clock);

  Effect execute(const Input& input);
  // Replaces this instance by a new one, which loads a snapshot of `original`.
  Result<void> restore_from(const Instance& original);
  // Loads a snapshot of `original` over the present state, like a member that has fallen behind.
  Result<void> load_from(const Instance& original);
  // Advances the time to that of the entry, and executes the expired timers, but not the command.
  void expire_timers_before(const Input& input);
  std::uint64_t hash();
  [[nodiscard]] std::vector<detail::PendingTimer> timers() const;

  [[nodiscard]] const TestedMachine& version() const { return *version_; }
  [[nodiscard]] MemoryMachine& machine() const { return *machine_; }

 private:
  Result<void> run(const Input& input, Effect& effect);

  const TestedMachine* version_;
  Clock clock_;
  std::unique_ptr<MemoryMachine> machine_;
};

// Returns the bytes of the program's command. They are empty if a typed entry contains only a time.
std::string_view command_in(const TestedMachine& version, const Input& input);

// ---- Texts for reports

// Returns the decoded command, or its bytes if this version cannot decode them. An old version may
// have started a timer with such a command.
std::string name_command(const TestedMachine& version, std::string_view command);
// Returns a text such as `Buy{3} (entry 7, after the timer Expire{3})`.
std::string name_input(const TestedMachine& version, const Input& input, const Effect& effect);
// Returns the decoded result of a command, or its bytes if this version cannot decode them.
std::string name_result(const TestedMachine& version, std::string_view command,
                        std::string_view result);
// Returns a text such as `returns 5` or `rejects it: sold`.
std::string name_effect(const TestedMachine& version, const Input& input, const Effect& effect);
// Returns a text such as `has the state Counter{5}`.
std::string name_state(const Instance& instance);
// Returns the position of the first character in which the texts differ.
std::size_t first_difference(std::string_view a, std::string_view b);
// Returns the part of a long text that surrounds this position.
std::string excerpt(const std::string& text, std::size_t position = 0);

}  // namespace quorate::testing
