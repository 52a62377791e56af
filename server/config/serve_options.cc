#include "server/config/serve_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "server/config/config_file.h"
#include "server/config/flag_table.h"
#include "server/flags/flag_parser.h"

namespace quorate::server {
namespace {

std::optional<std::int64_t> whole_number(std::string_view text) {
  const auto number = parse_integer<std::int64_t>(text);
  return number >= 0 ? number : std::nullopt;
}

}  // namespace

Result<Retention> parse_auto_compaction(const std::string& mode, const std::string& retention) {
  Retention read;
  if (retention.empty() || retention == "0") {
    return read;
  }
  const auto number = whole_number(retention);
  if (mode == "revision") {
    if (!number) {
      return invalid(
          fmt::format("--auto-compaction-retention: '{}' is not a number of revisions, which "
                      "--auto-compaction-mode revision needs",
                      retention));
    }
    read.revisions = *number;
    return read;
  }
  const auto time = parse_duration(number ? retention + "h" : retention);
  read.period = std::chrono::duration_cast<std::chrono::milliseconds>(time.value_or(Duration{0}));
  if (read.period.count() == 0) {
    return invalid(
        fmt::format("--auto-compaction-retention: '{}' is neither a number of hours nor a duration "
                    "such as 1h30m or 10s",
                    retention));
  }
  return read;
}

namespace {

// Maps the names of flags to their values. As in etcd, the last value of a repeated flag counts.
using Given = std::map<std::string, std::string>;

constexpr std::array<std::string_view, 2> kPrefixes{"QUORATE_", "ETCD_"};
constexpr const char* kConfigFile = "config-file";
// The highest --election-timeout that etcd accepts.
constexpr std::chrono::milliseconds kMaxElectionTimeout{50'000};

Result<Given> read_words(const std::vector<std::string>& words) {
  std::vector<flags::Flag> known;
  for (const ServeFlag& flag : all_flags()) {
    const bool is_switch = flag.form == ServeFlag::Form::kSwitch;
    known.push_back({flag.name, flag.name == "help" ? 'h' : '\0',
                     is_switch ? flags::FlagKind::kBool : flags::FlagKind::kText});
  }
  const auto parsed = flags::parse_words(words, known, flags::Dialect::kEtcd);
  QUORATE_RETURN_IF_ERROR(parsed);
  Given given;
  for (const auto& [flag, value] : parsed->settings) {
    std::string& stored = given[std::string{flag.name}];
    // etcd combines all values of --feature-gates.
    stored = flag.name == "feature-gates" ? fmt::format("{},{}", stored, value) : value;
  }
  return given;
}

// Returns the name of the flag that the variable sets, such as `data-dir` for ETCD_DATA_DIR.
// Returns an empty string if there is no such flag. As in etcd, an unknown name after one of
// kPrefixes causes a warning.
std::string flag_of(const std::string& variable, ServeOptions& options) {
  const auto prefix = std::ranges::find_if(
      kPrefixes, [&](std::string_view each) { return variable.starts_with(each); });
  if (prefix == kPrefixes.end() || variable.starts_with("QUORATE_CTL_")) {
    return {};
  }
  std::string name;
  for (const char c : variable.substr(prefix->size())) {
    name.push_back(c == '_' ? '-' : static_cast<char>(std::tolower(static_cast<unsigned char>(c))));
  }
  const ServeFlag* flag = find_flag(name);
  if (flag == nullptr) {
    options.warnings.push_back(fmt::format("{} is ignored: there is no flag --{}", variable, name));
    return {};
  }
  return name == "version" || name == "help" ? std::string{} : std::string{flag->name};
}

// Returns a map from the name of each flag to the variable that sets it. QUORATE_* wins over
// ETCD_*. Empty variables are ignored, as in etcd, because deployment templates often create them.
std::map<std::string, std::string> by_flag(const Variables& environment, ServeOptions& options) {
  std::map<std::string, std::string> variables;
  for (const auto& [variable, value] : environment) {
    const std::string name = flag_of(variable, options);
    if (!name.empty() && !value.empty()) {
      variables[name] = std::max(variables[name], variable);
    }
  }
  return variables;
}

Result<void> apply_config_file(const std::string& path, const Given& given,
                               const std::map<std::string, std::string>& variables,
                               ServeOptions& options) {
  const auto settings = read_config(path);
  if (!settings) {
    return invalid(fmt::format("--config-file: {}", settings.error().message));
  }
  std::string ignored;
  for (const auto& [name, value] : given) {
    ignored += name == kConfigFile ? "" : " --" + name;
  }
  for (const auto& [name, variable] : variables) {
    ignored += name == kConfigFile ? "" : " " + variable;
  }
  if (!ignored.empty()) {
    options.warnings.push_back(
        fmt::format("--config-file is set, so these flags and variables are ignored:{}", ignored));
  }
  for (const auto& [name, value] : settings.value()) {
    if (auto taken = apply_flag(*find_flag(name), value, options); !taken) {
      return invalid(fmt::format("{}: {}", path, taken.error().message));
    }
  }
  return {};
}

Result<void> apply_flags(const Given& given, const Variables& environment,
                         const std::map<std::string, std::string>& variables,
                         ServeOptions& options) {
  for (const auto& [name, variable] : variables) {
    if (given.contains(name)) {
      options.warnings.push_back(fmt::format("{} is ignored: --{} is set", variable, name));
    } else if (auto taken = apply_flag(*find_flag(name), environment.at(variable), options);
               !taken) {
      return invalid(fmt::format("{}: {}", variable, taken.error().message));
    }
  }
  for (const auto& [name, value] : given) {
    if (auto taken = apply_flag(*find_flag(name), value, options); !taken) {
      return taken;
    }
  }
  return {};
}

// Makes the election timeout at least ten heartbeat intervals, unless a flag sets it.
void fill_election_timeout(ServeOptions& options) {
  if (!options.given.contains("election-timeout")) {
    options.election_timeout = std::max(options.election_timeout, 10 * options.heartbeat_interval);
  }
}

// CompactHashCheck and --corrupt-check-time start the same comparison, so the shorter interval
// wins.
void fill_corrupt_check_time(ServeOptions& options) {
  if (options.compact_hash_check &&
      (options.corrupt_check_time == Duration{0} ||
       options.compact_hash_check_time < options.corrupt_check_time)) {
    options.corrupt_check_time = options.compact_hash_check_time;
  }
}

// Checks conditions that concern more than one flag.
Result<void> check(const ServeOptions& options) {
  if (options.given.contains("listen-client-urls") &&
      !options.given.contains("advertise-client-urls")) {
    return invalid(
        "--advertise-client-urls is required when --listen-client-urls is set: clients connect to "
        "these URLs, and the default is localhost");
  }
  if (options.election_timeout < 5 * options.heartbeat_interval) {
    return invalid("--election-timeout must be at least five times --heartbeat-interval");
  }
  if (options.election_timeout > kMaxElectionTimeout) {
    return invalid("--election-timeout must be at most 50000: a failover can take this long");
  }
  return {};
}

// Returns a flag and its description in two columns, wrapped to 100 characters.
std::string help_row(std::string_view name, std::string_view description) {
  constexpr std::size_t kIndent = 36;
  constexpr std::size_t kWidth = 100 - kIndent;
  const std::string next_line = "\n" + std::string(kIndent, ' ');
  std::string row = fmt::format("  --{}", name);
  row += row.size() + 2 > kIndent ? next_line : std::string(kIndent - row.size(), ' ');
  while (description.size() > kWidth) {
    const std::size_t space = description.rfind(' ', kWidth);
    if (space == std::string_view::npos) {
      break;
    }
    row.append(description.substr(0, space)).append(next_line);
    description.remove_prefix(space + 1);
  }
  return row.append(description).append("\n");
}

}  // namespace

Result<ServeOptions> parse_serve_flags(const std::vector<std::string>& words,
                                       const Variables& environment) {
  const auto read = read_words(words);
  QUORATE_RETURN_IF_ERROR(read);
  const Given& given = read.value();
  ServeOptions options;
  for (const char* name : {"help", "version"}) {
    if (const auto found = given.find(name); found != given.end()) {
      QUORATE_RETURN_IF_ERROR(apply_flag(*find_flag(name), found->second, options));
    }
  }
  if (options.show_help || options.show_version) {
    return options;
  }
  const auto variables = by_flag(environment, options);
  std::string config;
  if (const auto variable = variables.find(kConfigFile); variable != variables.end()) {
    config = environment.at(variable->second);
  }
  if (const auto flag = given.find(kConfigFile); flag != given.end()) {
    config = flag->second;
  }
  const auto taken = config.empty() ? apply_flags(given, environment, variables, options)
                                    : apply_config_file(config, given, variables, options);
  QUORATE_RETURN_IF_ERROR(taken);
  fill_election_timeout(options);
  fill_corrupt_check_time(options);
  QUORATE_RETURN_IF_ERROR(check(options));
  const auto compaction =
      parse_auto_compaction(options.auto_compaction_mode, options.auto_compaction_retention);
  QUORATE_RETURN_IF_ERROR(compaction);
  options.auto_compaction = compaction.value();
  if (options.data_dir.empty()) {
    options.data_dir = fmt::format("{}.etcd", options.name);
  }
  return options;
}

std::string serve_help() {
  std::string text =
      "Usage: quorate serve [--flag value]...\n\nThe flags are etcd's. Each can also be set as an "
      "environment variable, such as\nQUORATE_NAME or ETCD_NAME for --name. A flag without a "
      "default is off or empty.\n";
  // The heading of each group, by its first flag.
  const std::map<std::string_view, std::string_view> headings{
      {"config-file", "Member"},
      {"initial-cluster", "Cluster"},
      {"quota-backend-bytes", "Storage"},
      {"auth-token", "Authentication"},
      {"experimental-initial-corrupt-check", "Corruption checks"},
      {"enable-grpc-gateway", "JSON gateway and console"},
      {"cert-file", "TLS"},
      {"memory-budget", "Limits"},
      {"log-level", "Logs and metrics"},
      {"watch-progress-notify-interval", "Other"}};
  const ServeOptions defaults;
  for (const ServeFlag& flag : all_flags()) {
    if (const auto heading = headings.find(flag.name); heading != headings.end()) {
      text += fmt::format("\n{}:\n", heading->second);
    }
    if (flag.kind == ServeFlag::FlagType::kSupported) {
      const std::string value = flag.value.show != nullptr ? flag.value.show(defaults) : "";
      text += help_row(flag.name,
                       fmt::format("{}{}{}", flag.help, value.empty() ? "" : "; default: ", value));
    }
  }
  return text;
}

}  // namespace quorate::server
