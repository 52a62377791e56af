#include "server/tools/continuous_backup/deletion_bursts.h"

#include <algorithm>
#include <utility>

namespace quorate::backup {
namespace {

// A burst ends if its loss has not grown for this time.
constexpr auto kMaxPause = std::chrono::seconds{10};

std::string folder_of(const std::string& key) {
  const std::size_t first = key.find('/', 1);
  if (first == std::string::npos) {
    return {};
  }
  const std::size_t second = key.find('/', first + 1);
  return key.substr(0, (second == std::string::npos ? first : second) + 1);
}

void add_key(Burst& burst, const std::string& key) {
  std::string& prefix = burst.common_prefix;
  if (burst.deletions++ == 0) {
    prefix = key;
  }
  prefix.erase(std::ranges::mismatch(prefix, key).in1, prefix.end());
  ++burst.folders[folder_of(key)];
}

}  // namespace

void BurstFinder::add(const kv::KeyChange& change, Time time) {
  if (highest_loss_ > 0 && (loss_ == 0 || time - burst_.to > kMaxPause)) {
    end_burst();
  }
  if (!change.tombstone) {
    loss_ -= change.version == 1 && loss_ > 0 ? 1 : 0;
    return;
  }
  if (highest_loss_ == 0) {
    burst_.first_revision = change.revision.main;
    burst_.from = time;
  }
  later_keys_.emplace_back(change.key);
  if (++loss_ > highest_loss_) {
    highest_loss_ = loss_;
    burst_.last_revision = change.revision.main;
    burst_.to = time;
    for (const std::string& key : std::exchange(later_keys_, {})) {
      add_key(burst_, key);
    }
  }
}

std::vector<Burst> BurstFinder::finish() {
  end_burst();
  return std::exchange(found_, {});
}

void BurstFinder::end_burst() {
  if (highest_loss_ > 0 && highest_loss_ >= min_loss_) {
    found_.push_back(std::move(burst_));
  }
  burst_ = {};
  loss_ = highest_loss_ = 0;
  later_keys_.clear();
}

}  // namespace quorate::backup
