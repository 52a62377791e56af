#include "server/lease/renewal_cache.h"

namespace quorate::server {

void RenewalCache::begin(const kv::Store& store) {
  revision_.store(store.keys().revision());
  const MutexLock lock{mutex_};
  users_.clear();
}

void RenewalCache::applied(const kv::AppliedBatch& applied, const kv::Auth& auth) {
  revision_.store(applied.revision);
  const MutexLock lock{mutex_};
  if (applied.auth_changed) {
    users_.clear();
  }
  if (users_.empty()) {
    return;
  }
  for (const kv::LeaseNotice& notice : applied.leases) {
    if (notice.kind == kv::LeaseNotice::NoticeKind::kRevoked) {
      users_.erase(notice.id);
    }
  }
  for (const kv::ChangeEvent& event : applied.events) {
    const auto at = users_.find(event.kv.lease);
    if (at != users_.end() &&
        !auth.has_access(at->second, {event.kv.key.text(), {}}, kv::PermissionKind::kWrite)) {
      users_.erase(at);
    }
  }
}

void RenewalCache::permit(const std::string& user, std::int64_t lease) {
  const MutexLock lock{mutex_};
  users_[lease] = user;
}

bool RenewalCache::permits(const std::string& user, std::int64_t lease) const {
  const MutexLock lock{mutex_};
  const auto at = users_.find(lease);
  return at != users_.end() && at->second == user;
}

}  // namespace quorate::server
