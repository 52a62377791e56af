#include "server/member/repair_history.h"

#include <algorithm>
#include <cstdint>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "base/text.h"

namespace quorate::server {
namespace {

std::vector<std::string> split_at(std::string_view text, char separator, int max_splits) {
  return absl::StrSplit(std::string{text}, absl::MaxSplits(separator, max_splits));
}

}  // namespace

std::string line_of(const Repair& repair) {
  return fmt::format("{} {} {}", repair.date, name_of(repair.kind), repair.reason);
}

std::optional<Repair> parse_repair(std::string_view line) {
  const std::vector<std::string> fields = split_at(line, ' ', 2);
  if (fields.size() != 3) {
    return std::nullopt;
  }
  const auto date = parse_integer<std::int64_t>(fields[0]);
  const auto* const kind = std::ranges::find(kRepairKindNames, fields[1]);
  if (!date || kind == kRepairKindNames.end()) {
    return std::nullopt;
  }
  return Repair{static_cast<RepairKind>(kind - kRepairKindNames.begin()), *date, fields[2]};
}

std::string repair_history_path(const ServerConfig& config) {
  return env::join(env::parent_of(config.store_directory), "repairs");
}

Result<std::vector<Repair>> read_repair_history(env::Files& files, const ServerConfig& config) {
  constexpr std::uint64_t kMaxHistoryBytes = std::uint64_t{16} << 20U;
  std::vector<Repair> repairs;
  if (!files.exists(repair_history_path(config))) {
    return repairs;
  }
  const auto text = env::read_all(files, repair_history_path(config), kMaxHistoryBytes);
  QUORATE_RETURN_IF_ERROR(text);
  for (const std::string& line : split_at(*text, '\n', INT32_MAX)) {
    if (auto repair = parse_repair(line)) {
      repairs.push_back(std::move(*repair));
    }
  }
  return repairs;
}

Result<void> add_to_repair_history(env::Files& files, const ServerConfig& config,
                                   const Repair& repair) {
  auto repairs = read_repair_history(files, config);
  QUORATE_RETURN_IF_ERROR(repairs);
  if (!repairs->empty() && repairs->back() == repair) {
    return {};
  }
  repairs->push_back(repair);
  std::string text;
  for (const Repair& each : *repairs) {
    text += line_of(each) + "\n";
  }
  return env::replace(files, repair_history_path(config), text);
}

}  // namespace quorate::server
