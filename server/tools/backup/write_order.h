// The order in which an undo writes its keys.
//
// It is the order of their creation, except where Kubernetes' controllers would spoil the result.
// They delete an object whose owner is missing, and they replace a missing claim, Secret or
// ServiceAccount by an empty one. So these objects come first, or in one step with their owners.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/tools/backup/kubernetes.h"

namespace quorate::backup {

struct KeyToWrite {
  std::string_view key;
  std::int64_t create_revision = 0;
  std::optional<kubernetes::Ownership> ownership = {};
};

// Returns groups of keys that should be written at once. `roots` are the prefixes of Kubernetes.
std::vector<std::vector<std::string_view>> write_order(std::vector<KeyToWrite> keys,
                                                       const std::set<std::string>& roots);

}  // namespace quorate::backup
