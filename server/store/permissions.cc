#include "server/store/permissions.h"

namespace quorate::kv {

void Permissions::add(const Permission& permission) {
  const KeyRange range{permission.key, permission.range_end};
  if (permission.kind != PermissionKind::kWrite) {
    read_.add(range);
  }
  if (permission.kind != PermissionKind::kRead) {
    write_.add(range);
  }
}

bool Permissions::permit(KeyRange range, PermissionKind kind) const {
  return (kind == PermissionKind::kWrite || read_.covers(range)) &&
         (kind == PermissionKind::kRead || write_.covers(range));
}

}  // namespace quorate::kv
