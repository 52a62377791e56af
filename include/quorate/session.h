// Sessions: each command of a client takes effect exactly once, however often the client sends it.
//
// A client that received no response does not know whether its command took effect. With a session,
// it sends the same bytes again, to the current leader, and receives the result of the first
// execution.
//
//     // The state machine, which contains a quorate::Sessions.
//     return sessions_.execute(command, [this](std::string_view payload) { return add(payload); });
//
//     // A client. Its function `result_of` proposes the bytes until there is a result.
//     auto opened = result_of(quorate::Session::open_command(100'000));
//     auto session = quorate::Session::from_result(opened);
//     auto add = session.value().command("1");
//     auto sum = session.value().result(add.sequence, result_of(add.bytes));
//
// This session expires if the group executes 100,000 other commands after the last one of the
// session. All members count the same commands, so they need no clock. The group refuses the
// commands of an expired session. The client then cannot find out whether they were executed
// before.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "quorate/export.h"
#include "quorate/result.h"
#include "quorate/state_machine.h"

namespace quorate {
namespace detail {
class TypedMachineBase;
}  // namespace detail

// The table of executed commands, which is part of the replicated state. The state machine passes
// each command to execute(), from the first command of the group on. It includes the bytes of
// save() in its snapshots and its hash. On disk, it stores them in the same atomic write as the
// effects of the batch and the position.
class QUORATE_API Sessions {
 public:
  // Executes the payload of a command, and returns its result. May throw Rejected. The group
  // remembers this error like a result.
  using Run = std::function<std::string(std::string_view payload)>;

  Sessions();
  Sessions(const Sessions&) = delete;
  Sessions& operator=(const Sessions&) = delete;
  ~Sessions();

  // Returns the result of the command. Calls `run` only if the command was not executed before and
  // is not refused.
  std::string execute(std::string_view command, const Run& run);
  // Returns the table as bytes: about 20 bytes for each open session, and the results that its
  // client has not confirmed yet.
  [[nodiscard]] std::string save() const;
  // Replaces the table with a saved one. If the bytes are invalid, returns an error and changes
  // nothing.
  Result<void> load(std::string_view saved);

 private:
  friend class detail::TypedMachineBase;
  // Like execute(), but a session belongs to the sender that opened it, and its lifetime is in
  // microseconds instead of commands. `now` must be the same on all members.
  std::string execute_for(std::optional<std::string_view> sender, std::string_view command,
                          Timestamp now, const Run& run);

  struct State;
  std::shared_ptr<State> state_;  // never shared; std::unique_ptr would compile more slowly
};

// The client's side of a session. It numbers the commands, so that the group recognizes duplicates.
// There must be only one object for each session, so it cannot be copied. Threads can share the
// object if a lock protects it. They need not hold the lock while they wait for a result.
class QUORATE_API Session {
 public:
  // Moves the session. The group refuses all commands that `other` creates afterwards.
  Session(Session&& other) noexcept;
  Session& operator=(Session&& other) noexcept;
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;
  ~Session() = default;

  // Returns the command that opens a session. The session expires if the group executes `lifetime`
  // other commands after the last one of the session, or earlier if 65,536 sessions are open.
  // Requires: `lifetime` is at least 1. A command that is sent twice opens two sessions.
  static std::string open_command(std::uint64_t lifetime);
  // Creates the session from the result of the opening command, or returns an error if the command
  // was refused. Call this only once for each session, because a new object numbers its commands
  // from 1. After a restart, a client continues with load().
  static Result<Session> from_result(std::string_view result);

  // A command, and its number in the session.
  struct NumberedCommand {
    std::uint64_t sequence = 0;
    std::string bytes;  // the client proposes these bytes until there is a result
  };
  // Creates a command. Several commands can be in progress. They take effect in the order in which
  // they enter the log.
  NumberedCommand command(std::string_view payload);
  // Extracts the result of the state machine from `result`, which the proposal has returned. The
  // group may then delete its copy. The errors are:
  //
  //   kNotFound    the session has ended
  //   kExhausted   1,024 commands of this session have no confirmed result yet
  //   kInvalid     the state machine has rejected the command, or the number belongs to another
  //                command, because another client uses this session
  //
  // After such an error, the group will not execute the command any more. If the session has ended,
  // it may already have executed the command before.
  Result<std::string> result(std::uint64_t sequence, std::string_view result);
  // Abandons a command: the client won't resend it and doesn't need its result. The
  // command may have taken effect. Without this call, the group would keep the results of all later
  // commands, and would refuse new commands after 1,024 results.
  void give_up(std::uint64_t sequence);

  // Returns the session as bytes, for a client that continues after a restart. Before the client
  // sends a command, it must write these bytes and the command to its disk. Otherwise, a command
  // after the restart could get the same number, and the group would treat it as a duplicate.
  [[nodiscard]] std::string save() const;
  // Restores a saved session, or returns an error if the bytes are invalid. The client must then
  // resend or abandon all commands that have no result.
  static Result<Session> load(std::string_view saved);

  // Returns the command that closes the session. Commands that have no result yet are refused
  // afterwards.
  [[nodiscard]] std::string close_command() const;

 private:
  explicit Session(std::uint64_t id);

  std::uint64_t id_ = 0;             // 0 if there is no session
  std::uint64_t last_ = 0;           // the number of the last command
  std::set<std::uint64_t> waiting_;  // commands without a result
};

}  // namespace quorate
