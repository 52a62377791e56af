// Selects one of the planted bugs that build.py has added to its copy of the core.
#pragma once

#include <string>
#include <string_view>
#include <type_traits>

namespace quorate {

inline std::string planted_bug;  // empty if the core has no bug

constexpr bool is_planted(std::string_view bug) {
  return !std::is_constant_evaluated() && planted_bug == bug;
}

}  // namespace quorate
