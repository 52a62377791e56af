#include "server/tools/backup/deletion_bursts.h"

#include <algorithm>
#include <utility>

#include "base/time.h"

namespace quorate::backup {
namespace {

// A burst ends if its loss has not grown for this time.
constexpr auto kMaxPause = std::chrono::seconds{10};
// If the times are unknown, it ends after this many revisions instead.
constexpr std::int64_t kMaxPauseInRevisions = 200;
// An older put of an encrypted parent is not taken for its marking.
constexpr auto kMaxMarkingAge = std::chrono::minutes{10};

// Returns false if the earlier time is unknown.
bool is_more_than(Duration limit, Time earlier, Time later) {
  return earlier != kUnknownTime && later - earlier > limit;
}

bool has_paused(const Burst& burst, std::int64_t revision, Time time) {
  return burst.to == kUnknownTime ? !is_soon_after(burst.last_revision, revision)
                                  : time - burst.to > kMaxPause;
}

// Lets the burst include the revision.
void extend(Burst& burst, std::int64_t revision, Time time) {
  if (burst.first_revision == 0 || revision < burst.first_revision) {
    burst.first_revision = revision;
    burst.from = time;
  }
  if (revision > burst.last_revision) {
    burst.last_revision = revision;
    burst.to = time;
  }
}

}  // namespace

std::string folder_of(std::string_view key) {
  const std::size_t first = key.find('/', 1);
  if (first == key.npos) {
    return {};
  }
  const std::size_t second = key.find('/', first + 1);
  return std::string{key.substr(0, (second == key.npos ? first : second) + 1)};
}

bool is_soon_after(std::int64_t earlier, std::int64_t later) {
  return later - earlier <= kMaxPauseInRevisions;
}

bool may_have_begun_before(std::int64_t oldest, std::int64_t revision) {
  return oldest > kv::kFirstRevision && is_soon_after(oldest, revision);
}

bool BurstFinder::add(const kv::KeyChange& change, Time time) {
  if (auto root = kubernetes::root_shown_by(change.key, change.value);
      root && roots_.insert(std::move(*root)).second) {
    roots_ = kubernetes::real_roots(std::move(roots_));
  }
  if (!change.key.starts_with(prefix_)) {
    return false;
  }
  const bool is_deletion = begins_deletion(change);
  if (kubernetes::resource_of(kubernetes::root_of(roots_, change.key), change.key) ==
      kubernetes::Resource::kTransient) {
    return is_deletion;
  }
  follow_parents(change, is_deletion, time);
  if (burst_.loss > 0 && (loss_ == 0 || has_paused(burst_, change.revision.main, time))) {
    end_burst();
  }
  if (is_deletion) {
    on_deletion(change, time);
  } else if (!change.tombstone && change.version == 1) {
    loss_ -= loss_ > 0 ? 1 : 0;
  }
  return is_deletion;
}

bool BurstFinder::begins_deletion(const kv::KeyChange& change) {
  if (!change.tombstone) {
    return kubernetes::is_marked_for_deletion(change.value) && marked_.emplace(change.key).second;
  }
  const auto marked = marked_.find(change.key);
  if (marked == marked_.end()) {
    return true;
  }
  marked_.erase(marked);
  return false;
}

void BurstFinder::on_deletion(const kv::KeyChange& deletion, Time time) {
  later_keys_.emplace_back(deletion.key);
  if (++loss_ > burst_.loss) {
    burst_.loss = loss_;
    extend(burst_, deletion.revision.main, time);
    std::ranges::move(later_keys_, std::back_inserter(burst_.keys));
    later_keys_.clear();
  }
}

void BurstFinder::end_burst() {
  if (burst_.loss > 0 && burst_.loss >= min_loss_) {
    found_.push_back(std::move(burst_));
  }
  burst_ = {};
  loss_ = 0;
  later_keys_.clear();
}

void BurstFinder::follow_parents(const kv::KeyChange& change, bool is_deletion, Time time) {
  const bool is_update = !change.tombstone && change.version > 1;
  if (auto parent = is_update ? kubernetes::parent_with_key(change.key) : std::nullopt) {
    on_put_of_parent(std::move(*parent), change, time);
  }
  const std::string_view root = kubernetes::root_of(roots_, change.key);
  if (root.empty() || (is_update && !is_deletion)) {
    return;
  }
  std::vector<std::string> keys = kubernetes::parent_keys_of(root, change.key);
  keys.emplace_back(change.key);
  for (const std::string& key : keys) {
    const auto found = parents_.find(key);
    if (found == parents_.end()) {
      continue;
    }
    ParentDeletion& deletion = found->second;
    deletion.growth += is_deletion ? -1 : (change.tombstone ? 0 : 1);
    if (is_deletion) {
      deletion.burst.keys.emplace_back(change.key);
      deletion.revisions.push_back(change.revision.main);
    }
    if (is_deletion || change.tombstone) {
      extend(deletion.burst, change.revision.main, time);
    }
    if (change.tombstone && key == change.key) {
      deleted_parents_.push_back(std::move(parents_.extract(found).mapped()));
    }
  }
}

// The marking of an encrypted parent cannot be read. But a marked parent gets no new objects, so
// its marking is taken to be the first of its last puts between which it has not grown.
void BurstFinder::on_put_of_parent(kubernetes::Parent parent, const kv::KeyChange& put, Time time) {
  const bool is_encrypted = kubernetes::encryption_key_of(put.value).has_value();
  if (!roots_.contains(parent.root) || !kubernetes::may_be_parent(put.value) ||
      !(is_encrypted || kubernetes::is_marked_for_deletion(put.value))) {
    return;
  }
  const auto [found, is_new] = parents_.try_emplace(std::string{put.key});
  ParentDeletion& deletion = found->second;
  if (is_new || (is_encrypted &&
                 (deletion.growth > 0 || is_more_than(kMaxMarkingAge, deletion.last_put, time)))) {
    deletion = {};
    deletion.burst.parent = std::move(parent);
    extend(deletion.burst, put.revision.main, time);
  }
  deletion.burst.is_start_guessed = is_encrypted;
  deletion.last_put = time;
  deletion.growth = 0;
}

std::vector<Burst> BurstFinder::finish() {
  end_burst();
  for (auto& [key, deletion] : parents_) {
    if (!deletion.burst.is_start_guessed) {
      deletion.burst.is_finished = false;
      deleted_parents_.push_back(std::move(deletion));
    }
  }
  // A burst is reported only for the loss that no parent explains. It then includes the whole
  // deletion of its parents, because an undo of a part would bring back a marked parent.
  for (Burst& burst : found_) {
    const std::int64_t first = burst.first_revision;
    const std::int64_t last = burst.last_revision;
    for (const ParentDeletion& deletion : deleted_parents_) {
      const auto shared = std::ranges::upper_bound(deletion.revisions, last) -
                          std::ranges::lower_bound(deletion.revisions, first);
      if (shared > 0) {
        burst.loss -= shared;
        extend(burst, deletion.burst.first_revision, deletion.burst.from);
        extend(burst, deletion.burst.last_revision, deletion.burst.to);
      }
    }
  }
  std::erase_if(found_,
                [&](const Burst& burst) { return burst.loss <= 0 || burst.loss < min_loss_; });
  for (ParentDeletion& deletion : deleted_parents_) {
    found_.push_back(std::move(deletion.burst));
  }
  std::ranges::stable_sort(found_, {}, &Burst::first_revision);
  return std::move(found_);
}

}  // namespace quorate::backup
