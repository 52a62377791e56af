#include "lab/bench/figures.h"

#include <gtest/gtest.h>

#include <cmath>

namespace quorate::bench {
namespace {

Latencies up_to(int count) {
  Latencies latencies;
  for (int i = count; i > 0; --i) {
    latencies.add(i);
  }
  return latencies;
}

TEST(Latencies, APercentileIsTheLatencyThatItsShareDoesNotExceed) {
  Latencies thousand = up_to(1000);
  EXPECT_EQ(thousand.permille(0), 1);
  EXPECT_EQ(thousand.permille(1), 1);
  EXPECT_EQ(thousand.permille(500), 500);
  EXPECT_EQ(thousand.permille(990), 990);
  EXPECT_EQ(thousand.permille(999), 999);
  EXPECT_EQ(thousand.permille(1000), 1000);
}

TEST(Latencies, HighPercentilesOfAFewLatenciesAreTheLargestOne) {
  Latencies three = up_to(3);
  EXPECT_EQ(three.permille(500), 2);
  EXPECT_EQ(three.permille(990), 3);
  EXPECT_EQ(three.permille(999), 3);
}

TEST(Latencies, PercentilesAreZeroWithoutLatencies) {
  Latencies none;
  EXPECT_EQ(none.permille(500), 0);
}

TEST(Figures, AreComputedFromTheNumberOfOperations) {
  Latencies latencies = up_to(1000);
  const Figures figures = figures_of(latencies, 500'000, 4000, 10);
  EXPECT_DOUBLE_EQ(figures.rate, 2000);
  EXPECT_DOUBLE_EQ(figures.cpu_us_per_op, 4);
  EXPECT_DOUBLE_EQ(figures.ops_per_fsync, 100);
}

TEST(Figures, AreZeroWithoutOperations) {
  Latencies none;
  const Figures figures = figures_of(none, 0, 0, 0);
  EXPECT_EQ(figures.rate, 0);
  EXPECT_EQ(figures.cpu_us_per_op, 0);
  EXPECT_EQ(figures.ops_per_fsync, 0);
}

TEST(Figures, TheMedianIsOneOfTheRounds) {
  const Figures slow{.rate = 1, .p50_us = 30};
  const Figures middle{.rate = 2, .p50_us = 20};
  const Figures fast{.rate = 3, .p50_us = 10};
  EXPECT_EQ(median({fast, slow, middle}).p50_us, 20);
  EXPECT_EQ(median({fast, slow}).p50_us, 30);
}

TEST(LoadAnswer, IsParsedAndRefusedIfItIsIncomplete) {
  const auto answer = parse_load_answer("1000 2e+06 300 40 5.5 66 777");
  ASSERT_TRUE(answer.has_value());
  EXPECT_EQ(answer.value().operations, 1000);
  EXPECT_EQ(answer.value().elapsed_us, 2e6);
  EXPECT_EQ(answer.value().syncs, 40);
  EXPECT_EQ(answer.value().p999_us, 777);
  EXPECT_FALSE(parse_load_answer("1000 2e+06 300 40").has_value());
}

TEST(Figures, OfSeveralMembersHaveTheSumOfTheRatesAndTheHighestLatencies) {
  const LoadAnswer one{
      .operations = 3000, .elapsed_us = 1e6, .syncs = 50, .p50_us = 1, .p99_us = 9, .p999_us = 10};
  const LoadAnswer other{
      .operations = 1000, .elapsed_us = 1e6, .syncs = 30, .p50_us = 2, .p99_us = 8, .p999_us = 11};
  const Figures figures = together({one, other}, 8000);
  EXPECT_DOUBLE_EQ(figures.rate, 4000);
  EXPECT_EQ(figures.p50_us, 2);
  EXPECT_EQ(figures.p99_us, 9);
  EXPECT_EQ(figures.p999_us, 11);
  EXPECT_DOUBLE_EQ(figures.cpu_us_per_op, 2);
  EXPECT_DOUBLE_EQ(figures.ops_per_fsync, 100);
}

TEST(JsonLine, AddsAPrefixToTheNamesOfFigures) {
  JsonLine line;
  const Figures figures{1, 2, 3, 4, 5, 6};
  line.add(figures).add(figures, "baseline_");
  EXPECT_EQ(
      line.text(),
      R"({"rate": 1, "p50_us": 2, "p99_us": 3, "p999_us": 4, "cpu_us_per_op": 5, )"
      R"("ops_per_fsync": 6, "baseline_rate": 1, "baseline_p50_us": 2, "baseline_p99_us": 3, )"
      R"("baseline_p999_us": 4, "baseline_cpu_us_per_op": 5, "baseline_ops_per_fsync": 6})");
}

TEST(JsonLine, KeepsTheOrderOfTheFields) {
  JsonLine line;
  line.add("work", "node").add("payload", std::uint64_t{256}).add("rate", 123456.7).add("p50", 1.5);
  EXPECT_EQ(line.text(), R"({"work": "node", "payload": 256, "rate": 123457, "p50": 1.5})");
}

TEST(JsonLine, EscapesStringsAndWritesNullForNaN) {
  JsonLine line;
  line.add("a\"b", "\\\n").add("x", std::nan(""));
  EXPECT_EQ(line.text(), R"({"a\"b": "\\\u000a", "x": null})");
}

TEST(ShortNumber, HasThreeDigitsAndAUnitPrefix) {
  EXPECT_EQ(short_number(0), "0.00");
  EXPECT_EQ(short_number(1.234), "1.23");
  EXPECT_EQ(short_number(12.34), "12.3");
  EXPECT_EQ(short_number(123.4), "123");
  EXPECT_EQ(short_number(1234), "1.2 k");
  EXPECT_EQ(short_number(123'400), "123 k");
  EXPECT_EQ(short_number(1'234'000), "1.23 M");
}

}  // namespace
}  // namespace quorate::bench
