// The table of all flags of `quorate serve`: their names, help texts and parsers.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/config/flag_readers.h"
#include "server/config/serve_options.h"

namespace quorate::server {

struct ServeFlag {
  enum class FlagType : std::uint8_t {
    kSupported,    // has an effect
    kIgnored,      // has no meaning for Quorate, and is ignored with a warning
    kUnsupported,  // is refused if it is on, because Quorate lacks the feature
  };
  enum class Form : std::uint8_t {
    kValue,
    kSwitch,    // may stand without a value, which means `true`
    kDuration,  // a value such as 10s
  };

  std::string_view name;
  FlagType kind;
  Form form;
  // The text in the help. For kUnsupported: the reason and an alternative, for the error.
  std::string_view help;
  FlagValue value;
  // For a flag of kUnsupported: etcd's value that turns the feature off.
  std::string_view idle = {};
};

// Returns all known flags. Those with an effect come first, in the order of the help.
const std::vector<ServeFlag>& all_flags();
// Returns null if there is no such flag.
const ServeFlag* find_flag(std::string_view name);
std::vector<std::string_view> names_of_flags();

// Parses the value into the options, or only adds a warning if the flag is kIgnored. The error
// names the flag.
Result<void> apply_flag(const ServeFlag& flag, const std::string& value, ServeOptions& options);

}  // namespace quorate::server
