#include "server/grpc/status.h"

#include <array>

#include <fmt/format.h>

#include "base/assert.h"

namespace quorate::rpc {
namespace {

constexpr std::array<std::string_view, kCodes> kCodeNames{
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

}  // namespace

Status answer_too_large(std::size_t limit) {
  return {
      Code::kResourceExhausted,
      fmt::format("the response is larger than the limit of {} bytes; request less data at a "
                  "time, or raise --memory-budget or --max-response-bytes (for JSON also "
                  "--max-json-response-bytes). If the request contains writes, they were executed",
                  limit)};
}

Status stalled_client() {
  return {
      Code::kDeadlineExceeded,
      "the client has stopped reading its responses; check its disk and its network, and repeat "
      "the request. If the request contains writes, they were executed"};
}

Status response_expired() {
  return {Code::kDeadlineExceeded,
          "the writes were executed, but their response has waited too long behind other large "
          "responses; read responses faster, or request no previous values"};
}

std::string_view name_of(Code code) {
  const auto at = static_cast<std::size_t>(code);
  QUORATE_ASSERT(at < kCodeNames.size());
  return kCodeNames[at];
}

std::string describe(const Status& status) {
  std::string text{name_of(status.code)};
  return status.message.empty() ? text : fmt::format("{}: {}", text, status.message);
}

}  // namespace quorate::rpc
