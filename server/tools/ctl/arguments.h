// The arguments of a command, and the checked values of its flags. They come from the command line
// (server/flags/flag_parser.h), the environment and the defaults.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "server/flags/flag_parser.h"

namespace quorate::ctl {

using flags::Flag;
using flags::FlagKind;

// The parsed command line.
class Arguments {
 public:
  Arguments() = default;
  // Takes the arguments from `parsed`, and gives all flags their default values.
  Arguments(const flags::ParsedWords& parsed, const std::vector<Flag>& flags);
  // Sets a flag. Returns an error if the value does not fit the kind of the flag.
  Result<void> set(const Flag& flag, const std::string& value);

  [[nodiscard]] const std::vector<std::string>& words() const { return words_; }
  // Returns the words after `--`, or nullopt if the command line has no `--`. words() contains
  // these words as well.
  [[nodiscard]] const std::optional<std::vector<std::string>>& after_dashes() const {
    return after_dashes_;
  }
  [[nodiscard]] bool given(std::string_view flag) const { return given_.contains(flag); }
  [[nodiscard]] bool on(std::string_view flag) const { return text(flag) == "true"; }
  [[nodiscard]] const std::string& text(std::string_view flag) const;
  [[nodiscard]] std::int64_t number(std::string_view flag) const;
  [[nodiscard]] Duration duration(std::string_view flag) const;

 private:
  std::vector<std::string> words_;
  std::optional<std::vector<std::string>> after_dashes_;
  std::map<std::string, std::string, std::less<>> values_;
  std::set<std::string, std::less<>> given_;
};

using Environment = std::function<std::optional<std::string>(const std::string&)>;

// Parses the command line and the environment. A flag in `from_environment` can also be set by a
// variable: --endpoints by QUORATE_CTL_ENDPOINTS or ETCDCTL_ENDPOINTS. If the command line and a
// variable differ, the command line wins, and the function adds a warning.
Result<Arguments> parse_arguments(const std::vector<std::string>& words,
                                  const std::vector<Flag>& flags,
                                  const std::vector<Flag>& from_environment,
                                  const Environment& environment,
                                  std::vector<std::string>& warnings);

}  // namespace quorate::ctl
