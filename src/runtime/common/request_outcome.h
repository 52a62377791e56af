// Helpers for outcomes (quorate/outcome.h), and the types of the callbacks that receive them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <typeinfo>
#include <utility>

#include "base/time.h"
#include "quorate/outcome.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "quorate/state_machine.h"
#include "quorate/types.h"
#include "raft/using_raft.h"

namespace quorate {

// Receives the outcome of a request, exactly once (see Callback in quorate/future.h).
using Done = std::function<void(Outcome)>;

Outcome done_at(LogPosition position, std::string result = {});
Outcome refused(Refusal why, std::string detail, NodeId leader = {});
Outcome rejected_at(LogPosition position, const Error& rejection);
// Returns the refusal for a request whose files couldn't be read or written.
Outcome refusal_of(const Error& error);
Outcome unknown(std::string detail, LogPosition position = {});

// Returns the outcome of a request whose deadline has passed while it waited for a leader.
inline Outcome no_leader() {
  return refused(Refusal::kNotLeader, "no leader has accepted the request in time");
}
// Returns the outcome of a request that was cancelled before it could take effect.
inline Outcome cancelled() { return refused(Refusal::kCancelled, "the request was cancelled"); }

// Returns whether a request that this member's replica has refused may wait for a leader. All other
// refusals go to the caller.
inline bool is_temporary(const Outcome& outcome) {
  return outcome.status == OutcomeStatus::kRefused &&
         (outcome.refusal == Refusal::kNotLeader || outcome.refusal == Refusal::kTransferring ||
          outcome.refusal == Refusal::kNotReady || outcome.refusal == Refusal::kTimedOut);
}

// Returns whether every other member would refuse the request as well.
inline bool is_final_refusal(const Outcome& outcome) {
  return outcome.status == OutcomeStatus::kRefused &&
         (outcome.refusal == Refusal::kInvalid || outcome.refusal == Refusal::kRejected ||
          outcome.refusal == Refusal::kForbidden || outcome.refusal == Refusal::kNeedsUpgrade);
}

// Returns the next configuration. `now` is the configuration that is in effect when the request is
// carried out.
using ReviseConfiguration = std::function<Result<Configuration>(const Configuration& now)>;

// Receives the outcome of a read, exactly once. If the read is done, the applier calls this
// function between two batches, and passes the state machine. Otherwise `machine` is null. The
// function must not block.
using ResultCallback = std::function<void(Outcome outcome, StateMachine* machine)>;

// Wraps a callback that needs only the outcome, and not the state machine.
inline ResultCallback without_machine(Done done) {
  return [done = std::move(done)](Outcome outcome, StateMachine*) { done(std::move(outcome)); };
}

// Which member carries out a proposal, or confirms a read.
enum class RequestRoute : std::uint8_t {
  kThisMember,  // this member alone; the request is refused if another member is the leader
  // The leader. Until a leader accepts the request or its deadline passes, this node repeats it.
  kThroughLeader,
};

// The conditions of a proposal or a read. RequestOptions (quorate/options.h) describes most of
// them.
struct RequestConditions {
  std::optional<Duration> deadline = {};  // the default is RuntimeOptions::deadline
  std::stop_token cancel = {};
  Term term = {};
  Index min_index = {};
  bool is_timed = false;  // the leader writes its time into the command (command_timer.h)
  std::uint32_t min_version = 0;
  std::optional<Index> configuration_index = {};
  // Unless this is null, a command is refused if it differs from TimedMachine::handle_type().
  const std::type_info* handle_type = nullptr;
};

}  // namespace quorate
