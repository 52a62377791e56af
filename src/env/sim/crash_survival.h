// Survival: which unsynced changes of a disk survive a power failure.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/random.h"

namespace quorate::simenv {

enum class Survival : std::uint8_t {
  kNone,    // no unsynced change
  kAll,     // all unsynced changes
  kPrefix,  // the changes before a random one, and a part of this one
  kAny,     // a random selection of sectors, file sizes and names
};
std::string_view name_of(Survival survival);

// Decides which parts of the unsynced operations survive one power failure. The operations of a
// disk are numbered in their order.
class CrashOutcome {
 public:
  // The unsynced operations have the numbers from `oldest` to `end - 1`.
  CrashOutcome(Survival survival, Random random, std::uint64_t oldest, std::uint64_t end);

  // Decides whether one part of this operation survives: a sector, the size of a file, or a name.
  bool keeps(std::uint64_t operation);

 private:
  Survival survival_;
  Random random_;
  std::uint64_t cut_ = 0;  // kPrefix: the operation that survives partly
  std::uint64_t odds_;     // kAny: how many of eight parts survive
};

}  // namespace quorate::simenv
