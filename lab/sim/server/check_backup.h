// Checks the file that Maintenance.Snapshot has sent.
#pragma once

#include <string_view>

#include "base/result.h"
#include "lab/sim/server/history.h"
#include "server/etcd_snapshot/content_summary.h"

namespace quorate::storesim {

// Checks that the backup contains exactly the changes that its compaction has left, and the leases
// of its keys. Then restores it, and checks the keys of the new store. Returns the summary of the
// backup, or the first error.
Result<server::ContentSummary> check_backup(std::string_view file, const Ledger& ledger);

}  // namespace quorate::storesim
