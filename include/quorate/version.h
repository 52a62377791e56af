// The version of these headers, and of the library. Node::open() compares the two, because an
// application cannot use a library with a different memory layout. The build also reads this file.
#pragma once

#include <string>

#include "quorate/export.h"

namespace quorate {

// Versions are compatible if they differ only in `patch`.
struct Version {
  int major = 0;
  int minor = 0;
  int patch = 0;

  friend bool operator==(const Version&, const Version&) = default;
};

inline constexpr Version kHeaderVersion{.major = 0, .minor = 1, .patch = 0};

// Returns the version of the library that the application runs with.
QUORATE_API Version library_version();
QUORATE_API std::string describe(const Version& version);  // `0.1.0`

}  // namespace quorate
