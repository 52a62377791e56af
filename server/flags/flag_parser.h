// Splits a command line into flags and arguments, for `quorate serve` and `quorate ctl`. A flag has
// the form `--name value` or `--name=value`. A boolean flag needs no value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::flags {

enum class FlagKind : std::uint8_t { kBool, kText, kNumber, kDuration };

struct Flag {
  std::string_view name;
  char letter;  // the short form, such as `w` for -w; 0 if there is none
  FlagKind kind;
  std::string_view default_value = {};
  std::string_view help = {};
};

// The program whose command lines are accepted.
enum class Dialect : std::uint8_t {
  // One dash means the same as two, a name may have kOldPrefix, and there are no arguments.
  kEtcd,
  // One dash begins short forms: `-w value`, `-wvalue`, or `-ow value` for two flags. Flags may
  // stand between the arguments. All words after `--` are arguments.
  kEtcdctl,
};

// Many flags of the server had this prefix before etcd 3.6.
inline constexpr std::string_view kOldPrefix = "experimental-";

struct ParsedWords {
  struct Setting {
    Flag flag;
    std::string value;
  };
  std::vector<Setting> settings;  // in the order of the command line, including repeated flags
  std::vector<std::string> arguments;
  std::optional<std::vector<std::string>> after_dashes;  // `arguments` contains these words, too
};

// Returns an error if a flag is unknown or lacks its value. The caller checks the values.
Result<ParsedWords> parse_words(const std::vector<std::string>& words,
                                const std::vector<Flag>& flags, Dialect dialect);

// ---- For Dialect::kEtcdctl, while the command and its flags are not known yet

// Returns an error for the first word of the form `--name` that is not in `flags`.
Result<void> expect_flags(const std::vector<std::string>& words, const std::vector<Flag>& flags);

// Returns whether the word is a flag whose value is the next word.
bool takes_next_word(std::string_view word, const std::vector<Flag>& flags);

}  // namespace quorate::flags
