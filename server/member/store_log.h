// StoreLog: logs alarms and compactions when this member applies them, and passes the names that
// members publish to the log.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "server/logging/logger.h"
#include "server/store/store.h"

namespace quorate::server {

class StoreLog {
 public:
  explicit StoreLog(Logger& log) : log_(log) {}

  // Logs what has changed since the last call. The applier calls this function when it has opened
  // the store, and after each batch.
  void update(const kv::Store& store);

 private:
  void update_alarms(std::vector<kv::Alarm> alarms);

  Logger& log_;
  std::map<NodeId, std::string> names_;
  std::optional<std::uint64_t> fact_changes_;
  std::optional<std::int64_t> compacted_;
  std::vector<kv::Alarm> alarms_;
};

}  // namespace quorate::server
