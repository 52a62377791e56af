#include "server/watch/watch_set.h"

#include "base/assert.h"

namespace quorate::server {

// NOLINTNEXTLINE(performance-unnecessary-value-param): the check misses the move in try_emplace()
Watch& WatchSet::add(WatchSpec spec, std::int64_t start_revision) {
  QUORATE_ASSERT(start_revision >= 0 && !spec.key.empty());
  key_bytes_ += spec.key_bytes();
  with_prev_kv_ += spec.prev_kv ? 1U : 0U;
  const WatchKey key = ++last_key_;
  return watches_.try_emplace(key, key, std::move(spec), start_revision).first->second;
}

void WatchSet::remove(Watch& watch) {
  const WatchKey key = watch.key;
  key_bytes_ -= watch.spec.key_bytes();
  with_prev_kv_ -= watch.spec.prev_kv ? 1U : 0U;
  if (watch.is_in_table_) {
    table_.remove(watch.spec.range(), key);
  }
  blocked_.erase({watch.spec.stream, key});
  watches_.erase(key);
}

Watch* WatchSet::find(WatchKey key) {
  const auto found = watches_.find(key);
  return found == watches_.end() ? nullptr : &found->second;
}

Watch* WatchSet::take_first(std::deque<WatchKey>& queue) {
  QUORATE_ASSERT(!queue.empty());
  Watch* const watch = find(queue.front());
  queue.pop_front();
  return watch;
}

void WatchSet::remove_from_table(Watch& watch) {
  QUORATE_ASSERT(!watch.is<Watch::Live>());
  if (std::exchange(watch.is_in_table_, false)) {
    table_.remove(watch.spec.range(), watch.key);
  }
}

// ---- Transitions

void WatchSet::end_after_creation(Watch& watch, const std::string& reason) {
  QUORATE_ASSERT(watch.is<Watch::Creating>());
  watch.state_ = Watch::Creating{reason};
}

void WatchSet::announce(Watch& watch) const {
  QUORATE_ASSERT(watch.is<Watch::Creating>());
  watch.state_ = Watch::AwaitingSnapshot{};
  if (watch.next_.main == 0) {
    watch.next_ = {revision_ + 1, 0};  // the first revision after the one in the response's header
  }
}

void WatchSet::await_snapshot(Watch& watch) {
  QUORATE_ASSERT(watch.is<Watch::Behind>());
  watch.state_ = Watch::AwaitingSnapshot{};
}

void WatchSet::start(Watch& watch, const kv::StoreView& view, kv::Revision next, bool may_be_live) {
  QUORATE_ASSERT(watch.is<Watch::AwaitingSnapshot>() && view.revision <= revision_);
  watch.next_ = std::max(watch.next_, next);
  if (may_be_live && watch.next_.main > revision_) {
    make_live(watch);
    return;
  }
  watch.state_ = Watch::BetweenChunks{view};
  runnable_.push_back(watch.key);
}

void WatchSet::begin_chunk(Watch& watch) {
  QUORATE_ASSERT(watch.is<Watch::BetweenChunks>());
  watch.state_ = Watch::ReadingChunk{watch.as<Watch::BetweenChunks>().view};
  reading_.push_back(watch.key);
}

void WatchSet::postpone_chunk(std::size_t position) {
  if (Watch* const watch = reading_at(position)) {
    end_chunk(*watch, watch->next_, /*is_last=*/false);
  }
  reading_.erase(reading_.begin() + static_cast<std::ptrdiff_t>(position));
}

void WatchSet::end_chunk(Watch& watch, kv::Revision next, bool is_last) {
  QUORATE_ASSERT(watch.is<Watch::ReadingChunk>());
  watch.next_ = std::max(watch.next_, next);
  if (is_last) {
    watch.state_ = Watch::Behind{ResumeFrom::kRecentBatches};
  } else {
    watch.state_ = Watch::BetweenChunks{watch.as<Watch::ReadingChunk>().view};
  }
  runnable_.push_back(watch.key);
}

void WatchSet::join(Watch& watch) {
  QUORATE_ASSERT(watch.is<Watch::Behind>());
  watch.next_ = std::max(watch.next_, kv::Revision{revision_ + 1, 0});
  make_live(watch);
}

void WatchSet::make_live(Watch& watch) {
  watch.state_ = Watch::Live{};
  watch.reservation = {};
  if (!std::exchange(watch.is_in_table_, true)) {
    table_.add(watch.spec.range(), watch.key);
  }
}

void WatchSet::fall_behind(Watch& watch, std::int64_t complete_revision, ResumeFrom from) {
  QUORATE_ASSERT(watch.is<Watch::Live>());
  watch.state_ = Watch::Behind{from};
  watch.next_ = std::max(watch.next_, kv::Revision{complete_revision + 1, 0});
  runnable_.push_back(watch.key);
}

void WatchSet::all_fall_behind(std::int64_t complete_revision, ResumeFrom from) {
  for (auto& [key, watch] : watches_) {
    if (watch.is<Watch::Live>()) {
      fall_behind(watch, complete_revision, from);
    }
  }
}

void WatchSet::block(Watch& watch) {
  const auto* behind = std::get_if<Watch::Behind>(&watch.state_);
  QUORATE_ASSERT(behind != nullptr || watch.is<Watch::BetweenChunks>());
  watch.reservation.permit.reset();
  watch.state_ = Watch::Blocked{behind != nullptr ? behind->from : ResumeFrom::kHistory};
  remove_from_table(watch);
  blocked_.emplace(watch.spec.stream, watch.key);
}

void WatchSet::unblock(WatchStreamId stream) {
  auto next = blocked_.lower_bound({stream, 0});
  while (next != blocked_.end() && next->first == stream) {
    Watch& watch = at(next->second);
    QUORATE_ASSERT(watch.is<Watch::Blocked>());
    watch.state_ = Watch::Behind{watch.as<Watch::Blocked>().from};
    runnable_.push_back(watch.key);
    next = blocked_.erase(next);
  }
}

void WatchSet::check_invariants() const {
  const std::multiset<WatchKey> runnable{runnable_.begin(), runnable_.end()};
  const std::multiset<WatchKey> reading{reading_.begin(), reading_.end()};
  std::size_t blocked = 0;
  std::size_t key_bytes = 0;
  std::size_t with_prev_kv = 0;
  for (const auto& [key, watch] : watches_) {
    const bool is_runnable = watch.is<Watch::Behind>() || watch.is<Watch::BetweenChunks>();
    QUORATE_ASSERT(runnable.count(key) == (is_runnable ? 1U : 0U));
    QUORATE_ASSERT(reading.count(key) == (watch.is<Watch::ReadingChunk>() ? 1U : 0U));
    QUORATE_ASSERT(watch.is<Watch::Creating>() || watch.next_.main > 0);
    QUORATE_ASSERT(watch.is_in_table_ == table_.contains(watch.spec.range(), key));
    QUORATE_ASSERT(watch.is_in_table_ || !watch.is<Watch::Live>());
    if (watch.is<Watch::Blocked>()) {
      QUORATE_ASSERT(!watch.is_in_table_ && blocked_.contains({watch.spec.stream, key}));
      ++blocked;
    }
    key_bytes += watch.spec.key_bytes();
    with_prev_kv += watch.spec.prev_kv ? 1U : 0U;
  }
  QUORATE_ASSERT(blocked == blocked_.size());
  QUORATE_ASSERT(key_bytes == key_bytes_ && with_prev_kv == with_prev_kv_);
}

}  // namespace quorate::server
