#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cmath>
#include <set>
#include <thread>

#include "lab/bench/fleet/recorder.h"
#include "lab/bench/fleet/report.h"
#include "lab/bench/fleet/resource.h"
#include "lab/bench/fleet/schedule.h"
#include "lab/bench/fleet/slow_disk.h"

namespace quorate::bench {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

std::string error_of(const auto& result) { return result ? "" : result.error().message; }

TEST(FleetChart, DrawsNoLatencyAcrossAPeriodWithoutRequests) {
  std::vector<ServerResult> results(1);
  std::vector<Timeline::Interval>& intervals = results[0].timeline.intervals;
  intervals.resize(6);
  for (const std::size_t i : {0U, 1U, 3U, 4U}) {
    intervals[i].latencies.add(1ms);
  }
  const std::string svg = draw_chart("title", results);
  const std::size_t start = svg.find("round' d='");
  std::string p99 = svg.substr(start, svg.find("/>", start) - start);
  std::erase_if(p99, [](char letter) { return letter != 'M' && letter != 'L'; });
  EXPECT_EQ(p99, "MLML");
}

// Has one pod with the versions 1 to 3, and one watch. Version N has the revision 10 N.
class FleetCheck : public testing::Test {
 protected:
  FleetCheck() {
    for (const int revision : {10, 20, 30}) {
      pods_.on_acknowledged(0, revision);
    }
  }

  [[nodiscard]] mvccpb::KeyValue stored(std::int64_t version) const {
    mvccpb::KeyValue pod;
    pod.set_key(pods_.key(0));
    pod.set_version(version);
    pod.set_mod_revision(10 * version);
    pods_.make_value(0, version, *pod.mutable_value());
    return pod;
  }
  [[nodiscard]] mvccpb::Event event(std::int64_t version) const {
    mvccpb::Event update;
    *update.mutable_kv() = stored(version);
    *update.mutable_prev_kv() = stored(version - 1);
    return update;
  }

  Resource pods_{"pods", 1, 500, 1};
};

TEST_F(FleetCheck, FindsALostWrite) {
  EXPECT_TRUE(pods_.check_stored(0, stored(3)));
  EXPECT_THAT(error_of(pods_.check_stored(0, stored(2))), HasSubstr("a write is lost"));
  EXPECT_THAT(error_of(pods_.check_conflict(0, {})), HasSubstr("a write is lost"));
}

TEST_F(FleetCheck, OnlyAWriteWithAnUnknownOutcomeMayAppear) {
  EXPECT_THAT(error_of(pods_.check_stored(0, stored(4))), HasSubstr("took effect"));
  pods_.on_unknown_outcome(0);
  EXPECT_TRUE(pods_.check_stored(0, stored(3)));
  EXPECT_FALSE(pods_.check_conflict(0, stored(3)));
  EXPECT_TRUE(pods_.check_conflict(0, stored(4)));
  EXPECT_FALSE(pods_.check_stored(0, stored(3)));
  EXPECT_FALSE(pods_.check_stored(0, stored(5)));
}

TEST_F(FleetCheck, FindsSkippedAndRepeatedEvents) {
  EXPECT_THAT(error_of(pods_.check_event(0, event(3))), HasSubstr("an event is lost"));
  EXPECT_TRUE(pods_.check_event(0, event(2)));
  EXPECT_THAT(error_of(pods_.check_event(0, event(2))), HasSubstr("out of order"));
}

TEST_F(FleetCheck, FindsTheLossOfTheLastEvent) {
  EXPECT_TRUE(pods_.check_event(0, event(2)));
  EXPECT_FALSE(pods_.watches_are_current());
  EXPECT_THAT(error_of(pods_.check_watches_complete()), HasSubstr("an event is lost"));
  EXPECT_TRUE(pods_.check_event(0, event(3)));
  EXPECT_TRUE(pods_.watches_are_current());
  EXPECT_TRUE(pods_.check_watches_complete());
}

TEST_F(FleetCheck, FindsTheValueOfAnotherVersion) {
  mvccpb::Event wrong = event(2);
  wrong.mutable_prev_kv()->set_value(stored(2).value());
  EXPECT_THAT(error_of(pods_.check_event(0, wrong)), HasSubstr("wrong previous value"));
  wrong.mutable_kv()->set_value(stored(1).value());
  EXPECT_THAT(error_of(pods_.check_event(0, wrong)), HasSubstr("wrong value"));
}

TEST(FleetRecorder, PercentilesAreAtMostTwoPercentTooHigh) {
  Percentiles latencies;
  EXPECT_TRUE(std::isnan(latencies.milliseconds(0.5)));
  for (int i = 1; i <= 1000; ++i) {
    latencies.add(i * 1ms);
  }
  for (const double share : {0.5, 0.99, 1.0}) {
    EXPECT_NEAR(latencies.milliseconds(share), share * 1010, share * 10);
  }
}

TEST(FleetRecorder, ALateWriteBelongsToTheStepOfItsPlannedStart) {
  Recorder recorder{Instant{}};
  const Recorder::Step first = recorder.begin_step(Instant{1s});
  const Recorder::Step second = recorder.begin_step(Instant{3s});
  recorder.on_write_ended(recorder.on_planned(Instant{2s}), Instant{2s}, Instant{7s},
                          WriteOutcome::kAcknowledged);
  EXPECT_NEAR(recorder.counts(first).latencies.milliseconds(1), 5000, 100);
  EXPECT_EQ(recorder.counts(second).writes, 0U);
}

TEST(FleetRecorder, ALongTimelineKeepsAllWritesInFewIntervals) {
  Timeline timeline;
  for (Duration time{0}; time < 1h; time += 1s) {
    ++timeline.at(time).writes;
  }
  EXPECT_EQ(timeline.width, 8s);
  EXPECT_EQ(timeline.intervals.size(), 450U);
  EXPECT_THAT(timeline.intervals, testing::Each(testing::Field(&Timeline::Interval::writes, 8U)));
}

TEST(FleetSchedule, ASettingAffectsOnlyLaterSteps) {
  const auto steps = parse_steps("pages,rate=0,pages=500", 11).value();
  ASSERT_EQ(steps.size(), 2U);
  EXPECT_EQ(steps[0].rate, 11U);
  EXPECT_EQ(steps[0].number, 10'000U);
  EXPECT_EQ(steps[1].rate, 0U);
  EXPECT_EQ(steps[1].number, 500U);
}

TEST(FleetSchedule, EachKindOfObjectsGetsItsShare) {
  const LargeShares large = parse_steps("64kb=7,1mb=2,steady", 11).value().front().large;
  std::array<int, kResourceKinds> requests{};
  for (std::uint64_t request = 0; request < 100; ++request) {
    ++requests[large.choose(request, kPods)];
  }
  EXPECT_THAT(requests, testing::ElementsAre(0, 91, 7, 2));
  EXPECT_THAT(error_of(parse_steps("64kb=100,1mb=1,steady", 11)), HasSubstr("exceed 100 percent"));
}

TEST(FleetValues, NoWordOfALargeValueRepeats) {
  std::string value;
  Resource{"large", 1, std::size_t{64} << 10U, 1}.make_value(0, 1, value);
  std::set<std::string> words;
  for (std::size_t at = 0; at + 8 <= value.size(); ++at) {
    words.insert(value.substr(at, 8));
  }
  EXPECT_EQ(words.size(), value.size() - 7);
}

TEST(FleetSyncDelay, HoldsTheSyncsOfSeveralThreadsAtOnce) {
  // The filter stays with the thread that installs it.
  std::thread{[] {
    auto delay = SyncDelay::install(24h);
    ASSERT_EQ(error_of(delay), "");
    // A call that is still held at the end fails with ENOSYS. A released one would fail with EBADF.
    const auto expect_held = [](int (*sync)(int)) { EXPECT_EQ(sync(-1) == 0 ? 0 : errno, ENOSYS); };
    std::thread first{expect_held, ::fsync};
    std::thread second{expect_held, ::fdatasync};
    while (delay.value()->delayed_syncs() < 2) {
      std::this_thread::yield();
    }
    delay.value().reset();
    first.join();
    second.join();
  }}.join();
}

TEST(FleetSchedule, AnErrorNamesTheStep) {
  for (const std::string step : {"stedy", "steady=3", "pages=0", "rate=x", "overload", "expiry"}) {
    EXPECT_THAT(error_of(parse_steps("count," + step, 11)), HasSubstr(step));
  }
}

}  // namespace
}  // namespace quorate::bench
