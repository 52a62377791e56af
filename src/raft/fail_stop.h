// FailStopRaft: a Raft that stops when it finds a bug in itself (rule 15). After a failed
// assertion, the member no longer takes part in its group. It refuses all requests with
// Refusal::kInternalError, and reports its last events.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quorate/raft/raft.h"
#include "raft/group_share.h"

namespace quorate::raft {

// FlightRecorder: the last events of a core, for the report about a failed assertion. All cores on
// a thread can share one recorder, so that it takes little memory even with thousands of groups. It
// then contains the last events of all these cores together.
class FlightRecorder {
 public:
  static constexpr std::size_t kDefaultSize = 32;  // the number of events, for a single core

  explicit FlightRecorder(std::size_t places = kDefaultSize) : places_(places) {}

  // Adds a core, and returns its id in this recorder.
  [[nodiscard]] std::uint64_t add_core() { return ++admitted_; }

  // Records an event, without the payloads of its entries.
  void record(std::uint64_t core_id, Instant now, Event event);
  // Returns the recorded events of this core, one in each line, oldest first.
  [[nodiscard]] std::string of(std::uint64_t core_id) const;

 private:
  struct Remembered {
    std::uint64_t core_id = 0;
    Instant at;
    Event event;
    std::size_t entries = 0;
  };

  std::size_t places_;
  std::vector<Remembered> recent_;  // a ring buffer
  std::size_t next_ = 0;
  std::uint64_t admitted_ = 0;
};

class FailStopRaft {
 public:
  // Members on the same thread can share one `history`.
  explicit FailStopRaft(
      Raft raft, std::shared_ptr<FlightRecorder> history = std::make_shared<FlightRecorder>())
      : raft_(std::move(raft)), history_(std::move(history)), name_(history_->add_core()) {}

  // Like step() and collect() of Raft, but they never throw. step() records the event for the
  // report, without the payloads of entries.
  Result<void> step(Instant now, Event event, Output& output);
  void collect(Instant now, Output& output);
  void set_witnesses(std::vector<NodeId> witnesses) { raft_.set_witnesses(std::move(witnesses)); }
  void set_applied_by(NodeId peer, std::optional<Index> applied) {
    raft_.set_applied_by(peer, applied);
  }
  Result<void> set_durations(const Options& options) { return raft_.set_durations(options); }
  // Requires: the member is not poisoned.
  [[nodiscard]] GroupShare share() { return GroupShare{raft_}; }

  [[nodiscard]] bool poisoned() const { return report_ != nullptr; }
  // Returns a description of the bug: the failed assertion, the state of the member, and its last
  // events, oldest first. Returns an empty string if there is no bug.
  [[nodiscard]] std::string report() const { return poisoned() ? *report_ : ""; }
  // Returns the member. After a bug, its state may be inconsistent. The report contains the state
  // before the failed step.
  [[nodiscard]] const Raft& raft() const { return raft_; }

 private:
  // Stops the member because of a bug. `before` is its state before the failed step, and `answered`
  // the number of answers that the output had before this step.
  void poison(const std::string& what, const BasicStatus& before, std::size_t answered,
              std::optional<RequestId> request, Output& output);

  Raft raft_;
  std::shared_ptr<FlightRecorder> history_;
  std::uint64_t name_;                         // identifies this member in the history
  std::unique_ptr<const std::string> report_;  // null if there is no bug
};

}  // namespace quorate::raft
