// Permissions: the keys that a user may read or write.
//
// A request for a range is permitted if the user's permissions together cover the whole range. They
// may come from several roles.
#pragma once

#include <string>

#include "server/store/command.h"
#include "server/store/key_set.h"
#include "server/store/key_value.h"

namespace quorate::kv {

struct Permission {
  PermissionKind kind = PermissionKind::kRead;
  std::string key;
  std::string range_end;

  friend bool operator==(const Permission&, const Permission&) = default;
};

// The permissions of all roles of a user.
class Permissions {
 public:
  void add(const Permission& permission);
  // Returns true if the user may access the whole range. kReadWrite needs both permissions.
  [[nodiscard]] bool permit(KeyRange range, PermissionKind kind) const;

 private:
  KeySet read_;
  KeySet write_;
};

}  // namespace quorate::kv
