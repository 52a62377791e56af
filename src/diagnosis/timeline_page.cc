#include "diagnosis/timeline_page.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <fstream>
#include <utility>

#include "base/assert.h"
#include "base/text.h"
#include "base/trace_record.h"
#include "base/varint.h"

namespace quorate::web {
std::string_view timeline_page();
}

namespace quorate::sim {
namespace {

// JavaScript cannot represent larger numbers, such as the ids of servers. They become texts.
constexpr std::uint64_t kMaxExactNumber = std::uint64_t{1} << 53U;

bool skip(std::string_view& rest, std::string_view prefix) {
  const bool found = rest.starts_with(prefix);
  rest.remove_prefix(found ? prefix.size() : 0);
  return found;
}

// Returns the length of the valid JSON escape sequence at the beginning of the text, or 0.
std::size_t length_of_escape(std::string_view text) {
  if (text.size() >= 6 && text[1] == 'u') {
    return text.substr(2, 4).find_first_not_of("0123456789abcdefABCDEF") == text.npos ? 6 : 0;
  }
  return text.size() >= 2 && std::string_view{R"("\/bfnrt)"}.contains(text[1]) ? 2 : 0;
}

// Removes a JSON string from the beginning of `rest`, and returns it with its quotes. Returns an
// empty text if there is no valid string.
std::string_view take_string(std::string_view& rest) {
  for (std::size_t i = 1; rest.starts_with('"') && i < rest.size();) {
    if (rest[i] == '"') {
      return std::exchange(rest, rest.substr(i + 1)).substr(0, i + 1);
    }
    const std::size_t length = rest[i] == '\\' ? length_of_escape(rest.substr(i)) : 1;
    if (length == 0 || static_cast<unsigned char>(rest[i]) < ' ') {
      break;
    }
    i += length;
  }
  return {};
}

std::string base64_of(std::string_view bytes) {
  constexpr std::string_view kDigits =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::string text;
  std::uint32_t bits = 0;
  std::uint32_t count = 0;
  for (const char byte : bytes) {
    bits = bits << 8U | static_cast<unsigned char>(byte);
    for (count += 8; count >= 6; count -= 6) {
      text += kDigits[bits >> (count - 6) & 63U];
    }
  }
  return count > 0 ? text + kDigits[bits << (6 - count) & 63U] : text;
}

std::uint32_t crc32_of(std::string_view bytes) {
  std::uint32_t crc = ~0U;
  for (const char byte : bytes) {
    crc ^= static_cast<unsigned char>(byte);
    for (int bit = 0; bit < 8; ++bit) {
      crc = crc >> 1U ^ (crc & 1U) * 0xedb88320U;
    }
  }
  return ~crc;
}

// Escapes each `<` in JSON, so that no text can end the script element that contains the JSON.
std::string without_markup(std::string_view json) {
  std::string text;
  for (const char c : json) {
    if (c == '<') {
      text += "\\u003c";
    } else {
      text += c;
    }
  }
  return text;
}

}  // namespace

// RFC 1952 describes the header and the trailer, and RFC 1951 the stored blocks between them.
std::string uncompressed_gzip(std::string_view bytes) {
  constexpr std::size_t kMaxBlock = 0xffff;
  std::string gzip{"\x1f\x8b\x08\0\0\0\0\0\0\xff", 10};
  const auto append = [&gzip](std::uint64_t number, unsigned size) {
    for (unsigned i = 0; i < size; ++i) {
      gzip += static_cast<char>(number >> (8 * i));
    }
  };
  for (std::size_t offset = 0; offset <= bytes.size(); offset += kMaxBlock) {
    const std::string_view block = bytes.substr(offset, kMaxBlock);
    const bool is_last = block.size() < kMaxBlock;
    append(is_last ? 1 : 0, 1);
    append(block.size(), 2);
    append(~block.size(), 2);
    gzip += block;
  }
  append(crc32_of(bytes), 4);
  append(bytes.size(), 4);
  return gzip;
}

std::size_t TimelinePage::Table::index_of(const std::string& quoted) {
  const auto [entry, is_new] = indexes.try_emplace(quoted, indexes.size());
  if (is_new) {
    json += (json.empty() ? "" : ",") + quoted;
  }
  return entry->second;
}

TimelinePage::TimelinePage(std::string command, Clock clock, std::size_t traces)
    : command_(std::move(command)), clock_(clock), traces_(traces) {}

bool TimelinePage::add(std::string_view line, std::size_t trace) {
  std::string shape;
  std::string values;
  std::string_view rest = line;
  for (bool more = skip(rest, "{"); more; more = skip(rest, ",")) {
    const std::string_view name = take_string(rest);
    if (name.empty() || !skip(rest, ":")) {
      return false;
    }
    std::uint64_t value = 0;
    const char* type = "text";
    if (const auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), value);
        error == std::errc{}) {
      rest.remove_prefix(static_cast<std::size_t>(end - rest.data()));
      type = value < kMaxExactNumber ? "number" : "text";
      value = value < kMaxExactNumber ? value : texts_.index_of(json_quoted(std::to_string(value)));
    } else if (const bool truth = skip(rest, "true"); truth || skip(rest, "false")) {
      type = "boolean";
      value = truth ? 1 : 0;
    } else if (const std::string_view text = take_string(rest); !text.empty()) {
      value = texts_.index_of(std::string{text});
    } else {
      return false;
    }
    shape.append(shape.empty() ? "{" : ",").append(name).append(":\"").append(type).append("\"");
    append_varint(values, value);
  }
  if (shape.empty() || rest != "}") {
    return false;
  }
  if (line.contains(R"("kind":"member")")) {
    member_lines_.emplace(line);
  }
  std::deque<std::string>& lines = traces_[trace];
  append_varint(lines.emplace_back(), shapes_.index_of(shape + "}"));
  lines.back() += values;
  if (lines.size() > kMaxLines / traces_.size()) {
    lines.pop_front();
    ++omitted_;
  }
  return true;
}

std::function<void(const std::string&)> TimelinePage::sink() {
  return [this](const std::string& line) {
    const bool is_valid = add(line);
    QUORATE_ASSERT(is_valid, "a line of the trace is invalid: " + line);
  };
}

void TimelinePage::add_output(std::string file_name, std::string text) {
  outputs_.emplace_back(std::move(file_name), std::move(text));
}

void TimelinePage::set_failure(const std::string& why) {
  if (!why.empty()) {
    sink()(violation_record(why));
  }
}

std::string TimelinePage::data(Gzip gzip) const {
  if (!outputs_.empty()) {
    std::string outputs;
    for (const auto& [name, text] : outputs_) {
      outputs += outputs.empty() ? "" : ",";
      outputs += R"({"name":)" + json_quoted(name) + R"(,"gzip":")" + base64_of(gzip(text)) + "\"}";
    }
    return R"({"outputs":[)" + outputs + "]}";
  }
  static constexpr std::array kClocks{"shared", "steps", "members"};
  std::string members;
  for (const std::string& line : member_lines_) {
    members += (members.empty() ? "" : ",") + json_quoted(line);
  }
  std::string traces;
  for (const std::deque<std::string>& lines : traces_) {
    std::string bytes;
    for (const std::string& line : lines) {
      bytes += line;
    }
    traces += (traces.empty() ? "\"" : ",\"") + base64_of(gzip(bytes)) + "\"";
  }
  return R"({"command":)" + json_quoted(command_) + R"(,"clock":)" +
         json_quoted(kClocks.at(static_cast<std::size_t>(clock_))) + R"(,"omitted":)" +
         std::to_string(omitted_) + R"(,"members":[)" + members + R"(],"shapes":[)" + shapes_.json +
         R"(],"texts":[)" + texts_.json + R"(],"traces":[)" + traces + "]}";
}

Result<void> TimelinePage::write(const std::string& path, Gzip gzip) const {
  std::ofstream file{path};
  file << web::timeline_page() << R"(<script type="application/json" id="run">)"
       << without_markup(data(gzip)) << "</script>\n";
  if (file.close(); !file) {
    return Error{ErrorCode::kIo, path + ": " + std::strerror(errno) + "; name a writable file"};
  }
  return {};
}

}  // namespace quorate::sim
