// SessionClient: a client that sends each command to random nodes until it receives the result.
// Sometimes it ignores the result, and repeats the command. Each command must take effect only
// once, because the client uses sessions.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/random.h"
#include "env/sim/world.h"
#include "quorate/session.h"

namespace quorate::simenv {

class SessionClient {
 public:
  using Answered = std::function<void(const std::string& result)>;
  // Proposes `bytes` at a node. Calls `answered` only if the command was applied.
  using Propose = std::function<void(const std::string& bytes, Answered answered)>;
  // Receives the result, or nullopt if the session expired before. The outcome is then unknown.
  using Ended = std::function<void(std::optional<std::string> result)>;

  struct Counts {
    std::size_t again = 0;   // repetitions of commands
    std::size_t opened = 0;  // sessions that were opened
    std::size_t ended = 0;   // sessions that expired before the result of their command arrived
  };

  // A session expires after `lifetime` commands of other sessions without one of its own.
  SessionClient(World& world, std::uint64_t seed, std::uint64_t lifetime, Propose propose)
      : world_(world), random_(seed), lifetime_(lifetime), propose_(std::move(propose)) {}

  // Runs a command. Requires: the previous command has ended.
  void run(std::string payload, Ended ended);
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  void open();
  void send();
  void until_answered(const std::string& bytes, const Answered& answered);
  void repeat_until_answered(std::uint64_t task, const std::string& bytes,
                             const Answered& answered);

  World& world_;
  Random random_;
  std::uint64_t lifetime_;
  Propose propose_;
  Counts counts_;
  std::optional<Session> session_;
  // The number of the current command. The client ignores answers to earlier ones.
  std::uint64_t task_ = 0;
  std::string payload_;
  Ended ended_;
};

}  // namespace quorate::simenv
