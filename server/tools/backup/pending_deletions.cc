#include "server/tools/backup/pending_deletions.h"

#include <algorithm>

#include "base/text.h"
#include "server/tools/backup/backup_commands.h"
#include "server/tools/backup/kubernetes.h"

namespace quorate::backup {
namespace {

// Returns the live keys below the root that find_pending_deletions() must read. A filter on the
// revision would be simpler, but makes etcd ignore the limit and load all values at once.
std::vector<std::string> changed_keys(Connection& connection, const std::string& root,
                                      const Replay& state, std::int64_t since) {
  constexpr std::int64_t kKeysPerPage = 2000;
  etcdserverpb::RangeRequest request;
  request.set_key(root);
  request.set_range_end(end_of_prefix(root));
  request.set_keys_only(true);
  request.set_limit(kKeysPerPage);
  std::vector<std::string> keys;
  for (bool has_more = true; has_more;) {
    const auto page =
        value_or_fail(connection.call<etcdserverpb::RangeResponse>(kRangePath, request));
    for (const mvccpb::KeyValue& pair : page.kvs()) {
      const auto old = state.keys().find(pair.key());
      if (pair.mod_revision() > since || old == state.keys().end() ||
          old->second.revision.main != pair.mod_revision()) {
        keys.push_back(pair.key());
      }
      request.set_key(pair.key() + '\0');
    }
    has_more = page.more();
  }
  std::erase_if(keys, [&](const auto& key) { return kubernetes::ends_routinely(root, key); });
  return keys;
}

}  // namespace

PendingDeletions find_pending_deletions(Connection& connection, const std::set<std::string>& roots,
                                        const Replay& state, std::int64_t since) {
  PendingDeletions pending;
  const auto add = [&](const std::string& key, const std::optional<mvccpb::KeyValue>& live) {
    if (live && kubernetes::encryption_key_of(live->value())) {
      pending.encrypted.push_back(key);
    } else if (live && kubernetes::is_marked_for_deletion(live->value())) {
      pending.marked.push_back(key);
    }
  };
  for (const std::string& root : roots) {
    visit_keys(connection, changed_keys(connection, root, state, since), add);
  }
  return pending;
}

}  // namespace quorate::backup
