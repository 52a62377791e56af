#include "server/config/split_markers.h"

#include <cstdint>

#include <fmt/format.h>

#include "base/text.h"

namespace quorate::server {

std::string SplitMarkers::stop_path() const { return env::join(directory_, "second-cluster"); }

std::string SplitMarkers::overruled_path(NodeId origin) const {
  return env::join(directory_, "overruled-" + hex_of_number(origin.value()));
}

std::string SplitMarkers::force_path() const { return env::join(directory_, "force-used"); }

// If the file cannot be written, the member finds the other cluster again after its next start.
Error SplitMarkers::store_stop(const SecondCluster& found) {
  const std::string text = fmt::format(
      "this member stays stopped, because there would be two clusters: {}. If this member's data "
      "is the right one, stop the other cluster, and overrule this stop with `mv {} {}`",
      found.reason_and_remedy, stop_path(), overruled_path(found.origin));
  static_cast<void>(env::replace(files_, stop_path(), text));
  return invalid(text);
}

Result<void> SplitMarkers::check_stop() const {
  constexpr std::uint64_t kMaxErrorBytes = std::uint64_t{1} << 20U;
  if (!files_.exists(stop_path())) {
    return {};
  }
  const auto text = env::read_all(files_, stop_path(), kMaxErrorBytes);
  QUORATE_RETURN_IF_ERROR(text);
  return invalid(*text);
}

bool SplitMarkers::is_overruled(NodeId origin) const {
  return files_.exists(overruled_path(origin));
}

bool SplitMarkers::is_force_used() const { return files_.exists(force_path()); }

Result<void> SplitMarkers::set_force_used(bool is_used) {
  if (is_used == is_force_used()) {
    return {};
  }
  if (is_used) {
    return env::replace(files_, force_path(), "");
  }
  QUORATE_RETURN_IF_ERROR(files_.remove(force_path()));
  return files_.sync_directory(directory_);
}

Result<void> SplitMarkers::mark_as_restored(NodeId self, const raft::Configuration& configuration) {
  if (configuration.voters.size() == 1) {  // the member is alone on purpose
    return env::replace(files_, overruled_path(self), "");
  }
  return set_force_used(true);
}

}  // namespace quorate::server
