#include "base/result.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

namespace quorate {
namespace {

Result<int> half_of(int number) {
  if (number % 2 != 0) {
    return invalid("number: odd; give an even one");
  }
  return number / 2;
}

TEST(Result, HoldsAValue) {
  const Result<int> result = half_of(8);
  ASSERT_TRUE(result.has_value());
  EXPECT_TRUE(result);
  EXPECT_EQ(result.value(), 4);
  EXPECT_THROW((void)result.error(), AssertionFailed);
}

TEST(Result, OfAStringAcceptsALiteral) {
  std::vector<Result<std::string>> results;
  results.push_back("ok");
  EXPECT_EQ(results.at(0).value(), "ok");
}

TEST(Result, HoldsAnError) {
  Result<int> result = half_of(7);
  ASSERT_FALSE(result.has_value());
  EXPECT_FALSE(result);
  EXPECT_EQ(result.error().code, ErrorCode::kInvalid);
  EXPECT_EQ(result.error().message, "number: odd; give an even one");
  EXPECT_THROW((void)result.value(), AssertionFailed);
}

TEST(Result, ItsValueCanBeMovedOut) {
  Result<std::unique_ptr<int>> result{std::make_unique<int>(5)};
  const std::unique_ptr<int> taken = std::move(result.value());
  EXPECT_EQ(*taken, 5);
}

TEST(Result, OfVoidIsSuccessOrAnError) {
  const Result<void> good;
  EXPECT_TRUE(good);
  EXPECT_THROW((void)good.error(), AssertionFailed);
  const Result<void> bad = corrupt("record 7: checksum differs");
  EXPECT_FALSE(bad);
  EXPECT_EQ(bad.error().code, ErrorCode::kCorrupt);
}

TEST(Result, AChainOfStepsPassesOnAValueThatCannotBeCopied) {
  const auto result =
      Result<void>{}
          .transform([] { return std::make_unique<int>(4); })
          .and_then([](std::unique_ptr<int> number) { return Result<int>{*number + 1}; });
  EXPECT_EQ(*result, 5);
  EXPECT_TRUE(result.transform([](int) {}).has_value());
  EXPECT_EQ(result.error_or(invalid("none")).message, "none");
}

TEST(Result, AChainOfStepsEndsAtItsFirstError) {
  const auto result = Result<int>{corrupt("torn")}.transform([](int number) { return number + 1; });
  EXPECT_EQ(result.error().message, "torn");
  EXPECT_THROW(*result, std::logic_error);
  EXPECT_EQ(result.value_or(7), 7);
}

}  // namespace
}  // namespace quorate
