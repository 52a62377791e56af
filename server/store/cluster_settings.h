// ClusterSettings: the active alarms and the settings that all members share.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>
#include "base/result.h"
#include "server/store/batch_changes.h"
#include "server/store/command.h"
#include "server/store/refusal.h"
#include "server/store/storage_engine.h"

namespace quorate::kv {

class ClusterSettings {
 public:
  struct MinorVersion {
    std::uint32_t major = 0;
    std::uint32_t minor = 0;
    std::uint32_t commands = 1;
    friend auto operator<=>(const MinorVersion&, const MinorVersion&) = default;
  };

  explicit ClusterSettings(BatchChanges& pending) : pending_(pending) {}
  Result<void> load(const EngineReader& engine);

  // Returns the alarm that was activated or deactivated. The result is empty if the alarm to
  // deactivate was not active.
  std::vector<Alarm> set_alarm(const AlarmRequest& request, bool by_server);
  StoreRefusal set_cluster_version(const ClusterVersionRequest& request);
  void set_quota(const QuotaRequest& request);
  void set_index_quota(const IndexQuotaRequest& request);
  void set_fact(const FactRequest& request);

  // Returns the active alarms, sorted by member and kind.
  [[nodiscard]] std::vector<Alarm> alarms() const { return {alarms_.begin(), alarms_.end()}; }
  [[nodiscard]] bool is_active(AlarmKind kind) const;
  // Returns whether a server has raised the alarm, and not an operator.
  [[nodiscard]] bool is_automatic(const Alarm& alarm) const { return automatic_.contains(alarm); }
  // Returns version 0.0 and command version 1 if no version was set.
  [[nodiscard]] MinorVersion cluster_version() const { return version_; }
  // Returns the quota in logical bytes. 0 means no limit.
  [[nodiscard]] std::uint64_t quota() const { return quota_; }
  [[nodiscard]] const IndexQuotaRequest& index_quota() const { return index_quota_; }
  // Returns the value of a fact (command.h), or an empty string if the fact does not exist.
  [[nodiscard]] std::string_view fact(std::string_view name) const;
  [[nodiscard]] const absl::btree_map<std::string, std::string, std::less<>>& facts() const {
    return facts_;
  }
  // Returns a number that increases whenever the facts may have changed. It is not replicated.
  [[nodiscard]] std::uint64_t fact_changes() const { return fact_changes_; }

 private:
  void store();

  BatchChanges& pending_;
  absl::btree_set<Alarm> alarms_;
  absl::btree_set<Alarm> automatic_;  // a subset of `alarms_`
  MinorVersion version_;
  std::uint64_t quota_ = 0;
  IndexQuotaRequest index_quota_;
  absl::btree_map<std::string, std::string, std::less<>> facts_;
  std::uint64_t fact_changes_ = 0;
};

}  // namespace quorate::kv
