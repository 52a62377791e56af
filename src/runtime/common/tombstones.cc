#include "runtime/common/tombstones.h"

#include <array>
#include <cstdint>
#include <sstream>
#include <string_view>
#include <tuple>

namespace quorate {
namespace {

constexpr std::string_view kTombstonePrefix = "removed-";
constexpr std::uint64_t kMaxTombstoneBytes = 100;

}  // namespace

Result<void> Tombstones::load() {
  const auto entries = files_.list(directory_);
  QUORATE_RETURN_IF_ERROR(entries);
  for (const env::DirectoryEntry& entry : entries.value()) {
    // A name with a dot belongs to a temporary file of an interrupted write.
    if (!entry.name.starts_with(kTombstonePrefix) || entry.name.contains('.')) {
      continue;
    }
    const std::string path = env::join(directory_, entry.name);
    const auto text = env::read_all(files_, path, kMaxTombstoneBytes);
    QUORATE_RETURN_IF_ERROR(text);
    std::istringstream in{entry.name.substr(kTombstonePrefix.size()) + " " + text.value()};
    std::array<std::uint64_t, 5> numbers{};
    auto& [group, term, vote, index, last_term] = numbers;
    if (!(in >> group >> term >> vote >> index >> last_term)) {
      return Error{ErrorCode::kCorrupt,
                   path + " is damaged; delete it, and never use this group on this node again"};
    }
    const MutexLock lock{mutex_};
    tombstones_[GroupId{group}] = {{Term{term}, NodeId{vote}}, {Index{index}, Term{last_term}}};
  }
  return {};
}

std::optional<Tombstone> Tombstones::find(GroupId group) const {
  const MutexLock lock{mutex_};
  const auto found = tombstones_.find(group);
  return found != tombstones_.end() ? std::optional{found->second} : std::nullopt;
}

Result<void> Tombstones::write(GroupId group, Tombstone tombstone) {
  // Keeps the position of an earlier tombstone if it is more up to date. This happens if the node
  // has joined again, and is removed before it has caught up.
  const LogPosition earlier = find(group).value_or(Tombstone{}).last;
  LogPosition& last = tombstone.last;
  if (std::tie(last.term, last.index) < std::tie(earlier.term, earlier.index)) {
    last = earlier;
  }
  std::ostringstream text;
  text << tombstone.hard_state.term.value() << ' ' << tombstone.hard_state.vote.value() << ' '
       << last.index.value() << ' ' << last.term.value() << '\n';
  const std::string name = std::string{kTombstonePrefix} + std::to_string(group.value());
  auto written = env::replace(files_, env::join(directory_, name), text.str());
  if (written) {
    const MutexLock lock{mutex_};
    tombstones_[group] = tombstone;
  }
  return written;
}

}  // namespace quorate
