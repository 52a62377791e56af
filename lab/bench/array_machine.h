// The state machine of the benchmarks: an array in memory, in which a command sets one value.
//
//     command  = key value       the key is an index below kKeys, in 4 bytes, little-endian
//     snapshot = (key size value)...   in one file, `slots`
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "env/files.h"
#include "quorate/raft/bytes.h"
#include "quorate/state_machine.h"

namespace quorate::bench {

class ArrayMachine final : public StateMachine {
 public:
  static constexpr std::uint32_t kKeys = 1U << 20U;
  static constexpr std::size_t kKeyBytes = 4;

  explicit ArrayMachine(env::Files& files) : files_(files) {}

  // Returns the command that sets a value. Requires: key < kKeys.
  static Bytes command(std::uint32_t key, std::string_view value);

  Result<std::string> open() override { return std::string{}; }
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override;
  Result<FinishSnapshot> snapshot(const std::string& folder) override;
  Result<void> restore(const std::string& folder, std::string_view position) override;

 private:
  env::Files& files_;
  std::vector<Bytes> values_;  // the index is the key
};

}  // namespace quorate::bench
