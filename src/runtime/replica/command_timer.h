// How the leader supplies typed state machines with the time, and fires their timers
// (quorate/typed.h).
//
// A timed command begins with one byte for its kind and eight bytes for a timestamp, which the
// leader fills in. State machines learn the time only from these commands. So if a timer expires
// while no client writes, the leader appends a command that contains only the time.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstring>
#include <string_view>

#include "base/time.h"
#include "quorate/raft/bytes.h"
#include "quorate/types.h"

namespace quorate {

// A timed command without content. Its kind is detail::TimedKind::kTimeOnly.
inline constexpr std::string_view kTimeOnlyCommand{"\xa0\0\0\0\0\0\0\0\0", 9};

// Writes the time into a timed command, in place. Requires: the command is in no log yet.
inline void write_timestamp(const Bytes& command, Timestamp now) {
  if (command.size() >= kTimeOnlyCommand.size()) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): no other thread reads these bytes yet
    std::memcpy(const_cast<char*>(command.text().data()) + 1, &now, sizeof now);
  }
}

// Decides when the leader appends kTimeOnlyCommand.
class CommandTimer {
 public:
  // Sets the time on the leader's clock at which the next timer of the state machine expires.
  void set(Timestamp due) {
    due_ = due;
    next_attempt_ = Instant::min();
  }
  // Returns whether the leader must append kTimeOnlyCommand now. A new leader appends it at once,
  // because the due time still refers to the clock of the previous leader.
  bool expire(Instant now, Timestamp wall_clock, Term term) {
    const bool expires = term != term_ || (due_ <= wall_clock && next_attempt_ <= now);
    term_ = term;
    next_attempt_ = expires ? now + kBetweenAttempts : next_attempt_;
    wake_at_ =
        std::max(now + std::min(std::max(due_, wall_clock) - wall_clock, kMaxWait), next_attempt_);
    return expires;
  }
  // Returns when the leader must call expire() again.
  [[nodiscard]] Instant wake_at() const { return wake_at_; }

 private:
  static constexpr Duration kBetweenAttempts = std::chrono::milliseconds{100};
  // The leader reads its wall clock at least this often, because the clock can jump forward.
  static constexpr Duration kMaxWait = std::chrono::seconds{10};

  Timestamp due_;
  Term term_;
  Instant next_attempt_ = Instant::min();
  Instant wake_at_ = kNever;
};

}  // namespace quorate
