// PathAlias: a second path of a directory, which messages must not show. Files::resolve() returns
// such paths. They contain the number of a descriptor, so they are unique within the process.
#pragma once

#include <string>

namespace quorate::env {

class PathAlias {
 public:
  // Registers `alias` as a path of the directory `configured`, until the object is destroyed.
  PathAlias(std::string alias, std::string configured);
  PathAlias(const PathAlias&) = delete;
  PathAlias& operator=(const PathAlias&) = delete;
  ~PathAlias();

  [[nodiscard]] const std::string& path() const { return alias_; }

 private:
  const std::string alias_;
};

// Returns `message` with the configured path in place of each alias. Thread-safe.
std::string with_configured_paths(std::string message);

}  // namespace quorate::env
