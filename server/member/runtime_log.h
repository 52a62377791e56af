// RuntimeLog: logs the events of a member's runtime, and chooses their severity. Thread-safe.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "env/mutex.h"
#include "runtime/common/runtime_observer.h"
#include "server/logging/logger.h"

namespace quorate::server {

class RuntimeLog final : public RuntimeObserver {
 public:
  RuntimeLog(Logger& log, NodeId self, bool is_first_start, std::function<bool()> disk_is_full)
      : log_(log),
        self_(self),
        disk_is_full_(std::move(disk_is_full)),
        awaits_peers_(is_first_start) {}

  // After a first start, missing peers are normal until this call. Warns of those that are still
  // missing.
  void end_grace_period();

  void on_runtime_event(const RuntimeEvent& event) override;
  void on_state_change(GroupId group, const BasicStatus& status, StateChange change) override;
  void on_configuration(GroupId group, const Configuration& configuration) override;
  void on_vote_or_rejection(GroupId group, const raft::Message& message) override;

 private:
  Severity choose_severity(const RuntimeEvent& event) const QUORATE_REQUIRES(mutex_);

  Logger& log_;
  const NodeId self_;
  const std::function<bool()> disk_is_full_;
  Mutex mutex_;
  bool awaits_peers_ QUORATE_GUARDED_BY(mutex_);
  std::set<NodeId> ever_connected_ QUORATE_GUARDED_BY(mutex_);
  std::map<NodeId, std::string_view> roles_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::server
