#include "server/tools/backup/deletion_bursts.h"

#include <algorithm>
#include <utility>

#include "quorate/time.h"

namespace quorate::backup {
namespace {

// A burst ends if its loss has not grown for this time.
constexpr auto kMaxPause = std::chrono::seconds{10};
// If the times are unknown, it ends after this many revisions instead.
constexpr std::int64_t kMaxPauseInRevisions = 200;
// An older marking is taken for that of a stuck object, and not for a part of the burst.
constexpr auto kMaxMarkingAge = std::chrono::minutes{10};

// Returns false if the earlier time is unknown.
bool is_more_than(Duration limit, Time earlier, Time later) {
  return earlier != kUnknownTime && later - earlier > limit;
}

bool has_paused(const Burst& burst, std::int64_t revision, Time time) {
  return burst.to == kUnknownTime ? revision - burst.last_revision > kMaxPauseInRevisions
                                  : time - burst.to > kMaxPause;
}

void add_key(Burst& burst, std::string_view key) {
  std::string& prefix = burst.common_prefix;
  if (burst.deletions++ == 0) {
    prefix = key;
  }
  prefix.erase(std::ranges::mismatch(prefix, key).in1, prefix.end());
  ++burst.folders[folder_of(key)];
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

bool may_have_begun_before(std::int64_t oldest, std::int64_t revision) {
  return oldest > kv::kFirstRevision && revision - oldest <= kMaxPauseInRevisions;
}

void BurstFinder::add(const kv::KeyChange& change, Time time) {
  follow_parents(change, time);
  if (burst_.loss > 0 && (loss_ == 0 || has_paused(burst_, change.revision.main, time))) {
    end_burst();
  }
  if (change.tombstone) {
    on_deletion(change, time);
  } else if (change.version == 1) {
    loss_ -= loss_ > 0 ? 1 : 0;
  } else if (kubernetes::is_marked_for_deletion(change.value)) {
    markings_.try_emplace(std::string{change.key}, Change{change.revision.main, time});
  }
}

void BurstFinder::on_deletion(const kv::KeyChange& deletion, Time time) {
  Change start{deletion.revision.main, time};
  if (const auto marking = markings_.find(deletion.key); marking != markings_.end()) {
    start = is_more_than(kMaxMarkingAge, marking->second.time, time) ? start : marking->second;
    markings_.erase(marking);
  }
  later_keys_.emplace_back(deletion.key, start);
  if (++loss_ > burst_.loss) {
    burst_.loss = loss_;
    extend(burst_, deletion.revision.main, time);
    for (const auto& [key, change] : std::exchange(later_keys_, {})) {
      add_key(burst_, key);
      extend(burst_, change.revision, change.time);
    }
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

void BurstFinder::follow_parents(const kv::KeyChange& change, Time time) {
  if (!change.tombstone && change.version > 1) {
    if (auto parent = kubernetes::parent_with_key(change.key)) {
      on_put_of_parent(std::move(*parent), change, time);
    }
    return;
  }
  const auto count = [&](ParentDeletion& deletion) {
    deletion.growth += change.tombstone ? -1 : 1;
    if (change.tombstone) {
      add_key(deletion.burst, change.key);
      extend(deletion.burst, change.revision.main, time);
      deletion.revisions.push_back(change.revision.main);
    }
  };
  for (const std::string& root : roots_) {
    for (const std::string& key : kubernetes::parent_keys_of(root, change.key)) {
      if (const auto found = parents_.find(key); found != parents_.end()) {
        count(found->second);
      }
    }
  }
  if (const auto found = parents_.find(change.key); found != parents_.end()) {
    count(found->second);
    deleted_parents_.push_back(std::move(parents_.extract(found).mapped()));
  }
}

// The marking of an encrypted parent cannot be read. But a marked parent gets no new objects, so
// its marking is taken to be the first of its last puts between which it has not grown.
void BurstFinder::on_put_of_parent(kubernetes::Parent parent, const kv::KeyChange& put, Time time) {
  const bool is_encrypted = kubernetes::encryption_key_of(put.value).has_value();
  if (!kubernetes::may_be_parent(put.value) ||
      !(is_encrypted || kubernetes::is_marked_for_deletion(put.value))) {
    return;
  }
  roots_.insert(parent.root);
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

std::vector<Burst> BurstFinder::finish() && {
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
