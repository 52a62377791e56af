// Functions that the fuzz targets share. Each target is one file. libFuzzer calls it with random
// input, and it calls expect() for each condition that must always be true
// (docs/internals/testing.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <span>
#include <string>
#include <string_view>

#include "quorate/raft/bytes.h"
#include "wire/checksum.h"

namespace quorate::fuzz {

// Ends the run with this message if the condition is false. libFuzzer then saves the input.
inline void expect(bool holds, std::string_view what) {
  if (!holds) {
    std::fprintf(stderr, "fuzz: %.*s\n", static_cast<int>(what.size()), what.data());
    __builtin_trap();
  }
}

inline std::string_view text_of(const std::uint8_t* data, std::size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

// Corrects the checksums in `bytes`. Otherwise, the decoder would refuse almost every random
// change. The function may also change the length. Each target with the option SEALED in
// cmake/fuzz.cmake defines it.
void seal(std::string& bytes);

// Writes a number with `width` bytes at `at`, in little-endian order.
inline void patch(std::string& bytes, std::size_t at, std::uint64_t value, std::size_t width) {
  for (std::size_t i = 0; i < width; ++i, value >>= 8U) {
    bytes[at + i] = static_cast<char>(value & 0xffU);
  }
}

inline std::uint64_t number_at(std::string_view bytes, std::size_t at, std::size_t width) {
  std::uint64_t value = 0;
  for (std::size_t i = width; i-- > 0;) {
    value = value << 8U | static_cast<unsigned char>(bytes[at + i]);
  }
  return value;
}

// Replaces the last `width` bytes by the checksum of the bytes before them.
inline void seal_end(std::string& bytes, std::size_t width) {
  if (bytes.size() >= width) {
    const std::size_t end = bytes.size() - width;
    patch(bytes, end, wire::checksum_of(std::string_view{bytes}.substr(0, end)), width);
  }
}

}  // namespace quorate::fuzz

// libFuzzer calls this function for each input.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);
