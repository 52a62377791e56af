#include "base/assert.h"

#include "base/result.h"

namespace quorate {

void fail_assertion(const char* condition, const char* file, int line, const std::string& detail) {
  std::string what =
      std::string{"assertion failed: "} + condition + " at " + file + ":" + std::to_string(line);
  if (!detail.empty()) {
    what += " (" + detail + ")";
  }
  throw AssertionFailed{what};
}

void fail_with_detail(const char* condition, const char* file, int line) {
  fail_assertion(condition, file, line);
}

void fail_result(const std::string& message) {
  throw AssertionFailed{"a Result was used without checking it: " + message};
}

const char* describe(ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalid:
      return "invalid";
    case ErrorCode::kNotFound:
      return "not found";
    case ErrorCode::kCorrupt:
      return "corrupt";
    case ErrorCode::kExhausted:
      return "exhausted";
    case ErrorCode::kIo:
      return "io";
    case ErrorCode::kUnavailable:
      return "unavailable";
  }
  return "?";
}

}  // namespace quorate
