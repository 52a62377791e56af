#include "machine/session_codec.h"

#include "base/varint.h"
#include "wire/decoder.h"

namespace quorate::session {
namespace {

constexpr char kOpen = 1;
constexpr char kRun = 2;
constexpr char kClose = 3;

constexpr char kRan = 1;
constexpr char kOpened = 2;
constexpr char kClosed = 3;
constexpr char kRefused = 4;
constexpr char kRejected = 5;
constexpr char kRejectedWithReason = 6;

struct PutCommand {
  std::string& out;

  void operator()(const OpenSession& open) const {
    out.push_back(kOpen);
    append_varint(out, open.lifetime);
  }
  void operator()(const RunInSession& run) const {
    out.push_back(kRun);
    append_varint(out, run.session.value());
    append_varint(out, run.sequence);
    append_varint(out, run.settled);
    out.append(run.payload);
  }
  void operator()(const CloseSession& close) const {
    out.push_back(kClose);
    append_varint(out, close.session.value());
  }
};

struct PutResult {
  std::string& out;

  void operator()(const Ran& ran) const {
    out.push_back(kRan);
    out.append(ran.result);
  }
  void operator()(const PayloadRejected& rejected) const {
    out.push_back(rejected.reason ? kRejectedWithReason : kRejected);
    if (rejected.reason) {
      append_varint(out, static_cast<std::uint64_t>(*rejected.reason));
    }
    out.append(rejected.text);
  }
  void operator()(const Opened& opened) const {
    out.push_back(kOpened);
    append_varint(out, opened.session.value());
  }
  void operator()(const Closed& /*closed*/) const { out.push_back(kClosed); }
  void operator()(const SessionRefused& refused) const {
    out.push_back(kRefused);
    out.push_back(static_cast<char>(refused.why));
  }
};

Result<SessionResult> decode_refused(std::string_view in) {
  const auto last = static_cast<unsigned char>(SessionRefusal::kResultDropped);
  if (in.size() != 1 || in.front() < 1 || static_cast<unsigned char>(in.front()) > last) {
    return invalid("refused: the reason is unknown; it may come from a newer version of Quorate");
  }
  return SessionResult{SessionRefused{static_cast<SessionRefusal>(in.front())}};
}

}  // namespace

std::string encode(const SessionCommand& command) {
  std::string out;
  std::visit(PutCommand{out}, command);
  return out;
}

std::string encode(const SessionResult& result) {
  std::string out;
  std::visit(PutResult{out}, result);
  return out;
}

Result<SessionCommand> decode_command(std::string_view bytes) {
  wire::Decoder in{bytes, "command"};
  const auto kind = static_cast<char>(in.byte());
  SessionCommand command;
  if (kind == kOpen) {
    const auto& open = command.emplace<OpenSession>(OpenSession{in.number()});
    if (open.lifetime == 0) {
      in.fail("open.lifetime: 0; must be at least one entry");
    }
  } else if (kind == kRun) {
    const auto& run = command.emplace<RunInSession>(
        RunInSession{SessionId{in.number()}, in.number(), in.number(), in.text(in.rest().size())});
    if (run.sequence == 0) {
      in.fail("run.sequence: 0; a session's commands count from 1");
    }
  } else if (kind == kClose) {
    command = CloseSession{SessionId{in.number()}};
  } else {
    return invalid(
        "command: it belongs to no session; in a group with sessions, every command needs one");
  }
  in.expect_end();
  if (in.failed()) {
    return in.error();
  }
  return command;
}

Result<SessionResult> decode_result(std::string_view bytes) {
  wire::Decoder in{bytes, "result"};
  const auto whole = [&in](SessionResult result) -> Result<SessionResult> {
    in.expect_end();
    if (in.failed()) {
      return in.error();
    }
    return result;
  };
  switch (static_cast<char>(in.byte())) {
    case kRan:
      return SessionResult{Ran{in.rest()}};
    case kOpened:
      return whole(Opened{SessionId{in.number()}});
    case kClosed:
      return whole(Closed{});
    case kRefused:
      return decode_refused(in.rest());
    case kRejected:
      return SessionResult{PayloadRejected{in.rest()}};
    case kRejectedWithReason: {
      int reason = 0;
      in("reason", reason);
      return whole(PayloadRejected{in.text(in.rest().size()), reason});
    }
    default:
      return invalid("result: its type is unknown; check that the command belongs to a session");
  }
}

const char* describe(SessionRefusal why) {
  switch (why) {
    case SessionRefusal::kNoSession:
      return "the session has ended, or never existed; open another one";
    case SessionRefusal::kSettled:
      return "the client has already confirmed the result of this command";
    case SessionRefusal::kTooMany:
      return "too many results are unconfirmed";
    case SessionRefusal::kInvalid:
      return "not a command of a session";
    case SessionRefusal::kOtherCommand:
      return "another command has already used this number: the session was created twice from one "
             "result, or resumed from an outdated save(); open another one";
    case SessionRefusal::kResultDropped:
      return "the command was executed, but the group has dropped its result to make space for "
             "newer ones; keep fewer commands with large results in progress";
  }
  return "the reason is unknown to this version";
}

}  // namespace quorate::session
