#include "server/tools/ctl/progress_line.h"

#include <unistd.h>

#include <cstdio>
#include <string>

#include <fmt/format.h>

#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {

void ProgressLine::operator()(std::string_view step, std::uint64_t done, std::uint64_t total) {
  static const bool kIsTerminal = ::isatty(STDERR_FILENO) != 0;
  const std::uint64_t interval = kIsTerminal ? 10'000'000 : 500'000'000;
  const bool ends = done >= total;
  if (ends ? shown_ == 0 : done / interval == shown_ / interval) {
    return;
  }
  shown_ = ends ? 0 : done;
  const std::string text = fmt::format("{}: {} of {}", step, human_bytes(done), human_bytes(total));
  // The cursor returns to the start of the line, so an error message overwrites the line.
  std::fprintf(stderr, "%s%s%c", text.c_str(), kIsTerminal ? "\033[K" : "",
               kIsTerminal && !ends ? '\r' : '\n');
}

}  // namespace quorate::ctl
