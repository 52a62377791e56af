// Makes one node the only member of all its groups. This is the last resort after a group has lost
// a majority of its members for good. It works on the directory of a stopped node.
//
// This gives up Raft's guarantees. Entries that this node had not received are lost, even if they
// were acknowledged. Entries that it had received become committed, even if no majority had them.
// If another member is started again with its old directory, there are two groups with the same
// id.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "env/actor.h"
#include "env/files.h"
#include "quorate/raft/configuration.h"
#include "quorate/types.h"
#include "raft/using_raft.h"

namespace quorate {

struct ForcedGroup {
  GroupId group;
  Configuration before;
  LogPosition last;     // the last entry of the group's log
  LogPosition removal;  // the new entry, which removes the other members
};

// Makes this node the only member of each group: appends a configuration to the group's log, as if
// this node had been elected in a new term. Everything is durable when the function returns.
//
// Fails without a change if the directory does not exist or is in use, if a log is corrupt, or if
// this node is a member of no group. So the result is never empty.
//
// `addresses` replace those of this node in the configurations, unless they are empty.
Result<std::vector<ForcedGroup>> force_new_cluster(env::Files& files, const std::string& directory,
                                                   const std::vector<env::Address>& addresses = {});

// Returns the latest configuration of a group in the directory of a stopped node. Fails if the
// directory does not exist or is in use, or if a log is corrupt.
Result<Configuration> read_configuration(env::Files& files, const std::string& directory,
                                         GroupId group);

}  // namespace quorate
