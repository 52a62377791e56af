// Status: the result of a gRPC call. Clients compare the code, and some also the message.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::rpc {

enum class Code : std::uint8_t {
  kOk = 0,
  kCancelled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kAlreadyExists = 6,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kAborted = 10,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kDataLoss = 15,
  kUnauthenticated = 16,
};

inline constexpr std::size_t kCodes = 17;

struct Status {
  Code code = Code::kOk;
  std::string message;  // empty if the call succeeded

  [[nodiscard]] bool ok() const { return code == Code::kOk; }
  friend bool operator==(const Status&, const Status&) = default;
};

// The largest message that gRPC's client libraries accept and that can be converted to JSON.
inline constexpr std::size_t kMaxMessage = 0x7fffffff;
// Returns the error for a call whose response would have more bytes than `limit`.
Status answer_too_large(std::size_t limit);
// Returns the error for a call that ReplyChannel::check_progress() has found stalled.
Status stalled_client();
// Returns the error for a write whose response has waited too long.
Status response_expired();

// Returns the code as clients print it, such as `PermissionDenied`.
std::string_view name_of(Code code);
// Returns a text for logs and tests, such as `PermissionDenied: etcdserver: permission denied`.
std::string describe(const Status& status);

}  // namespace quorate::rpc
