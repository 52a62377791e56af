// StoreRepair: owns the condition of the store, and carries out the steps on disk with which a
// member replaces this store (ADR 32). decide() in start_rules.h chooses whether it does so.
//
//     step                      what a start finds afterwards
//     record_fault()            the marker `store-fault`
//     set_store_aside()         the marker `store-repair`, and store.damaged or
//     store.quarantined-DATE the runtime gets a copy   the same, and a new store on_caught_up() the
//     new store; an outvoted store stays until an operator deletes it
//
// A start continues the repair after a crash. The log, with the identity and the vote of the
// member, stays as it is.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "env/mutex.h"
#include "server/config/markers.h"
#include "server/config/server_config.h"
#include "server/logging/logger.h"
#include "server/member/start_rules.h"
#include "server/stats/repair.h"
#include "server/store/store.h"
#include "server/store/store_condition.h"
#include "wal/wal.h"

namespace quorate::server {

// Only the member's actor may use this class, unless a comment says otherwise.
class StoreRepair {
 public:
  // The arguments must outlive this object.
  StoreRepair(env::Env& env, Logger& log, const ServerConfig& config)
      : env_(env), log_(log), config_(config) {}

  // Thread-safe.
  [[nodiscard]] StoreCondition condition() const;

  // ---- Before the runtime is open

  // Loads the condition that `local.markers` record, and fills in `local.store`. If the store must
  // be replaced, also fills in `local.configuration`.
  Result<void> inspect(LocalState& local, const wal::WalOptions& options);
  // Moves the store away, and adds the repair to the history. Requires: the store needs a
  // replacement, and check_can_set_aside() has succeeded.
  Result<void> set_store_aside();

  // ---- While the member runs

  // Notes an error of the store, unless it is neither damage nor an error of the disk.
  void on_error(const Error& error);
  void on_outvoted(const std::string& why);
  // Notes whether the store is a copy, and whether it is disputed. The applier must call this
  // before it answers the next read. Returns true if record_dispute() must follow.
  bool on_store_change(const kv::Store& store);
  // Writes or removes the marker of a dispute.
  Result<void> record_dispute();
  // Reads the file of a read error again. Forgets the error if this succeeds, and takes it for
  // damage after a minute. Must be called about once a second.
  void retry_read();
  // Fails if the store is disputed or has been replaced too often, or if the disk has no room for a
  // second one.
  Result<void> check_can_set_aside();
  // Writes the fault to the disk, so that the next start finds it. Does nothing without a fault.
  Result<void> record_fault();
  // Ends a repair. Requires: the store has applied the log of a majority.
  void on_caught_up();

  // Returns whether the store is damaged, and the last start has not known this.
  [[nodiscard]] bool has_new_damage() const {
    return condition().needs_replacement() && !was_damaged_at_start_;
  }
  // Returns the folders of the outvoted stores that an operator has not deleted yet.
  std::vector<std::string> quarantined_stores();

 private:
  [[nodiscard]] std::int64_t date_now() const;
  [[nodiscard]] Repair as_repair() const;
  void note(StoreCondition::Files files, const std::string& reason);
  // Calls `change` with the condition, under the lock.
  template <class Change>
  void update(Change change);
  void forget_fault();

  env::Env& env_;
  Logger& log_;
  const ServerConfig& config_;
  mutable Mutex mutex_;
  StoreCondition condition_ QUORATE_GUARDED_BY(mutex_);
  // The most serious fault: when the member has first noticed it, in seconds since 1970, and why.
  std::int64_t fault_date_ = 0;
  std::string fault_reason_;  // of a read error, it contains the name of the file
  bool is_fault_recorded_ = false;
  bool has_fault_recurred_ = false;  // this run has met an error of the store
  bool was_damaged_at_start_ = false;
  bool is_dispute_recorded_ = false;
  bool may_have_quarantined_stores_ = true;
};

// Fails if the member in this directory must not continue alone, because it has no usable store.
// Requires: the runtime is not open.
Result<void> check_has_store(env::Files& files, const std::string& node_directory);

}  // namespace quorate::server
