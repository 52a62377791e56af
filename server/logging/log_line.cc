#include "server/logging/log_line.h"

#include <absl/time/time.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <string_view>

namespace quorate::server {
namespace {

// Returns a JSON string. Replaces invalid UTF-8, which many parsers would reject.
std::string json_string(const std::string& text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

// Returns a single word unchanged. Quotes and escapes any other text.
std::string word_or_quoted(const std::string& text) {
  const auto is_plain = [](char c) { return c > ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) {
    return text;
  }
  return nlohmann::json(text).dump(-1, ' ', /*ensure_ascii=*/true,
                                   nlohmann::json::error_handler_t::replace);
}

std::string json_line(const LogLine& line) {
  std::string text = fmt::format(R"({{"level":"{}","ts":"{}","msg":{})", name_of(line.severity),
                                 log_timestamp(line.time), json_string(line.message));
  for (const LogLine::Field& field : line.fields) {
    text += fmt::format(R"(,"{}":{})", field.name,
                        field.is_number ? field.value : json_string(field.value));
    if (!field.member_name.empty()) {
      const std::string stem = field.name.substr(0, field.name.rfind("-id"));
      text += fmt::format(R"(,"{}-name":{})", stem, json_string(field.member_name));
    }
  }
  text += "}\n";
  return text;
}

std::string text_line(const LogLine& line, bool has_colors) {
  constexpr int kFaint = 2;
  constexpr std::array kSeverityColors{36, 32, 33, 31};  // cyan, green, yellow, red
  const auto styled = [has_colors](int style, const std::string& text) {
    return has_colors ? fmt::format("\x1b[{}m{}\x1b[0m", style, text) : text;
  };
  const int color = kSeverityColors.at(static_cast<std::size_t>(line.severity));
  std::string text =
      fmt::format("{} {} {}", styled(kFaint, log_timestamp(line.time)),
                  styled(color, fmt::format("{:5}", name_of(line.severity))), line.message);
  for (const LogLine::Field& field : line.fields) {
    text += ' ' + styled(kFaint, field.name + '=');
    if (field.member_name.empty()) {
      text += word_or_quoted(field.value);
    } else {
      text += fmt::format("{}({})", word_or_quoted(field.member_name), field.value);
    }
  }
  text += '\n';
  return text;
}

}  // namespace

std::size_t LogLine::bytes() const {
  std::size_t sum = sizeof(LogLine) + message.size();
  for (const Field& field : fields) {
    sum += sizeof(Field) + field.name.size() + field.value.size() + field.member_name.size();
  }
  return sum;
}

std::string LogLine::text(LogFormat format) const {
  if (format == LogFormat::kJson) {
    return json_line(*this);
  }
  return text_line(*this, format == LogFormat::kColoredText);
}

std::string log_timestamp(LogLine::Clock::time_point time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromChrono(time), absl::UTCTimeZone());
}

}  // namespace quorate::server
