#include "lab/bench/etcd/sample.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lab/bench/etcd/server_load.h"

namespace quorate::bench {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

Sample load_of(double rate, double p99_ms) {
  Sample sample;
  sample.work = "put-1x1";
  sample.rate = rate;
  sample.p50_ms = 1;
  sample.p99_ms = p99_ms;
  sample.cpu_us_per_op = 50;
  return sample;
}

TEST(Sample, TheMedianIsComputedForEachFigure) {
  const Sample median = median_of({load_of(100, 9), load_of(300, 1), load_of(200, 5)});
  EXPECT_EQ(median.rate, 200);
  EXPECT_EQ(median.p99_ms, 5);
  EXPECT_EQ(median_of({load_of(300, 1), load_of(100, 9)}).rate, 100) << "the lower one of two";
}

TEST(Sample, ALoadIsComparedByRateLatencyAndCpuTime) {
  Sample ours = load_of(1000, 2);
  ours.held_p50_ms = 0.5;
  ours.held_p99_ms = 0.75;
  EXPECT_EQ(compare(ours, load_of(500, 4)).json.text(),
            R"({"work": "put-1x1", "rate": 1000, "p50_ms": 1, "p99_ms": 2, "cpu_us_per_op": 50, )"
            R"("p50_at_etcd_rate_ms": 0.5, "p99_at_etcd_rate_ms": 0.75, )"
            R"("etcd_rate": 500, "etcd_p50_ms": 1, "etcd_p99_ms": 4, "etcd_cpu_us_per_op": 50})");
  EXPECT_THAT(compare(load_of(1000, 2), load_of(500, 4)).json.text(), Not(HasSubstr("at_etcd")))
      << "these latencies were not measured";
}

TEST(Sample, ASingleValueIsComparedWithItsUnit) {
  Sample ours;
  ours.work = "failover";
  ours.unit = "ms";
  ours.value = 300;
  Sample etcds = ours;
  etcds.value = 1200;
  const Finding found = compare(ours, etcds);
  EXPECT_EQ(found.json.text(),
            R"({"work": "failover", "value": 300, "unit": "ms", "etcd_value": 1200})");
  EXPECT_THAT(found.text, HasSubstr("0.25"));
}

TEST(Sample, KeysHaveSixteenBytesAndSortAsTheirNumbers) {
  EXPECT_EQ(key_of(0), "k000000000000000");
  EXPECT_EQ(key_of(99'999), "k000000000099999");
}

}  // namespace
}  // namespace quorate::bench
