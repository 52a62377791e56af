#include "machine/session_table.h"

#include <limits>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "base/varint.h"
#include "wire/checksum.h"

namespace quorate::session {
namespace {

constexpr char kTableVersion = 4;

std::string answered(const SessionResult& result) { return encode(result); }

std::string refuse(SessionRefusal why) { return answered(SessionRefused{why}); }

// Returns a hash of a command's payload, to tell a copy of the command from another command with
// the same number. It has only 32 bits, because a snapshot contains one hash for each result.
std::uint64_t hash_of(std::string_view payload) {
  return static_cast<std::uint32_t>(wire::checksum_of(payload));
}

}  // namespace

// ---- Commands

std::uint64_t SessionTable::end_of(const SessionState& session) {
  constexpr std::uint64_t kForever = std::numeric_limits<std::uint64_t>::max();
  return session.lifetime > kForever - session.last_used ? kForever
                                                         : session.last_used + session.lifetime;
}

void SessionTable::expire_before(std::uint64_t at) {
  while (!ends_.empty() && ends_.begin()->first < at) {
    sessions_.erase(ends_.begin()->second);
    ends_.erase(ends_.begin());
  }
}

void SessionTable::use(SessionId id, SessionState& session, std::uint64_t at) {
  ends_.erase({end_of(session), id});
  session.last_used = at;
  ends_.emplace(end_of(session), id);
}

std::string SessionTable::execute(Index at, const SessionCommand& command,
                                  const RunPayload& run_payload) {
  expire_before(at.value());
  if (const auto* opening = std::get_if<OpenSession>(&command)) {
    return open(at.value(), *opening);
  }
  if (const auto* running = std::get_if<RunInSession>(&command)) {
    return run(at.value(), *running, run_payload);
  }
  return close(std::get<CloseSession>(command));
}

std::string SessionTable::open(std::uint64_t at, const OpenSession& command) {
  if (sessions_.size() >= kMaxSessions) {
    // Ends the session that would expire next. A refusal would let one client lock out all others.
    forget(sessions_.find(ends_.begin()->second));
  }
  const SessionId id{at};
  const auto [place, fresh] = sessions_.emplace(id, SessionState{command.lifetime, at, 0, {}});
  QUORATE_ASSERT(fresh, "two commands at one index");
  ends_.emplace(end_of(place->second), id);
  return answered(Opened{id});
}

std::string SessionTable::run(std::uint64_t at, const RunInSession& command,
                              const RunPayload& run_payload) {
  const auto found = sessions_.find(command.session);
  if (found == sessions_.end()) {
    return refuse(SessionRefusal::kNoSession);
  }
  SessionState& session = found->second;
  use(command.session, session, at);
  if (command.settled > session.settled) {
    session.settled = command.settled;
    session.results.erase(session.results.begin(), session.results.upper_bound(command.settled));
  }
  if (command.sequence <= session.settled) {
    return refuse(SessionRefusal::kSettled);
  }
  const std::uint64_t payload = hash_of(command.payload);
  if (const auto before = session.results.find(command.sequence); before != session.results.end()) {
    const RememberedCommand& taken = before->second;
    if (taken.payload != payload) {
      return refuse(SessionRefusal::kOtherCommand);
    }
    return taken.result ? *taken.result : refuse(SessionRefusal::kTooMany);
  }
  if (session.results.size() >= kMaxRemembered) {
    forget(found);
    return refuse(SessionRefusal::kTooMany);
  }
  if (session.results.size() >= kMaxUnsettled) {
    session.results.emplace(command.sequence, RememberedCommand{payload, std::nullopt});
    return refuse(SessionRefusal::kTooMany);
  }
  std::string result = run_payload(command.payload);
  session.results.emplace(command.sequence, RememberedCommand{payload, result});
  return result;
}

std::string SessionTable::close(const CloseSession& command) {
  const auto found = sessions_.find(command.session);
  if (found == sessions_.end()) {
    return refuse(SessionRefusal::kNoSession);
  }
  forget(found);
  return answered(Closed{});
}

void SessionTable::forget(SessionMap::iterator session) {
  ends_.erase({end_of(session->second), session->first});
  sessions_.erase(session);
}

// ---- Encoding

// The format is: version, number of sessions, sessions. A session consists of its id, lifetime,
// last use, settled number, number of results, and results. A result consists of its command's
// sequence number and hash, its size plus one (0 for a refused command), and its bytes.
std::string SessionTable::encode() const {
  std::string out{kTableVersion};
  append_varint(out, sessions_.size());
  for (const auto& [id, session] : sessions_) {
    append_varint(out, id.value());
    append_varint(out, session.lifetime);
    append_varint(out, session.last_used);
    append_varint(out, session.settled);
    append_varint(out, session.results.size());
    for (const auto& [sequence, taken] : session.results) {
      const auto& [payload, result] = taken;
      append_varint(out, sequence);
      append_varint(out, payload);
      append_varint(out, result ? result->size() + 1 : 0);
      out.append(result.value_or(std::string{}));
    }
  }
  return out;
}

SessionTable::SessionState SessionTable::take_session(wire::Decoder& in) {
  SessionState session{in.number(), in.number(), in.number(), {}};
  std::uint64_t before = session.settled;
  for (std::uint64_t left = in.number(); left > 0 && !in.failed(); --left) {
    const std::uint64_t sequence = in.number();
    if (sequence <= std::exchange(before, sequence)) {
      in.fail("its commands are not in order");
    }
    RememberedCommand& taken = session.results[sequence];
    taken.payload = in.number();
    if (const std::uint64_t size = in.number(); size > 0) {
      taken.result = in.text(size - 1);
    }
  }
  return session;
}

Result<SessionTable> SessionTable::decode(std::string_view bytes) {
  wire::Decoder in{bytes, "session table"};
  if (in.byte() != kTableVersion) {
    return corrupt("session table: this version of Quorate cannot read its format");
  }
  const std::uint64_t count = in.number();
  SessionTable table;
  SessionId before;
  for (std::uint64_t i = 0; i < count; ++i) {
    const SessionId id{in.number()};
    SessionState session = take_session(in);
    if (in.failed() || id <= std::exchange(before, id)) {
      return corrupt("session table: session " + std::to_string(i + 1) + " of " +
                     std::to_string(count) + " cannot be read");
    }
    table.ends_.emplace(end_of(session), id);
    table.sessions_.emplace(id, std::move(session));
  }
  in.expect_end();
  if (in.failed()) {
    return corrupt(in.error().message);
  }
  return table;
}

}  // namespace quorate::session
