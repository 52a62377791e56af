#include "quorate/detail/printing.h"

#include <array>
#include <charconv>
#include <cmath>

#include "base/text.h"

namespace quorate::detail {

std::string print_bytes(std::string_view bytes) {
  std::string text = "\"";
  for (const char& byte : bytes) {
    if (byte < ' ' || byte > '~') {
      text += "\\x" + hex_of_bytes({&byte, 1});
    } else {
      text.append(byte == '"' || byte == '\\' ? "\\" : "").push_back(byte);
    }
  }
  return text + '"';
}

std::string print_real(double number) {
  constexpr double kLargestExactInteger = 0x1p53;
  if (std::abs(number) <= kLargestExactInteger && std::trunc(number) == number) {
    return std::to_string(static_cast<std::int64_t>(number));
  }
  std::array<char, 32> text{};
  return {text.data(), std::to_chars(text.data(), text.data() + text.size(), number).ptr};
}

std::string print_duration(std::chrono::duration<double, std::micro> duration) {
  const double count = duration.count();
  if (std::fmod(count, 1e6) == 0) {
    return print_real(count / 1e6) + "s";
  }
  return std::fmod(count, 1e3) == 0 ? print_real(count / 1e3) + "ms" : print_real(count) + "us";
}

}  // namespace quorate::detail
