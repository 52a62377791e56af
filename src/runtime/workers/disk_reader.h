// DiskReader: the actor that reads the disk for peers and for the applier, so that slow reads do
// not delay the log writer. It reads log entries that are no longer in memory, pieces of snapshots,
// and entries that another node has lost.
//
// It also supervises the snapshots that this node sends. If the peer requests no piece, the disk
// reader notifies the core that the transfer has failed. If the connection is lost after the first
// piece, the disk reader offers the same snapshot again, even if there are newer ones. So the
// transfer continues where it stopped. A whole transfer has no timeout.
//
// The observer can slow these transfers down, and also those of old entries. The reads for each
// peer then wait in a queue, while the disk reader continues with its other tasks.
//
// Once a day, the disk reader slowly verifies the newest snapshot of each group, to find corruption
// in files that are never read. The applier replaces a corrupt snapshot.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "runtime/workers/actor_pool.h"
#include "runtime/workers/actor_tasks.h"
#include "wal/snapshot_store.h"
#include "wal/wal.h"

namespace quorate {

class DiskReader {
 public:
  DiskReader(env::Env& env, wal::Wal& wal, wal::SnapshotStore& snapshots, DriverMailbox& driver,
             RuntimeObserver* observer);

  // Sets the function that restarts a replica after its repair. The function returns false if the
  // disk reader must call it again later.
  void set_restart(std::function<bool(GroupId)> restart_replica) {
    restart_ = std::move(restart_replica);
  }
  void put(DiskReaderTask task) { mailbox_.put(std::move(task), *actor_); }
  void put_all(std::vector<DiskReaderTask>& tasks) { mailbox_.put_all(tasks, *actor_); }
  // Notifies the disk reader that a peer may lack the latest offer of a snapshot, for example
  // because the connection was lost. Thread-safe.
  void interrupted(NodeId peer) { interrupted_.put(peer, *actor_); }
  void end() {
    actor_->end();
    restarter_.end();
  }

 private:
  struct SnapshotTransfer {
    Instant last_activity;
    std::optional<wal::OutgoingSnapshot> files{};
    std::optional<Message> install{};  // the leader's message, which is part of each offer
    Instant offered{};
    bool begun = false;  // the peer has requested a piece
    bool whole = false;  // the peer has all pieces
    bool interrupted = false;
  };
  // The reads for one peer that wait until the pause after the previous one is over.
  struct PausedReads {
    std::deque<DiskReaderTask> tasks;
    Instant next = Instant::min();
  };
  // Counts the failed attempts to read a snapshot or an entry.
  struct ReadFailures {
    LogPosition last;
    int count = 0;
  };
  // The progress of the daily verification of all snapshots.
  struct SnapshotInspection {
    std::deque<SnapshotName> left;
    std::optional<wal::OutgoingSnapshot> files{};
    std::size_t file = 0;
    std::uint64_t offset = 0;
    std::size_t remaining_files = 0;  // ends the verification even if new files keep appearing
    Instant next = kNever;
  };

  void work();
  void handle(DiskReaderTask& task);
  [[nodiscard]] NodeId receiver_of(const DiskReaderTask& task) const;
  std::uint64_t read_for_peer(DiskReaderTask& task);
  Instant continue_transfer(PausedReads& reads);
  Instant continue_transfers();
  Instant check_transfers();
  void send_offer(GroupId group, const SnapshotTransfer& transfer, const Message& install);
  Instant restart_replicas();
  Instant inspect();
  void verify_piece();
  void continue_in_newest_snapshot();
  void find_snapshots();
  Result<wal::OutgoingSnapshot> open(const SnapshotName& snapshot);
  void report_corrupt(const SnapshotName& snapshot, const Error& error);
  bool counts_as_corrupt(const SnapshotName& snapshot, const Error& error);
  void offer(const DiskReaderTask& task, Message install, wal::OutgoingSnapshot files);
  std::uint64_t on_read_entries(const DiskReaderTask& task, ReadEntries& read);
  void on_applier_entry_lost(const DiskReaderTask& task, Index first, const Error& error,
                             bool may_be_fetched);
  void on_offer_snapshot(const DiskReaderTask& task, OfferSnapshot& offer);
  void on_send_snapshot_piece(const DiskReaderTask& task, SendSnapshotPiece& piece);
  void on_send_lost_entry(const DiskReaderTask& task, SendLostEntry& entry);
  void on_offer_newest_snapshot(const DiskReaderTask& task, OfferNewestSnapshot& offer);
  [[nodiscard]] EntryMissing why_missing(GroupId group, const LogPosition& requested) const;
  void on_maintain_log(const DiskReaderTask& task, MaintainLog& maintain);
  void on_restart_replica(const DiskReaderTask& task, RestartReplica& restart);
  void on_verify_snapshots(const DiskReaderTask& task, VerifySnapshots& inspect);
  void on_release_memory(const DiskReaderTask& task, ReleaseMemory& release);

  env::Env& env_;
  wal::Wal& wal_;
  wal::SnapshotStore& snapshots_;
  DriverMailbox& driver_;
  RuntimeObserver* observer_;
  std::function<bool(GroupId)> restart_;
  std::map<GroupId, Instant> restarting_;  // the time of the next attempt to restart the group
  env::Mailbox<DiskReaderTask> mailbox_;
  std::vector<DiskReaderTask> tasks_;
  std::map<std::pair<GroupId, NodeId>, SnapshotTransfer> transfers_;
  std::map<NodeId, PausedReads> paused_reads_;
  env::Mailbox<NodeId> interrupted_;
  std::vector<SnapshotName> corrupt_snapshots_;
  std::map<GroupId, ReadFailures> failures_;          // of snapshots
  std::map<GroupId, ReadFailures> applier_failures_;  // of entries that the applier needs
  SnapshotInspection inspection_;
  Instant next_maintenance_ = Instant::min();
  ActorPool restarter_;  // calls `restart_`, which may restore a large snapshot
  std::unique_ptr<env::Actor> actor_;
};

}  // namespace quorate
