// Snapshotter: the actor that writes snapshots. It finishes the snapshots and hashes that state
// machines begin, and receives snapshots from other nodes, piece by piece, in a separate folder.
// When a received snapshot is complete, verified and durable, the snapshotter passes it to the
// core.
//
// The receiver requests each piece, so a transfer can continue after an interruption. Each group
// has at most one transfer. A newer snapshot is offered when the sender has given up the older one.
//
// Work that may take seconds runs in a pool. Only the later tasks of the same group wait for it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "runtime/workers/actor_pool.h"
#include "runtime/workers/actor_tasks.h"
#include "wal/snapshot_store.h"

namespace quorate {

class Snapshotter {
 public:
  // `bytes_per_second` limits all transfers together. 0 disables the limit.
  Snapshotter(env::Env& env, wal::SnapshotStore& snapshots, std::uint64_t bytes_per_second,
              DriverMailbox& driver, RuntimeObserver* observer);

  // Sets the function that notifies the applier of a finished or failed snapshot or hash.
  void set_applier(std::function<void(ApplierTask)> notify) { to_applier_ = std::move(notify); }
  // Makes the snapshotter omit all files of received snapshots (witness.h).
  void become_witness() { is_witness_ = true; }
  void put(SnapshotterTask task) { mailbox_.put(std::move(task), *actor_); }
  void put_all(std::vector<SnapshotterTask>& tasks) { mailbox_.put_all(tasks, *actor_); }
  void end() {
    actor_->end();
    pool_.end();
  }

 private:
  struct IncomingTransfer {
    NodeId from;
    Message install;
    wal::IncomingSnapshot files;
    Instant last_activity;
    Instant requested_at;
    // Several pieces are requested at a time. Otherwise each piece would wait for a network round
    // trip.
    std::uint64_t window = 1;     // the limit of outstanding requests, which grows with each piece
    std::uint64_t under_way = 0;  // the number of outstanding requests
    std::uint64_t file = 0;       // the position of the next request
    std::uint64_t offset = 0;
    Instant reserved = kNever;  // when the bandwidth limit permits the next request
  };

  void work();
  void handle(SnapshotterTask& task);
  void run_in_pool(GroupId group, ActorPool::Job job, std::function<void()> then = {});
  void on_complete_snapshot(GroupId group, CompleteSnapshot& complete);
  void on_complete_hash(GroupId group, CompleteHash& computing);
  void on_snapshot_offered(const SnapshotterTask& task, SnapshotOffered& offered);
  void on_snapshot_piece_received(const SnapshotterTask& task, SnapshotPieceReceived& received);
  void on_offered_snapshot_gone(const SnapshotterTask& task, OfferedSnapshotGone& gone);
  void on_remove_group(const SnapshotterTask& task, RemoveGroupTask& remove);
  void on_delete_older_snapshots(const SnapshotterTask& task, DeleteOlderSnapshots& keep);
  void begin_transfer(GroupId group, SnapshotOffered& offered);
  bool must_continue(IncomingTransfer& transfer, SnapshotOffered& offered);
  Result<wal::IncomingSnapshot> open(GroupId group, const SnapshotMeta& wanted, const Bytes& text);
  void request_pieces(GroupId group, IncomingTransfer& transfer);
  bool reserve_bandwidth(IncomingTransfer& transfer, std::uint64_t bytes);
  void request_missing_pieces(GroupId group, IncomingTransfer& transfer);
  void report_all_received(NodeId from, const SnapshotName& snapshot);
  void complete_transfer(GroupId group, IncomingTransfer& transfer);
  void seal_transfer(GroupId group, IncomingTransfer& transfer);
  void report_failure(RuntimeEvent::Constant message, const SnapshotName& snapshot, NodeId from,
                      const Error& why);
  void repeat_requests();

  env::Env& env_;
  wal::SnapshotStore& snapshots_;
  const std::uint64_t bytes_per_second_;
  Instant reserved_until_ = Instant::min();  // the bandwidth is used up until this time
  DriverMailbox& driver_;
  RuntimeObserver* observer_;
  bool is_witness_ = false;
  std::function<void(ApplierTask)> to_applier_;
  env::Mailbox<SnapshotterTask> mailbox_;
  std::vector<SnapshotterTask> tasks_;
  std::map<GroupId, IncomingTransfer> transfers_;
  // The groups that have a job in the pool, with the tasks that wait for it.
  std::map<GroupId, std::vector<SnapshotterTask>> held_;
  env::Mailbox<std::function<void()>> ended_jobs_;  // each function resumes one of these groups
  ActorPool pool_;
  std::unique_ptr<env::Actor> actor_;
};

}  // namespace quorate
