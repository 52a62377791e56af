// A peer of the virtual cluster, from its start until its crash. It runs the real core. Its disk
// completes writes immediately, and AppliedLogs is its state machine. The cluster sends the
// messages in its outbox.
//
//     server.receive(now, message, {});  // or propose(), tick(), unreachable()
//     server.settle(now);                // writes and applies the results
//     send(server.outbox());
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "lab/course/applied.h"
#include "lab/course/cluster.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "quorate/raft/options.h"
#include "quorate/raft/output.h"
#include "raft/test_options.h"
#include "raft/trace.h"
#include "wire/whole_state.h"

namespace quorate::lab {

// Snapshots by their last index, which a peer has received or taken, but not recorded on its disk.
using StagedSnapshots = std::map<Index, Bytes>;

// The hard state, log and snapshot of a peer. Each write is atomic, and durable at once.
class Disk {
 public:
  // Creates the state of a new member, with the first configuration of the group.
  explicit Disk(Configuration bootstrap);

  void write(const Persist& persist, const StagedSnapshots& staged);
  // Returns the entries from `first` to `last_wanted`, but at most `max_bytes`, and at least one
  // entry.
  [[nodiscard]] Result<std::vector<Entry>> read(Index first, Index last_wanted,
                                                std::uint64_t max_bytes) const;
  // Returns the state with which the core restarts.
  [[nodiscard]] Result<InitialState> restore() const;

  [[nodiscard]] const SnapshotMeta& snapshot() const { return state_.snapshot; }
  // Returns the content of the snapshot, or empty bytes if there is no snapshot.
  [[nodiscard]] const Bytes& snapshot_content() const { return snapshot_content_; }
  // Returns the encoded size of the state, without the content of the snapshot.
  [[nodiscard]] std::size_t state_size() const;

 private:
  [[nodiscard]] Index last() const { return state_.base.index + state_.entries.size(); }

  wire::PersistentState state_;
  Bytes snapshot_content_;
};

// Peers are numbered from 0, and nodes from 1.
inline NodeId node_of(Peer peer) { return NodeId{peer + 1}; }
inline Peer peer_of(NodeId node) { return node.value() - 1; }

// The parts of a peer that survive a restart.
struct PersistentParts {
  Disk disk;
  AppliedLogs* logs = nullptr;
  bool snapshots = false;                         // whether it takes snapshots
  std::function<void(const std::string&)> trace;  // can be empty
  raft::TraceFormat trace_format = raft::TraceFormat::kText;
};

class Server {
 public:
  // Starts the core with the state on the disk. Throws Failed if the core refuses it.
  Server(Peer peer, const TestOptions& options, PersistentParts& persistent, Instant now);

  // Pass an event to the core. Several events can share one call of settle().
  std::optional<Placed> propose(Instant now, Command command);
  void tick(Instant now) { step(now, Tick{}); }
  void unreachable(Instant now, Peer peer) { step(now, Unreachable{node_of(peer)}); }
  // Passes a received message to the core. `files` is the content of the snapshot in an
  // InstallSnapshot.
  void receive(Instant now, const Message& message, const Bytes& files);

  // Collects the output of the core, and carries it out: writes, loads and applies entries, and
  // fills the outbox. Repeats this until the core has no more output.
  void settle(Instant now);

  // Returns the messages to send, in order. The caller removes them.
  [[nodiscard]] std::vector<Message>& outbox() { return outbox_; }
  [[nodiscard]] Instant wake_at() const { return wake_at_; }
  [[nodiscard]] PeerState state() const;
  [[nodiscard]] const Bytes& snapshot_content(const SnapshotMeta& meta) const;

 private:
  void step(Instant now, const Event& event);
  void write();
  void restore(const SnapshotMeta& meta);
  void apply(const std::vector<Entry>& entries);
  void read(const LoadEntries& wanted);
  void call_core(Instant now, const BasicStatus& before, const auto& call);
  void check_may_send(const std::vector<Message>& messages) const;
  void trace_settled(Instant now, const BasicStatus& before);
  [[nodiscard]] std::string name() const { return "peer " + std::to_string(peer_); }

  Peer peer_;
  PersistentParts& own_;
  Raft raft_;
  Output output_;
  std::vector<Message> outbox_;
  std::vector<Event> completions_;  // reports that the last output was carried out
  StagedSnapshots staged_;
  // For the trace: the events since the last settle(), with the status before each one.
  std::vector<std::pair<BasicStatus, Event>> traced_;
  std::uint64_t proposals_ = 0;
  Instant wake_at_ = kNever;
};

}  // namespace quorate::lab
