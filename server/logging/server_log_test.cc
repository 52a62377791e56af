#include "server/logging/server_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <string>

#include "server/logging/log_backups.h"

namespace quorate::server {
namespace {

using testing::ContainsRegex;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;

class ServerLogTest : public testing::Test {
 protected:
  ServerLogTest() { std::filesystem::create_directory(folder_); }
  ~ServerLogTest() override { std::filesystem::remove_all(folder_); }

  void open(LogSettings settings = {}) {
    settings.outputs = {path_};
    log_ = std::move(ServerLog::open(settings).value());
  }
  std::string close_and_read() {
    EXPECT_TRUE(log_->close(std::chrono::minutes{1}));
    return read("a.log");
  }
  [[nodiscard]] std::string read(const std::string& name) const {
    std::ifstream file{folder_ + name};
    return {std::istreambuf_iterator<char>{file}, {}};
  }
  [[nodiscard]] std::set<std::string> files() const {
    std::set<std::string> names;
    for (const auto& file : std::filesystem::directory_iterator{folder_}) {
      names.insert(file.path().filename());
    }
    return names;
  }
  void log_all_types() {
    log_->set_member_name(NodeId{0xab}, "ann");
    log_->warn("event", {{"error", "a b"},
                         {"term", 7},
                         {"took", Duration{1500}},
                         {"peer-id", NodeId{0xab}},
                         {"leader", NodeId{0xcd}}});
  }

  const std::string folder_ = testing::TempDir() + "server_log_" + std::to_string(::getpid()) + "/";
  const std::string path_ = folder_ + "a.log";
  std::unique_ptr<ServerLog> log_;
};

TEST_F(ServerLogTest, AFileGetsJsonWithTheNamesOfMembers) {
  open();
  log_all_types();
  const std::string text = close_and_read();
  EXPECT_THAT(text, ContainsRegex(R"(^\{"level":"warn","ts":"[-0-9]{10}T[:.0-9]{12}Z","msg")"));
  EXPECT_THAT(text, HasSubstr(R"("event","error":"a b","term":7,"took":"1.5ms",)"
                              R"("peer-id":"ab","peer-name":"ann","leader":"cd"})"));
}

TEST_F(ServerLogTest, TextIsAppendedToAFile) {
  std::ofstream{path_} << "old\n";
  open({.format = LogFormat::kText});
  log_all_types();
  const std::string text = close_and_read();
  EXPECT_TRUE(text.starts_with("old\n"));
  EXPECT_THAT(
      text, EndsWith("Z warn  event error=\"a b\" term=7 took=1.5ms peer-id=ann(ab) leader=cd\n"));
}

TEST(LogLine, AValueCannotForgeLinesOrControlATerminal) {
  for (const char* value : {"a\nb", "\r", "\x1b[2J", "\x7f", "\xc2\x9b", "\x9b", "\xe2\x80\xae",
                            "\xf0\n\x1b", "\xc3\n"}) {
    const LogLine line{Severity::kInfo, "event", {{"user", value}, {"peer", "1", false, value}}};
    EXPECT_THAT(line.text(LogFormat::kText), testing::MatchesRegex("[ -~]*\n"));
  }
  const LogLine line{Severity::kInfo, "event", {{"user", "ä\" b=\n\xff"}}};
  EXPECT_THAT(line.text(LogFormat::kText), HasSubstr(R"(user="\u00e4\" b=\n\ufffd")"));
  EXPECT_THAT(line.text(LogFormat::kJson), HasSubstr("\"ä\\\" b=\\n\uFFFD\""));
}

TEST_F(ServerLogTest, TheLevelCanBeChangedAndDoesNotAffectAuditRecords) {
  open();
  log_->debug("first");
  EXPECT_EQ(log_->increase_verbosity(), Severity::kDebug);
  EXPECT_EQ(log_->increase_verbosity(), Severity::kDebug);
  log_->debug("second");
  EXPECT_EQ(log_->reduce_verbosity(), Severity::kInfo);
  EXPECT_EQ(log_->reduce_verbosity(), Severity::kWarn);
  log_->info("third");
  log_->audit({{"user", "fourth"}});
  EXPECT_THAT(close_and_read(), AllOf(Not(HasSubstr("first")), HasSubstr("second"),
                                      Not(HasSubstr("third")), HasSubstr("fourth")));
}

TEST_F(ServerLogTest, ASeparateAuditLogShowsItsBeginningAndItsEnd) {
  open({.audit_output = folder_ + "audit"});
  log_->info("event");
  log_->audit({{"user", "ann"}});
  log_->mark_end_of_audit();
  EXPECT_THAT(close_and_read(), Not(HasSubstr("audit")));
  EXPECT_THAT(read("audit"), AllOf(ContainsRegex("opened.*ann.*closed"), Not(HasSubstr("event"))));
}

TEST_F(ServerLogTest, AnErrorNamesTheFlag) {
  const auto error_of = [](const LogSettings& settings) {
    return ServerLog::open(settings).error().message;
  };
  EXPECT_THAT(error_of({.outputs = {folder_ + "no/log"}}),
              ContainsRegex("--log-outputs: .*no/log: No such file"));
  EXPECT_THAT(error_of({.audit_output = folder_}), HasSubstr("--audit-log: "));
  EXPECT_THAT(error_of({.outputs = {"systemd/journal"}, .rotates = true}),
              HasSubstr("--enable-log-rotation needs a file"));
  EXPECT_THAT(error_of({.outputs = {"/dev/null"}, .rotates = true}), HasSubstr("a regular file"));
}

TEST_F(ServerLogTest, RotationLosesNoLineAndKeepsTheFilesPrivate) {
  auto sink = open_log_sink(path_, LogRotation{.max_bytes = 4});
  for (const char* line : {"1\n", "2\n", "3\n", "4\n", "5\n"}) {
    ASSERT_TRUE((*sink)->write(line));
  }
  sink->reset();
  std::vector<std::string> contents;
  for (const std::string& name : files()) {
    using std::filesystem::perms;
    contents.push_back(read(name));
    EXPECT_EQ(std::filesystem::status(folder_ + name).permissions() & perms::others_all,
              perms::none);
  }
  EXPECT_THAT(contents, ElementsAre("1\n2\n", "3\n4\n", "5\n"));
}

TEST_F(ServerLogTest, AnotherProgramCanRenameOrTruncateTheFile) {
  auto sink = open_log_sink(path_, std::nullopt);
  ASSERT_TRUE((*sink)->write("1\n"));
  std::filesystem::rename(path_, folder_ + "old");
  ASSERT_TRUE((*sink)->write("2\n"));
  EXPECT_EQ(read("old"), "1\n");
  EXPECT_EQ(read("a.log"), "2\n");
  std::filesystem::resize_file(path_, 0);
  ASSERT_TRUE((*sink)->write("3\n"));
  EXPECT_EQ(read("a.log"), "3\n");
}

TEST_F(ServerLogTest, BackupsAreLimitedByNumberAndAge) {
  const auto day = [](int number) { return LogBackups::Time{std::chrono::days{number - 1}}; };
  std::ofstream{folder_ + "a-audit.log"} << "this is no backup";
  for (int number = 1; number <= 3; ++number) {
    std::ofstream{path_} << number;
    LogBackups{path_, {}}.add(path_, day(number));
  }
  LogBackups{path_, {.max_backups = 2, .compresses = true}}.tidy(day(9));
  EXPECT_THAT(files(), ElementsAre("a-1970-01-02T00-00-00.000.log.gz",
                                   "a-1970-01-03T00-00-00.000.log.gz", "a-audit.log"));
  LogBackups{path_, {.max_age = std::chrono::days{6}}}.tidy(day(9));
  EXPECT_THAT(files(), ElementsAre("a-1970-01-03T00-00-00.000.log.gz", "a-audit.log"));
}

TEST(LogRotation, EtcdsKeysAreParsed) {
  const auto rotation = parse_log_rotation(
      R"({"MaxSize": 2, "maxage": 3, "maxbackups": 4, "localtime": true, "compress": true})");
  EXPECT_EQ(rotation->max_bytes, 2U << 20U);
  EXPECT_EQ(rotation->max_age.count(), 3);
  EXPECT_EQ(rotation->max_backups, 4U);
  EXPECT_TRUE(rotation->uses_local_time && rotation->compresses);
  EXPECT_EQ(parse_log_rotation(R"({"maxsize": 0})")->max_bytes, 100U << 20U);
  for (const char* json : {"{", "[]", R"({"maxsize": -1})", R"({"compress": 1})"}) {
    EXPECT_FALSE(parse_log_rotation(json)) << json;
  }
}

}  // namespace
}  // namespace quorate::server
