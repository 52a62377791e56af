// Headers: the headers of a request or a response, stored in one string.
//
// Names are in lower case. The method and the path of a request are stored as `:method` and
// `:path`, as in HTTP/2.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace quorate::http {

// NOLINTBEGIN(cppcoreguidelines-pro-type-member-init): only the first size_ entries are read
class Headers {
 public:
  Headers() = default;
  Headers(std::initializer_list<std::pair<std::string_view, std::string_view>> fields) {
    for (const auto& [name, value] : fields) {
      add(name, value);
    }
  }
  // NOLINTEND(cppcoreguidelines-pro-type-member-init)

  void add(std::string_view name, std::string_view value) {
    const HeaderPosition entry{static_cast<std::uint32_t>(text_.size()),
                               static_cast<std::uint32_t>(name.size()),
                               static_cast<std::uint32_t>(value.size())};
    if (size_ < kInlineHeaders) {
      inline_[size_] = entry;
    } else {
      overflow_.push_back(entry);
    }
    ++size_;
    text_ += name;
    text_ += value;
  }
  void reserve(std::size_t bytes) { text_.reserve(bytes); }
  // Returns the value of the first header with this name.
  [[nodiscard]] std::optional<std::string_view> find(std::string_view name) const {
    for (std::size_t i = 0; i < size(); ++i) {
      if (this->name(i) == name) {
        return value(i);
      }
    }
    return std::nullopt;
  }
  [[nodiscard]] std::string_view get(std::string_view name) const {
    return find(name).value_or(std::string_view{});
  }

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] std::string_view name(std::size_t i) const {
    return std::string_view{text_}.substr(entry(i).at, entry(i).name);
  }
  [[nodiscard]] std::string_view value(std::size_t i) const {
    return std::string_view{text_}.substr(entry(i).at + entry(i).name, entry(i).value);
  }
  // Returns the size by HTTP/2's rule, which adds 32 bytes for each header.
  [[nodiscard]] std::size_t bytes() const { return text_.size() + 32 * size_; }
  void clear() {
    text_.clear();
    overflow_.clear();
    size_ = 0;
  }

 private:
  struct HeaderPosition {
    std::uint32_t at;
    std::uint32_t name;
    std::uint32_t value;
  };
  // Number of headers that need no extra allocation. A gRPC call has eight or nine.
  static constexpr std::size_t kInlineHeaders = 12;

  [[nodiscard]] const HeaderPosition& entry(std::size_t i) const {
    return i < kInlineHeaders ? inline_[i] : overflow_[i - kInlineHeaders];
  }

  std::string text_;
  std::array<HeaderPosition, kInlineHeaders>
      inline_;  // the first kInlineHeaders headers; overflow_ has the others
  std::vector<HeaderPosition> overflow_;
  std::size_t size_ = 0;
};

}  // namespace quorate::http
