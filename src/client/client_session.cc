#include <utility>
#include <variant>

#include "base/varint.h"
#include "machine/session_codec.h"
#include "quorate/session.h"
#include "wire/decoder.h"

namespace quorate {
namespace {

constexpr char kSavedVersion = 1;

Error refused_as(session::SessionRefusal why) {
  const bool full = why == session::SessionRefusal::kTooMany;
  const bool gone = why == session::SessionRefusal::kNoSession;
  return Error{full   ? ErrorCode::kExhausted
               : gone ? ErrorCode::kNotFound
                      : ErrorCode::kInvalid,
               std::string{"session: "} + session::describe(why)};
}

Error unexpected() { return invalid("result: it belongs to another kind of command"); }

}  // namespace

Session::Session(std::uint64_t id) : id_(id) {}

Session::Session(Session&& other) noexcept { *this = std::move(other); }

Session& Session::operator=(Session&& other) noexcept {
  id_ = std::exchange(other.id_, 0);
  last_ = std::exchange(other.last_, 0);
  waiting_ = std::exchange(other.waiting_, {});
  return *this;
}

std::string Session::open_command(std::uint64_t lifetime) {
  return session::encode(session::SessionCommand{session::OpenSession{lifetime}});
}

Result<Session> Session::from_result(std::string_view result) {
  const auto decoded = session::decode_result(result);
  QUORATE_RETURN_IF_ERROR(decoded);
  if (const auto* refused = std::get_if<session::SessionRefused>(&decoded.value())) {
    return refused_as(refused->why);
  }
  if (const auto* opened = std::get_if<session::Opened>(&decoded.value())) {
    return Session{opened->session.value()};
  }
  return unexpected();
}

Session::NumberedCommand Session::command(std::string_view payload) {
  const std::uint64_t sequence = ++last_;
  waiting_.insert(sequence);
  return {sequence, session::encode(session::SessionCommand{session::RunInSession{
                        session::SessionId{id_}, sequence, *waiting_.begin() - 1, payload}})};
}

Result<std::string> Session::result(std::uint64_t sequence, std::string_view result) {
  const auto decoded = session::decode_result(result);
  QUORATE_RETURN_IF_ERROR(decoded);
  if (const auto* refused = std::get_if<session::SessionRefused>(&decoded.value())) {
    waiting_.erase(sequence);
    return refused_as(refused->why);
  }
  if (const auto* ran = std::get_if<session::Ran>(&decoded.value())) {
    waiting_.erase(sequence);
    return std::string{ran->result};
  }
  if (const auto* rejected = std::get_if<session::PayloadRejected>(&decoded.value())) {
    waiting_.erase(sequence);
    return Error{ErrorCode::kInvalid, std::string{rejected->text}, rejected->reason};
  }
  return unexpected();
}

void Session::give_up(std::uint64_t sequence) { waiting_.erase(sequence); }

std::string Session::close_command() const {
  return session::encode(session::SessionCommand{session::CloseSession{session::SessionId{id_}}});
}

// Encodes the session: the version of the format, the session's id, the last sequence number, and
// the sequence numbers of all commands without a result.
std::string Session::save() const {
  std::string out{kSavedVersion};
  append_varint(out, id_);
  append_varint(out, last_);
  append_varint(out, waiting_.size());
  for (const std::uint64_t sequence : waiting_) {
    append_varint(out, sequence);
  }
  return out;
}

Result<Session> Session::load(std::string_view saved) {
  wire::Decoder in{saved, "session"};
  bool whole = in.byte() == kSavedVersion;
  Session session{in.number()};
  session.last_ = in.number();
  for (std::uint64_t left = in.number(); whole && !in.failed() && left > 0; --left) {
    const std::uint64_t sequence = in.number();
    whole = sequence <= session.last_ && session.waiting_.insert(sequence).second;
  }
  if (!whole || in.failed() || !in.rest().empty()) {
    return Error{ErrorCode::kCorrupt, "session: cut short, or not returned by save()"};
  }
  return session;
}

}  // namespace quorate
