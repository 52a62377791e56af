// Node: one node of a simulated cluster, with its core, disk, state machine and clock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/fingerprint.h"
#include "base/time.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/entry.h"
#include "quorate/raft/message.h"
#include "quorate/raft/output.h"
#include "quorate/raft/raft.h"
#include "raft/using_raft.h"

namespace quorate::sim {

// ---- Fingerprints

void add(Fingerprint& into, const LogPosition& position);
void add(Fingerprint& into, const Entry& entry);
void add(Fingerprint& into, const std::vector<Entry>& entries);
void add(Fingerprint& into, const Configuration& configuration);
void add(Fingerprint& into, const SnapshotMeta& meta);
void add(Fingerprint& into, const Persist& persist);

// Returns the fingerprint of a message. If `counters` is false, it omits the numbers that change
// when an earlier message is left out: rounds, attempts, batches and run ids.
std::uint64_t fingerprint_of(const Message& message, bool counters);

// The simulated state machine. Its state is the number of applied entries, and a digest of them.
struct Machine {
  LogPosition applied;
  std::uint64_t digest = 0;
  std::string last_command;

  void apply(const Entry& entry);
  friend bool operator==(const Machine&, const Machine&) = default;
};

// The data that survives a crash.
struct Disk {
  HardState hard_state;
  SnapshotMeta snapshot;
  Machine snapshot_machine;  // the content of the snapshot
  LogPosition base;
  std::vector<Entry> entries;   // the entries after `base`
  Machine machine;              // the persisted state of a durable state machine
  LogPosition deleted_log_end;  // Options::deleted_log_end

  // Executes a write of the core. `staged` must have the content of each snapshot in this write.
  void write(const Persist& persist, const std::vector<Machine>& staged);

  [[nodiscard]] Index last() const { return base.index + entries.size(); }
  [[nodiscard]] std::optional<Term> term_at(Index index) const;
  [[nodiscard]] bool holds(LogPosition position) const {
    return position.index <= base.index || term_at(position.index) == position.term;
  }
};

// Work that the core has passed to the state machine: first the snapshot, then the entries.
struct Batch {
  std::optional<SnapshotMeta> restore;
  std::vector<Entry> entries;
};

struct Node {
  NodeId id;
  std::uint64_t run_id = 0;
  Instant clock{};
  Disk disk;

  // ---- Lost in a crash
  std::optional<Raft> raft;
  Instant wake_at = kNever;
  Machine machine;
  std::vector<Persist> writes;  // outstanding, oldest first
  WriteNumber durable;          // the last completed write
  std::vector<DeferredMessage> deferred;
  std::vector<Batch> applies;
  std::vector<LoadEntries> reads;
  std::vector<Machine> staged;  // contents of snapshots that are not recorded on the disk yet
  Configuration configuration;  // the core's configuration after its last step
  Index configuration_index;

  [[nodiscard]] bool up() const { return raft.has_value(); }
  void lose_memory();
  // Returns the content of the snapshot that ends at `last`, or null if this node does not have it.
  [[nodiscard]] const Machine* files_of(LogPosition last) const;
  void stage_files(const Machine& content);
  [[nodiscard]] std::uint64_t fingerprint() const;
};

}  // namespace quorate::sim
