// StoreRepair: remembers a fault of the store, and carries out the steps on disk with which a
// member replaces this store (ADR 32). decide() in start_rules.h chooses whether it does so.
//
//     step                      what a start finds afterwards
//     record_fault()            the marker `store-fault`
//     set_store_aside()         the marker `store-repair`, and store.damaged or store.outvoted-DATE
//     the runtime gets a copy   the same, and a new store
//     on_caught_up()            the new store; an outvoted store stays until an operator deletes it
//
// A start continues the repair after a crash. The log, with the identity and the vote of the
// member, stays as it is.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/env.h"
#include "server/config/markers.h"
#include "server/config/server_config.h"
#include "server/log/logger.h"
#include "server/member/start_rules.h"
#include "server/stats/repair.h"
#include "wal/wal.h"

namespace quorate::server {

struct StoreFault {
  enum class Kind : std::uint8_t {
    kReadError,
    kDamaged,
    kOutvoted
  };  // later ones are more serious

  Kind kind = Kind::kReadError;
  std::int64_t date = 0;  // when the member has first noticed it, in seconds since 1970
  std::string reason;     // of a read error, it contains the name of the file
};

// Only the member's actor may use this class.
class StoreRepair {
 public:
  // The arguments must outlive this object.
  StoreRepair(env::Env& env, Logger& log, const ServerConfig& config)
      : env_(env), log_(log), config_(config) {}

  // ---- Before the runtime is open

  // Loads the fault that `local.markers` record. If the store must be replaced, fills in
  // `local.store` and `local.configuration`.
  Result<void> inspect(LocalState& local, const wal::WalOptions& options);
  // Moves the store away, and adds the repair to the history. Requires: the store has a fault.
  Result<void> set_store_aside();

  // ---- While the member runs

  // Notes an error of the store, unless it is neither damage nor an error of the disk.
  void on_error(const Error& error);
  void on_outvoted(const std::string& why);
  // Reads the file of a read error again, and forgets the error if this succeeds.
  void retry_read();
  // Fails if the store has been replaced too often, or if the disk has no room for a second one.
  Result<void> check_can_set_aside();
  // Writes the fault to the disk, so that the next start finds it. Does nothing without a fault.
  Result<void> record_fault();
  // Ends a repair. Requires: the store has applied the log of a majority.
  void on_caught_up();

  [[nodiscard]] StoreHealth health() const;
  // Returns whether the store is damaged, and the last start has not known this.
  [[nodiscard]] bool has_new_damage() const {
    return health() == StoreHealth::kDamaged && !was_damaged_at_start_;
  }
  [[nodiscard]] bool is_under_repair() const { return is_under_repair_; }
  // Returns the folders of the outvoted stores that an operator has not deleted yet.
  std::vector<std::string> outvoted_stores();

 private:
  [[nodiscard]] std::int64_t date_now() const;
  [[nodiscard]] Repair as_repair() const;
  void note(StoreFault::Kind kind, const std::string& reason);
  void forget_fault();

  env::Env& env_;
  Logger& log_;
  const ServerConfig& config_;
  std::optional<StoreFault> fault_;
  bool is_fault_recorded_ = false;
  bool has_fault_recurred_ = false;  // this run has met an error of the store
  bool was_damaged_at_start_ = false;
  bool is_under_repair_ = false;
  bool may_have_outvoted_stores_ = true;
};

// Fails if the member in this directory must not continue alone, because it has no usable store.
// Requires: the runtime is not open.
Result<void> check_has_store(env::Files& files, const std::string& node_directory);

}  // namespace quorate::server
