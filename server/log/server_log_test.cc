#include "server/log/server_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

namespace quorate::server {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

class ServeLogTest : public testing::Test {
 protected:
  ~ServeLogTest() override { std::filesystem::remove(path_); }
  std::unique_ptr<ServeLog> open(bool as_json) {
    auto log = ServeLog::open({Severity::kInfo, as_json, {path_}});
    EXPECT_TRUE(log.ok()) << log.error().message;
    return std::move(log.value());
  }
  [[nodiscard]] std::string written() const {
    std::ifstream file{path_};
    return {std::istreambuf_iterator<char>{file}, {}};
  }

  const std::string path_ = testing::TempDir() + "serve_log_" + std::to_string(::getpid());
};

TEST_F(ServeLogTest, ALineIsJsonOrText) {
  open(true)->warn("a \"word\"", {{"name", "a\n"}});
  EXPECT_THAT(written(), ContainsRegex(R"(^\{"level":"warn","ts":"[^"]*Z","msg":"a \\"word\\"")"));
  EXPECT_THAT(written(), HasSubstr(R"("name":"a\u000a"})"));
  open(false)->error("text", {{"name", "a"}});
  EXPECT_THAT(written(), ContainsRegex("Z error text name=a\n$")) << "new lines are appended";
}

TEST_F(ServeLogTest, TheLogLevelCanBeChangedWhileItRuns) {
  const auto log = open(false);
  log->debug("first");
  EXPECT_EQ(log->increase_verbosity(), Severity::kDebug);
  EXPECT_EQ(log->increase_verbosity(), Severity::kDebug);
  log->debug("second");
  EXPECT_EQ(log->reduce_verbosity(), Severity::kInfo);
  EXPECT_EQ(log->reduce_verbosity(), Severity::kWarn);
  log->info("third");
  EXPECT_THAT(written(), Not(HasSubstr("first")));
  EXPECT_THAT(written(), HasSubstr("second"));
  EXPECT_THAT(written(), Not(HasSubstr("third")));
}

TEST_F(ServeLogTest, TheErrorNamesAnOutputThatCannotBeOpened) {
  const auto log = ServeLog::open({Severity::kInfo, true, {"/nowhere/log"}});
  EXPECT_THAT(log.error().message, HasSubstr("--log-outputs: /nowhere/log: No such file"));
  EXPECT_TRUE(ServeLog::open({Severity::kInfo, true, {"systemd/journal"}}).ok());
}

}  // namespace
}  // namespace quorate::server
