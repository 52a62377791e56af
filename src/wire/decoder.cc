#include "wire/decoder.h"

#include <algorithm>
#include <utility>

#include "base/varint.h"

namespace quorate::wire {

void Decoder::expect_end() {
  if (!failed() && !rest_.empty()) {
    fail(std::to_string(rest_.size()) + " unexpected bytes at the end");
  }
}

void Decoder::fail(std::string why, ErrorCode code) {
  if (failed()) {
    return;
  }
  std::string path{what_};
  for (std::size_t i = 0; i < std::min(depth_, path_.size()); ++i) {
    path += std::string{"."} + path_[i].name;
    if (path_[i].element != kNoElement) {
      path += "[" + std::to_string(path_[i].element) + "]";
    }
  }
  error_ = Error{code, path + ": " + std::move(why)};
  rest_ = {};
}

std::uint64_t Decoder::long_number() {
  std::uint64_t value = 0;
  if (const char* problem = read_varint([this] { return byte(); }, value)) {
    fail(problem);
    return 0;
  }
  return value;
}

std::string_view Decoder::text(std::uint64_t size) {
  if (size > rest_.size()) {
    fail(std::to_string(size) + " bytes expected, but only " + std::to_string(rest_.size()) +
         " left");
    return {};
  }
  const std::string_view result = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return result;
}

Bytes Decoder::to_bytes(std::string_view text) {
  if (in_ == nullptr || text.empty()) {
    return Bytes::copy_of(text);
  }
  return references_.part(*in_, static_cast<std::size_t>(text.data() - in_->text().data()),
                          text.size());
}

void Decoder::read(bool& value) {
  const std::uint8_t flag = byte();
  if (flag > 1) {
    fail(std::to_string(flag) + " is not a flag (0 or 1)");
  }
  value = flag == 1;
}

std::uint8_t Decoder::limited(std::uint8_t value, std::uint8_t last) {
  if (value <= last) {
    return value;
  }
  fail(std::to_string(value) + " is unknown; written by a newer Quorate?");
  return 0;
}

bool Decoder::check_count(std::uint64_t count, std::size_t min_size, std::size_t max_count) {
  if (count > max_count) {
    fail(std::to_string(count) + " elements, but at most " + std::to_string(max_count) +
         " are allowed");
  } else if (count > rest_.size() / min_size) {
    fail(std::to_string(count) + " elements expected, but only " + std::to_string(rest_.size()) +
         " bytes left");
  }
  return !failed();
}

}  // namespace quorate::wire
