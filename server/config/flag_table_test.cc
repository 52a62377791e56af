// Checks all flags, feature gates, variables and YAML keys of etcd 3.5.33, 3.6.14 and 3.7.1.
#include "server/config/flag_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <unistd.h>

#include <cctype>
#include <filesystem>
#include <fstream>
#include <regex>
#include <sstream>

#include "server/config/server_config.h"

namespace quorate::server {
namespace {

using testing::HasSubstr;

// Each flag has a valid value, unless it is a switch. --config-file and --version have other tests.
constexpr const char* kEtcdFlagsThatWork = R"(
    advertise-client-urls=x auth-token=simple auth-token-ttl=1 auto-compaction-mode=revision
    auto-compaction-retention=1 auto-tls bcrypt-cost=10 cert-file=x cipher-suites=x
    client-cert-allowed-hostname=x client-cert-auth client-crl-file=x compact-hash-check-time=5s
    corrupt-check-time=5s cors=x data-dir=x election-timeout=1000 enable-grpc-gateway
    experimental-compact-hash-check-enabled experimental-compact-hash-check-time=5s
    experimental-corrupt-check-time=5s experimental-enable-lease-checkpoint
    experimental-initial-corrupt-check experimental-peer-skip-client-san-verification
    experimental-warning-apply-duration=5s experimental-watch-progress-notify-interval=5s
    feature-gates=InitialCorruptCheck=true force-new-cluster grpc-keepalive-interval=5s
    grpc-keepalive-min-time=5s grpc-keepalive-timeout=5s heartbeat-interval=100 host-whitelist=x
    initial-advertise-peer-urls=x initial-cluster=x initial-cluster-state=new
    initial-cluster-token=x key-file=x listen-client-http-urls=x listen-client-urls=x
    listen-metrics-urls=x listen-peer-urls=x log-format=json log-level=fatal log-outputs=default
    logger=zap max-concurrent-streams=4294967295 max-learners=1 max-request-bytes=1 max-txn-ops=1
    metrics=basic name=x peer-auto-tls peer-cert-allowed-cn=x peer-cert-allowed-hostname=x
    peer-cert-file=x peer-client-cert-auth peer-client-cert-file=x peer-client-key-file=x
    peer-crl-file=x peer-key-file=x peer-skip-client-san-verification peer-trusted-ca-file=x
    quota-backend-bytes=1 self-signed-cert-validity=1 strict-reconfig-check tls-max-version=TLS1.3
    tls-min-version=TLS1.2 trusted-ca-file=x wal-dir=x warning-apply-duration=5s
    watch-progress-notify-interval=5s enable-log-rotation log-rotation-config-json={})";
constexpr const char* kEtcdFlagsThatAreIgnored = R"(
    backend-batch-interval=5s backend-batch-limit=1 backend-bbolt-freelist-type=x
    bootstrap-defrag-threshold-megabytes=1 client-cert-file=x client-key-file=x
    cluster-active-size cluster-remove-delay cluster-sync-interval compaction-batch-limit=1
    compaction-sleep-interval=5s config discovery-cacert=x discovery-cert=x
    discovery-dial-timeout=5s discovery-fallback=x discovery-insecure-skip-tls-verify
    discovery-insecure-transport discovery-keepalive-time=5s discovery-keepalive-timeout=5s
    discovery-key=x discovery-password=x discovery-proxy=x discovery-request-timeout=5s
    discovery-srv-name=x discovery-user=x distributed-tracing-address=x
    distributed-tracing-instance-id=x distributed-tracing-sampling-rate=1
    distributed-tracing-service-name=x downgrade-check-time=5s enable-distributed-tracing
    enable-pprof enable-v2 experimental-bootstrap-defrag-threshold-megabytes=1
    experimental-compaction-batch-limit=1 experimental-compaction-sleep-interval=5s
    experimental-distributed-tracing-address=x experimental-distributed-tracing-instance-id=x
    experimental-distributed-tracing-sampling-rate=1
    experimental-distributed-tracing-service-name=x experimental-downgrade-check-time=5s
    experimental-enable-distributed-tracing experimental-enable-lease-checkpoint-persist
    experimental-enable-v2v3=x experimental-memory-mlock experimental-snapshot-catchup-entries=1
    experimental-stop-grpc-service-on-defrag experimental-txn-mode-write-with-shared-buffer
    experimental-warning-unary-request-duration=5s force initial-election-tick-advance
    max-result-buffer max-retry-attempts max-snapshots=1 max-wals=1
    memory-mlock peer-election-timeout peer-heartbeat-interval pre-vote proxy-dial-timeout=1
    proxy-failure-wait=1 proxy-read-timeout=1 proxy-refresh-interval=1 proxy-write-timeout=1
    raft-read-timeout=5s raft-write-timeout=5s retry-interval snapshot snapshot-catchup-entries=1
    snapshot-count=1 socket-reuse-address socket-reuse-port test.coverprofile test.outputdir
    unsafe-no-fsync v v2-deprecation=x vv warning-unary-request-duration=5s)";
constexpr const char* kEtcdFlagsThatAreRefused = R"(
    discovery=x discovery-endpoints=x discovery-srv=x discovery-token=x proxy=on)";

// Returns `works`, `ignored` or `refused`, or the text of an unexpected error or warning.
std::string treatment_of(const Result<ServeOptions>& options) {
  if (!options) {
    const std::string& error = options.error().message;
    return error.find("is not supported, because") != std::string::npos ? "refused" : error;
  }
  if (options.value().warnings.empty()) {
    return "works";
  }
  const std::string& warning = options.value().warnings.front();
  return warning.ends_with("has no effect in Quorate and is ignored") ? "ignored" : warning;
}

std::string treatment_of_yaml(const std::string& text) {
  const std::string path = testing::TempDir() + "etcd_keys_" + std::to_string(::getpid());
  std::ofstream{path} << "advertise-client-urls: x\n" << text;
  const auto options = parse_serve_flags({"--config-file", path}, {});
  std::filesystem::remove(path);
  return treatment_of(options);
}

// Sets each flag on the command line, in a variable, and in a configuration file.
void expect_treatment(const std::string& flags, const std::string& expected) {
  std::istringstream list{flags};
  for (std::string flag; list >> flag;) {
    SCOPED_TRACE(flag);
    const std::string name = flag.substr(0, flag.find('='));
    const bool is_switch = name == flag;
    const std::string value = is_switch ? "true" : flag.substr(name.size() + 1);
    std::vector<std::string> words{"--advertise-client-urls=x", "--" + name};
    if (!is_switch) {
      words.push_back(value);
    }
    EXPECT_EQ(treatment_of(parse_serve_flags(words, {})), expected);
    std::string variable = "ETCD_";
    for (const char c : name) {
      variable += c == '-' ? '_' : static_cast<char>(std::toupper(c));
    }
    const Variables variables{{"ETCD_ADVERTISE_CLIENT_URLS", "x"}, {variable, value}};
    EXPECT_EQ(treatment_of(parse_serve_flags({}, variables)), expected);
    EXPECT_EQ(treatment_of_yaml(name + ": " + (value == "{}" ? "'{}'" : value)), expected);
  }
}

TEST(EtcdSettings, EachFlagWorksOrIsIgnoredOrIsRefusedWithAReason) {
  expect_treatment(kEtcdFlagsThatWork, "works");
  expect_treatment(kEtcdFlagsThatAreIgnored, "ignored");
  expect_treatment(kEtcdFlagsThatAreRefused, "refused");
}

TEST(EtcdSettings, EachFeatureGateWorksOrIsIgnoredOrIsRefusedWithAReason) {
  for (const std::string gate : {"CompactHashCheck", "InitialCorruptCheck", "LeaseCheckpoint"}) {
    expect_treatment("feature-gates=" + gate + "=true", "works");
  }
  for (const std::string gate :
       {"AllBeta", "FastLeaseKeepAlive", "LeaseCheckpointPersist", "PriorityRequest",
        "StopGRPCServiceOnDefrag", "TxnModeWriteWithSharedBuffer"}) {
    expect_treatment("feature-gates=" + gate + "=true", "ignored");
  }
  for (const std::string gate : {"AllAlpha", "SetMemberLocalAddr"}) {
    expect_treatment("feature-gates=" + gate + "=true", "refused");
    expect_treatment("feature-gates=" + gate + "=false", "works");
  }
}

TEST(EtcdSettings, AllKeysWithoutAFlagAreKnown) {
  const std::string tls =
      "-transport-security: {cert-file: x, key-file: x, client-cert-auth: true, trusted-ca-file: "
      "x, auto-tls: true, allowed-cn: [x], allowed-hostname: [x]}";
  EXPECT_EQ(treatment_of_yaml("client" + tls), "works");
  EXPECT_EQ(treatment_of_yaml("peer" + tls), "works");
  for (const std::string key :
       {"client-cert-file: x", "client-key-file: x", "skip-client-san-verification: true"}) {
    EXPECT_EQ(treatment_of_yaml("client-transport-security:\n  " + key), "ignored");
    EXPECT_EQ(treatment_of_yaml("peer-transport-security:\n  " + key), "works");
  }
  for (const char* text :
       {"socket-options: {reuse-address: true, reuse-port: true}",
        "experimental-snapshot-catch-up-entries: 1", "grpc-additional-server-options: []",
        "discovery-config: {token: '', client: {dial-timeout: 1, secure: {cert: x}}}"}) {
    EXPECT_EQ(treatment_of_yaml(text), "ignored");
  }
  EXPECT_EQ(treatment_of_yaml("discovery-config: {token: x}"), "refused");
  EXPECT_EQ(treatment_of_yaml("discovery-config: {client: {endpoints: [x]}}"), "refused");
}

TEST(EtcdSettings, AllVariablesWithoutAFlagAreIgnoredWithAWarning) {
  for (const std::string name : {"ETCD_CLIENT_DEBUG", "ETCD_UNSUPPORTED_ARCH", "ETCD_VERIFY"}) {
    EXPECT_THAT(treatment_of(parse_serve_flags({}, {{name, "x"}})),
                HasSubstr(name + " is ignored"));
  }
}

TEST(EtcdSettings, RepeatedFeatureGatesAreCombined) {
  const auto options =
      parse_serve_flags({"--feature-gates=InitialCorruptCheck=true, CompactHashCheck=true",
                         "--feature-gates", "LeaseCheckpoint=true,CompactHashCheck=false"},
                        {});
  ASSERT_TRUE(options.has_value()) << options.error().message;
  EXPECT_TRUE(options.value().initial_corrupt_check);
  EXPECT_GT(options.value().leases.checkpoint_interval, Duration{0});
  EXPECT_FALSE(options.value().compact_hash_check);
}

TEST(EtcdSettings, TheErrorForAnInvalidFeatureGateSuggestsACorrection) {
  const auto error = [](const std::string& gates) {
    return parse_serve_flags({"--feature-gates", gates}, {}).error().message;
  };
  EXPECT_THAT(error("InitialCorruptChek=true"), HasSubstr("the nearest is InitialCorruptCheck"));
  EXPECT_THAT(error("LeaseCheckpoint"), HasSubstr("write LeaseCheckpoint=true"));
  EXPECT_THAT(error("PriorityRequest=maybe"), HasSubstr("write PriorityRequest=true"));
}

TEST(EtcdSettings, CompactHashCheckEnablesTheComparisonOfTheMembers) {
  const auto interval = [](const std::vector<std::string>& words) {
    return parse_serve_flags(words, {}).value().corrupt_check_time;
  };
  const std::string gate = "--feature-gates=CompactHashCheck=true";
  EXPECT_EQ(interval({"--compact-hash-check-time=1m"}), Duration{0});
  EXPECT_EQ(interval({gate, "--compact-hash-check-time=1m"}), std::chrono::minutes{1});
  EXPECT_EQ(interval({gate, "--corrupt-check-time=1h"}), std::chrono::minutes{5});
  EXPECT_EQ(interval({gate, "--corrupt-check-time=2m"}), std::chrono::minutes{2});
}

// Returns the help with one line for each flag.
std::string unwrapped_help() {
  return std::regex_replace(serve_help(), std::regex{"\n {10,}"}, " ");
}

TEST(EtcdSettings, TheHelpFitsInto100Columns) {
  std::istringstream help{serve_help()};
  for (std::string line; std::getline(help, line);) {
    EXPECT_LE(line.size(), 100U) << line;
  }
}

TEST(EtcdSettings, TheDefaultTimingIsThatOfEtcd) {
  EXPECT_THAT(unwrapped_help(),
              testing::ContainsRegex("--heartbeat-interval[^\n]*; default: 100\n"));
  EXPECT_THAT(unwrapped_help(),
              testing::ContainsRegex("--election-timeout[^\n]*; default: 1000\n"));
}

TEST(EtcdSettings, TheHelpTakesTheDefaultsFromTheOptions) {
  const std::string help = unwrapped_help();
  EXPECT_THAT(help, HasSubstr("accepts clients; default: http://localhost:2379\n"));
  EXPECT_THAT(help, HasSubstr("in a transaction; default: 128\n"));
  EXPECT_THAT(help, HasSubstr("for idle watches; default: 10m\n"));
  EXPECT_THAT(help, HasSubstr("under /v3/; default: true\n"));
  EXPECT_THAT(help, HasSubstr("print this text and exit\n"));
}

TEST(EtcdSettings, EachFlagAcceptsTheDefaultThatTheHelpShows) {
  for (const ServeFlag& flag : all_flags()) {
    ServeOptions options;
    const std::string shown = flag.value.show != nullptr ? flag.value.show(options) : "";
    if (!shown.empty()) {
      EXPECT_TRUE(apply_flag(flag, shown, options)) << flag.name;
      EXPECT_EQ(flag.value.show(options), shown) << flag.name;
      EXPECT_THAT(std::string{flag.help}, ::testing::Not(HasSubstr("default:"))) << flag.name;
    }
  }
}

}  // namespace
}  // namespace quorate::server
