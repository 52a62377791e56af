#include "server/config/config_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "server/config/serve_options.h"

namespace quorate::server {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Pair;

class ConfigFileTest : public testing::Test {
 protected:
  ~ConfigFileTest() override { std::filesystem::remove(path_); }
  std::string file(const std::string& text) {
    std::ofstream{path_} << text;
    return path_;
  }
  std::string complaint(const std::string& text) {
    const auto read = read_config(file(text));
    return read ? std::string{} : read.error().message;
  }

  const std::string path_ = testing::TempDir() + "serve_config_" + std::to_string(::getpid());
};

TEST_F(ConfigFileTest, KeysAreFlagsAndListsAreJoined) {
  const auto read = read_config(file(R"(# etcd's own sample looks like this
name: 'a'
wal-dir:
heartbeat-interval: 100
enable-v2: true
log-outputs: [stderr, /var/log/a]
grpc-keepalive-min-time: 5000000000
peer-transport-security:
  client-cert-auth: false
  cert-file:
socket-options:
  reuse-port: true
)"));
  ASSERT_TRUE(read.has_value()) << read.error().message;
  EXPECT_THAT(
      read.value(),
      ElementsAre(Pair("name", "a"), Pair("heartbeat-interval", "100"), Pair("enable-v2", "true"),
                  Pair("log-outputs", "stderr,/var/log/a"),
                  Pair("grpc-keepalive-min-time", "5000000000ns"),
                  Pair("peer-client-cert-auth", "false"), Pair("socket-reuse-port", "true")));
  EXPECT_THAT(read_config(file("# nothing\n")).value(), IsEmpty());
}

TEST_F(ConfigFileTest, ErrorsNameTheFileTheLineOrTheKey) {
  EXPECT_THAT(complaint("data-dri: x\n"), HasSubstr("no key data-dri; the nearest is data-dir"));
  EXPECT_THAT(complaint("name: a\n  b: [\n"), HasSubstr(path_ + ", line "));
  EXPECT_THAT(complaint("name: {a: b}\n"), HasSubstr("name is neither a value nor a list"));
  EXPECT_THAT(complaint("just words\n"), HasSubstr("has no keys"));
  EXPECT_THAT(complaint("peer-transport-security: x\n"), HasSubstr("peer-transport-security"));
  EXPECT_THAT(read_config("/nowhere/etcd.yml").error().message, HasSubstr("cannot be read"));
  EXPECT_THAT(read_config("/").error().message,
              HasSubstr("cannot be read; check that it exists and is a file"));
}

TEST_F(ConfigFileTest, OtherFlagsAndVariablesAreIgnored) {
  const std::string path = file("name: of-the-file\nmax-txn-ops: 7\n");
  const auto options = parse_serve_flags({"--config-file", path, "--name", "of-a-flag"},
                                         {{"ETCD_MAX_TXN_OPS", "9"}});
  ASSERT_TRUE(options.has_value()) << options.error().message;
  EXPECT_EQ(options.value().name, "of-the-file");
  EXPECT_EQ(options.value().max_txn_ops, 7U);
  EXPECT_THAT(options.value().warnings, ElementsAre(HasSubstr("--name ETCD_MAX_TXN_OPS")));
  const auto by_variable = parse_serve_flags({}, {{"ETCD_CONFIG_FILE", path}});
  EXPECT_EQ(by_variable.value().name, "of-the-file");
  EXPECT_THAT(parse_serve_flags({"--config-file", file("max-txn-ops: x\n")}, {}).error().message,
              HasSubstr(path_ + ": --max-txn-ops: 'x'"));
}

}  // namespace
}  // namespace quorate::server
