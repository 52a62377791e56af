#include "server/config/memory_limit.h"

#include <gtest/gtest.h>

#include <map>

namespace quorate::server {
namespace {

// Returns the limit and its source on a machine with 4,096,000 bytes and these files.
std::string limit_with(std::map<std::string, std::string> files) {
  files.emplace("/proc/meminfo", "MemTotal:           4000 kB\nMemFree:            1000 kB\n");
  const auto limit = find_memory_limit([&](const std::string& path) { return files[path]; });
  return limit ? std::to_string(limit->bytes) + " " + limit->source : "none";
}

TEST(MemoryLimit, IsTheMemoryOfTheMachineIfNoGroupHasALowerOne) {
  EXPECT_EQ(limit_with({}), "4096000 /proc/meminfo");
  EXPECT_EQ(limit_with({{"/proc/self/cgroup", "4:memory:/\n0::/a\n"},
                        {"/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n"},
                        {"/sys/fs/cgroup/a/memory.max", "max\n"},
                        {"/sys/fs/cgroup/memory.max", "5000000\n"}}),
            "4096000 /proc/meminfo");
}

TEST(MemoryLimit, IsUnknownWithoutAnyFile) {
  EXPECT_EQ(limit_with({{"/proc/meminfo", ""}}), "none");
}

TEST(MemoryLimit, FollowsAContainer) {
  EXPECT_EQ(limit_with({{"/proc/self/cgroup", "0::/\n"}, {"/sys/fs/cgroup/memory.max", "700\n"}}),
            "700 /sys/fs/cgroup/memory.max");
}

TEST(MemoryLimit, IsTheLowestOfAServiceAndItsParents) {
  std::map<std::string, std::string> files{
      {"/proc/self/cgroup", "0::/system.slice/a:b.service\n"},
      {"/sys/fs/cgroup/system.slice/a:b.service/memory.max", "900\n"},
      {"/sys/fs/cgroup/other.slice/memory.max", "1\n"}};
  EXPECT_EQ(limit_with(files), "900 /sys/fs/cgroup/system.slice/a:b.service/memory.max");
  files["/sys/fs/cgroup/system.slice/memory.max"] = "800\n";
  EXPECT_EQ(limit_with(files), "800 /sys/fs/cgroup/system.slice/memory.max");
  files["/sys/fs/cgroup/system.slice/a:b.service/memory.high"] = "700\n";
  EXPECT_EQ(limit_with(files), "700 /sys/fs/cgroup/system.slice/a:b.service/memory.high");
}

TEST(MemoryLimit, FollowsAContainerOfVersion1ThatSeesOnlyItsOwnGroup) {
  std::map<std::string, std::string> files{
      {"/proc/self/cgroup", "5:cpu:/other\n4:blkio,memory:/docker/1f\n0::/\n"},
      {"/sys/fs/cgroup/memory/other/memory.limit_in_bytes", "1\n"},
      {"/sys/fs/cgroup/memory/memory.limit_in_bytes", "600\n"}};
  EXPECT_EQ(limit_with(files), "600 /sys/fs/cgroup/memory/memory.limit_in_bytes");
  files["/sys/fs/cgroup/memory/memory.stat"] = "cache 7\nhierarchical_memory_limit 500\nrss 8\n";
  EXPECT_EQ(limit_with(files), "500 /sys/fs/cgroup/memory/memory.stat");
}

}  // namespace
}  // namespace quorate::server
