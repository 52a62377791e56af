// SessionTable: the results of the commands that clients have sent in sessions. It ensures that
// each command is executed exactly once, even if a client sends it several times.
//
// The table is part of the replicated state. All members process the same commands at the same
// indexes, and make the same decisions. The table needs no clock: a session ends when the index has
// grown by its lifetime without a command of the session. Commands of an ended session are refused,
// because the table no longer knows whether they were executed.
//
// The commands of a session may arrive in any order. Each one is executed when it arrives for the
// first time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "machine/session_codec.h"
#include "quorate/types.h"
#include "wire/decoder.h"

namespace quorate::session {

class SessionTable {
 public:
  // These limits bound the size of a snapshot. They are part of the format: members with different
  // limits would execute different commands.
  static constexpr std::size_t kMaxSessions = std::size_t{1} << 16U;
  static constexpr std::size_t kMaxUnsettled = 1024;  // unconfirmed results of a session
  // The maximum number of unconfirmed commands of a session, including refused ones. The table
  // remembers refused commands, to refuse their late copies as well. If there are too many, the
  // session ends, and all copies are refused for this reason.
  static constexpr std::size_t kMaxRemembered = 2 * kMaxUnsettled;

  // Executes a payload, and returns its encoded SessionResult.
  using RunPayload = std::function<std::string(std::string_view)>;

  // Processes the command at this index, and returns its encoded SessionResult. Calls `run_payload`
  // only for the first copy of a command. Also removes sessions that have ended. Requires: the
  // index is higher than that of the previous command.
  std::string execute(Index at, const SessionCommand& command, const RunPayload& run_payload);

  [[nodiscard]] std::size_t sessions() const { return sessions_.size(); }

  // Convert the table to bytes for a snapshot, and back. decode() returns an error if the bytes are
  // invalid.
  [[nodiscard]] std::string encode() const;
  static Result<SessionTable> decode(std::string_view bytes);

  friend bool operator==(const SessionTable&, const SessionTable&) = default;

 private:
  struct RememberedCommand {
    std::uint64_t payload = 0;          // hash of the payload, which identifies repeated commands
    std::optional<std::string> result;  // nullopt if the command was refused because of a limit
    friend bool operator==(const RememberedCommand&, const RememberedCommand&) = default;
  };
  struct SessionState {
    std::uint64_t lifetime = 0;
    std::uint64_t last_used = 0;  // index of its latest command
    std::uint64_t settled = 0;
    std::map<std::uint64_t, RememberedCommand> results;  // by sequence, all above `settled`
    friend bool operator==(const SessionState&, const SessionState&) = default;
  };
  using SessionMap = std::map<SessionId, SessionState>;

  void expire_before(std::uint64_t at);
  void use(SessionId id, SessionState& session, std::uint64_t at);
  std::string open(std::uint64_t at, const OpenSession& command);
  std::string run(std::uint64_t at, const RunInSession& command, const RunPayload& run_payload);
  std::string close(const CloseSession& command);
  void forget(SessionMap::iterator session);
  [[nodiscard]] static std::uint64_t end_of(const SessionState& session);
  static SessionState take_session(wire::Decoder& in);

  SessionMap sessions_;
  // The last index of each session's lifetime, in ascending order.
  std::set<std::pair<std::uint64_t, SessionId>> ends_;
};

}  // namespace quorate::session
