// Finds out how much memory Linux lets this process use.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace quorate::server {

struct MemoryLimit {
  std::uint64_t bytes = 0;
  std::string source;  // the file that contains the limit
};

// Returns the content of a file, or an empty text if it cannot be read.
using ReadSystemFile = std::function<std::string(const std::string& path)>;

// Returns the lowest of the machine's memory, and of the limits of this process's control group and
// its parents. Containers and systemd's MemoryMax= set these limits. Returns nullopt if none of the
// files can be read.
std::optional<MemoryLimit> find_memory_limit(const ReadSystemFile& read);

}  // namespace quorate::server
