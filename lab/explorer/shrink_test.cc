#include "lab/explorer/shrink.h"

#include <gtest/gtest.h>

#include <ctime>
#include <functional>
#include <string>
#include <utility>

#include "lab/explorer/random_walk.h"

namespace quorate::sim {
namespace {

// Returns the first walk from `seed` on that finds the planted bug after `at_least` steps or more.
Walk find_walk(std::uint64_t seed, std::size_t at_least,
               const std::function<void(CoreCluster::Setup&)>& plant) {
  for (const std::uint64_t last = seed + 3000; seed < last; ++seed) {
    Walk walk = walk_randomly({.seed = seed, .steps = 2 * at_least, .plant = plant});
    if (walk.violation && walk.script.steps.size() >= at_least) {
      return walk;
    }
  }
  ADD_FAILURE() << "no seed finds the planted bug after " << at_least << " steps";
  return {};
}

void forget_votes(CoreCluster::Setup& setup) { setup.forgets_votes = true; }

Script without(const Script& script, std::size_t step) {
  Script fewer = script;
  fewer.steps.erase(fewer.steps.begin() + static_cast<std::ptrdiff_t>(step));
  return fewer;
}

TEST(Shrink, TenThousandStepsBecomeAFewThatAreAllNecessary) {
  const Script script = find_walk(1, 10'000, forget_votes).script;
  const Replayed before = replay(script);
  ASSERT_TRUE(before.violation.has_value());
  ASSERT_GE(before.taken, 10'000U);

  // The limit is processor time, so that other processes have no influence.
  ShrinkLimits a_minute;
  a_minute.out_of_time = [start = std::clock()] {
    return std::clock() - start > 60 * CLOCKS_PER_SEC;
  };
  const Shrunk shrunk = shrink(script, a_minute);
  EXPECT_TRUE(shrunk.minimal);
  EXPECT_LE(shrunk.script.steps.size(), 100U);
  EXPECT_EQ(kind_of(shrunk.violation), kind_of(*before.violation));
  RecordProperty("steps", static_cast<int>(shrunk.script.steps.size()));

  const Replayed after = replay(shrunk.script);
  EXPECT_EQ(after.violation, shrunk.violation);
  EXPECT_EQ(after.without_effect, 0U);
  for (std::size_t i = 0; i < shrunk.script.steps.size(); ++i) {
    const Replayed fewer = replay(without(shrunk.script, i));
    EXPECT_TRUE(!fewer.violation || kind_of(*fewer.violation) != kind_of(shrunk.violation))
        << "not needed: " << to_text(shrunk.script.steps[i]);
  }

  // The printed script must contain the same steps as the result.
  const Result<Script> parsed = parse_script(to_text(shrunk.script, "a comment"));
  ASSERT_TRUE(parsed.has_value()) << parsed.error().message;
  EXPECT_EQ(parsed.value().steps, shrunk.script.steps);
  EXPECT_EQ(replay(parsed.value()).violation, shrunk.violation);
}

// A planted bug: a lost snapshot is never sent again. So a follower that needs it never catches up.
TEST(Shrink, ALackOfProgressIsReducedToItsNecessarySteps) {
  const Walk walk = find_walk(1, 1000, [](CoreCluster::Setup& setup) {
    setup.options.snapshot_timeout = std::chrono::hours{24};
  });
  ASSERT_FALSE(walk.script.core.empty());
  const Shrunk shrunk = shrink(walk.script);
  EXPECT_TRUE(shrunk.minimal);
  EXPECT_LE(shrunk.script.steps.size(), walk.script.steps.size() / 2);
  // Without one of the steps, the script succeeds or ends in another violation.
  const auto condition = [](const std::string& violation) {
    return kind_of(violation.substr(0, violation.find(':')));
  };
  for (std::size_t i = 0; i < shrunk.script.steps.size(); ++i) {
    const Replayed fewer = replay(without(shrunk.script, i));
    EXPECT_TRUE(!fewer.violation || condition(*fewer.violation) != condition(shrunk.violation))
        << "not needed: " << to_text(shrunk.script.steps[i]);
  }
  const Result<Script> parsed = parse_script(to_text(shrunk.script));
  ASSERT_TRUE(parsed.has_value()) << parsed.error().message;
  EXPECT_EQ(parsed.value().core, shrunk.script.core);
  EXPECT_EQ(replay(parsed.value()).violation, shrunk.violation);
}

TEST(Shrink, WithoutTimeItReturnsTheShortestScriptSoFar) {
  const Script script = find_walk(1, 1000, forget_votes).script;
  ShrinkLimits limits;
  limits.out_of_time = [] { return true; };
  const Shrunk shrunk = shrink(script, limits);
  EXPECT_FALSE(shrunk.minimal);
  EXPECT_LE(shrunk.script.steps.size(), script.steps.size());
  EXPECT_TRUE(replay(shrunk.script).violation.has_value());
}

TEST(Shrink, TheKindOfAViolationIsItsTextWithoutTheNumbers) {
  EXPECT_EQ(kind_of("n1 and n12 lead term 7"), kind_of("n3 and n1 lead term 15"));
  EXPECT_NE(kind_of("n1 leads"), kind_of("n1 sleeps"));
}

TEST(Shrink, AnErrorNamesTheInvalidLineOfAScript) {
  EXPECT_NE(parse_script("nodes 3\ndance 1\n").error().message.find("line 2"), std::string::npos);
  EXPECT_FALSE(parse_script("").has_value());
}

}  // namespace
}  // namespace quorate::sim
