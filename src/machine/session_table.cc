#include "machine/session_table.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "base/varint.h"
#include "wire/checksum.h"

namespace quorate::session {
namespace {

constexpr char kTableVersion = 5;
constexpr std::uint64_t kMaxNumber = std::numeric_limits<std::uint64_t>::max();

std::string answered(const SessionResult& result) { return encode(result); }

std::string refuse(SessionRefusal why) { return answered(SessionRefused{why}); }

// Returns a hash of a command's payload, to tell a copy of the command from another command with
// the same number. It has only 32 bits, because a snapshot contains one hash for each result.
std::uint64_t hash_of(std::string_view payload) {
  return static_cast<std::uint32_t>(wire::checksum_of(payload));
}

// Appends the size of a text plus one, and its bytes. Appends only 0 for nullopt.
void append_optional_text(std::string& out, const std::optional<std::string>& text) {
  append_varint(out, text ? text->size() + 1 : 0);
  if (text) {
    out.append(*text);
  }
}

std::optional<std::string> take_optional_text(wire::Decoder& in) {
  const std::uint64_t size = in.number();
  return size > 0 ? std::optional{std::string{in.text(size - 1)}} : std::nullopt;
}

}  // namespace

// ---- Commands

std::string SessionTable::execute(Index at, const SessionCommand& command,
                                  const RunPayload& run_payload, Identity sender) {
  expire_before(at.value());
  if (const auto* opening = std::get_if<OpenSession>(&command)) {
    return open(at.value(), *opening, sender);
  }
  if (const auto* running = std::get_if<RunInSession>(&command)) {
    return run(at.value(), *running, run_payload, sender);
  }
  return close(std::get<CloseSession>(command), sender);
}

std::string SessionTable::open(std::uint64_t at, const OpenSession& command, Identity sender) {
  const OwnerName name{sender};
  const auto owner = owners_.find(name);
  if (owner != owners_.end() && owner->second.ends.size() >= kMaxSessions) {
    // Ends the session that would expire next. A refusal would let one client lock out all others
    // that have the same identity.
    forget(sessions_.find(owner->second.ends.begin()->second));
  }
  const SessionId id{at};
  const bool fresh = add(id, {command.lifetime, at, 0, {}, name});
  QUORATE_ASSERT(fresh, "two commands at one index");
  return answered(Opened{id});
}

std::string SessionTable::run(std::uint64_t at, const RunInSession& command,
                              const RunPayload& run_payload, Identity sender) {
  const auto found = find(command.session, sender);
  if (found == sessions_.end()) {
    return refuse(SessionRefusal::kNoSession);
  }
  SessionState& session = found->second;
  Owner& owner = owners_.at(session.owner);
  use(owner, command.session, session, at);
  settle(owner, session, command.settled);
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
  const bool is_refused = session.results.size() >= kMaxUnsettled;
  std::string result = is_refused ? refuse(SessionRefusal::kTooMany) : run_payload(command.payload);
  RememberedCommand& taken = session.results[command.sequence];
  taken = {payload, is_refused ? std::nullopt : std::optional{result},
           sender && result.size() > kMaxSmallResult ? at : 0};
  count(owner, command.session, command.sequence, taken);
  if (sender) {
    enforce_limits(owner);
  }
  return result;
}

std::string SessionTable::close(const CloseSession& command, Identity sender) {
  const auto found = find(command.session, sender);
  if (found == sessions_.end()) {
    return refuse(SessionRefusal::kNoSession);
  }
  forget(found);
  return answered(Closed{});
}

// ---- Sessions and their owners

// Returns the session only if it belongs to the sender.
SessionTable::SessionMap::iterator SessionTable::find(SessionId id, Identity sender) {
  const auto found = sessions_.find(id);
  return found != sessions_.end() && found->second.owner == sender ? found : sessions_.end();
}

std::uint64_t SessionTable::end_of(const SessionState& session) {
  return session.last_used + std::min(session.lifetime, kMaxNumber - session.last_used);
}

void SessionTable::expire_before(std::uint64_t at) {
  while (!ends_.empty() && ends_.begin()->first < at) {
    forget(sessions_.find(ends_.begin()->second));
  }
}

void SessionTable::use(Owner& owner, SessionId id, SessionState& session, std::uint64_t at) {
  const std::pair before{end_of(session), id};
  session.last_used = at;
  for (Ends* ends : {&ends_, &owner.ends}) {
    auto entry = ends->extract(before);
    entry.value().first = end_of(session);
    ends->insert(std::move(entry));
  }
}

// The owner keeps at least one session, because a single one cannot exceed kMaxCommandsOfOwner.
void SessionTable::enforce_limits(Owner& owner) {
  while (owner.commands > kMaxCommandsOfOwner && owner.ends.size() > 1) {
    forget(sessions_.find(owner.ends.begin()->second));
  }
  while (owner.large_bytes > kMaxBytesOfOwner && owner.large_results.size() > 1) {
    const auto [id, sequence] = owner.large_results.begin()->second;
    owner.large_results.erase(owner.large_results.begin());
    RememberedCommand& oldest = sessions_.at(id).results.at(sequence);
    owner.large_bytes -= oldest.result->size();
    oldest.large_since = 0;
    oldest.result.emplace(refuse(SessionRefusal::kResultDropped));  // `=` would keep the memory
  }
}

// Adds a session with its results. Returns false if its id or the index of a result is in use.
bool SessionTable::add(SessionId id, SessionState session) {
  Owner& owner = owners_[session.owner];
  ends_.emplace(end_of(session), id);
  owner.ends.emplace(end_of(session), id);
  for (const auto& [sequence, taken] : session.results) {
    if (!count(owner, id, sequence, taken)) {
      return false;
    }
  }
  return sessions_.emplace(id, std::move(session)).second;
}

void SessionTable::forget(SessionMap::iterator session) {
  const auto owner = owners_.find(session->second.owner);
  const std::pair end{end_of(session->second), session->first};
  settle(owner->second, session->second, kMaxNumber);
  ends_.erase(end);
  owner->second.ends.erase(end);
  if (owner->second.ends.empty()) {
    owners_.erase(owner);
  }
  sessions_.erase(session);
}

// Counts a remembered command for its owner. Returns false if the index of its result is in use.
bool SessionTable::count(Owner& owner, SessionId id, std::uint64_t sequence,
                         const RememberedCommand& command) {
  ++owner.commands;
  if (command.large_since == 0) {
    return true;
  }
  if (!owner.large_results.try_emplace(command.large_since, id, sequence).second) {
    return false;
  }
  owner.large_bytes += command.result->size();
  return true;
}

// Forgets the commands of a session up to the sequence number `settled`.
void SessionTable::settle(Owner& owner, SessionState& session, std::uint64_t settled) {
  session.settled = std::max(session.settled, settled);
  while (!session.results.empty() && session.results.begin()->first <= settled) {
    const RememberedCommand& first = session.results.begin()->second;
    --owner.commands;
    if (first.large_since != 0) {
      owner.large_results.erase(first.large_since);
      owner.large_bytes -= first.result->size();
    }
    session.results.erase(session.results.begin());
  }
}

// ---- Encoding

// docs/reference/formats/typed.md describes the format.
std::string SessionTable::encode() const {
  std::string out{kTableVersion};
  append_varint(out, sessions_.size());
  for (const auto& [id, session] : sessions_) {
    append_varint(out, id.value());
    append_varint(out, session.lifetime);
    append_varint(out, session.last_used);
    append_varint(out, session.settled);
    append_optional_text(out, session.owner);
    append_varint(out, session.results.size());
    for (const auto& [sequence, taken] : session.results) {
      append_varint(out, sequence);
      append_varint(out, taken.payload);
      append_optional_text(out, taken.result);
      if (session.owner) {
        append_varint(out, taken.large_since);
      }
    }
  }
  return out;
}

SessionTable::SessionState SessionTable::take_session(wire::Decoder& in) {
  SessionState session{in.number(), in.number(), in.number(), {}, take_optional_text(in)};
  std::uint64_t before = session.settled;
  for (std::uint64_t left = in.number(); left > 0 && !in.failed(); --left) {
    const std::uint64_t sequence = in.number();
    if (sequence <= std::exchange(before, sequence)) {
      in.fail("its commands are not in order");
    }
    RememberedCommand& taken = session.results[sequence];
    taken = {in.number(), take_optional_text(in), session.owner ? in.number() : 0};
    if (taken.large_since != 0 && !taken.result) {
      in.fail("a refused command has a large result");
    }
  }
  return session;
}

Result<SessionTable> SessionTable::decode(std::string_view bytes) {
  wire::Decoder in{bytes, "session table"};
  if (in.byte() != kTableVersion) {
    return corrupt("session table: this version of Quorate cannot read its format");
  }
  const std::uint64_t total = in.number();
  SessionTable table;
  SessionId before;
  for (std::uint64_t i = 0; i < total; ++i) {
    const SessionId id{in.number()};
    SessionState session = take_session(in);
    if (in.failed() || id <= std::exchange(before, id) || !table.add(id, std::move(session))) {
      return corrupt("session table: session " + std::to_string(i + 1) + " of " +
                     std::to_string(total) + " cannot be read");
    }
  }
  in.expect_end();
  if (in.failed()) {
    return corrupt(in.error().message);
  }
  return table;
}

}  // namespace quorate::session
