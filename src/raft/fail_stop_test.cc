// A member that finds a bug in itself (rule 15) stops, answers every request once, and reports its
// last events.
#include <gmock/gmock.h>

#include "raft/fail_stop.h"
#include "raft/member_test.h"

namespace quorate::rules {
namespace {

using testing::HasSubstr;
using testing::Not;

Received received(std::uint64_t from, std::uint64_t term, MessageBody body) {
  return {{n(from), n(1), Term{term}, std::move(body)}};
}

// A leader of term 1. blow() passes it an append from another leader of the same term: a bug.
struct Fuse {
  FailStopRaft guarded{leading().raft()};
  Output output;
  Instant now{};

  Result<void> step(Event event) { return guarded.step(now, std::move(event), output); }
  void blow() {
    const Append impossible{{}, Index{}, Round{1}, {entry(1, 1), entry(2, 1)}};
    EXPECT_TRUE(step(received(2, 1, impossible)).has_value());
  }
  [[nodiscard]] std::vector<Refusal> refusals(std::uint64_t id) const {
    std::vector<Refusal> found;
    for (const Answer& each : output.answers) {
      if (each.id == RequestId{id}) {
        const auto* refused = std::get_if<Refused>(&each.outcome);
        found.push_back(refused != nullptr ? refused->refusal : Refusal::kInvalid);
      }
    }
    return found;
  }
};

const std::vector<Refusal> kPoisonedOnce = {Refusal::kInternalError};

TEST(FailStopRules, WithoutABugItBehavesLikeARaft) {
  Fuse fuse;
  EXPECT_TRUE(fuse.step(Propose{RequestId{1}, Bytes{}}).has_value());
  fuse.guarded.collect(fuse.now, fuse.output);
  EXPECT_FALSE(fuse.guarded.poisoned());
  EXPECT_EQ(fuse.guarded.report(), "");
  ASSERT_EQ(fuse.output.answers.size(), 1U);
  EXPECT_TRUE(std::holds_alternative<Appended>(fuse.output.answers.front().outcome));
  EXPECT_EQ(fuse.output.send_now.size(), 2U);
}

TEST(FailStopRules, AnInvalidEventIsAnErrorAndDoesNotStopTheMember) {
  Fuse fuse;
  EXPECT_FALSE(fuse.step(Persisted{WriteNumber{99}}).has_value());
  EXPECT_FALSE(fuse.guarded.poisoned());
}

TEST(FailStopRules, AfterABugNothingOfTheBatchIsSent) {
  Fuse fuse;
  EXPECT_TRUE(fuse.step(received(2, 1, PreVote{Term{2}, {}, 1})).has_value());
  ASSERT_FALSE(fuse.output.send_now.empty());
  fuse.blow();
  EXPECT_TRUE(fuse.guarded.poisoned());
  EXPECT_TRUE(fuse.output.send_now.empty());
  EXPECT_TRUE(fuse.output.send_after_persist.empty());
  fuse.guarded.collect(fuse.now, fuse.output);
  EXPECT_TRUE(fuse.output.send_now.empty());
  EXPECT_EQ(fuse.output.persist.number, WriteNumber{});
  EXPECT_EQ(fuse.output.wake_at, kNever);
}

#ifdef QUORATE_EVERY_STEP
TEST(FailStopRules, AForbiddenMessageIsDetectedAtOnce) {
  Fuse fuse;
  fuse.output.send_now.push_back({n(1), n(2), Term{99}, Heartbeat{}});
  fuse.guarded.collect(fuse.now, fuse.output);
  EXPECT_TRUE(fuse.guarded.poisoned());
  EXPECT_TRUE(fuse.output.send_now.empty());
}
#endif

TEST(FailStopRules, AfterABugEachRequestGetsOneAnswer) {
  Fuse fuse;
  EXPECT_TRUE(fuse.step(Propose{RequestId{1}, Bytes{}}).has_value());
  EXPECT_TRUE(fuse.step(Read{RequestId{2}, ReadKind::kLinearizable}).has_value());
  fuse.blow();
  EXPECT_EQ(fuse.refusals(1).size(), 1U);  // the command is in the log, so its answer remains
  EXPECT_NE(fuse.refusals(1), kPoisonedOnce);
  EXPECT_EQ(fuse.refusals(2), kPoisonedOnce);
  fuse.output.clear();
  EXPECT_TRUE(fuse.step(Propose{RequestId{3}, Bytes{}}).has_value());
  EXPECT_EQ(fuse.refusals(3), kPoisonedOnce);
  EXPECT_TRUE(fuse.step(Tick{}).has_value());
  EXPECT_EQ(fuse.output.answers.size(), 1U);
}

TEST(FailStopRules, TheReportContainsTheBugTheStateAndTheLastEvents) {
  Fuse fuse;
  fuse.now += milliseconds{7};
  EXPECT_TRUE(fuse.step(Propose{RequestId{1}, Bytes{}}).has_value());
  fuse.blow();
  const std::string report = fuse.guarded.report();
  EXPECT_THAT(report, HasSubstr("one leader a term"));
  EXPECT_THAT(report, HasSubstr("n1 leader t1"));
  EXPECT_THAT(report, HasSubstr("n2 voter"));
  EXPECT_THAT(report, HasSubstr("@7000 "));
  EXPECT_THAT(report, HasSubstr("(2 entries)"));
  EXPECT_LT(report.find("propose"), report.rfind("append"));
}

TEST(FailStopRules, TheReportContainsOnlyTheLastEvents) {
  Fuse fuse;
  for (std::size_t i = 0; i < FlightRecorder::kDefaultSize; ++i) {
    fuse.now += milliseconds{1};
    EXPECT_TRUE(fuse.step(Tick{}).has_value());
  }
  fuse.blow();
  const std::string report = fuse.guarded.report();
  EXPECT_THAT(report, Not(HasSubstr("@1000 ")));
  EXPECT_THAT(report, HasSubstr("@2000 "));
  EXPECT_THAT(report, HasSubstr("@32000 "));
  EXPECT_LT(report.find("@2000 "), report.find("@32000 "));
}

TEST(FailStopRules, TheReportContainsOnlyEventsOfTheFailedCore) {
  const auto history = std::make_shared<FlightRecorder>(8);
  Fuse fuse{.guarded = FailStopRaft{leading().raft(), history}, .output = {}};
  Fuse other{.guarded = FailStopRaft{leading().raft(), history}, .output = {}};
  fuse.now += milliseconds{1};
  EXPECT_TRUE(fuse.step(Tick{}).has_value());
  for (int i = 0; i < 5; ++i) {
    other.now += milliseconds{2};
    EXPECT_TRUE(other.step(Tick{}).has_value());
  }
  fuse.blow();
  EXPECT_THAT(fuse.guarded.report(), HasSubstr("@1000 "));
  EXPECT_THAT(fuse.guarded.report(), Not(HasSubstr("@2000 ")));
}

}  // namespace
}  // namespace quorate::rules
