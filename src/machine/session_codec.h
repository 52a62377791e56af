// The format of commands and results in sessions. A session's command contains a command of the
// application, and its result contains the application's result.
//
//     command = 1 lifetime                            opens a session
//             | 2 session sequence settled payload    executes the payload once
//             | 3 session                             closes the session
//     result  = 1 result                              the result of the payload
//             | 2 session                             the session was opened
//             | 3                                     the session was closed
//             | 4 why                                 refused: this copy takes no effect
//             | 5 text                                the state machine has rejected the payload
//             | 6 reason text                         the same, with the number of a reason
//
// The first byte is the type. Numbers are varints (LEB128) of minimal length. The payload, the
// result and the text are all bytes that follow.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "base/result.h"
#include "quorate/types.h"

namespace quorate::session {

// The index of the command that opened the session. It is unique.
using SessionId = Identifier<struct SessionTag>;

// ---- Commands

// Opens a session. It ends when the group has executed `lifetime` commands in a row that do not
// belong to it. Requires: `lifetime` is at least 1.
struct OpenSession {
  std::uint64_t lifetime = 0;
  friend bool operator==(const OpenSession&, const OpenSession&) = default;
};

// Executes a command. `sequence` numbers the client's commands from 1, and all copies of a command
// have the same number. The client no longer needs the results of the commands up to `settled`. So
// the group deletes these results, and never executes the commands again.
struct RunInSession {
  SessionId session;
  std::uint64_t sequence = 0;
  std::uint64_t settled = 0;
  std::string_view payload;
  friend bool operator==(const RunInSession&, const RunInSession&) = default;
};

struct CloseSession {
  SessionId session;
  friend bool operator==(const CloseSession&, const CloseSession&) = default;
};

using SessionCommand = std::variant<OpenSession, RunInSession, CloseSession>;

std::string encode(const SessionCommand& command);
// Decodes a command. Requires: `in` contains nothing else. The payload points into `in`.
Result<SessionCommand> decode_command(std::string_view in);

// ---- Results

enum class SessionRefusal : std::uint8_t {
  kNoSession = 1,      // the session has ended or never existed
  kSettled = 2,        // the client has confirmed this command's result
  kTooMany = 3,        // too many unconfirmed results
  kInvalid = 4,        // the command is invalid
  kOtherCommand = 5,   // another command has already used this number
  kResultDropped = 6,  // the command was executed, but the group no longer has its result
};
const char* describe(SessionRefusal why);

struct Ran {
  std::string_view result;
  friend bool operator==(const Ran&, const Ran&) = default;
};
// The state machine has rejected the payload (quorate::Rejected).
struct PayloadRejected {
  std::string_view text;
  std::optional<int> reason = {};
  friend bool operator==(const PayloadRejected&, const PayloadRejected&) = default;
};
struct Opened {
  SessionId session;
  friend bool operator==(const Opened&, const Opened&) = default;
};
struct Closed {
  friend bool operator==(const Closed&, const Closed&) = default;
};
struct SessionRefused {
  SessionRefusal why = SessionRefusal::kInvalid;
  friend bool operator==(const SessionRefused&, const SessionRefused&) = default;
};

using SessionResult = std::variant<Ran, PayloadRejected, Opened, Closed, SessionRefused>;

std::string encode(const SessionResult& result);
Result<SessionResult> decode_result(std::string_view in);

}  // namespace quorate::session
