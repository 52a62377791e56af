#include "runtime/common/command_batch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <stdexcept>

#include "runtime/common/user_callback.h"

namespace quorate {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Pair;
using testing::StartsWith;

class CommandBatchTest : public testing::Test, private CommandObserver {
 protected:
  void add(const std::string& command, Instant deadline = kNever, std::stop_token cancel = {}) {
    const auto record = [this, command](const Outcome& outcome) {
      EXPECT_TRUE(UserCallbackScope::is_active());
      answers_.push_back(command + ": " + describe(outcome) + outcome.result);
      if (command == "throws") {
        throw std::runtime_error{"oops"};
      }
    };
    batch_.add(Bytes::copy_of(command), {record, {}, deadline, std::move(cancel)});
  }
  static std::string text_of(const CommandBatch& batch) {
    std::string text;
    for (const Bytes& command : batch.commands()) {
      text += command.text();
    }
    EXPECT_EQ(batch.bytes(), text.size());
    return text;
  }

  std::vector<std::string> answers_;
  std::map<OutcomeStatus, std::ptrdiff_t> counts_;
  std::vector<std::string> errors_;
  CommandBatch batch_{
      {.group = GroupId{1}, .route = RequestRoute::kThroughLeader, .observer = this}};

 private:
  void on_outcomes(std::span<const Proposal> proposals, OutcomeStatus status) override {
    counts_[status] +=
        std::ranges::count_if(proposals, [](const auto& each) { return !!each.done; });
  }
  void on_callback_error(const Error& error) override { errors_.push_back(error.message); }
  void TearDown() override { batch_.end(unknown("the test has ended")); }
};

TEST_F(CommandBatchTest, ABatchHasRoomUpToBothLimitsForCommandsWithItsKey) {
  const DriverLimits limits{.max_batch_commands = 3, .max_batch_bytes = 10};
  add("four");
  EXPECT_TRUE(batch_.has_room(batch_.key(), 2, 6, limits));
  EXPECT_FALSE(batch_.has_room(batch_.key(), 3, 6, limits));
  EXPECT_FALSE(batch_.has_room(batch_.key(), 2, 7, limits));
  BatchKey other = batch_.key();
  other.min_version = 2;
  EXPECT_FALSE(batch_.has_room(other, 1, 1, limits));
}

TEST_F(CommandBatchTest, SplittingAndJoiningKeepTheOrder) {
  for (const char* command : {"a", "bb", "c", "dd"}) {
    add(command);
  }
  CommandBatch first = batch_.take_first(1);
  CommandBatch second = batch_.take_first(2);
  EXPECT_EQ(text_of(second), "bbc");
  EXPECT_EQ(text_of(batch_), "dd");
  first.add_all(batch_);
  EXPECT_EQ(text_of(first), "add");
  EXPECT_TRUE(batch_.empty());
  EXPECT_THAT(answers_, IsEmpty());
}

TEST_F(CommandBatchTest, ARejectionOrAnExceptionAffectsNoOtherCommand) {
  for (const char* command : {"throws", "b", "c", "d"}) {
    add(command);
  }
  batch_.set_position({Index{7}, Term{2}});
  std::vector<Result<std::string>> results{std::string{"=1"}, invalid("no"), std::string{"=3"}};
  batch_.complete(results);
  batch_.end(unknown("stopped"));
  EXPECT_THAT(answers_, ElementsAre("throws: done at 7/2=1", HasSubstr(" at 8/2 (no)"),
                                    "c: done at 9/2=3", "d: unknown at 10/2 (stopped)"));
  EXPECT_THAT(errors_, ElementsAre("a callback threw: oops"));
  EXPECT_THAT(counts_, ElementsAre(Pair(OutcomeStatus::kDone, 2), Pair(OutcomeStatus::kRefused, 1),
                                   Pair(OutcomeStatus::kUnknown, 1)));
}

TEST_F(CommandBatchTest, OnlyCancelledAndLateCommandsAreDropped) {
  std::stop_source source;
  add("a", instant(101));
  add("b", instant(100));
  add("c", kNever, source.get_token());
  add("d");
  source.request_stop();
  batch_.drop_abandoned(instant(100));
  EXPECT_EQ(text_of(batch_), "ad");
  EXPECT_THAT(answers_, ElementsAre(HasSubstr("no leader has accepted"), HasSubstr("cancelled")));
}

TEST_F(CommandBatchTest, ACommandThatHasTimedOutIsNeitherSentNorAnsweredAgain) {
  add("a", instant(100));
  add("b", instant(200));
  EXPECT_EQ(batch_.expire(instant(100), 0, "late"), instant(200));
  batch_.drop_abandoned(instant(100));
  EXPECT_EQ(text_of(batch_), "b");
  EXPECT_THAT(answers_, ElementsAre("a: unknown (late)"));
  EXPECT_EQ(counts_[OutcomeStatus::kRefused], 0);
}

TEST_F(CommandBatchTest, TheDestructorAnswersTheCallbacksOfAnApplication) {
  add("a");
  add("b");
  static_cast<void>(batch_.take_first(1));
  EXPECT_THAT(answers_, ElementsAre(StartsWith("a: unknown (the node was closed")));
}

}  // namespace
}  // namespace quorate
