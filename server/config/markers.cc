#include "server/config/markers.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include "base/text.h"

namespace quorate::server {
namespace {

constexpr std::string_view kOverruledPrefix = "overruled-";

bool is_marker(const std::string& name) {
  constexpr std::array kNames{marker::kRemoved,     marker::kSecondCluster, marker::kRestoredAlone,
                              marker::kIgnoreForce, marker::kStoreFault,    marker::kStoreDisputed,
                              marker::kStoreRepair, marker::kAcceptedPeers};
  return name.starts_with(kOverruledPrefix) || std::ranges::contains(kNames, name);
}

}  // namespace

std::string marker::overruled(NodeId origin) {
  return std::string{kOverruledPrefix} + hex_of_number(origin.value());
}

// Lists the directory, because Files::exists() would take an error of the disk for a missing file.
Result<Markers> read_markers(env::Files& files, const std::string& node_directory) {
  constexpr std::uint64_t kMaxMarkerBytes = std::uint64_t{1} << 20U;
  Markers markers;
  const auto entries = files.list(node_directory);
  if (!entries && entries.error().code == ErrorCode::kNotFound) {
    return markers;
  }
  QUORATE_RETURN_IF_ERROR(entries);
  for (const env::DirectoryEntry& entry : *entries) {
    if (is_marker(entry.name)) {
      auto text = env::read_all(files, env::join(node_directory, entry.name), kMaxMarkerBytes);
      QUORATE_RETURN_IF_ERROR(text);
      markers[entry.name] = std::move(*text);
    }
  }
  return markers;
}

Result<void> write_marker(env::Files& files, const std::string& node_directory,
                          const std::string& name, std::string_view text) {
  return env::replace(files, env::join(node_directory, name), text);
}

Result<void> remove_marker(env::Files& files, const std::string& node_directory,
                           const std::string& name) {
  auto removed = files.remove(env::join(node_directory, name));
  if (!removed && removed.error().code != ErrorCode::kNotFound) {
    return removed;
  }
  return files.sync_directory(node_directory);
}

}  // namespace quorate::server
