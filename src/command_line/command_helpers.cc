#include "command_line/command_helpers.h"

#include <cstdio>
#include <string_view>

#include "base/text.h"

namespace quorate::cli {

int print_error(const char* command, const Error& error) {
  std::fprintf(stderr, "%s: %s\n", command, error.message.c_str());
  return error.code == ErrorCode::kNotFound ? 2 : 1;
}

std::optional<std::pair<std::uint64_t, std::uint64_t>> parse_range(const std::string& text) {
  const std::size_t dots = text.find("..");
  if (dots == std::string::npos) {
    return std::nullopt;
  }
  const auto first = parse_integer<std::uint64_t>(text.substr(0, dots));
  const auto last = parse_integer<std::uint64_t>(text.substr(dots + 2));
  if (!first || !last || *first > *last || *last > kMaxNumber) {
    return std::nullopt;
  }
  return std::pair{*first, *last};
}

std::ifstream open_text(const std::string& path) {
  std::ifstream file{path};
  file.peek();  // fails for a directory, which can be opened but not read
  return file;
}

}  // namespace quorate::cli
