// The class Sessions, and the state machine that with_sessions() returns.
#include <algorithm>
#include <utility>
#include <variant>

#include "base/varint.h"
#include "machine/session_table.h"
#include "quorate/session.h"
#include "wire/checksum.h"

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

namespace {

class SessionMachine final : public MemoryMachine {
 public:
  explicit SessionMachine(std::unique_ptr<MemoryMachine> machine) : machine_(std::move(machine)) {}

  std::string execute(std::string_view command) override {
    return sessions_.execute(
        command, [this](std::string_view payload) { return machine_->execute(payload); });
  }

  [[nodiscard]] const StateMachine& query_target() const override {
    return machine_->query_target();
  }

  [[nodiscard]] std::uint32_t version() const noexcept override { return machine_->version(); }
  [[nodiscard]] bool may_fork() const override { return machine_->may_fork(); }
  [[nodiscard]] bool may_use_huge_pages() const override { return machine_->may_use_huge_pages(); }

  // Returns 0 if the inner state machine has no hash. Members do not compare states with the hash
  // 0.
  std::uint64_t hash() override {
    const std::uint64_t inner = machine_->hash();
    return inner == 0 ? 0 : inner ^ wire::checksum_of(sessions_.save());
  }

  // Returns the size of the saved sessions, the sessions, and the state of the inner state machine.
  [[nodiscard]] std::string save() const override {
    const std::string sessions = sessions_.save();
    std::string out;
    append_varint(out, sessions.size());
    return out + sessions + machine_->save();
  }

  Result<void> load(std::string_view saved) override {
    const auto size = take_varint(saved);
    if (!size || *size > saved.size()) {
      return Error{ErrorCode::kCorrupt,
                   "sessions: cut short, or saved by a state machine without sessions"};
    }
    QUORATE_RETURN_IF_ERROR(sessions_.load(saved.substr(0, *size)));
    return machine_->load(saved.substr(*size));
  }

 private:
  std::unique_ptr<MemoryMachine> machine_;
  Sessions sessions_;
};

}  // namespace

std::unique_ptr<MemoryMachine> with_sessions(std::unique_ptr<MemoryMachine> machine) {
  return machine != nullptr ? std::make_unique<SessionMachine>(std::move(machine)) : nullptr;
}

}  // namespace quorate
