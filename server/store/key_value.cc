#include "server/store/key_value.h"

#include <fmt/format.h>

namespace quorate::kv {

std::string describe(Revision revision) {
  return fmt::format("{}.{}", revision.main, revision.sub);
}

}  // namespace quorate::kv
