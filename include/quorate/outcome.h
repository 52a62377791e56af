// Outcome: the result of a request, and whether the request took effect.
//
// After an error, the caller needs to know whether its command can still take effect. A refused
// request has no effect, and Outcome::may_retry() says whether sending it again can help. A request
// with an unknown outcome may have taken effect, may still do so, or may never do so. Retrying it
// can execute the command twice, unless the state machine deduplicates commands (session.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>

#include "quorate/export.h"
#include "quorate/types.h"

namespace quorate {

// The effect of a request.
enum class OutcomeStatus : std::uint8_t {
  kDone,     // the request took effect; Outcome::result has the state machine's result
  kRefused,  // the request has no effect; Outcome::refusal has the reason
  kUnknown,  // the request may have taken effect, may still do so, or may never do so
};
QUORATE_API const char* describe(OutcomeStatus status);

// Why a request was refused.
enum class Refusal : std::uint8_t {
  kNotLeader,      // another node leads; Outcome::leader names it, if known
  kBusy,           // too many requests are pending, or the disk is full
  kTransferring,   // the leader is transferring its leadership
  kChangePending,  // another membership change is in progress
  // The leader has not committed an entry of its term yet, a learner has not caught up, or this
  // node is still starting or repairing the group.
  kNotReady,
  kTimedOut,       // the timeout passed before the request could take effect
  kInvalid,        // the request is not valid; Outcome::detail has the reason
  kShutDown,       // the node was stopped, or its state machine has failed; see Outcome::detail
  kInternalError,  // this node no longer takes part in the group, because of a bug in Quorate
  kRejected,       // the state machine has rejected the command; see Outcome::rejected_as()
  kForbidden,      // this client may not send the command (ClientPortOptions::authorize)
  kNeedsUpgrade,   // a member's version is too old for the request; Outcome::detail names it
  kSuperseded,     // the leader changed, and another entry was committed in the command's place
  kCancelled,      // RequestOptions::cancel ended the request before it could take effect
  kIo,             // a snapshot, a backup or another file couldn't be written; see Outcome::detail
  kConflict,       // the members have changed since RequestOptions::configuration_index
};
QUORATE_API const char* describe(Refusal refusal);

// The result of a request.
struct Outcome {
  OutcomeStatus status = OutcomeStatus::kUnknown;
  LogPosition position;  // of the command, or of the last entry that a read or a snapshot contains
  std::string result;
  std::optional<Refusal> refusal;  // exists only if the request was refused
  NodeId leader;                   // the current leader, if it is another node and known
  std::string detail;
  std::optional<int> reason = {};  // the reason that the state machine has passed to Rejected

  [[nodiscard]] bool done() const { return status == OutcomeStatus::kDone; }
  // Returns whether a retry is both safe and worthwhile: the request had no effect, and the reason
  // is temporary. Back off first, and after Refusal::kNotLeader, send the retry to `leader`.
  [[nodiscard]] bool may_retry() const {
    return refusal == Refusal::kNotLeader || refusal == Refusal::kBusy ||
           refusal == Refusal::kTransferring || refusal == Refusal::kChangePending ||
           refusal == Refusal::kNotReady || refusal == Refusal::kTimedOut ||
           refusal == Refusal::kSuperseded;
  }
  // Returns whether the state machine has rejected the command for this reason (see Rejected).
  template <class Enum>
    requires std::is_enum_v<Enum>
  [[nodiscard]] bool rejected_as(Enum expected) const {
    return reason == static_cast<int>(expected);
  }
};
// Returns a text for logs, such as `refused: not leader, n2 leads`.
QUORATE_API std::string describe(const Outcome& outcome);

// How recent the state is that a read sees (docs/library/reads.md).
enum class ReadKind : std::uint8_t {
  kLinearizable,  // contains every write that was acknowledged before the read began
  kLease,         // like kLinearizable, but relies on clocks (NodeOptions::lease_reads)
  kLocal,         // what this node has applied, which may be old
};

}  // namespace quorate
