#include "server/config/config_file.h"

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <fstream>
#include <string_view>

#include "base/text.h"
#include "server/config/flag_table.h"

namespace quorate::server {
namespace {

using FlagValues = std::vector<std::pair<std::string, std::string>>;

constexpr std::string_view kClients = "client-transport-security";
constexpr std::string_view kPeers = "peer-transport-security";
constexpr std::string_view kSockets = "socket-options";
constexpr std::string_view kDiscovery = "discovery-config";

// Returns the flag for a key of a section, such as `peer-cert-file` for `cert-file` in kPeers.
std::string name_of(const std::string& section, const std::string& key) {
  if (key == "allowed-cn" || key == "allowed-hostname") {
    return (section == kPeers ? "peer-cert-" : "client-cert-") + key;
  }
  return (section == kPeers ? "peer-" : section == kSockets ? "socket-" : "") + key;
}

bool is_whole_number(const std::string& value) {
  return !value.empty() && std::ranges::all_of(value, [](char c) { return c >= '0' && c <= '9'; });
}

Result<std::string> value_of(const YAML::Node& node) {
  if (node.IsScalar()) {
    return node.Scalar();
  }
  std::string joined;
  for (const YAML::Node& each : node) {
    if (!node.IsSequence() || !each.IsScalar()) {
      return invalid("is neither a value nor a list of values");
    }
    joined += (joined.empty() ? "" : ",") + each.Scalar();
  }
  return joined;
}

Result<void> read_key(const std::string& name, const YAML::Node& node, FlagValues& into) {
  const ServeFlag* flag = find_flag(name);
  if (flag == nullptr) {
    return invalid(fmt::format("there is no key {}; the nearest is {}", name,
                               nearest(name, names_of_flags())));
  }
  if (node.IsNull()) {
    return {};
  }
  auto value = value_of(node);
  if (!value) {
    return invalid(fmt::format("{} {}", name, value.error().message));
  }
  // In etcd's configuration file, a duration without a unit is in nanoseconds.
  const bool counted = flag->form == ServeFlag::Form::kDuration && is_whole_number(value.value());
  into.emplace_back(name, value.value() + (counted ? "ns" : ""));
  return {};
}

// Reads the keys of kDiscovery that enable discovery. The other keys have no effect without them.
Result<void> read_discovery(const YAML::Node& node, FlagValues& into) {
  if (!node.IsMap()) {
    return {};
  }
  for (const auto& each : node) {
    const std::string key = each.first.Scalar();
    Result<void> read;
    if (key == "token") {
      read = read_key("discovery-token", each.second, into);
    } else if (key == "client" && each.second.IsMap() && each.second["endpoints"]) {
      read = read_key("discovery-endpoints", each.second["endpoints"], into);
    }
    if (!read) {
      return read;
    }
  }
  return {};
}

Result<void> read_section(const std::string& section, const YAML::Node& node, FlagValues& into) {
  if (section == kDiscovery) {
    into.emplace_back(section, "");  // causes the warning that the section is ignored
    return read_discovery(node, into);
  }
  if (!node.IsMap() && !node.IsNull()) {
    return invalid(fmt::format("{} has no keys; a line of it looks like `{}`", section,
                               section == kSockets ? "reuse-address: true" : "cert-file: path"));
  }
  for (const auto& each : node) {
    if (auto read = read_key(name_of(section, each.first.Scalar()), each.second, into); !read) {
      return read;
    }
  }
  return {};
}

}  // namespace

Result<FlagValues> read_config(const std::string& path) {
  std::ifstream text{path};
  text.peek();  // fails for a directory, which can be opened but not read
  if (!text) {
    return invalid(fmt::format("{} cannot be read; check that it exists and is a file", path));
  }
  YAML::Node file;
  try {
    file = YAML::Load(text);
  } catch (const YAML::ParserException& error) {
    return invalid(
        fmt::format("{}, line {}, is not valid YAML: {}", path, error.mark.line + 1, error.msg));
  }
  if (!file.IsMap() && !file.IsNull()) {
    return invalid(fmt::format("{} has no keys; a line looks like `name: a`", path));
  }
  FlagValues settings;
  for (const auto& each : file) {
    const std::string name = each.first.Scalar();
    const bool section =
        name == kClients || name == kPeers || name == kSockets || name == kDiscovery;
    const auto read =
        section ? read_section(name, each.second, settings) : read_key(name, each.second, settings);
    if (!read) {
      return invalid(fmt::format("{}: {}", path, read.error().message));
    }
  }
  return settings;
}

}  // namespace quorate::server
