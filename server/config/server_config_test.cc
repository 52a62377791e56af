// Tests which data directories a member accepts with its flags.
#include "server/config/server_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "env/posix/env.h"
#include "server/config/flag_readers.h"
#include "server/config/serve_options.h"
#include "wal/data_directory.h"

namespace quorate::server {
namespace {

class ServerConfigTest : public testing::Test {
 protected:
  ServerConfigTest() {
    std::string path = (std::filesystem::temp_directory_path() / "quorate-plan-XXXXXX").string();
    folder = ::mkdtemp(path.data());
    std::filesystem::create_directory(member_folder(folder));
    options.data_dir = folder;
    options.name = "b";
    options.initial_cluster = "a=http://h:1,b=http://h:2";
    options.initial_advertise_peer_urls = {"http://h:2"};
  }
  ~ServerConfigTest() override { std::filesystem::remove_all(folder); }

  std::string folder;
  ServeOptions options;
  env::PosixEnv env;
};

TEST_F(ServerConfigTest, AnInterruptedFirstStartIsRepeated) {
  std::filesystem::create_directories(folder + "/member/node/log");
  const auto somebodys = make_server_config(options, env);
  ASSERT_FALSE(somebodys.has_value());
  EXPECT_THAT(somebodys.error().message, testing::HasSubstr("does not contain a Quorate node"));
  std::ofstream{folder + "/member/node/identity.new"} << "half of";
  const auto again = make_server_config(options, env);
  ASSERT_TRUE(again.has_value()) << again.error().message;
  EXPECT_TRUE(again.value().is_first_start);
}

TEST_F(ServerConfigTest, AllInterfacesIncludeIpv6OnlyIfTheMachineHasIt) {
  struct Machine final : env::Env {
    env::Files& files() override { return real.files(); }
    Instant now() override { return real.now(); }
    std::uint64_t random() override { return 4; }
    std::unique_ptr<env::Actor> start_actor(const std::string&, env::Actor::Work) override {
      return nullptr;
    }
    Result<void> can_listen(const env::Address& at) override {
      if (at.host == "::" && !has_ipv6) {
        return invalid("Address family not supported by protocol");
      }
      return {};
    }
    env::PosixEnv real;
    bool has_ipv6 = true;
  } machine;
  options.listen_peer_urls = {"http://0.0.0.0:2"};
  EXPECT_EQ(make_server_config(options, machine).value().listen_peers.at(0).host, "::");
  machine.has_ipv6 = false;
  EXPECT_EQ(make_server_config(options, machine).value().listen_peers.at(0).host, "0.0.0.0");
}

TEST_F(ServerConfigTest, ListsMayHaveSpacesAfterCommas) {
  options.initial_cluster = "a=http://h:1, b=http://h:2 ";
  EXPECT_TRUE(make_server_config(options, env).has_value());
  EXPECT_EQ(split("http://h:1, http://h:2 ,"),
            (std::vector<std::string>{"http://h:1", "http://h:2"}));
}

TEST_F(ServerConfigTest, TheDirectoryOfAnotherMemberIsRefusedButAMemberMayBeRenamed) {
  ASSERT_TRUE(store_member_name(folder, options.name, env.files()).has_value());
  const wal::Identity identity{ClusterId{1}, NodeId{7}, Incarnation{1}};
  ASSERT_TRUE(wal::DataDirectory::create(env.files(), folder + "/member/node", identity, 1U << 14U)
                  .has_value());
  EXPECT_TRUE(make_server_config(options, env).has_value());
  const std::string first = options.name;
  options.name = "renamed";
  EXPECT_TRUE(make_server_config(options, env).has_value());
  options.initial_cluster += ",renamed=http://h:9";
  const auto mixed_up = make_server_config(options, env);
  ASSERT_FALSE(mixed_up.has_value());
  EXPECT_THAT(mixed_up.error().message, testing::HasSubstr("belongs to '" + first + "'"));
}

// A restore creates the log in the data directory. If --wal-dir hid it, the member would start
// without keys, or with old ones.
TEST_F(ServerConfigTest, WalDirMustNotHideTheLogInTheDataDirectory) {
  const auto make = [this](const std::string& path, std::uint64_t incarnation) {
    const wal::Identity identity{ClusterId{1}, NodeId{7}, Incarnation{incarnation}};
    return wal::DataDirectory::create(env.files(), path, identity, 1U << 14U).has_value();
  };
  ASSERT_TRUE(make(folder + "/member/node", 1));
  EXPECT_TRUE(make_server_config(options, env).has_value());
  options.wal_dir = folder + "/member/.";
  EXPECT_TRUE(make_server_config(options, env).has_value()) << "it is the same folder";
  options.wal_dir = folder + "/disk";
  std::filesystem::create_directory(options.wal_dir);
  const auto elsewhere = make_server_config(options, env);
  ASSERT_FALSE(elsewhere.has_value());
  EXPECT_THAT(elsewhere.error().message, testing::HasSubstr("move that directory to " + folder +
                                                            "/disk/node, or omit --wal-dir"));
  ASSERT_TRUE(make(options.wal_dir + "/node", 2));
  EXPECT_FALSE(make_server_config(options, env).has_value()) << "it is the log of another member";
  std::filesystem::remove_all(options.wal_dir + "/node");
  std::filesystem::rename(folder + "/member/node", options.wal_dir + "/node");
  EXPECT_TRUE(make_server_config(options, env).has_value());
}

using std::chrono::seconds;

ServeOptions options_of(const std::vector<std::string>& words) {
  auto options = parse_serve_flags(words, {});
  EXPECT_TRUE(options.has_value()) << options.error().message;
  return options.value();
}

TEST(ServeSettings, LimitsOfTheClientPortAreDerivedFromTheFlags) {
  const http::HttpOptions served = http_options_of(
      options_of({"--max-request-bytes=2", "--max-concurrent-streams=1", "--max-stream-resets=4"}));
  EXPECT_EQ(served.max_message_bytes, 2U + (512U << 10U));
  EXPECT_EQ(served.max_streams, 1U);
  EXPECT_EQ(served.reset_burst, 20U);
  EXPECT_EQ(http_options_of(options_of({"--max-concurrent-streams=3000"})).reset_burst, 3000U);
}

TEST(ServeSettings, TheServicesReceiveTheirFlags) {
  const auto served =
      options_of({"--max-request-bytes=2", "--max-txn-ops=3", "--bcrypt-cost=4",
                  "--auth-token-ttl=5", "--election-timeout=2000", "--auto-compaction-retention=6s",
                  "--experimental-enable-lease-checkpoint", "--experimental-corrupt-check-time=7s",
                  "--max-watches=8", "--experimental-watch-progress-notify-interval=9s",
                  "--metrics=extensive", "--emulated-etcd-version=3.4.33"});
  EXPECT_EQ(served.max_request_bytes, 2U);
  EXPECT_EQ(served.max_txn_ops, 3U);
  EXPECT_EQ(served.bcrypt_cost, 4U);
  EXPECT_EQ(served.auth_token_ttl_seconds, 5U);
  EXPECT_EQ(served.election_timeout, seconds{2});
  EXPECT_EQ(served.auto_compaction.period, seconds{6});
  EXPECT_GT(served.leases.checkpoint_interval, Duration{0});
  EXPECT_EQ(served.corrupt_check_time, seconds{7});
  EXPECT_EQ(served.watches.max_watches, 8U);
  EXPECT_EQ(served.watches.between_notices, seconds{9});
  EXPECT_TRUE(served.extensive_metrics);
  EXPECT_EQ(served.emulated_etcd_version, "3.4.33");
}

}  // namespace

}  // namespace quorate::server
