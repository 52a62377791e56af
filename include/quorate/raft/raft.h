// Raft: one member of one group, as a pure state machine. The application passes events to it, and
// gets an Output with the work that follows from them. A Raft has no threads, locks, clocks,
// callbacks or I/O. A copy is an independent member in the same state.
//
// All headers in this directory are experimental: a minor release may change them.
//
// An application that does everything on one thread:
//
//     raft.step(now, event, output);
//     for (raft.collect(now, output); !output.empty(); raft.advance(now, output)) {
//       ... send output.send_now, and write output.persist
//       ... then send output.send_after_persist, and apply output.committed
//     }
//     ... wait for the next event, or until output.wake_at
//
// An application that writes and applies on other threads does not call advance():
//
//     output.clear();
//     ... call raft.step(now, event, output) for each new event and for completed work
//     raft.collect(now, output);
//     ... start the work in `output`; wait for the next event, or until output.wake_at
//
// Several steps may share one collect(). For example, a burst of proposals then shares one write
// and one message to each peer.
//
// Requires: `now` never goes back, and is not earlier than the arrival of the event. Otherwise a
// read that is answered from the leader's lease may be stale.
#pragma once

#include <memory>
#include <string>

#include "quorate/export.h"
#include "quorate/raft/clock.h"
#include "quorate/raft/event.h"
#include "quorate/raft/options.h"
#include "quorate/raft/output.h"
#include "quorate/raft/status.h"
#include "quorate/result.h"

namespace quorate {
class Fingerprint;  // internal
}  // namespace quorate

namespace quorate::raft {

struct Core;

class QUORATE_API Raft {
 public:
  // Creates a member. Returns an error that names the field if the options or the initial state are
  // invalid.
  static Result<Raft> create(const Options& options, InitialState initial, Instant now);

  Raft(const Raft& other);
  Raft(Raft&& other) noexcept;
  Raft& operator=(const Raft& other);
  Raft& operator=(Raft&& other) noexcept;
  ~Raft();

  // Handles one event, and adds answers to `output`. An invalid event (for example a malformed
  // message) changes nothing and returns an error that names the field. ErrorCode::kCorrupt means
  // that this member or another one has lost durable entries, and that this member must stop.
  // Throws std::logic_error if the core finds a bug in itself. The Raft is unusable after that.
  Result<void> step(Instant now, const Event& event, Output& output);
  // Completes `output` after one or more steps: adds the writes, messages and entries that follow
  // from them, and the time of the next Tick.
  void collect(Instant now, Output& output);
  // Reports that the application has done everything in `output`: the write is durable, the
  // messages are sent, and the snapshot and the entries are applied. Clears `output`, and then adds
  // the next work. The application must load the entries that `output.entries_to_load` requests,
  // and pass them to step() after this call.
  void advance(Instant now, Output& output);

  // Copies the timeouts and intervals from `options`, and ignores its other fields. Call collect()
  // afterwards. Returns an error if they are invalid, or if lease reads are enabled and the
  // election timeout would change.
  Result<void> set_durations(const Options& options);
  // Tells the core which members are witnesses, which never lead (Options::may_lead). As long as
  // the other voters form a majority, a leader sends these members only committed entries. Safety
  // does not depend on this.
  void set_witnesses(std::vector<NodeId> witnesses);
  // Tells a leader up to which entry a peer has applied the log, or with nullopt that the peer
  // cannot apply commands now. The leader neither chooses such a peer as its successor, nor sends
  // it a snapshot.
  void set_applied_by(NodeId peer, std::optional<Index> applied);

  // Answers all pending requests with `why`. The member must not be used afterwards.
  void abandon(Refusal why, Output& output);

  // Returns the state of this member. basic_status() allocates no memory; status() includes the
  // configuration and, at the leader, the peers.
  [[nodiscard]] BasicStatus basic_status() const;
  [[nodiscard]] Status status() const;
  [[nodiscard]] const Options& options() const;
  // Returns the entries from `first` on, or none if `first` is not in memory. This is for tests and
  // dumps.
  [[nodiscard]] std::vector<Entry> entries_from(Index first) const;
  // Returns the entry if it is in memory. term_at() returns the term of any entry in the log.
  [[nodiscard]] std::optional<Entry> entry_at(Index index) const;
  [[nodiscard]] std::optional<Term> term_at(Index index) const;
  // Returns the latest configuration in the log, committed or not, and the index of its entry.
  [[nodiscard]] const Configuration& configuration() const;
  [[nodiscard]] Index configuration_index() const;

  // Internal, for searches of the state space: adds everything to `into` that determines the
  // behaviour of this member, except its random generator and its measurements of a slow leader.
  // Requires: the search spans less time than half of Options::persist_timeout.
  void fingerprint(Fingerprint& into, Instant now) const;
  // Returns the status as text of several lines.
  [[nodiscard]] std::string describe() const;

 private:
  friend class GroupShare;
  friend struct TestOptions;
  explicit Raft(std::unique_ptr<Core> core);
  std::unique_ptr<Core> core_;
};

}  // namespace quorate::raft
