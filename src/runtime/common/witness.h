// A witness is a voter that stores the term, the vote, the configurations and the position of each
// entry, but no commands. The leader sends it whole entries, but usually only committed ones
// (Raft::set_witnesses). The witness removes the commands from these entries, and ensures that such
// entries never reach another member:
//
//   - it never campaigns (raft::Options::may_lead),
//   - it sends no entries and no snapshots to a replica under repair (repair_coordinator.cc), and
//   - a file in its directory prevents a start as an ordinary node.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "env/files.h"
#include "quorate/raft/entry.h"
#include "quorate/state_machine.h"

namespace quorate {

// The file that marks the directory of a witness.
inline constexpr const char* kWitnessFile = "witness";

// Checks that a node has not changed between witness and ordinary node since its first start.
// Creates kWitnessFile for a new witness.
inline Result<void> check_role(env::Files& files, const std::string& directory, bool is_witness,
                               bool is_new) {
  const std::string marker = env::join(directory, kWitnessFile);
  if (files.exists(marker) == is_witness) {
    return {};
  }
  if (is_witness && is_new) {
    return env::replace(files, marker, "This node stores no commands.\n");
  }
  return invalid("witness: " + directory + " belongs to " +
                 (is_witness ? "an ordinary node" : "a witness") +
                 ", which cannot change its role; remove this node, and add a new one");
}

// Removes the command from an entry. Configurations remain unchanged.
inline void remove_command(raft::Entry& entry) {
  if (entry.kind == raft::EntryKind::kCommand) {
    entry.payload = {};
  }
}

// The state machine of a witness. It has no state, and its snapshots have no files.
class WitnessMachine final : public StateMachine {
 public:
  // A witness can follow a group of any version.
  [[nodiscard]] std::uint32_t version() const noexcept override { return UINT32_MAX; }
  Result<std::string> open() override { return std::string{}; }
  Result<void> apply(std::span<const Command> batch, std::string_view /*position*/,
                     std::vector<Result<std::string>>& results) override {
    results.resize(batch.size(), std::string{});
    return {};
  }
  Result<FinishSnapshot> snapshot(const std::string& /*folder*/) override {
    return FinishSnapshot{[] { return Result<void>{}; }};
  }
  Result<void> restore(const std::string& /*folder*/, std::string_view /*position*/) override {
    return {};
  }
};

}  // namespace quorate
