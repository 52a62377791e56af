// Writer appends encoded bytes to a string or a BytesBuilder. ArrayWriter collects a few bytes
// without allocating memory, and SizeCounter only counts them. Numbers are varints (base/varint.h).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/little_endian.h"
#include "base/varint.h"
#include "quorate/raft/bytes.h"
#include "wire/checksum.h"

namespace quorate::wire {

template <class Out>
class WriterTo {
 public:
  explicit WriterTo(Out& out) : out_(out) {}

  [[nodiscard]] std::size_t position() const { return out_.size(); }
  void byte(std::uint8_t value) {
    const char one = static_cast<char>(value);
    out_.append(std::string_view{&one, 1});
  }
  void raw(std::string_view bytes) { out_.append(bytes); }
  void number(std::uint64_t value) { append_varint(out_, value); }
  // Writes the lowest 4 bytes of the value, low byte first.
  // Appends the checksum of all bytes since position `from`.
  void checksum32(std::size_t from) { append_little_endian(out_, checksum(from), 4); }
  void checksum64(std::size_t from) { append_little_endian(out_, checksum(from), 8); }

 private:
  [[nodiscard]] std::uint64_t checksum(std::size_t from) const {
    return checksum_of(text_of(out_).substr(from));
  }
  static std::string_view text_of(const std::string& out) { return out; }
  static std::string_view text_of(const BytesBuilder& out) { return out.text(); }

  Out& out_;
};
using Writer = WriterTo<std::string>;

template <std::size_t kCapacity>
class ArrayWriter {  // NOLINT(cppcoreguidelines-pro-type-member-init): written before it is read
 public:
  [[nodiscard]] std::string_view text() const { return {bytes_.data(), size_}; }
  void byte(std::uint8_t value) { bytes_[size_++] = static_cast<char>(value); }
  void number(std::uint64_t value) { size_ += write_varint(value, bytes_.data() + size_); }

 private:
  std::array<char, kCapacity> bytes_;
  std::size_t size_ = 0;
};

class SizeCounter {
 public:
  [[nodiscard]] std::size_t position() const { return size_; }
  void byte(std::uint8_t /*value*/) { ++size_; }
  void raw(std::string_view bytes) { size_ += bytes.size(); }
  void number(std::uint64_t value) { size_ += varint_size(value); }
  void checksum32(std::size_t /*from*/) { size_ += 4; }

 private:
  std::size_t size_ = 0;
};

}  // namespace quorate::wire
