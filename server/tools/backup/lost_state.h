// The last step of an undo: compares the live cluster with the history, and names the claims,
// Secrets and volumes that are still missing.
#pragma once

#include <set>
#include <string>

#include "server/tools/backup/undo_plan.h"

namespace quorate::backup {

// Reports each loss. Ends the command with an error if the plan should have restored the object, or
// if the history doesn't show its deletion. `overtaken` are the keys that someone else created
// after the plan was made.
void report_lost_state(ctl::Context& context, Connection& connection, const UndoPlan& plan,
                       const std::set<std::string>& overtaken);

}  // namespace quorate::backup
