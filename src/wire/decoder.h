// Decoder reads values from bytes that an Encoder has written (encoder.h).
//
// The input is untrusted. It can neither crash the decoder nor make it allocate more than a small
// multiple of the input's size. The decoder accepts only the shortest encoding of each value. It
// keeps the first error, which names the path of the field, such as `append.entries[3].payload`.
// After an error, it reads only zeros and empty strings, and the caller must not use the values.
#pragma once

#include <algorithm>
#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

#include "base/result.h"
#include "base/spare_references.h"
#include "base/time.h"
#include "quorate/raft/bytes.h"
#include "quorate/types.h"

namespace quorate::wire {

// The minimum size of an encoded element of a list, and the maximum number of elements.
template <class Element>
struct ListLimits {
  static constexpr std::size_t kMinSize = 1;
  static constexpr std::size_t kMaxCount = ~std::size_t{0};
};

class Decoder {
 public:
  // `what` names the input, and is the first part of the path in error messages. Requires: `in` and
  // `what` outlive the decoder, and `in` also outlives the decoded values of type std::string_view.
  Decoder(std::string_view in, std::string_view what) : rest_(in), what_(what) {}
  // Values of type Bytes share the memory of `in`, instead of being copies.
  Decoder(const Bytes& in, std::string_view what) : in_(&in), rest_(in.text()), what_(what) {}

  void name(std::string_view what) { what_ = what; }
  [[nodiscard]] bool failed() const { return error_.has_value(); }
  [[nodiscard]] const Error& error() const { return *error_; }
  [[nodiscard]] std::string_view rest() const { return rest_; }

  void operator()(const char* name, auto& value) {
    const Scope scope{*this, name};
    read(value);
  }
  // Reports an error if bytes follow the last field.
  void expect_end();
  // Reports an error in the current field and stops the decoder.
  void fail(std::string why, ErrorCode code = ErrorCode::kInvalid);

  std::uint64_t number() {
    if (!rest_.empty() && static_cast<unsigned char>(rest_.front()) < 0x80) {
      return byte();
    }
    return long_number();
  }
  std::uint8_t byte() {
    if (rest_.empty()) {
      fail("truncated");
      return 0;
    }
    const auto value = static_cast<std::uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    return value;
  }
  // These functions read a size, and then that many bytes.
  std::string_view text() { return text(number()); }
  Bytes bytes() { return to_bytes(text()); }
  // Returns the next `size` bytes.
  std::string_view text(std::uint64_t size);
  // Returns all remaining bytes.
  Bytes remaining_bytes() { return to_bytes(text(rest_.size())); }

 private:
  static constexpr std::size_t kNoElement = ~std::size_t{0};
  // The maximum depth of nested fields, for example of transactions within transactions.
  static constexpr std::size_t kMaxDepth = 400;
  struct PathStep {
    const char* name;
    std::size_t element;
  };
  class Scope {
   public:
    Scope(Decoder& decoder, const char* name) : decoder_(decoder) {
      if (decoder.depth_ < decoder.path_.size()) {
        decoder.path_[decoder.depth_] = {name, kNoElement};
      }
      ++decoder.depth_;
    }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;
    ~Scope() { --decoder_.depth_; }

   private:
    Decoder& decoder_;
  };

  template <class Tag>
  void read(Ordinal<Tag>& value) {
    value = Ordinal<Tag>{number()};
  }
  template <class Tag>
  void read(Identifier<Tag>& value) {
    value = Identifier<Tag>{number()};
  }
  void read(Duration& time) { time = Duration{static_cast<Duration::rep>(number())}; }
  void read(bool& value);
  void read(std::string_view& value) { value = text(); }
  void read(std::string& value) { value = text(); }
  void read(Bytes& value) { value = bytes(); }
  void read(std::monostate& /*nothing*/) {}
  template <class Element>
  void read(std::vector<Element>& elements) {
    using Limits = ListLimits<Element>;
    const std::uint64_t count = number();
    if (failed() || !check_count(count, Limits::kMinSize, Limits::kMaxCount)) {
      return;
    }
    if constexpr (Limits::kMinSize > 1) {
      elements.reserve(count);
    }
    for (std::size_t i = 0; i < count && !failed(); ++i) {
      if (depth_ - 1 < path_.size()) {
        path_[depth_ - 1].element = i;
      }
      read(elements.emplace_back());
    }
    if (!failed() && depth_ - 1 < path_.size()) {
      path_[depth_ - 1].element = kNoElement;
    }
  }
  template <class... T>
  void read(std::variant<T...>& choice) {
    const std::uint64_t type = number();
    if (type >= sizeof...(T)) {
      fail("type " + std::to_string(type) + " is unknown; written by a newer Quorate?");
      return;
    }
    if (depth_ > kMaxDepth) {
      fail("is nested too deeply");
      return;
    }
    read_alternative<0>(choice, type);
  }
  template <std::size_t I, class... T>
  void read_alternative(std::variant<T...>& choice, std::uint64_t type) {
    if constexpr (I < sizeof...(T)) {
      if (type == I) {
        read(choice.template emplace<I>());
        return;
      }
      read_alternative<I + 1>(choice, type);
    }
  }
  template <class T>
  void read(T& value) {
    if constexpr (std::is_enum_v<T>) {
      value = static_cast<T>(limited(byte(), last_of(T{})));
    } else if constexpr (std::integral<T>) {
      const std::uint64_t wide = number();
      value = static_cast<T>(wide);
      if (static_cast<std::uint64_t>(value) != wide) {
        fail(std::to_string(wide) + " is too large");
      }
    } else {
      layout(*this, value);
    }
  }

  std::uint8_t limited(std::uint8_t value, std::uint8_t last);
  bool check_count(std::uint64_t count, std::size_t min_size, std::size_t max_count);
  std::uint64_t long_number();
  Bytes to_bytes(std::string_view text);

  const Bytes* in_ = nullptr;
  SpareReferences references_;  // to `in_`
  std::string_view rest_;
  std::string_view what_;
  std::array<PathStep, 6> path_{};
  std::size_t depth_ = 0;
  std::optional<Error> error_;
};

}  // namespace quorate::wire
