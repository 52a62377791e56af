// Draws the settings of a simulated member. Its limits are so small that a few keys reach the paths
// which a real member takes only for large lists, large values and thousands of watches.
#pragma once

#include <cstddef>

#include "base/random.h"
#include "server/api/settings.h"
#include "server/config/serve_options.h"

namespace quorate::storesim {

// A value of this size exceeds every small limit for keys, values and events.
inline constexpr std::size_t kLargeValueBytes = 600;

// Makes about three of four limits small. The others stay, because one small limit can hide the
// paths behind another one.
void draw_limits(Random& random, server::ServiceSettings& limits);
// Draws a memory budget, and enables some of the optional features that members need not agree on.
void draw_flags(Random& random, server::ServeOptions& flags);

}  // namespace quorate::storesim
