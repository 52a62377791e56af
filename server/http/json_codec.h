// Converts messages to and from JSON in the format of etcd's gateway.
//
// Output has the field names of the .proto files, 64-bit integers as strings, and bytes as base64.
// It omits fields with default values. Input may have names in snake_case or camelCase, and enums
// as names or numbers. Unknown fields are ignored.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include <google/protobuf/message.h>

#include "base/result.h"

namespace quorate::http {

// Returns whether the text is base64 with the standard alphabet and with padding.
bool is_strict_base64(std::string_view text);

// Reads one JSON object into a request, in linear time. Refuses a text with more than `max_values`
// values. Protobuf's own JSON parser is not used, because it accepts invalid JSON, and needs
// quadratic time for some texts.
Result<void> parse_json(std::string_view text, google::protobuf::Message& into,
                        std::size_t max_values);
// Converts an encoded message of the same type as `form`, without an object for it. Requires: the
// elements of each list are adjacent, and other fields occur at most once.
std::string print_json(std::string_view encoded, const google::protobuf::Message& form);

// Splits a stream of JSON objects, which may have white space between them.
class JsonSplitter {
 public:
  explicit JsonSplitter(std::size_t max_size) : max_size_(max_size) {}

  void add(std::string_view bytes);
  // Returns the next complete object, if there is one.
  std::optional<std::string> next();
  // Returns whether the stream contains anything but objects, or an object that is too long. In
  // this case, next() returns no more objects.
  [[nodiscard]] bool is_garbled() const { return is_malformed_; }
  [[nodiscard]] bool is_too_long() const { return too_long_; }
  // Returns whether the last object is incomplete.
  [[nodiscard]] bool is_within() const { return !buffer_.empty(); }
  [[nodiscard]] std::size_t buffered() const { return buffer_.capacity(); }
  // Forgets the stream so far, and frees the buffer, which an assignment would keep.
  void clear() {
    std::string{}.swap(buffer_);
    *this = JsonSplitter{max_size_};
  }

 private:
  bool scan();

  std::size_t max_size_;
  std::string buffer_;  // begins with the first byte of an object
  std::size_t scanned_ = 0;
  std::size_t depth_ = 0;
  bool in_string_ = false;
  bool escaped_ = false;
  bool is_malformed_ = false;
  bool too_long_ = false;
};

}  // namespace quorate::http
