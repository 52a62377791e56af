// The output of `quorate snapshot status`.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "server/tools/restore/snapshot_restore.h"

namespace quorate::cli {

// Formats a snapshot's status as etcdutl does. `form` is `simple`, `json`, `table` or `fields`.
Result<std::string> status_text(const server::SnapshotStatus& status, std::string_view form);

}  // namespace quorate::cli
