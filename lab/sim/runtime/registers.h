// Registers: the state machine of the simulations and of the tests with real processes. It maps
// keys to values. Commands replace a value, append to it, or swap it.
//
// The values are in memory, so a restart needs the newest snapshot and the log after it. If
// `Persistence::file` is set, the values are also written to a file from time to time. A restart
// then begins with this older state, as with a database. With sessions, a repeated command takes
// effect only once.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "env/files.h"
#include "lab/sim/linearizable.h"
#include "quorate/detail/timed_machine.h"
#include "quorate/memory_machine.h"
#include "quorate/raft/bytes.h"
#include "quorate/session.h"

namespace quorate::simenv {

// The interface through which clients read a state machine.
class Readable {
 public:
  virtual ~Readable() = default;
  [[nodiscard]] virtual std::string get(const std::string& key) const = 0;
};

class Registers : public StateMachine, public Readable {
 public:
  struct Persistence {
    std::string file;                  // empty: the values are only in memory
    std::uint64_t every_batches = 10;  // the file is written after this number of batches
    bool sessions = false;             // commands belong to sessions, which are in the same file
  };

  // The state machine rejects commands whose argument begins with this text.
  static constexpr std::string_view kRejected = "!";

  explicit Registers(env::Files& files) : files_(files) {}
  Registers(env::Files& files, Persistence persistence)
      : files_(files), persistence_(std::move(persistence)) {}

  // Returns the payload of a command. A get has none, because it only reads the state machine.
  static Bytes command(sim::Act act, std::string_view key, std::string_view argument);
  // Applies a command, and returns its result. Only a swap has a result: the old value.
  Result<std::string> execute(std::string_view command) { return execute(values_, command); }
  static Result<std::string> execute(std::map<std::string, std::string>& values,
                                     std::string_view command);
  // Return and restore all values, as bytes with a checksum.
  [[nodiscard]] std::string state() const;
  Result<void> load(const std::string& state);
  [[nodiscard]] std::string get(const std::string& key) const override;
  [[nodiscard]] const std::map<std::string, std::string>& all() const { return values_; }

  Result<std::string> open() override;
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override;
  Result<FinishSnapshot> snapshot(const std::string& folder) override;
  Result<void> restore(const std::string& folder, std::string_view position) override;
  Result<std::string> persisted() override { return persisted_; }
  Result<void> flush() override;
  std::uint64_t hash() override;

 private:
  env::Files& files_;
  Persistence persistence_;
  std::map<std::string, std::string> values_;
  Sessions sessions_;
  std::string position_;
  std::string persisted_;
  std::uint64_t batches_ = 0;
};

// MemoryRegisters: registers in a MemoryMachine, as an application would use it. This class writes
// the snapshots to the simulated disk, because a MemoryMachine would use the real one.
class MemoryRegisters final : public StateMachine, public detail::TimedMachine, public Readable {
 public:
  // The key under which typed() reports the number of timers that have not expired yet.
  static constexpr const char* kRunningTimers = "running timers";

  // Returns a typed state machine, in which each command starts a timer. It calls `on_bug` if the
  // time goes back, or if a timer expires too early or twice.
  static std::unique_ptr<MemoryRegisters> typed(env::Files& files,
                                                std::function<void(const std::string&)> on_bug);
  // typed_command() converts a command from Registers::command() for the typed() state machine.
  // typed_result() converts that machine's result back to the format of Registers.
  static Bytes typed_command(const Bytes& command);
  static std::string typed_result(std::string_view result);

  [[nodiscard]] std::string get(const std::string& key) const override { return get_(key); }

  Result<std::string> open() override { return machine_->open(); }
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override;
  Result<FinishSnapshot> snapshot(const std::string& folder) override;
  Result<void> restore(const std::string& folder, std::string_view position) override;
  std::uint64_t hash() override { return machine_->hash(); }
  [[nodiscard]] std::optional<Timestamp> next_timer() const override {
    return detail::timers_of(*machine_).next_timer();
  }

 private:
  explicit MemoryRegisters(env::Files& files) : files_(files) {}

  env::Files& files_;
  std::unique_ptr<MemoryMachine> machine_;
  std::function<std::string(const std::string& key)> get_;
  std::function<void()> check_;  // called after each batch
};

}  // namespace quorate::simenv
