#include "quorate/version.h"

namespace quorate {

Version library_version() { return kHeaderVersion; }

std::string describe(const Version& version) {
  return std::to_string(version.major) + "." + std::to_string(version.minor) + "." +
         std::to_string(version.patch);
}

}  // namespace quorate
