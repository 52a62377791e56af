// MemoryMachine: a state machine with its state in memory. An application implements three
// functions:
//
//     class Counter : public quorate::MemoryMachine {
//      public:
//       std::string execute(std::string_view command) override;
//       std::string save() const override;
//       Result<void> load(std::string_view saved) override;
//     };
//
// Quorate makes the state durable: the log contains the commands, and a snapshot contains the
// result of save().
//
// Commands wait while a snapshot or a comparison calls save(). If that takes too long, override
// may_fork(). If the state is on disk, or too large to copy, use StateMachine.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "quorate/export.h"
#include "quorate/result.h"
#include "quorate/state_machine.h"

namespace quorate {

class QUORATE_API MemoryMachine : public StateMachine {
 public:
  MemoryMachine();

  // Executes a command and returns its result. The result and the new state must be the same on
  // every node. They must not depend on the time, random numbers, addresses of objects, or the
  // order of a hash table. To reject a command, throw Rejected before you change the state. After
  // any other exception, the group cannot execute later commands (docs/library/troubleshooting.md).
  virtual std::string execute(std::string_view command) = 0;

  // save() returns the state as bytes. Equal states must have equal bytes. load() replaces the
  // state with the saved one, or returns an error if the bytes are invalid.
  [[nodiscard]] virtual std::string save() const = 0;
  virtual Result<void> load(std::string_view saved) = 0;

  // Returns whether save() and hash() of a state above about 1 MB may run in a forked child
  // process. Commands then wait only for the fork, which takes about 40 ms for each gigabyte of
  // memory that the process uses. Both processes together can need twice this memory. The child has
  // no other threads and no open files, so these functions must not wait for a lock that other
  // threads use (docs/library/state-machines.md).
  [[nodiscard]] virtual bool may_fork() const { return false; }

  // ---- Implemented by this class

  Result<std::string> open() final;
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override;
  Result<FinishSnapshot> snapshot(const std::string& folder) final;
  Result<void> restore(const std::string& folder, std::string_view position) final;
  std::uint64_t hash() override;  // a hash of the bytes of save()
  FinishHash begin_hash() final;

 private:
  // Passes the bytes of save() to `write`. A typed state machine passes them in small pieces, so
  // that a snapshot or a hash needs no memory for a copy of the state.
  virtual void save_in_pieces(const std::function<void(std::string_view piece)>& write) const;

  struct SaveHistory;
  std::shared_ptr<SaveHistory> history_;
};

}  // namespace quorate
