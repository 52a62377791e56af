#include "server/store/key_index.h"

#include <algorithm>
#include <cstring>
#include <limits>
#include <new>

#include "base/assert.h"
#include "wire/checksum.h"

namespace quorate::kv {

IndexedKey::IndexedKey(std::string_view key, const ChangeInfo& first)
    : newest_(first), key_size_(static_cast<std::uint32_t>(key.size())) {
  std::memcpy(reinterpret_cast<char*>(this) + sizeof(IndexedKey), key.data(), key.size());
}

const ChangeInfo* IndexedKey::before(Revision next) const {
  const ChangeInfo* info = newest_before(next);
  return info == nullptr || info->is_tombstone() ? nullptr : info;
}

const ChangeInfo* IndexedKey::newest_before(Revision next) const {
  if (newest_.revision() < next) {
    return &newest_;
  }
  if (older_ == nullptr) {
    return nullptr;
  }
  const auto first = older_->begin() + removed_;
  const auto after = std::partition_point(
      first, older_->end(), [next](const ChangeInfo& info) { return info.revision() < next; });
  return after == first ? nullptr : &*std::prev(after);
}

std::size_t IndexedKey::count_changes_after(std::int64_t main) const {
  if (newest_.main <= main) {
    return 0;
  }
  if (older_ == nullptr) {
    return 1;
  }
  const auto first = std::ranges::upper_bound(*older_, main, {}, &ChangeInfo::main);
  return 1 + static_cast<std::size_t>(older_->end() - first);
}

std::size_t IndexedKey::memory() const {
  // The slots in the tree and the hash table, and the allocator's rounding.
  constexpr std::size_t kOverhead = 36;
  const std::size_t history =
      older_ ? sizeof(std::vector<ChangeInfo>) + older_->capacity() * sizeof(ChangeInfo) : 0;
  return kOverhead + sizeof(IndexedKey) + key_size_ + history;
}

void IndexedKey::add(const ChangeInfo& info) {
  QUORATE_ASSERT(newest_.revision() < info.revision());
  if (older_ == nullptr) {
    older_ = std::make_unique<std::vector<ChangeInfo>>();
  }
  // Keys that change at the same rate would all double their vectors within a few writes, and with
  // them the whole index. So the steps are small, and differ between the keys.
  if (older_->size() == older_->capacity()) {
    const std::size_t step = older_->size() / 8 + 1;
    older_->reserve(older_->size() + step +
                    (static_cast<std::size_t>(info.main) + info.sub) % step);
  }
  older_->push_back(newest_);
  newest_ = info;
}

// The cleaner (compaction_cleanup.h) calls this function for one change after another. If every
// call moved the remaining changes to the front, cleaning a key would take quadratic time. So the
// changes move only when a quarter to a half of the vector is free. A hash of the key chooses the
// exact share. Otherwise, all keys would copy their vectors at once, and the memory would peak.
void IndexedKey::remove_before(Revision revision,
                               absl::FunctionRef<void(const ChangeInfo&)> removed) {
  if (older_ == nullptr) {
    return;
  }
  const auto first = older_->begin() + removed_;
  const auto kept = std::find_if(
      first, older_->end(), [&](const ChangeInfo& info) { return info.revision() >= revision; });
  std::for_each(first, kept, removed);
  removed_ = static_cast<std::uint32_t>(kept - older_->begin());
  const std::size_t quarter = older_->size() / 4;
  if (removed_ < quarter || removed_ < quarter + wire::checksum_of(key()) % (quarter + 1)) {
    return;
  }
  older_->erase(older_->begin(), kept);
  removed_ = 0;
  if (older_->empty()) {
    older_.reset();
  } else if (older_->capacity() > 2 * older_->size()) {
    older_->shrink_to_fit();
  }
}

void KeyIndex::KeyDeleter::operator()(IndexedKey* key) const {
  key->~IndexedKey();
  ::operator delete(key);
}

KeyIndex::Owned KeyIndex::make(std::string_view key, const ChangeInfo& first) {
  QUORATE_ASSERT(key.size() <= std::numeric_limits<std::uint32_t>::max());
  void* memory = ::operator new(sizeof(IndexedKey) + key.size());
  return Owned{new (memory) IndexedKey{key, first}};
}

IndexedKey& KeyIndex::add(IndexedKey* known, std::string_view key, const ChangeInfo& info) {
  if (known != nullptr) {
    memory_ -= known->memory();
    known->add(info);
    memory_ += known->memory();
    return *known;
  }
  const auto [at, is_new] = keys_.insert(make(key, info));
  QUORATE_ASSERT(is_new);
  by_name_.add(**at);
  memory_ += (*at)->memory();
  return **at;
}

void KeyIndex::remove_before(IndexedKey& key, Revision revision,
                             absl::FunctionRef<void(const ChangeInfo&)> removed) {
  memory_ -= key.memory();
  key.remove_before(revision, removed);
  memory_ += key.memory();
}

void KeyIndex::remove(const IndexedKey& key) {
  memory_ -= key.memory();
  by_name_.remove(key);
  const auto at = keys_.find(key.key());
  QUORATE_ASSERT(at != keys_.end());
  keys_.erase(at);
}

void KeyIndex::scan(KeyRange range, absl::FunctionRef<bool(IndexedKey&)> visit) const {
  if (range.is_single()) {
    if (IndexedKey* key = find(range.first)) {
      visit(*key);
    }
    return;
  }
  for (auto at = keys_.lower_bound(range.first); at != keys_.end(); ++at) {
    if (!range.is_unbounded() && (*at)->key() >= range.end) {
      return;
    }
    if (!visit(**at)) {
      return;
    }
  }
}

}  // namespace quorate::kv
