// LogWriter: the actor that writes the log of the node. It writes all waiting tasks together, with
// one sync, and then notifies the Raft driver of each durable write.
//
// If the disk is full, the writer keeps the tasks and tries again. Meanwhile, the records of
// compactions overtake the entries, if that frees a segment. If the disk fails, the writer never
// writes again, and reports the failure (rule 11). It does the same if the path of the node's
// directory leads elsewhere, because a restart would not find the writes (ADR 42).
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "runtime/workers/actor_tasks.h"
#include "wal/wal.h"

namespace quorate {

class LogWriter {
 public:
  // The log writer calls `request_maintenance` when the disk reader must prepare or recycle
  // segments of the log. `observer` may be null. The log writer warns of syncs that take more than
  // half of `election_timeout`.
  LogWriter(env::Env& env, wal::Wal& wal, DriverMailbox& driver,
            std::function<void()> request_maintenance, Duration election_timeout,
            RuntimeObserver* observer);

  // Starts the actor. It first appends an end marker (see kIdle), because the next write may come
  // much later.
  void begin() { actor_->wake(); }
  // Adds tasks, which are written in their order. Empties `tasks`. Thread-safe.
  void put_all(std::vector<wal::GroupWrite>& tasks) { mailbox_.put_all(tasks, *actor_); }
  void repair_all(std::vector<RepairTask>& tasks) { repair_mailbox_.put_all(tasks, *actor_); }
  // Saves the list of known peers. The tasks of later calls of put_all() wait for it. So a node
  // that has voted for a peer, or has acknowledged its entries, still knows this peer's incarnation
  // after a crash (rule 13). Thread-safe.
  void save_known_peers(std::string text) { peers_mailbox_.put(std::move(text), *actor_); }
  [[nodiscard]] std::uint64_t syncs() const { return syncs_.load(std::memory_order_relaxed); }
  // Ends the actor, and appends an end marker. Tasks that were not written yet are lost, as in a
  // crash. Blocks while the disk hangs.
  void end();

 private:
  void work();
  bool write_known_peers();
  Result<void> check_directory();
  // Writes and syncs the oldest tasks. Returns how many of them are durable now.
  std::size_t write();
  bool check_written(const Result<void>& written);
  Result<bool> free_segment();
  [[nodiscard]] std::span<const wal::GroupWrite> next_writes() const;
  Result<void> sync(std::span<const wal::GroupWrite> writes);
  void run_repairs();
  Result<void> repair(GroupId group, const Entry& lost, Repairs::LogChange& change);
  Result<void> repair(GroupId group, const Repairs::Truncation& cut, Repairs::LogChange& change);
  Result<void> repair(GroupId group, const Repairs::LogReplacement& by, Repairs::LogChange& change);
  Result<void> repair(GroupId group, const MarkLossesRepaired& settle, Repairs::LogChange& change);
  void append_end_marker();
  void stop_writing(const Error& error);
  void report_durable(std::size_t count);

  env::Env& env_;
  wal::Wal& wal_;
  DriverMailbox& driver_;
  std::function<void()> request_maintenance_;
  const Duration election_timeout_;
  Instant next_warning_ = Instant::min();  // when the next slow sync may be logged
  Instant next_directory_check_ = Instant::min();
  RuntimeObserver* observer_;
  env::Mailbox<wal::GroupWrite> mailbox_;
  env::Mailbox<RepairTask> repair_mailbox_;
  env::Mailbox<std::string> peers_mailbox_;
  std::vector<wal::GroupWrite> incoming_;
  std::vector<RepairTask> repair_tasks_;
  std::vector<wal::GroupWrite> waiting_;
  std::string unsaved_peers_;          // the newest list of known peers, until it is saved
  std::vector<DriverTask> completed_;  // reports of durable writes
  std::atomic<std::uint64_t> syncs_{0};
  bool full_ = false;
  Instant retry_at_ = Instant::min();  // the time of the next attempt after the disk was full
  bool broken_ = false;
  // Whether the last attempt to mark the losses as repaired has failed, and must be repeated.
  bool must_mark_losses_repaired_ = false;
  std::unique_ptr<env::Actor> actor_;
};

}  // namespace quorate
