#include "server/logging/log_output.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>
#include <string>

namespace quorate::server {
namespace {

// Has an output whose first write blocks until the test sets its result.
class LogOutputTest : public testing::Test {
 protected:
  struct Script {
    std::promise<void> is_blocked;
    std::promise<Result<void>> first_result;
    std::string text;  // of the later writes
  };
  struct ScriptedSink final : LogSink {
    explicit ScriptedSink(std::shared_ptr<Script> shared) : script(std::move(shared)) {}
    Result<void> write(std::string_view lines) override {
      if (first_result.valid()) {
        script->is_blocked.set_value();
        return first_result.get();
      }
      script->text += lines;
      return {};
    }
    std::shared_ptr<Script> script;
    std::future<Result<void>> first_result = script->first_result.get_future();
  };

  LogOutputTest() {
    const auto is_blocked = script_->is_blocked.get_future();
    add(LogChannel::kAudit, "first");
    is_blocked.wait();
  }
  void add(LogChannel channel, std::string message, Severity severity = Severity::kInfo) {
    output_->add(channel, std::make_shared<LogLine>(LogLine{severity, std::move(message)}));
  }
  // Unblocks the sink, and returns the written text without the filler `#`.
  std::string finish(const Result<void>& first_result = {}) {
    script_->first_result.set_value(first_result);
    EXPECT_TRUE(output_->close(LogOutput::Deadline::clock::now() + std::chrono::minutes{1}));
    std::string& text = script_->text;
    if (const std::size_t filler = text.find('#'); filler != std::string::npos) {
      text.erase(filler, text.rfind('#') - filler);
    }
    return text;
  }

  const std::shared_ptr<Script> script_ = std::make_shared<Script>();
  std::unique_ptr<LogOutput> output_ =
      std::make_unique<LogOutput>(std::make_unique<ScriptedSink>(script_), LogFormat::kText);
};

TEST_F(LogOutputTest, AFullQueueKeepsErrorsAndShowsEachGapAtItsPlace) {
  add(LogChannel::kEvents, std::string(LogOutput::kMaxEventBytes, '#'));
  add(LogChannel::kEvents, "lost");
  add(LogChannel::kEvents, "lost");
  add(LogChannel::kEvents, "fatal", Severity::kError);
  add(LogChannel::kEvents, "lost");
  add(LogChannel::kAudit, "record");
  EXPECT_EQ(output_->dropped().events, 3U);
  const std::string text = finish();
  EXPECT_THAT(text, testing::ContainsRegex("#\n.*lines were dropped count=2 .*fatal\n.*count=1 "));
  EXPECT_THAT(text, testing::HasSubstr("record\n"));
  EXPECT_THAT(text, testing::Not(testing::HasSubstr("lost")));
}

TEST_F(LogOutputTest, AuditRecordsDoNotDisplaceEvents) {
  add(LogChannel::kAudit, std::string(LogOutput::kMaxAuditBytes, '#'));
  add(LogChannel::kAudit, "lost");
  add(LogChannel::kEvents, "event");
  EXPECT_THAT(finish(), testing::ContainsRegex("event\n.*audit records were dropped count=1 "));
}

TEST_F(LogOutputTest, AFailedWriteBecomesAGap) {
  add(LogChannel::kAudit, "second");
  EXPECT_THAT(finish(Error{ErrorCode::kIo, "full"}),
              testing::ContainsRegex("^\n.*audit records were dropped count=1 .*second\n$"));
  EXPECT_EQ(output_->dropped().audit_records, 1U);
}

TEST_F(LogOutputTest, ABlockedSinkDoesNotBlockTheDestructor) {
  EXPECT_FALSE(output_->close(LogOutput::Deadline::clock::now()));
  output_.reset();
  script_->first_result.set_value({});
}

}  // namespace
}  // namespace quorate::server
