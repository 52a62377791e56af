// Parses the command line as etcdctl does: `--name value`, `--name=value`, `-w value` and
// `-wvalue`. A boolean flag needs no value. Flags may stand anywhere before `--`. All words after
// `--` are arguments.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "quorate/time.h"

namespace quorate::ctl {

enum class FlagKind : std::uint8_t { kBool, kText, kNumber, kDuration };

struct Flag {
  std::string_view name;
  char letter;  // the short form, such as `w` for -w; 0 if there is none
  FlagKind kind;
  std::string_view default_value;
  std::string_view help;
};

// The parsed command line.
class Arguments {
 public:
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
  friend class ArgumentParser;
  std::vector<std::string> words_;
  std::optional<std::vector<std::string>> after_dashes_;
  std::map<std::string, std::string, std::less<>> values_;
  std::map<std::string, bool, std::less<>> given_;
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

// Returns an error for the first word of the form `--name` that is not in `flags`.
Result<void> expect_flags(const std::vector<std::string>& words, const std::vector<Flag>& flags);

// Returns whether the word is a flag whose value is the next word.
bool takes_next_word(std::string_view word, const std::vector<Flag>& flags);

}  // namespace quorate::ctl
