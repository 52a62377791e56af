// Store: the state machine of the server, a key-value store with history.
//
// Every member applies the same commands in the same order, and gets the same results. The store
// has no clock, no randomness and no thread. The applier makes all calls. Long reads, such as the
// history for a watch, a hash or a large range, can run on other threads with a view.
//
// If a function returns an Error, the storage engine has failed. Unless the function only reads,
// the engine's content may differ from the state in memory, and all later calls return the same
// error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/prefix_machine.h"
#include "base/result.h"
#include "quorate/state_machine.h"
#include "quorate/types.h"
#include "server/store/apply_listener.h"
#include "server/store/auth.h"
#include "server/store/batch_changes.h"
#include "server/store/cluster_settings.h"
#include "server/store/command.h"
#include "server/store/command_codec.h"
#include "server/store/digest_history.h"
#include "server/store/keyspace.h"
#include "server/store/leases.h"
#include "server/store/range_read.h"
#include "server/store/response.h"
#include "server/store/storage_engine.h"
#include "server/store/watch_history.h"

namespace quorate::kv {

class Store final : public StateMachine, public PrefixMachine {
 public:
  // `listener` must outlive the store, and can be null. `version` is the newest version of commands
  // that the store supports. Only tests of rolling upgrades change it.
  explicit Store(std::unique_ptr<StorageEngine> engine, ApplyListener* listener = nullptr,
                 std::uint8_t version = kCommandVersion, const StoreLimits& limits = {});

  // ---- StateMachine

  // Loads the state. Returns the log position that was stored with the last batch, or an empty
  // string if there is none. Requires: this is the first call.
  Result<std::string> open() override;
  // Executes the commands with execute_batch(), and then removes some of the obsolete changes. All
  // results are empty strings, because take_outcome() returns the outcomes.
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override;
  // Does the same, but stops at StoreLimits::batch_bytes. The size of the commands is no sufficient
  // limit, because a small command can copy or return a large value.
  Result<std::size_t> apply_prefix(std::span<const Command> batch,
                                   const PositionAfter& position_after,
                                   std::vector<Result<std::string>>& results) override;
  // Returns the position that the store would have after a crash of the machine. Empty if nothing
  // is durable.
  Result<std::string> persisted() override;
  Result<void> flush() override;
  Result<FinishSnapshot> snapshot(const std::string& folder) override;
  // Returns true, because the storage engine never changes a file after it has written it.
  [[nodiscard]] bool snapshot_links_are_final() const override { return true; }
  Result<void> restore(const std::string& folder, std::string_view position) override;
  // Returns the running digest of all applied changes (batch_changes.h).
  std::uint64_t hash() override { return pending_.digest(); }

  // ---- Commands

  // Returns the outcome of a command of the last apply(). Requires: called once for each command,
  // by the callback of its proposal, with the index that the callback has received.
  [[nodiscard]] StoreOutcome take_outcome(Index index);
  // Executes the commands in order and appends an outcome for each. Stores all changes and
  // `position` atomically. Refuses commands that are invalid or newer than the cluster version.
  // Returns an error and stores nothing if this member does not support a command that the cluster
  // version allows.
  Result<void> execute_batch(std::span<const std::string_view> commands, std::string_view position,
                             std::vector<StoreOutcome>& outcomes);

  // ---- Reads

  // Reads a range. If it exceeds the budget, the outcome contains a reader and a view, with which
  // another thread continues (range_read.h).
  Result<StoreOutcome> range(const Caller& caller, const RangeRequest& request,
                             ReadBudget budget = kUnlimitedBudget);
  // Checks the permission and the alarms for a read that has already begun.
  [[nodiscard]] StoreRefusal check_access(const Caller& caller, const RangeRequest& request) const;
  // Executes a transaction that only reads, without writing it to the log. It leaves large ranges
  // and costly comparisons to another thread. Requires: the strings of the request outlive the
  // outcome.
  Result<StoreOutcome> read(const Caller& caller, const TxnRequest& request);
  // Returns a view of the current state. While it exists, the storage engine cannot free the space
  // of removed changes.
  Result<StoreView> view();
  // Returns kCompacted or kFutureRevision if there is no hash for the revision. 0 means the current
  // revision.
  [[nodiscard]] StoreRefusal check_hashable(std::int64_t revision) const {
    return keys_.check_readable(revision);
  }

  // Returns the logical bytes of keys and leases, which the quota limits.
  [[nodiscard]] std::uint64_t bytes() const { return keys_.bytes() + leases_.bytes(); }
  // Returns an estimate of the memory that grows with the data. It is not replicated.
  [[nodiscard]] std::uint64_t index_memory() const;
  // Returns the log position of the last batch.
  [[nodiscard]] const std::string& position() const { return position_; }
  // Returns the position of the last restore(), or an empty string after confirm(). Until
  // then, the store only repeats what the source of its snapshot contained.
  [[nodiscard]] const std::string& copied_at() const { return copied_at_; }
  // Returns the position of dispute(), or an empty string after confirm().
  [[nodiscard]] const std::string& disputed_at() const { return disputed_at_; }
  [[nodiscard]] const DigestHistory& digests() const { return digests_; }
  [[nodiscard]] const Keyspace& keys() const { return keys_; }
  [[nodiscard]] const Leases& leases() const { return leases_; }
  [[nodiscard]] const Auth& auth() const { return auth_; }
  [[nodiscard]] const ClusterSettings& settings() const { return settings_; }
  [[nodiscard]] const StorageEngine& engine() const { return *engine_; }

  // ---- Maintenance

  // Records durably that another store differs, and that this one may be the right one. restore()
  // then fails instead of overwriting it.
  Result<void> dispute();
  // Records durably that the other members have confirmed the content of this store.
  Result<void> confirm();
  // Begins flush(), without waiting for the disk.
  Result<void> begin_flush();
  // Removes obsolete changes (compaction_cleanup.h). Returns true if there are more.
  Result<bool> clean(std::size_t budget);
  // Returns a function that frees the disk space of removed changes. Another thread may run it.
  StorageEngine::Shrink shrink() { return engine_->shrink(); }

 private:
  // These two functions stop when the batch needs `max_bytes` of memory.
  Result<void> apply_until(std::size_t max_bytes, std::span<const Command> batch,
                           const PositionAfter& position_after,
                           std::vector<Result<std::string>>& results);
  Result<void> execute_until(std::size_t max_bytes, std::span<const std::string_view> commands,
                             const PositionAfter& position_after,
                             std::vector<StoreOutcome>& outcomes);
  Result<StoreOutcome> execute(std::string_view bytes, IndexLock& lock);
  Result<void> write_slice(IndexLock& lock);
  Result<void> remove_slices();
  Result<void> load();
  void notify_listener(bool replaced);
  Result<void> commit(std::string_view position);
  Result<void> write_and_flush(const EngineBatch& batch);
  Result<void> add_view(std::span<StoreOutcome> outcomes);
  // Stores the first error, which makes all later calls fail. Returns `error`.
  Error fail(Error error);

  std::unique_ptr<StorageEngine> engine_;
  ApplyListener* listener_;
  std::uint8_t version_;
  BatchChanges pending_;
  Keyspace keys_;
  std::shared_ptr<RangeCountCache> count_cache_;
  Leases leases_;
  Auth auth_;
  ClusterSettings settings_;
  std::string position_;
  std::string copied_at_;
  std::string disputed_at_;
  DigestHistory digests_;
  AppliedBatch applied_;
  // Whether auth is enabled, and the revision of its rules, as last reported to the listener.
  std::pair<bool, std::int64_t> reported_rules_;
  std::size_t changes_ = 0;  // the number of key changes since apply() last ran the cleaner
  std::optional<Error> failed_;
  // The commands of the last apply(), and their outcomes.
  std::vector<Index> indexes_;
  std::vector<std::string_view> commands_;
  std::vector<StoreOutcome> outcomes_;
  std::vector<std::uint64_t> batch_digests_;  // the digest after each command of the last batch
};

}  // namespace quorate::kv
