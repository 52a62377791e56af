// GrpcReader: splits the body of a gRPC request into messages. Before each message are five bytes:
// a flag for compression, and the length as a 32-bit big-endian number.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "quorate/raft/bytes.h"
#include "server/grpc/status.h"

namespace quorate::http {

inline constexpr std::size_t kGrpcPrefix = 5;

class GrpcReader {
 public:
  explicit GrpcReader(std::size_t max_message) : max_message_(max_message) {}

  // Reads a message, and removes its bytes from the front of `bytes`. Returns false if the message
  // is incomplete or failed() is set. `message` is valid until `bytes` or this reader changes.
  bool next(std::string_view& bytes, std::string_view& message);
  // Returns an error if a message was compressed or too long. After an error, next() returns no
  // more messages.
  [[nodiscard]] const std::optional<rpc::Status>& failed() const { return failed_; }
  // Returns whether the last message is incomplete.
  [[nodiscard]] bool is_within() const { return !buffer_.empty() && !is_whole(); }
  [[nodiscard]] std::size_t buffered() const { return buffer_.capacity(); }
  // Returns the size of the incomplete message, or 0 if there is none or its size is unknown.
  [[nodiscard]] std::size_t expected() const {
    return is_within() && buffer_.size() >= kGrpcPrefix ? length_ : 0;
  }
  // Allocates the buffer for the incomplete message, up to `limit` bytes. A growing buffer could
  // take twice as much.
  void reserve(std::size_t limit) { buffer_.reserve(std::min(kGrpcPrefix + expected(), limit)); }
  // Drops the buffer, and with it an incomplete message.
  void clear() { std::string{}.swap(buffer_); }

 private:
  [[nodiscard]] bool is_whole() const {
    return buffer_.size() >= kGrpcPrefix && buffer_.size() == kGrpcPrefix + length_;
  }
  bool take_prefix(std::string_view prefix);
  bool gather(std::string_view& bytes, std::size_t upto);

  std::size_t max_message_;
  std::string buffer_;      // the prefix and the message that are being received
  std::size_t length_ = 0;  // length of the message, from its prefix
  std::optional<rpc::Status> failed_;
};

// Returns the five bytes before a message of this size.
Bytes grpc_prefix(std::size_t size);

}  // namespace quorate::http
