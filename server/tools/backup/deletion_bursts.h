// BurstFinder: finds the moments at which a cluster has lost many keys, or one of Kubernetes'
// namespaces or CustomResourceDefinitions.
//
// A busy cluster deletes keys all the time, but creates as many. So a burst is measured by its
// loss, which is the number of deletions minus the number of creations. It begins with a deletion,
// and ends where its loss is highest. The burst of a namespace or definition has only the keys that
// belong to it, and lasts from its marking to the deletion of its own key.
//
// Kubernetes marks some objects long before it deletes their keys, so the marking counts as their
// deletion. Its Events, VolumeAttachments and IPAddresses don't count at all.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/store/store_transfer.h"
#include "server/tools/backup/kubernetes.h"
#include "server/tools/backup/moment.h"

namespace quorate::backup {

// Returns the first two parts of the key, such as `/registry/pods/`.
std::string folder_of(std::string_view key);

struct Burst {
  std::int64_t first_revision = 0;
  std::int64_t last_revision = 0;
  Time from;
  Time to;
  std::int64_t loss = 0;
  std::vector<std::string> keys = {};
  std::optional<kubernetes::Parent> parent = {};
  bool is_start_guessed = false;  // the parent is encrypted
  bool is_finished = true;        // false if the parent still exists

  // Without times or a parent, nothing shows whether the deletions were seconds or hours apart.
  [[nodiscard]] bool may_be_several() const {
    return from == kUnknownTime && !parent && first_revision < last_revision;
  }
};

// Returns whether the revisions are so close that they may belong to one burst.
[[nodiscard]] bool is_soon_after(std::int64_t earlier, std::int64_t later);
// Returns whether a deletion at this revision may continue one that a compaction has removed.
// `oldest` is the revision with whose state the history begins.
[[nodiscard]] bool may_have_begun_before(std::int64_t oldest, std::int64_t revision);

class BurstFinder {
 public:
  // Only the keys with the prefix count. The other changes may show the roots of Kubernetes.
  explicit BurstFinder(std::int64_t min_loss, std::string prefix = {},
                       std::set<std::string> roots = {})
      : min_loss_(min_loss), prefix_(std::move(prefix)), roots_(std::move(roots)) {}

  // `time` can be kUnknownTime. Returns whether the change begins the deletion of its key.
  bool add(const kv::KeyChange& change, Time time);
  // Returns the bursts in the order of their beginnings. Requires: called once.
  std::vector<Burst> finish();
  [[nodiscard]] const std::set<std::string>& roots() const { return roots_; }

 private:
  // A parent that is marked for deletion, or that is encrypted and has changed.
  struct ParentDeletion {
    Burst burst;
    Time last_put;
    std::int64_t growth = 0;                   // of the number of its objects since `last_put`
    std::vector<std::int64_t> revisions = {};  // of its deletions
  };

  bool begins_deletion(const kv::KeyChange& change);
  void follow_parents(const kv::KeyChange& change, bool is_deletion, Time time);
  void on_put_of_parent(kubernetes::Parent parent, const kv::KeyChange& put, Time time);
  void on_deletion(const kv::KeyChange& deletion, Time time);
  void end_burst();

  const std::int64_t min_loss_;
  const std::string prefix_;
  std::set<std::string> roots_;
  std::vector<Burst> found_;
  Burst burst_;
  std::int64_t loss_ = 0;
  std::vector<std::string> later_keys_;  // that were deleted since the loss was highest
  std::set<std::string, std::less<>> marked_;

  std::map<std::string, ParentDeletion, std::less<>> parents_;
  std::vector<ParentDeletion> deleted_parents_;
};

}  // namespace quorate::backup
