// The user as whom root migrates a member. The server's account can change the journal and put
// links into the directory, so a migration must have no more rights than this account.
#pragma once

#include <sys/types.h>

#include "base/result.h"
#include "server/tools/migrate/directory.h"

namespace quorate::migrate {

struct Owner {
  uid_t user = 0;
  gid_t group = 0;
};

// Returns the owner of the member's files. Returns an error if another user could replace them or
// a folder above them, except for root and `administrator`. Requires: the paths are absolute.
Result<Owner> find_sole_owner(const MemberPaths& paths, uid_t administrator);

}  // namespace quorate::migrate
