#include "server/config/memory_limit.h"

#include <algorithm>
#include <sstream>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "server/config/flag_readers.h"

namespace quorate::server {
namespace {

// A file with a limit. The limit follows `label`, or is the first word if there is no label.
struct LimitFile {
  std::string path;
  std::string_view label = {};
  std::uint64_t unit = 1;
};

// Returns nullopt if the text has no number at this place. Version 2 writes `max` for no limit.
std::optional<std::uint64_t> number_after(std::string_view label, const std::string& text) {
  std::istringstream words{text};
  std::string word;
  while (word != label && words >> word) {
  }
  return words >> word ? parse_integer<std::uint64_t>(word) : std::nullopt;
}

// Adds the files of a group and of all its parents. A container may see its own group as the root,
// although /proc/self/cgroup names the path on the host. The other files are then missing.
void add_files_of_group(std::string group, bool is_version_1, std::vector<LimitFile>& files) {
  while (true) {
    if (is_version_1) {  // this limit includes those of parents that a container cannot see
      files.push_back(
          {"/sys/fs/cgroup/memory" + group + "/memory.stat", "hierarchical_memory_limit"});
      files.push_back({"/sys/fs/cgroup/memory" + group + "/memory.limit_in_bytes"});
    } else {  // above memory.high, Linux slows the process down until it is useless
      files.push_back({"/sys/fs/cgroup" + group + "/memory.max"});
      files.push_back({"/sys/fs/cgroup" + group + "/memory.high"});
    }
    const std::size_t slash = group.rfind('/');
    if (slash == std::string::npos) {
      return;
    }
    group.resize(slash);
  }
}

// Each line of `groups` has the form `4:cpu,memory:/path`, or `0::/path` in version 2.
std::vector<LimitFile> limit_files(const std::string& groups) {
  std::vector<LimitFile> files{{"/proc/meminfo", "MemTotal:", 1024}};
  std::istringstream lines{groups};
  for (std::string number, controllers, group; std::getline(lines, number, ':') &&
                                               std::getline(lines, controllers, ':') &&
                                               std::getline(lines, group);) {
    const bool is_version_1 = std::ranges::contains(split(controllers), "memory");
    if (is_version_1 || controllers.empty()) {
      add_files_of_group(group == "/" ? "" : group, is_version_1, files);
    }
  }
  return files;
}

}  // namespace

std::optional<MemoryLimit> find_memory_limit(const ReadSystemFile& read) {
  std::optional<MemoryLimit> lowest;
  for (const LimitFile& file : limit_files(read("/proc/self/cgroup"))) {
    const auto number = number_after(file.label, read(file.path));
    if (number && (!lowest || *number * file.unit < lowest->bytes)) {
      lowest = {*number * file.unit, file.path};
    }
  }
  return lowest;
}

}  // namespace quorate::server
