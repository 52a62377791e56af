// BurstFinder: finds the moments at which a cluster has lost many keys, or one of Kubernetes'
// namespaces or CustomResourceDefinitions.
//
// A busy cluster deletes keys all the time, but creates as many. So a burst is measured by its
// loss, which is the number of deletions minus the number of creations. It begins with a deletion,
// and ends where its loss is highest. The burst of a namespace or definition has only the keys that
// belong to it, and lasts from its marking to the deletion of its own key.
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
  // Kubernetes marks some objects before it deletes them. A burst then begins with this marking.
  std::int64_t first_revision = 0;
  std::int64_t last_revision = 0;
  Time from;
  Time to;
  std::int64_t deletions = 0;
  std::int64_t loss = 0;
  std::string common_prefix = {};
  std::map<std::string, std::int64_t> folders = {};  // the deletions by folder_of()
  std::optional<kubernetes::Parent> parent = {};
  bool is_start_guessed = false;  // the parent is encrypted
  bool is_finished = true;        // false if the parent still exists

  // Without times or a parent, nothing shows whether the deletions were seconds or hours apart.
  [[nodiscard]] bool may_be_several() const {
    return from == kUnknownTime && !parent && first_revision < last_revision;
  }
};

// Returns whether a deletion at this revision may continue one that a compaction has removed.
// `oldest` is the revision with whose state the history begins.
[[nodiscard]] bool may_have_begun_before(std::int64_t oldest, std::int64_t revision);

class BurstFinder {
 public:
  explicit BurstFinder(std::int64_t min_loss) : min_loss_(min_loss) {}

  // `time` can be kUnknownTime.
  void add(const kv::KeyChange& change, Time time);
  // Returns the bursts in the order of their beginnings.
  std::vector<Burst> finish() &&;

 private:
  struct Change {
    std::int64_t revision = 0;
    Time time;
  };
  // A parent that is marked for deletion, or that is encrypted and has changed.
  struct ParentDeletion {
    Burst burst;
    Time last_put;
    std::int64_t growth = 0;                   // of the number of its objects since `last_put`
    std::vector<std::int64_t> revisions = {};  // of its deletions
  };

  void follow_parents(const kv::KeyChange& change, Time time);
  void on_put_of_parent(kubernetes::Parent parent, const kv::KeyChange& put, Time time);
  void on_deletion(const kv::KeyChange& deletion, Time time);
  void end_burst();

  const std::int64_t min_loss_;
  std::vector<Burst> found_;
  Burst burst_;
  std::int64_t loss_ = 0;
  // The keys that were deleted since the loss was highest, each with the start of its deletion.
  std::vector<std::pair<std::string, Change>> later_keys_;
  std::map<std::string, Change, std::less<>> markings_;

  std::set<std::string> roots_;
  std::map<std::string, ParentDeletion, std::less<>> parents_;
  std::vector<ParentDeletion> deleted_parents_;
};

}  // namespace quorate::backup
