#include "server/tools/ctl/arguments.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

std::string shown(const Flag& flag) {
  const std::string name = fmt::format("--{}", flag.name);
  return flag.letter == 0 ? name : fmt::format("-{}, {}", flag.letter, name);
}

// Checks and returns the value of a flag. The result for a boolean flag is "true" or "false".
Result<std::string> checked(const Flag& flag, std::string value) {
  std::string wrong;
  if (flag.kind == FlagKind::kBool) {
    if (const auto parsed = parse_bool(value)) {
      return std::string{*parsed ? "true" : "false"};
    }
    wrong = fmt::format("strconv.ParseBool: parsing {}: invalid syntax", in_quotes(value));
  } else if (flag.kind == FlagKind::kNumber) {
    if (const auto number = parse_signed(value, 10); !number) {
      wrong = number.error().message;
    }
  } else if (flag.kind == FlagKind::kDuration) {
    if (!parse_duration(value)) {
      wrong = fmt::format("time: invalid duration {}", in_quotes(value));
    }
  }
  if (!wrong.empty()) {
    return invalid(fmt::format("invalid argument {} for {} flag: {}", in_quotes(value),
                               in_quotes(shown(flag)), wrong));
  }
  return value;
}

}  // namespace

Arguments::Arguments(const flags::ParsedWords& parsed, const std::vector<Flag>& flags)
    : words_(parsed.arguments), after_dashes_(parsed.after_dashes) {
  for (const Flag& flag : flags) {
    values_.emplace(flag.name, flag.default_value);
  }
}

Result<void> Arguments::set(const Flag& flag, const std::string& value) {
  auto valid = checked(flag, value);
  QUORATE_RETURN_IF_ERROR(valid);
  values_[std::string{flag.name}] = std::move(*valid);
  given_.emplace(flag.name);
  return {};
}

const std::string& Arguments::text(std::string_view flag) const {
  static const std::string kNone;
  const auto found = values_.find(flag);
  return found == values_.end() ? kNone : found->second;
}

std::int64_t Arguments::number(std::string_view flag) const {
  return parse_signed(text(flag), 10).value();
}

Duration Arguments::duration(std::string_view flag) const {
  return parse_duration(text(flag)).value();
}

Result<Arguments> parse_arguments(const std::vector<std::string>& words,
                                  const std::vector<Flag>& flags,
                                  const std::vector<Flag>& from_environment,
                                  const Environment& environment,
                                  std::vector<std::string>& warnings) {
  const auto parsed = flags::parse_words(words, flags, flags::Dialect::kEtcdctl);
  QUORATE_RETURN_IF_ERROR(parsed);
  Arguments arguments{*parsed, flags};
  for (const auto& [flag, value] : parsed->settings) {
    QUORATE_RETURN_IF_ERROR(arguments.set(flag, value));
  }
  for (const Flag& flag : from_environment) {
    std::string name{flag.name};
    std::transform(name.begin(), name.end(), name.begin(),
                   [](char c) { return c == '-' ? '_' : static_cast<char>(std::toupper(c)); });
    for (const char* prefix : {"QUORATE_CTL_", "ETCDCTL_"}) {
      const std::string variable = prefix + name;
      const auto value = environment(variable);
      if (!value || value->empty()) {
        continue;
      }
      if (arguments.given(flag.name)) {
        if (arguments.text(flag.name) != *value) {
          warnings.push_back(fmt::format(
              "warning: --{} is set, so {} is ignored; unset one of them", flag.name, variable));
        }
        break;
      }
      if (const auto valid = arguments.set(flag, *value); !valid) {
        return invalid(fmt::format("{}: {}", variable, valid.error().message));
      }
      break;
    }
  }
  return arguments;
}

}  // namespace quorate::ctl
