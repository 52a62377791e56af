// Includes the public Result (quorate/result.h) and adds short functions that create errors.
#pragma once

#include <string>
#include <utility>

#include "base/assert.h"
#include "quorate/result.h"

namespace quorate {

[[gnu::cold]] inline Error invalid(std::string message) {
  return Error{ErrorCode::kInvalid, std::move(message)};
}
[[gnu::cold]] inline Error corrupt(std::string message) {
  return Error{ErrorCode::kCorrupt, std::move(message)};
}

}  // namespace quorate

// Evaluates an expression of the type Result, and returns from the calling function if it has an
// error.
#define QUORATE_RETURN_IF_ERROR(...)                                   \
  do {                                                                 \
    if (const auto& quorate_result = (__VA_ARGS__); !quorate_result) { \
      return quorate_result.error();                                   \
    }                                                                  \
  } while (false)
