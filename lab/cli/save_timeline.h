// Writes the page of the flag --html.
#pragma once

#include <string>

#include "diagnosis/timeline_page.h"

namespace quorate::cli {

using sim::TimelinePage;

// Compresses and writes the page, and prints its path or the error. Returns whether it was written.
[[nodiscard]] bool save_timeline(const TimelinePage& page, const std::string& path);

}  // namespace quorate::cli
