// The numbers in the log: their width is fixed, and the low byte is first (base/little_endian.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "base/little_endian.h"

namespace quorate::wal {

inline void put32(std::string& out, std::uint32_t value) { append_little_endian(out, value, 4); }
inline void put64(std::string& out, std::uint64_t value) { append_little_endian(out, value, 8); }

// Overwrites existing bytes.
inline void patch64(std::string& out, std::size_t at, std::uint64_t value) {
  write_little_endian(value, 8, &out[at]);
}
inline void patch32(std::string& out, std::size_t at, std::uint32_t value) {
  write_little_endian(value, 4, &out[at]);
}

// These functions are faster than read_little_endian(), and recovery calls them for each entry.
inline std::uint32_t get32(std::string_view bytes, std::size_t at) {
  QUORATE_ASSERT(at + 4 <= bytes.size());
  const auto byte = [first = bytes.data() + at](std::size_t i) {
    return std::uint32_t{static_cast<unsigned char>(first[i])};
  };
  return byte(0) | byte(1) << 8U | byte(2) << 16U | byte(3) << 24U;
}
inline std::uint64_t get64(std::string_view bytes, std::size_t at) {
  return get32(bytes, at) | std::uint64_t{get32(bytes, at + 4)} << 32U;
}

constexpr std::size_t round_up(std::size_t value, std::size_t to) {
  return (value + to - 1) / to * to;
}

}  // namespace quorate::wal
