#include "server/config/serve_options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "server/store/cluster_settings.h"

namespace quorate::server {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

Result<ServeOptions> parse(const std::vector<std::string>& words, const Variables& variables = {}) {
  return parse_serve_flags(words, variables);
}

TEST(ServeFlags, AreAcceptedInAllFormsOfEtcd) {
  const auto options =
      parse({"--name", "m1", "-data-dir=/d", "--max-txn-ops=5", "--listen-client-urls",
             "http://a:1,http://b:2", "--advertise-client-urls=http://a:1"});
  ASSERT_TRUE(options.has_value()) << options.error().message;
  EXPECT_EQ(options.value().name, "m1");
  EXPECT_EQ(options.value().data_dir, "/d");
  EXPECT_EQ(options.value().max_txn_ops, 5U);
  EXPECT_THAT(options.value().listen_client_urls, ElementsAre("http://a:1", "http://b:2"));
  EXPECT_EQ(parse({"--name=x"}).value().data_dir, "x.etcd");
}

TEST(ServeFlags, AFlagWinsOverAVariable) {
  const auto options = parse(
      {"--name=flag"},
      {{"ETCD_NAME", "variable"}, {"ETCD_MAX_TXN_OPS", "9"}, {"QUORATE_ELECTION_TIMEOUT", "900"}});
  ASSERT_TRUE(options.has_value()) << options.error().message;
  EXPECT_EQ(options.value().name, "flag");
  EXPECT_EQ(options.value().max_txn_ops, 9U);
  EXPECT_EQ(options.value().election_timeout, std::chrono::milliseconds{900});
  EXPECT_THAT(options.value().warnings, ElementsAre(HasSubstr("ETCD_NAME is ignored")));
}

TEST(ServeFlags, AnEmptyVariableIsIgnored) {
  const auto options = parse({}, {{"ETCD_INITIAL_CLUSTER_STATE", ""},
                                  {"ETCD_QUOTA_BACKEND_BYTES", ""},
                                  {"ETCD_INITIAL_CLUSTER_TOKEN", ""},
                                  {"QUORATE_NAME", ""},
                                  {"ETCD_NAME", "m1"}});
  ASSERT_TRUE(options.has_value()) << options.error().message;
  EXPECT_EQ(options.value().initial_cluster_token, parse({}).value().initial_cluster_token);
  EXPECT_EQ(options.value().data_dir, "m1.etcd");
  EXPECT_THAT(options.value().warnings, IsEmpty());
}

TEST(ServeFlags, AVariableWithoutAFlagIsIgnoredWithAWarning) {
  const auto options = parse({}, {{"ETCD_SERVICE_HOST", "10.0.0.1"}, {"HOME", "/"}});
  ASSERT_TRUE(options.has_value()) << options.error().message;
  EXPECT_THAT(options.value().warnings, ElementsAre(HasSubstr("ETCD_SERVICE_HOST")));
}

TEST(ServeFlags, AnUnknownFlagSuggestsTheNearest) {
  EXPECT_THAT(parse({"--data-dri=x"}).error().message, HasSubstr("nearest is --data-dir"));
  EXPECT_THAT(parse({"serve"}).error().message, HasSubstr("is not a flag"));
  EXPECT_THAT(parse({"--name"}).error().message, HasSubstr("needs an argument: --name"));
}

TEST(ServeFlags, AMissingProtectionIsRefusedUnlessItIsOff) {
  EXPECT_THAT(parse({"--tls-min-version=TLS1.1"}).error().message, HasSubstr("'TLS1.1'"));
  EXPECT_THAT(parse({"--auth-token=jwt,pub-key=x"}).error().message, HasSubstr("sign-method"));
  EXPECT_TRUE(parse({"--auto-tls=false", "--cert-file="}).has_value());
}

// If the server ignored these flags, three members would start three clusters.
TEST(ServeFlags, UnsupportedDiscoveryIsRefusedWithAnAlternative) {
  for (const char* flag :
       {"--discovery=https://discovery.etcd.io/x", "--discovery-srv=a.example"}) {
    EXPECT_THAT(parse({flag}).error().message, HasSubstr("list all members in --initial-cluster"));
  }
  EXPECT_THAT(parse({"--proxy=on"}).error().message, HasSubstr("point clients at the members"));
  EXPECT_THAT(parse({"--proxy=off", "--host-whitelist=*", "--discovery="}).value().warnings,
              IsEmpty());
}

TEST(ServeFlags, ListenClientUrlsRequireAdvertiseClientUrls) {
  EXPECT_THAT(parse({"--listen-client-urls=http://10.0.0.1:2379"}).error().message,
              HasSubstr("--advertise-client-urls is required when --listen-client-urls is set"));
  EXPECT_TRUE(parse({}, {{"ETCD_ADVERTISE_CLIENT_URLS", "http://a:1"}}).has_value());
}

TEST(ServeFlags, TheDefaultElectionTimeoutIsAtLeastTenHeartbeats) {
  const auto timeout = [](const std::vector<std::string>& words) {
    return parse(words).value().election_timeout.count();
  };
  EXPECT_EQ(timeout({}), 1000);
  EXPECT_EQ(timeout({"--heartbeat-interval=300"}), 3000);
  EXPECT_EQ(timeout({"--heartbeat-interval=10"}), 1000);
  EXPECT_EQ(timeout({"--heartbeat-interval=100", "--election-timeout=500"}), 500);
}

TEST(ServeFlags, CorruptionChecksRunOnlyIfConfigured) {
  EXPECT_EQ(parse({"--experimental-corrupt-check-time=0s"}).value().corrupt_check_time,
            Duration{0});
  EXPECT_EQ(parse({"--experimental-corrupt-check-time=12h"}).value().corrupt_check_time,
            std::chrono::hours{12});
  EXPECT_FALSE(parse({"--experimental-corrupt-check-time=often"}).has_value());
  EXPECT_TRUE(parse({"--experimental-initial-corrupt-check"}).value().initial_corrupt_check);
}

TEST(ServeFlags, FlagsWithoutAMeaningAreAcceptedWithAWarning) {
  EXPECT_THAT(parse({"--max-wals=7", "--enable-v2"}).value().warnings, SizeIs(2));
  EXPECT_THAT(parse({"--name=x"}).value().warnings, IsEmpty());
}

TEST(ServeFlags, TheModeOfCompactionMayFollowTheRetention) {
  EXPECT_EQ(parse({}).value().auto_compaction.period, std::chrono::hours{0});
  EXPECT_EQ(parse({"--auto-compaction-retention=2"}).value().auto_compaction.period,
            std::chrono::hours{2});
  const auto by_revision =
      parse({"--auto-compaction-retention", "500", "--auto-compaction-mode", "revision"});
  EXPECT_EQ(by_revision.value().auto_compaction.revisions, 500);
  EXPECT_FALSE(parse({"--auto-compaction-mode=hourly"}).has_value());
  EXPECT_FALSE(
      parse({"--auto-compaction-mode=revision", "--auto-compaction-retention=1h"}).has_value());
}

TEST(ServeFlags, InvalidNumbersAndDurationsAreRefused) {
  EXPECT_THAT(parse({"--max-txn-ops=many"}).error().message, HasSubstr("--max-txn-ops"));
  EXPECT_THAT(parse({"--election-timeout=100", "--heartbeat-interval=50"}).error().message,
              HasSubstr("five times"));
  EXPECT_THAT(parse({"--election-timeout=50001"}).error().message, HasSubstr("at most 50000"));
  EXPECT_EQ(parse({"--quota-backend-bytes=-1"}).value().quota_bytes, 0U);
  EXPECT_EQ(parse({"--quota-backend-bytes=0"}).value().quota_bytes, std::nullopt);
  EXPECT_EQ(parse({}).value().quota_bytes, std::nullopt) << "the limit follows the disk";
  EXPECT_THAT(parse({"--log-level=loud"}).error().message, HasSubstr("not one of debug, info"));
  EXPECT_EQ(parse({"--debug"}).value().log.level, Severity::kDebug);
}

TEST(ServeFlags, ZeroHasTheSameMeaningAsInEtcd) {
  const auto options = parse({"--grpc-keepalive-min-time=0s", "--grpc-keepalive-interval=0",
                              "--experimental-warning-apply-duration=0"});
  ASSERT_TRUE(options.has_value()) << options.error().message;
  EXPECT_EQ(options.value().min_ping_interval, std::chrono::seconds{5}) << "the default";
  EXPECT_EQ(options.value().keepalive_interval, std::chrono::hours{2}) << "the default";
  EXPECT_EQ(options.value().slow.request, Duration{0}) << "every request is logged";
}

TEST(ServeFlags, TheErrorForAnInvalidLimitNamesItsFlag) {
  for (const char* flag :
       {"max-request-bytes", "max-txn-ops", "max-connections", "max-concurrent-streams",
        "max-stream-resets", "max-watches", "memory-budget", "max-response-bytes",
        "max-json-response-bytes", "header-timeout", "idle-timeout"}) {
    const std::string name = "--" + std::string{flag};
    EXPECT_TRUE(parse({}).has_value()) << "the defaults are possible";
    EXPECT_THAT(parse({name, "0"}).error().message, HasSubstr(name));
    EXPECT_THAT(parse({name, "x"}).error().message, HasSubstr("'x'"));
  }
  EXPECT_THAT(parse({"--max-request-bytes=99999999"}).error().message, HasSubstr("33554432"));
  const auto options = parse({"--header-timeout=2s", "--max-stream-resets=7"});
  EXPECT_EQ(options.value().header_deadline, std::chrono::seconds{2});
  EXPECT_EQ(options.value().resets_a_second, 7U);
}

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;
using ::testing::HasSubstr;

Duration period(const std::string& retention) {
  const auto read = parse_auto_compaction("periodic", retention);
  EXPECT_TRUE(read.has_value()) << retention;
  return read ? read.value().period : milliseconds{-1};
}

TEST(ServeRetention, CompactionIsOffByDefault) {
  for (const char* mode : {"periodic", "revision"}) {
    for (const char* retention : {"", "0"}) {
      EXPECT_EQ(parse_auto_compaction(mode, retention).value().period, milliseconds{0});
      EXPECT_EQ(parse_auto_compaction(mode, retention).value().revisions, 0);
    }
  }
}

TEST(ServeRetention, ANumberWithoutAUnitMeansHours) {
  EXPECT_EQ(period("1"), hours{1});
  EXPECT_EQ(period("72"), hours{72});
}

TEST(ServeRetention, DurationsHaveTheFormatOfGo) {
  EXPECT_EQ(period("5m"), minutes{5});
  EXPECT_EQ(period("1h30m"), minutes{90});
  EXPECT_EQ(period("1.5h"), minutes{90});
  EXPECT_EQ(period("10s"), seconds{10});
  EXPECT_EQ(period("500ms"), milliseconds{500});
}

TEST(ServeRetention, InTheModeRevisionItIsANumberOfRevisions) {
  EXPECT_EQ(parse_auto_compaction("revision", "1000").value().revisions, 1000);
  EXPECT_EQ(parse_auto_compaction("revision", "1000").value().period, milliseconds{0});
  EXPECT_THAT(parse_auto_compaction("revision", "1h").error().message,
              HasSubstr("not a number of revisions"));
}

TEST(ServeRetention, InvalidDurationsAreRefused) {
  for (const char* text : {"x", "-1", "-1h", "1w", "h", "1h30", "0.1ms", "9999999999", "1e9h"}) {
    const auto read = parse_auto_compaction("periodic", text);
    ASSERT_FALSE(read.has_value()) << text;
    EXPECT_THAT(read.error().message, HasSubstr("'" + std::string{text} + "'"));
  }
}

}  // namespace

}  // namespace quorate::server
