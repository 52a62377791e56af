#include "server/http/grpc_frame.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/assert.h"

namespace quorate::http {

bool GrpcReader::take_prefix(std::string_view prefix) {
  length_ = 0;
  for (std::size_t i = 1; i < kGrpcPrefix; ++i) {
    length_ = length_ << 8U | static_cast<unsigned char>(prefix[i]);
  }
  if (prefix[0] != 0) {
    failed_ = {rpc::Code::kUnimplemented,
               "compressed messages are not supported; use the encoding identity"};
  } else if (length_ > max_message_) {
    failed_ = {rpc::Code::kResourceExhausted,
               fmt::format("the message of {} bytes is larger than the limit of {}", length_,
                           max_message_)};
  }
  return !failed_;
}

// Moves bytes to the buffer until it contains `upto` bytes. Returns false if there are too few.
bool GrpcReader::gather(std::string_view& bytes, std::size_t upto) {
  const std::size_t part = std::min(upto - buffer_.size(), bytes.size());
  buffer_.append(bytes.substr(0, part));
  bytes.remove_prefix(part);
  return buffer_.size() == upto;
}

bool GrpcReader::next(std::string_view& bytes, std::string_view& message) {
  if (failed_) {
    return false;
  }
  if (is_whole()) {
    clear();
  }
  // Usually the whole message is in `bytes`, so it need not be copied.
  if (buffer_.empty() && bytes.size() >= kGrpcPrefix) {
    if (!take_prefix(bytes)) {
      return false;
    }
    if (bytes.size() - kGrpcPrefix >= length_) {
      message = bytes.substr(kGrpcPrefix, length_);
      bytes.remove_prefix(kGrpcPrefix + length_);
      return true;
    }
  }
  if (buffer_.size() < kGrpcPrefix) {
    if (!gather(bytes, kGrpcPrefix) || !take_prefix(buffer_)) {
      return false;
    }
  }
  if (!gather(bytes, kGrpcPrefix + length_)) {
    return false;
  }
  message = std::string_view{buffer_}.substr(kGrpcPrefix);
  return true;
}

Bytes grpc_prefix(std::size_t size) {
  QUORATE_ASSERT(size <= 0xffffffff);
  const std::array<char, kGrpcPrefix> prefix{
      0, static_cast<char>(size >> 24U), static_cast<char>(size >> 16U),
      static_cast<char>(size >> 8U), static_cast<char>(size)};
  return Bytes::copy_of(std::string_view{prefix.data(), prefix.size()});
}

}  // namespace quorate::http
