#include "server/http/grpc_headers.h"

#include <algorithm>
#include <chrono>

#include <fmt/format.h>

#include "base/text.h"

namespace quorate::http {
namespace {

constexpr std::size_t kMaxTimeoutDigits = 8;
constexpr Duration kMaxTimeout = std::chrono::hours{24 * 365};
constexpr std::size_t kMaxStatusText = 4096;
// Longer headers are cut off, because the services copy them for each message of a stream.
constexpr std::size_t kMaxToken = 8192;
constexpr std::size_t kMaxClientVersion = 64;
constexpr std::string_view kHexDigits = "0123456789ABCDEF";

std::optional<double> micros_of_unit(char unit) {
  switch (unit) {
    case 'H':
      return 3.6e9;
    case 'M':
      return 6e7;
    case 'S':
      return 1e6;
    case 'm':
      return 1e3;
    case 'u':
      return 1;
    case 'n':
      return 1e-3;
    default:
      return std::nullopt;
  }
}

// Parses a number and a unit. Returns `zero` if the number is 0.
std::optional<Duration> read_timeout(std::string_view text, Duration zero) {
  const auto unit = text.size() < 2 ? std::nullopt : micros_of_unit(text.back());
  text.remove_suffix(unit ? 1 : 0);
  const std::int64_t count = parse_integer<std::int64_t>(text).value_or(-1);
  if (!unit || count < 0) {
    return std::nullopt;
  }
  const double micros = static_cast<double>(count) * *unit;
  return count == 0
             ? zero
             : std::min(Duration{static_cast<std::int64_t>(std::min(micros, 1e18))}, kMaxTimeout);
}

}  // namespace

std::optional<Duration> parse_grpc_timeout(std::string_view text) {
  return text.size() <= kMaxTimeoutDigits + 1 ? read_timeout(text, Duration{0}) : std::nullopt;
}

std::optional<Duration> parse_gateway_timeout(std::string_view text) {
  return read_timeout(text, kMaxTimeout);
}

std::string format_grpc_timeout(Duration timeout) {
  const std::int64_t micros = std::max<std::int64_t>(timeout.count(), 0);
  if (micros < 100'000'000) {
    return fmt::format("{}u", micros);
  }
  return micros / 1000 < 100'000'000 ? fmt::format("{}m", micros / 1000)
                                     : fmt::format("{}S", micros / 1'000'000);
}

std::string percent_encode(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c >= ' ' && c <= '~' && c != '%') {
      out += c;
    } else {
      const auto byte = static_cast<unsigned char>(c);
      out += '%';
      out += kHexDigits[byte >> 4U];
      out += kHexDigits[byte & 15U];
    }
  }
  return out;
}

std::string percent_decode(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '%' && i + 2 < text.size()) {
      if (const auto byte = parse_integer<std::uint8_t>(text.substr(i + 1, 2), 16)) {
        out += static_cast<char>(*byte);
        i += 2;
        continue;
      }
    }
    out += text[i];
  }
  return out;
}

rpc::Metadata metadata_of(const Headers& request) {
  rpc::Metadata metadata;
  std::string_view token = request.find("token").value_or(request.get("authorization"));
  if (constexpr std::string_view kBearer = "Bearer "; token.starts_with(kBearer)) {
    token.remove_prefix(kBearer.size());
  }
  metadata.token = token.substr(0, kMaxToken);
  metadata.needs_leader = request.get("hasleader") == "true";
  metadata.client_version = request.get("client-api-version").substr(0, kMaxClientVersion);
  return metadata;
}

rpc::Metadata metadata_of_json(const Headers& request) {
  constexpr std::string_view kPrefix = "grpc-metadata-";
  Headers metadata;
  for (std::size_t i = 0; i < request.size(); ++i) {
    const std::string_view name = request.name(i);
    if (name.starts_with(kPrefix)) {
      metadata.add(name.substr(kPrefix.size()), request.value(i));
    } else if (name == "authorization") {
      metadata.add(name, request.value(i));
    }
  }
  return metadata_of(metadata);
}

Headers trailers_of(const rpc::Status& status) {
  Headers fields;
  fields.add("grpc-status", std::to_string(static_cast<int>(status.code)));
  if (!status.message.empty()) {
    // The message may repeat text of the client, and stays in memory until the client reads it. So
    // its length is limited.
    fields.add("grpc-message",
               percent_encode(std::string_view{status.message}.substr(0, kMaxStatusText)));
  }
  return fields;
}

}  // namespace quorate::http
