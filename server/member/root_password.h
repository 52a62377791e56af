// --root-password-file: a member enables authentication by itself, so that a new cluster is never
// open to clients without a login.
#pragma once

#include <string>

#include "env/worker.h"
#include "server/cluster/backend.h"
#include "server/member/publishing.h"

namespace quorate::server {

// Ensures that the user `root` has this password and the role `root`, and that authentication is
// enabled. Proposes nothing if that is the case already, because a change ends root's logins.
//
// `worker` hashes the password with bcrypt. `done` receives the first error. The call can be
// repeated then, for example after another member has added the user at the same time. `backend`
// and `worker` must exist until `done` is called.
void publish_root_password(Backend& backend, env::Worker& worker, const std::string& password,
                           unsigned bcrypt_cost, const OnPublished& done);

}  // namespace quorate::server
