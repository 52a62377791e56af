#include "server/logging/log_settings.h"

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

namespace quorate::server {
namespace {

constexpr std::array<const char*, 4> kSeverityNames{"debug", "info", "warn", "error"};

Result<void> read_rotation_key(const std::string& key, const nlohmann::json& value,
                               LogRotation& rotation) {
  constexpr std::size_t kMaxNumber = 1'000'000'000;
  if ((key == "localtime" || key == "compress") && !value.is_boolean()) {
    return invalid(fmt::format("{} must be true or false", key));
  }
  if ((key == "maxsize" || key == "maxage" || key == "maxbackups") &&
      (!value.is_number_unsigned() || value.get<std::size_t>() > kMaxNumber)) {
    return invalid(fmt::format("{} must be a whole number from 0 to {}", key, kMaxNumber));
  }
  if (key == "localtime") {
    rotation.uses_local_time = value.get<bool>();
  } else if (key == "compress") {
    rotation.compresses = value.get<bool>();
  } else if (key == "maxsize" && value.get<std::size_t>() > 0) {
    rotation.max_bytes = value.get<std::size_t>() << 20U;
  } else if (key == "maxage") {
    rotation.max_age = std::chrono::days{value.get<int>()};
  } else if (key == "maxbackups") {
    rotation.max_backups = value.get<std::size_t>();
  }
  return {};
}

}  // namespace

std::optional<Severity> severity_of(std::string_view name) {
  if (const auto at = std::ranges::find(kSeverityNames, name); at != kSeverityNames.end()) {
    return static_cast<Severity>(at - kSeverityNames.begin());
  }
  if (name == "dpanic" || name == "panic" || name == "fatal") {
    return Severity::kError;
  }
  return std::nullopt;
}

const char* name_of(Severity severity) {
  return kSeverityNames.at(static_cast<std::size_t>(severity));
}

Result<LogRotation> parse_log_rotation(std::string_view json) {
  const auto object = nlohmann::json::parse(json, nullptr, /*allow_exceptions=*/false);
  if (!object.is_object()) {
    return invalid(fmt::format(
        R"('{}' is not a JSON object, such as {{"maxsize": 100, "maxbackups": 5}})", json));
  }
  LogRotation rotation;
  for (const auto& item : object.items()) {
    QUORATE_RETURN_IF_ERROR(
        read_rotation_key(absl::AsciiStrToLower(item.key()), item.value(), rotation));
  }
  return rotation;
}

}  // namespace quorate::server
