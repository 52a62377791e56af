// Repair: something that a member has done by itself, and for which etcd needs an operator. The
// metrics count these repairs, and the console lists them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::server {

enum class RepairKind : std::uint8_t {
  kStore,     // the member has set its store aside, to get a new one
  kReplaced,  // the member had an empty directory, and has replaced its old identity
  kJoined,    // the member had an empty directory, and has joined as an additional member
};

// The names of the kinds in the metrics, in the console and on disk.
inline constexpr std::array<std::string_view, 3> kRepairKindNames{"store", "replaced", "joined"};
inline std::string_view name_of(RepairKind kind) {
  return kRepairKindNames.at(static_cast<std::size_t>(kind));
}

struct Repair {
  RepairKind kind = RepairKind::kStore;
  std::int64_t date = 0;  // in seconds since 1970
  std::string reason;     // a sentence in one line, which every user may read; may be empty

  friend bool operator==(const Repair&, const Repair&) = default;
};

}  // namespace quorate::server
