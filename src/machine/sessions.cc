// The class Sessions (quorate/session.h).
#include <algorithm>
#include <utility>
#include <variant>

#include "base/varint.h"
#include "machine/session_table.h"
#include "quorate/session.h"

namespace quorate {

using session::SessionTable;

struct Sessions::State {
  SessionTable table;
  std::uint64_t taken = 0;  // number of commands, used as the index of the latest one
};

Sessions::Sessions() : state_(std::make_shared<State>()) {}
Sessions::~Sessions() = default;

namespace {

// Executes the payload, and returns the encoded result.
std::string run_payload(const Sessions::Run& run, std::string_view payload) {
  try {
    return encode(session::SessionResult{session::Ran{run(payload)}});
  } catch (const Rejected& rejected) {
    return encode(
        session::SessionResult{session::PayloadRejected{rejected.what(), rejected.error().reason}});
  }
}

}  // namespace

// Advances the command counter to `now`, so that session lifetimes are measured in microseconds.
// Each command still increments the counter, so its number is unique.
std::string Sessions::execute_for(session::Identity sender, std::string_view command, Timestamp now,
                                  const Run& run) {
  const auto time = std::max<std::int64_t>(now.time_since_epoch().count(), 0);
  state_->taken = std::max(state_->taken, static_cast<std::uint64_t>(time));
  ++state_->taken;
  const auto decoded = session::decode_command(command);
  if (!decoded) {
    return encode(session::SessionResult{session::SessionRefused{}});
  }
  const auto run_once = [&run](std::string_view payload) { return run_payload(run, payload); };
  return state_->table.execute(Index{state_->taken}, *decoded, run_once, sender);
}

std::string Sessions::execute(std::string_view command, const Run& run) {
  return execute_for(std::nullopt, command, Timestamp{}, run);
}

// Returns the number of commands, followed by the encoded table.
std::string Sessions::save() const {
  std::string out;
  append_varint(out, state_->taken);
  return out + state_->table.encode();
}

Result<void> Sessions::load(std::string_view saved) {
  const auto taken = take_varint(saved);
  auto table = SessionTable::decode(saved);
  if (!taken || !table) {
    return Error{ErrorCode::kCorrupt,
                 "sessions: cut short, or saved by a state machine without sessions: " +
                     (table ? std::string{"no number"} : table.error().message)};
  }
  *state_ = {std::move(*table), *taken};
  return {};
}

}  // namespace quorate
