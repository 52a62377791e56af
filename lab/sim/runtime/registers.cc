#include "lab/sim/runtime/registers.h"

#include <utility>
#include <vector>

#include "machine/saved_state.h"
#include "quorate/session.h"
#include "quorate/typed.h"
#include "wire/checksum.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::simenv {
namespace {

constexpr std::uint64_t kMaxStateBytes = std::uint64_t{1} << 30U;
constexpr const char* kSnapshotFile = "registers";

struct ChangeRegister {
  std::string command;
};
struct TimerExpired {
  std::uint64_t number = 0;
};
struct TimedRegisters {
  using Commands = quorate::Commands<ChangeRegister, TimerExpired>;

  std::string apply(const ChangeRegister& change, Timers<TimedRegisters>& timers) {
    check_time(timers.now());
    auto result = Registers::execute(values, change.command);
    if (!result) {
      throw Rejected{result.error().message};
    }
    ++started;
    const Duration delay = started % 50 * std::chrono::milliseconds{20};
    running[started] = timers.start(delay, TimerExpired{started}).due;
    return std::move(result.value());
  }
  void apply(TimerExpired timer, Timestamp now) {
    check_time(now);
    const auto expired = running.extract(timer.number);
    bug = expired && expired.mapped() <= now ? bug : "a timer has expired too early or twice";
  }
  void check_time(Timestamp now) {
    bug = now >= std::exchange(last, now) ? bug : "the time of the state machine has gone back";
  }

  std::map<std::string, std::string> values;
  std::map<std::uint64_t, Timestamp> running;
  std::uint64_t started = 0;
  Timestamp last;
  std::string bug;
};

}  // namespace

Bytes Registers::command(sim::Act act, std::string_view key, std::string_view argument) {
  std::string out;
  wire::append(out, act, key, argument);
  return Bytes::copy_of(std::string_view{out});
}

std::string Registers::get(const std::string& key) const {
  const auto at = values_.find(key);
  return at != values_.end() ? at->second : std::string{};
}

Result<std::string> Registers::open() {
  if (persistence_.file.empty() || !files_.exists(persistence_.file)) {
    return std::string{};
  }
  const auto bytes = env::read_all(files_, persistence_.file, kMaxStateBytes);
  if (!bytes) {
    return bytes.error();
  }
  QUORATE_RETURN_IF_ERROR(load(bytes.value()));
  persisted_ = position_;
  return position_;
}

Result<void> Registers::apply(std::span<const Command> batch, std::string_view position,
                              std::vector<Result<std::string>>& results) {
  for (const Command& each : batch) {
    const auto run = [this](std::string_view payload) { return execute(payload).value(); };
    results.push_back(persistence_.sessions
                          ? Result<std::string>{sessions_.execute(each.payload, run)}
                          : execute(each.payload));
  }
  position_ = position;
  const bool keeps = !persistence_.file.empty() && ++batches_ % persistence_.every_batches == 0;
  return keeps ? flush() : Result<void>{};
}

Result<std::string> Registers::execute(std::map<std::string, std::string>& values,
                                       std::string_view command) {
  wire::Decoder decoder{command, "command"};
  const auto act = static_cast<sim::Act>(decoder.byte());
  const std::string key{decoder.text()};
  std::string argument{decoder.text()};
  decoder.expect_end();
  if (decoder.failed()) {
    return decoder.error();
  }
  if (argument.starts_with(kRejected)) {
    return invalid("the argument begins with " + std::string{kRejected});
  }
  std::string& value = values[key];
  switch (act) {
    case sim::Act::kGet:
      return value;
    case sim::Act::kPut:
      value = std::move(argument);
      return std::string{};
    case sim::Act::kAppend:
      value += argument;
      return std::string{};
    case sim::Act::kSwap:
      return std::exchange(value, std::move(argument));
  }
  return invalid("command.act: not known");
}

Result<StateMachine::FinishSnapshot> Registers::snapshot(const std::string& folder) {
  return FinishSnapshot{[&files = files_, folder, state = state()] {
    return env::write_all(files, env::join(folder, kSnapshotFile), state);
  }};
}

Result<void> Registers::restore(const std::string& folder, std::string_view position) {
  const auto bytes = env::read_all(files_, env::join(folder, kSnapshotFile), kMaxStateBytes);
  if (!bytes) {
    return bytes.error();
  }
  if (auto loaded = load(bytes.value()); !loaded) {
    return loaded;
  }
  position_ = position;
  return persistence_.file.empty() ? Result<void>{} : flush();
}

Result<void> Registers::flush() {
  if (persistence_.file.empty()) {
    return {};
  }
  auto replaced = env::replace(files_, persistence_.file, state());
  if (replaced) {
    persisted_ = position_;
  }
  return replaced;
}

std::uint64_t Registers::hash() {
  std::string all = persistence_.sessions ? sessions_.save() : "";
  for (const auto& [key, value] : values_) {
    wire::append(all, key, value);
  }
  return wire::checksum_of(all);
}

// The format is: position, sessions (optional), number of keys, keys and values, checksum.
std::string Registers::state() const {
  std::string out;
  wire::append(out, position_);
  if (persistence_.sessions) {
    wire::append(out, sessions_.save());
  }
  wire::append(out, values_.size());
  for (const auto& [key, value] : values_) {
    wire::append(out, key, value);
  }
  wire::Writer{out}.checksum64(0);
  return out;
}

Result<void> Registers::load(const std::string& state) {
  constexpr std::size_t kChecksum = 8;
  std::string sum;
  if (state.size() >= kChecksum) {
    sum = state.substr(0, state.size() - kChecksum);
    wire::Writer{sum}.checksum64(0);
  }
  if (sum != state) {
    return corrupt("the registers' state does not have its checksum");
  }
  wire::Decoder decoder{std::string_view{state}.substr(0, state.size() - kChecksum), "registers"};
  position_ = decoder.text();
  if (persistence_.sessions) {
    if (auto loaded = sessions_.load(decoder.text()); !loaded) {
      return loaded;
    }
  }
  values_.clear();
  for (std::uint64_t left = decoder.number(); left > 0 && !decoder.failed(); --left) {
    const std::string key{decoder.text()};
    values_[key] = decoder.text();
  }
  decoder.expect_end();
  return decoder.failed() ? Result<void>{decoder.error()} : Result<void>{};
}

// ---- In a MemoryMachine

std::unique_ptr<MemoryRegisters> MemoryRegisters::typed(
    env::Files& files, std::function<void(const std::string&)> on_bug) {
  std::unique_ptr<MemoryRegisters> made{new MemoryRegisters{files}};
  auto inner = std::make_unique<detail::TypedMachine<TimedRegisters>>();
  made->get_ = [&state = inner->state()](const std::string& key) {
    const auto at = state.values.find(key);
    return key == kRunningTimers      ? std::to_string(state.running.size())
           : at != state.values.end() ? at->second
                                      : std::string{};
  };
  made->check_ = [&state = inner->state(), on_bug = std::move(on_bug)] {
    if (!state.bug.empty()) {
      on_bug(state.bug);
    }
  };
  made->machine_ = std::move(inner);
  return made;
}

Bytes MemoryRegisters::typed_command(const Bytes& command) {
  return Bytes::copy_of(
      encode_command<TimedRegisters>(ChangeRegister{std::string{command.text()}}));
}

std::string MemoryRegisters::typed_result(std::string_view result) {
  return detail::ValueReader::result<std::string>(result);
}

Result<void> MemoryRegisters::apply(std::span<const Command> batch, std::string_view position,
                                    std::vector<Result<std::string>>& results) {
  auto applied = machine_->apply(batch, position, results);
  check_();
  return applied;
}

Result<StateMachine::FinishSnapshot> MemoryRegisters::snapshot(const std::string& folder) {
  return FinishSnapshot{[&files = files_, folder, state = machine_->save()] {
    return write_state(files, folder, state);
  }};
}

Result<void> MemoryRegisters::restore(const std::string& folder, std::string_view /*position*/) {
  const auto state = read_state(files_, folder);
  return state ? machine_->load(state.value()) : Result<void>{state.error()};
}

}  // namespace quorate::simenv
