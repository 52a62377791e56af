#include "server/etcd_snapshot/crc32c.h"

#include <array>
#include <cstring>

#if defined(__aarch64__)
#include <sys/auxv.h>
#endif

namespace quorate::server {
namespace {

constexpr std::array<std::uint32_t, 256> kCrcOfByte = [] {
  constexpr std::uint32_t kPolynomial = 0x82F63B78;
  std::array<std::uint32_t, 256> table{};
  for (std::uint32_t byte = 0; byte < table.size(); ++byte) {
    std::uint32_t crc = byte;
    for (int bit = 0; bit < 8; ++bit) {
      crc = (crc >> 1U) ^ ((crc & 1U) * kPolynomial);
    }
    table[byte] = crc;
  }
  return table;
}();

bool has_crc_instruction() {
#if defined(__x86_64__)
  return __builtin_cpu_supports("sse4.2");
#elif defined(__AARCH64EL__)
  return (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
#else
  return false;
#endif
}

// Continues the checksum with `count` words of eight bytes. Requires: has_crc_instruction().
// Intrinsics would need flags or attributes that differ between the compilers.
std::uint32_t add_crc_words(std::uint64_t state, const char* words, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) {
    std::uint64_t word = 0;
    std::memcpy(&word, words + i * sizeof word, sizeof word);
#if defined(__x86_64__)
    asm("crc32q %1, %0" : "+r"(state) : "r"(word));
#elif defined(__AARCH64EL__)
    asm(".arch_extension crc\ncrc32cx %w0, %w0, %x1" : "+r"(state) : "r"(word));
#endif
  }
  return static_cast<std::uint32_t>(state);
}

}  // namespace

std::uint32_t crc32c(std::uint32_t crc, std::string_view bytes) {
  static const bool kUsesInstruction = has_crc_instruction();
  const std::size_t words = kUsesInstruction ? bytes.size() / 8 : 0;
  std::uint32_t state = add_crc_words(~crc, bytes.data(), words);
  for (const char byte : bytes.substr(8 * words)) {
    state = kCrcOfByte[(state ^ static_cast<unsigned char>(byte)) & 0xFFU] ^ (state >> 8U);
  }
  return ~state;
}

}  // namespace quorate::server
