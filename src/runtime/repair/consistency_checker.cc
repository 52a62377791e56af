#include "runtime/repair/consistency_checker.h"

#include <algorithm>
#include <utility>

namespace quorate {

// Records that the hashes after the entry `at` were equal. Results can arrive in any order.
void ConsistencyChecker::record_equal(Difference& known, Index at) {
  known.agreed = std::max(known.agreed, at);
  known.differ = known.agreed > known.differ ? Index{} : known.differ;
}

void ConsistencyChecker::record_difference(Difference& known, Index at) {
  if (at > known.agreed && (known.differ == Index{} || at < known.differ)) {
    known.differ = at;
  }
}

void ConsistencyChecker::on_hash(GroupId group, Index applied, std::uint64_t hash) {
  if (hash == 0) {
    return;
  }
  {
    const MutexLock lock{mutex_};
    auto& own = groups_[group].own;
    own[applied] = hash;
    if (own.size() > kMaxHashes) {
      own.erase(own.begin());
    }
  }
  callbacks_.members(group, [this, group, applied, hash](const std::vector<NodeId>& members) {
    for (const NodeId member : members) {
      if (member == callbacks_.self) {
        continue;
      }
      MutexLock lock{mutex_};
      const Difference known = groups_[group].others[member].known;
      lock.unlock();
      callbacks_.send(member, {group, applied, hash, known},
                      [this, group, member](const Difference& theirs) {
                        merge_results(group, member, theirs, nullptr);
                      });
    }
  });
}

Difference ConsistencyChecker::compare(NodeId from, const CompareHash& theirs) {
  return merge_results(theirs.group, from, theirs.known, &theirs);
}

// Merges the results of another member into those of this one. If `hash` is set, also compares the
// two state machines. Reports a new difference, and returns the merged results.
Difference ConsistencyChecker::merge_results(GroupId group, NodeId from, const Difference& theirs,
                                             const CompareHash* hash) {
  Difference known;
  bool is_new = false;
  {
    const MutexLock lock{mutex_};
    ComparedGroup& compared = groups_[group];
    ComparedMember& other = compared.others[from];
    record_equal(other.known, theirs.agreed);
    record_difference(other.known, theirs.differ);
    const auto own = hash != nullptr ? compared.own.find(hash->applied) : compared.own.end();
    if (own != compared.own.end()) {
      if (own->second == hash->hash) {
        record_equal(other.known, hash->applied);
      } else {
        record_difference(other.known, hash->applied);
      }
    }
    known = other.known;
    is_new = std::exchange(other.reported, known.differ) != known.differ && known.differ != Index{};
  }
  if (is_new) {
    callbacks_.report_difference(group, from, known);
  }
  return known;
}

Index ConsistencyChecker::diverged_at(GroupId group, const Configuration* members) const {
  const MutexLock lock{mutex_};
  const auto found = groups_.find(group);
  Index first;
  if (found != groups_.end()) {
    for (const auto& [id, other] : found->second.others) {
      const Index differ = other.known.differ;
      const bool counts = differ != Index{} && (members == nullptr || members->contains(id));
      if (counts && (first == Index{} || differ < first)) {
        first = differ;
      }
    }
  }
  return first;
}

}  // namespace quorate
