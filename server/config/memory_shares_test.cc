#include "server/config/memory_shares.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <numeric>

#include "server/config/serve_options.h"

namespace quorate::server {
namespace {

// Returns the shares in MiB, in the order of their declaration.
std::vector<std::size_t> shares_in_mebibytes(std::uint64_t budget) {
  const MemoryShares all = divide_memory(budget << 20U);
  std::vector sizes{all.clients,       all.writes,    all.write_buffers,
                    all.block_cache,   all.log_cache, all.events,
                    all.recent_values, all.other,     all.index};
  for (std::size_t& size : sizes) {
    size >>= 20U;
  }
  return sizes;
}

ServeOptions options_with_budget(const std::vector<std::string>& flags) {
  ServeOptions options = parse_serve_flags(flags, {}).value();
  apply_memory_budget(options.memory_budget, options);
  return options;
}

TEST(MemoryShares, AreThoseOfTheGuide) {
  using testing::ElementsAre;
  EXPECT_THAT(shares_in_mebibytes(512), ElementsAre(128, 32, 48, 8, 16, 16, 16, 64, 184));
  EXPECT_THAT(shares_in_mebibytes(2048), ElementsAre(512, 64, 96, 32, 32, 64, 64, 256, 928));
  EXPECT_THAT(shares_in_mebibytes(8192), ElementsAre(2048, 64, 96, 32, 32, 128, 128, 1024, 4640));
}

TEST(MemoryShares, AddUpToTheBudget) {
  for (const std::uint64_t budget : {128U, 256U, 512U, 1024U, 4096U, 65'536U}) {
    const std::vector<std::size_t> shares = shares_in_mebibytes(budget);
    EXPECT_EQ(std::reduce(shares.begin(), shares.end()), budget);
  }
}

TEST(MemoryShares, OnlyTheIndexGrowsWithoutAnEnd) {
  EXPECT_THAT(shares_in_mebibytes(1'000'000),
              testing::ElementsAre(4096, 64, 96, 32, 32, 128, 128, 1024, 994'400));
}

TEST(MemoryShares, TheLargestValueIsASmallResponseWithEveryBudget) {
  const ServeOptions options = options_with_budget({"--memory-budget=128MiB"});
  EXPECT_GT(options.messages.ordinary_bytes, 2 * options.max_request_bytes);
}

TEST(MemoryShares, ALargeBudgetLowersNoLimit) {
  const ServeOptions options = options_with_budget({"--memory-budget=8GiB"});
  const ServeOptions defaults;
  EXPECT_EQ(options.max_answer_bytes, defaults.max_answer_bytes);
  EXPECT_EQ(options.max_connections, defaults.max_connections);
  EXPECT_EQ(options.max_pending_bytes, defaults.max_pending_bytes);
  EXPECT_EQ(options.write_buffer_bytes, defaults.write_buffer_bytes);
  EXPECT_EQ(options.messages.large_memory, defaults.messages.large_memory);
  EXPECT_EQ(options.watches.chunk_bytes, defaults.watches.chunk_bytes);
  EXPECT_EQ(options.watches.max_watches, defaults.watches.max_watches);
}

TEST(MemoryShares, AFlagOverridesTheLimitThatFollowsFromTheBudget) {
  const ServeOptions derived = options_with_budget({"--memory-budget=512MiB"});
  EXPECT_EQ(derived.max_answer_bytes, 256U << 20U);
  EXPECT_EQ(derived.max_json_answer_bytes, 32U << 20U);
  EXPECT_EQ(derived.watches.max_watches, 65'536U);
  EXPECT_EQ(derived.max_connections, 3072U);
  const ServeOptions given = options_with_budget(
      {"--memory-budget=512MiB", "--max-response-bytes=400000000",
       "--max-json-response-bytes=90000000", "--max-watches=2000000", "--max-connections=30000"});
  EXPECT_EQ(given.max_connections, 30'000U);
  EXPECT_EQ(given.max_answer_bytes, 400'000'000U);
  EXPECT_EQ(given.max_json_answer_bytes, 90'000'000U);
  EXPECT_EQ(given.watches.max_watches, 2'000'000U);
}

TEST(MemoryShares, WritesWithAPermitFitIntoHalfOfTheWriteQueueWithEveryBudget) {
  for (const char* budget : {"128MiB", "512MiB", "4GiB", "64GiB"}) {
    const ServeOptions options = options_with_budget({"--memory-budget", budget});
    EXPECT_EQ(options.messages.request_memory, options.max_write_bytes / 2) << budget;
  }
}

TEST(MemoryShares, TheLargestRequestFitsIntoTheSmallestBudget) {
  const ServeOptions options =
      options_with_budget({"--memory-budget=128MiB", "--max-request-bytes=33554432"});
  EXPECT_GE(options.max_write_bytes, options.max_request_bytes);
  EXPECT_GT(options.max_connection_memory, 2 * options.max_request_bytes);
}

TEST(MemoryShares, TheFlagAcceptsBytesAndTheUsualUnits) {
  for (const char* size : {"2147483648", "2048MiB", "2048Mi", "2048M", "2GiB", "2Gi", "2G"}) {
    EXPECT_EQ(parse_serve_flags({"--memory-budget", size}, {}).value().memory_budget, 1U << 31U);
  }
  for (const char* size : {"512", "0", "", "GiB", "1.5GiB", "2GB", "-1G", "99999999999999G"}) {
    EXPECT_THAT(parse_serve_flags({"--memory-budget", size}, {}).error().message,
                testing::HasSubstr("such as 512MiB"));
  }
}

}  // namespace
}  // namespace quorate::server
