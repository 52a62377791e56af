// Numbers of fixed width, with the low byte first on every machine.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace quorate {

// Writes the lowest `width` bytes of the number to `at`.
inline void write_little_endian(std::uint64_t number, std::size_t width, char* at) {
#pragma GCC unroll 8  // so that the compiler writes all bytes with one instruction
  for (std::size_t i = 0; i < width; ++i) {
    at[i] = static_cast<char>(number >> (8 * i) & 0xffU);
  }
}

// Appends the lowest `width` bytes of the number to a std::string or a BytesBuilder.
template <class Out>
void append_little_endian(Out& out, std::uint64_t number, std::size_t width) {
  std::array<char, 8> bytes{};
  write_little_endian(number, width, bytes.data());
  out.append(std::string_view{bytes.data(), width});
}

// Returns the number that consists of all these bytes.
inline std::uint64_t read_little_endian(std::string_view bytes) {
  std::uint64_t number = 0;
  for (std::size_t i = bytes.size(); i-- > 0;) {
    number = number << 8U | static_cast<unsigned char>(bytes[i]);
  }
  return number;
}

}  // namespace quorate
