// PipeliningClients: one client on each node, which proposes numbered commands without waiting for
// their outcomes. The check compares the outcomes with what the state machines have received:
//
// - The commands of one client are applied in their order, and at most once.
// - A command that is done is at the position of its outcome.
// - A command that was refused is not applied.
// - The callbacks of the commands that are done run in order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "env/sim/faults.h"
#include "env/sim/world.h"
#include "runtime/runtime.h"

namespace quorate::simenv {

class PipeliningClients {
 public:
  // Proposes a command of Registers::command() at a machine. Returns false if its node is down.
  using Propose = std::function<bool(std::size_t machine, const Bytes& command,
                                     RequestConditions conditions, const Done& done)>;

  // The constructor does not use `world`, which may be constructed later.
  PipeliningClients(World* world, std::uint64_t seed, Propose propose, RunReport& report)
      : world_(world), random_(seed), propose_(std::move(propose)), report_(report) {}

  // Sends bursts of commands at random nodes until `end`.
  void start(Instant end);
  // Sends a burst at each node, for example during a handover.
  void send_at_all_nodes();
  // Records the commands that a state machine receives.
  void on_apply(std::span<const Command> batch);

  // Returns whether each command has an outcome, unless its node has crashed.
  [[nodiscard]] bool are_all_answered() const;
  void check();

 private:
  struct SentCommand {
    std::size_t machine = 0;
    std::uint64_t life = 0;  // Machine::life() at the proposal
    std::optional<Outcome> outcome = {};
    Index applied_at = {};
  };

  void send_burst(std::size_t machine, std::uint64_t count);
  void send(std::size_t machine);
  [[nodiscard]] std::string describe(std::size_t number) const;

  World* world_;
  Random random_;
  Propose propose_;
  RunReport& report_;
  Instant end_;
  std::vector<SentCommand> commands_;             // by number
  std::map<std::size_t, std::size_t> last_done_;  // by machine
};

}  // namespace quorate::simenv
