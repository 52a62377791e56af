#include "server/config/flag_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <limits>

#include "server/config/flag_readers.h"
#include "server/flags/flag_parser.h"
#include "server/store/cluster_settings.h"

namespace quorate::server {
namespace {

// The maximum size of a request: half of the largest frame between members (Options::max_frame).
constexpr std::uint64_t kMaxRequestBytes = std::uint64_t{32} << 20U;
// The lowest accepted limit for responses. The largest value of the default settings must fit.
constexpr std::uint64_t kMinResponseBytes = std::uint64_t{2} << 20U;
// How often the leader writes the remaining TTL of leases to the log. The same as in etcd.
constexpr Duration kLeaseCheckpointInterval = std::chrono::minutes{5};
constexpr std::uint64_t kMaxUint32 = std::numeric_limits<std::uint32_t>::max();

Result<void> cluster_state(ServeOptions& options, const std::string& value) {
  if (value != "new" && value != "existing") {
    return invalid(fmt::format("'{}' is neither new nor existing", value));
  }
  options.initial_cluster_state = value;
  return {};
}
// As in etcd, 0 means the default quota, and a negative number means no quota.
Result<void> quota(ServeOptions& options, const std::string& value) {
  if (value.starts_with('-') && read_number(value.substr(1))) {
    options.quota_bytes = 0;
    return {};
  }
  const auto read = read_number(value);
  QUORATE_RETURN_IF_ERROR(read);
  options.quota_bytes = read.value() == 0 ? std::nullopt : std::optional{read.value()};
  return {};
}
Result<void> compaction_mode(ServeOptions& options, const std::string& value) {
  if (value != "periodic" && value != "revision" && !value.empty()) {
    return invalid(fmt::format("'{}' is neither periodic nor revision", value));
  }
  options.auto_compaction_mode = value.empty() ? "periodic" : value;
  return {};
}
// Parses `simple`, or a list such as `jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m`.
Result<void> token_kind(ServeOptions& options, const std::string& value) {
  const std::vector<std::string> parts = split(value);
  if (parts.empty() || value == "simple") {
    return {};
  }
  if (parts.front() != "jwt") {
    return invalid(fmt::format("'{}' is neither simple nor jwt", parts.front()));
  }
  JwtOptions& jwt = options.signed_tokens;
  for (std::size_t i = 1; i < parts.size(); ++i) {
    const std::size_t equals = parts[i].find('=');
    if (equals == std::string::npos) {
      return invalid(fmt::format("'{}' has no value; write {}=...", parts[i], parts[i]));
    }
    const std::string name = parts[i].substr(0, equals);
    const std::string text = parts[i].substr(equals + 1);
    if (name == "sign-method") {
      jwt.method = text;
    } else if (name == "pub-key") {
      jwt.public_key = text;
    } else if (name == "priv-key") {
      jwt.private_key = text;
    } else if (name == "ttl") {
      const auto read = parse_duration(text);
      if (!read) {
        return invalid(fmt::format("ttl: '{}' is not a duration, such as 10m", text));
      }
      jwt.lifetime = std::chrono::duration_cast<std::chrono::seconds>(*read).count();
    } else {
      return invalid(fmt::format("'{}' is not one of sign-method, pub-key, priv-key or ttl", name));
    }
  }
  if (jwt.method.empty()) {
    return invalid("sign-method is missing, such as sign-method=RS256");
  }
  return {};
}
Result<void> log_level(ServeOptions& options, const std::string& value) {
  const auto read = severity_of(value);
  if (!read) {
    return invalid(fmt::format("'{}' is not one of debug, info, warn or error", value));
  }
  options.log.level = *read;
  return {};
}
// Parses the name of a logger. etcd's `zap` writes JSON. Its older `capnslog` and Quorate's own
// `text` write plain text.
Result<void> logger(ServeOptions& options, const std::string& value) {
  if (value != "zap" && value != "capnslog" && value != "text") {
    return invalid(fmt::format("'{}' is neither zap (JSON) nor text", value));
  }
  if (value != "zap") {
    options.log.format = LogFormat::kText;
  } else if (!options.log.format) {
    options.log.format = LogFormat::kJson;
  }
  return {};
}
Result<void> log_format(ServeOptions& options, const std::string& value) {
  if (value != "json" && value != "console" && value != "text") {
    return invalid(fmt::format("'{}' is neither json nor text", value));
  }
  options.log.format = value == "json" ? LogFormat::kJson : LogFormat::kText;
  return {};
}
Result<void> log_outputs(ServeOptions& options, const std::string& value) {
  options.log.outputs = split(value);
  if (options.log.outputs.empty()) {
    return invalid("name at least one, such as stderr");
  }
  return {};
}
Result<void> log_rotation(ServeOptions& options, const std::string& value) {
  const auto rotation = parse_log_rotation(value.empty() ? "{}" : value);
  QUORATE_RETURN_IF_ERROR(rotation);
  options.log.rotation = *rotation;
  return {};
}

Result<void> metrics(ServeOptions& options, const std::string& value) {
  if (value != "basic" && value != "extensive") {
    return invalid(fmt::format("'{}' is neither basic nor extensive", value));
  }
  options.extensive_metrics = value == "extensive";
  return {};
}
// Parses --debug, etcd 3.4's short form of `--log-level debug`.
Result<void> debug(ServeOptions& options, const std::string& value) {
  const auto read = read_bool(value);
  QUORATE_RETURN_IF_ERROR(read);
  options.log.level = read.value() ? Severity::kDebug : options.log.level;
  return {};
}
// Parses a TLS version as etcd does. An empty text means the default.
Result<int> tls_version(const std::string& value, int default_version) {
  if (value != "TLS1.2" && value != "TLS1.3" && !value.empty()) {
    return invalid(fmt::format("'{}' is neither TLS1.2 nor TLS1.3", value));
  }
  return value.empty() ? default_version : value == "TLS1.2" ? TLS1_2_VERSION : TLS1_3_VERSION;
}
template <int tls::TlsOptions::* Field, int Default>
Result<void> tls_limit(ServeOptions& options, const std::string& value) {
  const auto version = tls_version(value, Default);
  QUORATE_RETURN_IF_ERROR(version);
  options.client_tls.*Field = options.peer_tls.*Field = version.value();
  return {};
}
Result<void> cipher_suites(ServeOptions& options, const std::string& value) {
  options.client_tls.cipher_suites = options.peer_tls.cipher_suites = split(value);
  return {};
}
Result<void> skip_address_check(ServeOptions& options, const std::string& value) {
  const auto read = read_bool(value);
  QUORATE_RETURN_IF_ERROR(read);
  options.peer_tls.checks_client_address = !read.value();
  return {};
}
Result<void> lease_checkpoints(ServeOptions& options, const std::string& value) {
  const auto is_enabled = read_bool(value);
  QUORATE_RETURN_IF_ERROR(is_enabled);
  options.leases.checkpoint_interval = *is_enabled ? kLeaseCheckpointInterval : Duration{0};
  return {};
}
Result<void> request_bytes(ServeOptions& options, const std::string& value) {
  const auto read = read_number(value);
  if (read && read.value() > kMaxRequestBytes) {
    return invalid(fmt::format(
        "'{}' is more than members can send each other; the maximum is {}, which is 32 MiB", value,
        kMaxRequestBytes));
  }
  return reader::number<&ServeOptions::max_request_bytes>.read(options, value);
}
// Parses a number of bytes, or of MiB or GiB as Kubernetes and systemd write them.
Result<void> memory_size(ServeOptions& options, const std::string& value) {
  constexpr std::pair<std::string_view, unsigned> kShifts[] = {
      {"", 0}, {"M", 20}, {"Mi", 20}, {"MiB", 20}, {"G", 30}, {"Gi", 30}, {"GiB", 30}};
  constexpr std::uint64_t kSmallest = std::uint64_t{1} << 20U;  // a smaller number lacks its unit
  constexpr std::uint64_t kLargest = std::uint64_t{1} << 60U;
  for (const auto& [unit, shift] : kShifts) {
    if (!value.ends_with(unit)) {
      continue;
    }
    const auto number = read_number(value.substr(0, value.size() - unit.size()));
    if (number && *number <= kLargest >> shift && *number << shift >= kSmallest) {
      options.memory_budget = *number << shift;
      return {};
    }
  }
  return invalid(
      fmt::format("'{}' is not a whole number of MiB or GiB, such as 512MiB or 4GiB", value));
}

using reader::nested;
using O = ServeOptions;
using T = tls::TlsOptions;
constexpr auto kSupported = ServeFlag::FlagType::kSupported;
constexpr auto kIgnored = ServeFlag::FlagType::kIgnored;
constexpr auto kUnsupported = ServeFlag::FlagType::kUnsupported;
constexpr auto kValue = ServeFlag::Form::kValue;
constexpr auto kSwitch = ServeFlag::Form::kSwitch;
constexpr auto kDuration = ServeFlag::Form::kDuration;

// etcd's feature gates, which are set with --feature-gates.
constexpr ServeFlag kFeatureGates[] = {
    {"CompactHashCheck", kSupported, kSwitch, {}, reader::truth<&O::compact_hash_check>},
    {"InitialCorruptCheck", kSupported, kSwitch, {}, reader::truth<&O::initial_corrupt_check>},
    {"LeaseCheckpoint", kSupported, kSwitch, {}, lease_checkpoints},
    {"AllBeta", kIgnored, kSwitch, {}, nullptr},
    {"FastLeaseKeepAlive", kIgnored, kSwitch, {}, nullptr},
    {"LeaseCheckpointPersist", kIgnored, kSwitch, {}, nullptr},
    {"PriorityRequest", kIgnored, kSwitch, {}, nullptr},
    {"StopGRPCServiceOnDefrag", kIgnored, kSwitch, {}, nullptr},
    {"TxnModeWriteWithSharedBuffer", kIgnored, kSwitch, {}, nullptr},
    {"AllAlpha", kUnsupported, kSwitch,
     "Quorate doesn't have all of these features; name the gates that you need", nullptr},
    {"SetMemberLocalAddr", kUnsupported, kSwitch,
     "the system chooses the address from which a member connects; set it in the route to the "
     "other members, or add it to the member's certificate",
     nullptr},
};

// Returns whether the value turns the feature off: it is empty, false, 0, or etcd's own value for
// this purpose.
bool turns_off(const ServeFlag& flag, const std::string& value) {
  const auto enabled = read_bool(value);
  return value.empty() || value == flag.idle || (enabled && !enabled.value());
}

// Applies a flag or a feature gate. Warnings and errors call it `name`.
Result<void> apply_setting(const ServeFlag& flag, const std::string& name, const std::string& value,
                           ServeOptions& options) {
  if (flag.kind == kIgnored) {
    options.warnings.push_back(fmt::format("{} has no effect in Quorate and is ignored", name));
    return {};
  }
  if (flag.kind == kUnsupported) {
    if (turns_off(flag, value)) {
      return {};
    }
    return invalid(fmt::format("{} is not supported, because {}", name, flag.help));
  }
  if (const auto read = flag.value.read(options, value); !read) {
    return invalid(fmt::format("{}: {}", name, read.error().message));
  }
  return {};
}

// Parses a list such as `InitialCorruptCheck=true,LeaseCheckpoint=false`.
Result<void> feature_gates(ServeOptions& options, const std::string& value) {
  for (std::string part : split(value)) {
    std::erase(part, ' ');
    const std::size_t equals = part.find('=');
    const std::string name = part.substr(0, equals);
    const auto* gate = std::ranges::find(kFeatureGates, name, &ServeFlag::name);
    if (gate == std::end(kFeatureGates)) {
      std::vector<std::string_view> names;
      std::ranges::transform(kFeatureGates, std::back_inserter(names), &ServeFlag::name);
      return invalid(fmt::format("there is no feature gate {}; the nearest is {}", name,
                                 nearest(name, names)));
    }
    const std::string state = equals == std::string::npos ? "" : part.substr(equals + 1);
    if (!read_bool(state).has_value()) {
      return invalid(fmt::format("write {}=true or {}=false", name, name));
    }
    if (auto applied =
            apply_setting(*gate, fmt::format("the feature gate {}", name), state, options);
        !applied) {
      return applied;
    }
  }
  return {};
}

constexpr ServeFlag kFlags[] = {
    {"config-file", kSupported, kValue,
     "YAML file with these flags as keys; other flags are then ignored",
     reader::text<&O::config_file>},
    {"name", kSupported, kValue, "name of this member", reader::text<&O::name>},
    {"data-dir", kSupported, kValue, "directory for all data of this member; default: <name>.etcd",
     reader::text<&O::data_dir>},
    {"wal-dir", kSupported, kValue, "directory for the write-ahead log (WAL); default: --data-dir",
     reader::text<&O::wal_dir>},
    {"listen-client-urls", kSupported, kValue, "URLs at which this member accepts clients",
     reader::list<&O::listen_client_urls>},
    {"listen-client-http-urls", kSupported, kValue,
     "URLs for the JSON gateway and HTTP endpoints; --listen-client-urls then serves only gRPC",
     reader::list<&O::listen_client_http_urls>},
    {"advertise-client-urls", kSupported, kValue, "URLs at which clients reach this member",
     reader::list<&O::advertise_client_urls>},
    {"listen-peer-urls", kSupported, kValue, "URLs at which this member accepts other members",
     reader::list<&O::listen_peer_urls>},
    {"initial-advertise-peer-urls", kSupported, kValue,
     "URLs at which other members reach this one", reader::list<&O::initial_advertise_peer_urls>},
    {"listen-metrics-urls", kSupported, kValue,
     "additional URLs that serve only /metrics and /health", reader::list<&O::listen_metrics_urls>},
    {"initial-cluster", kSupported, kValue,
     "name=peer-url,... of all members of a new cluster; default: only this member",
     reader::text<&O::initial_cluster>},
    {"initial-cluster-state", kSupported, kValue, "new or existing",
     FlagValue{cluster_state, reader::show<&O::initial_cluster_state>}},
    {"accept-peer-url", kSupported, kValue,
     "MEMBER-ID=URL,...: accept a member at a peer URL that is not registered, to regain a quorum "
     "for `member update`",
     reader::list<&O::accept_peer_urls>},
    {"self-heal", kSupported, kSwitch,
     "with an empty data directory, bootstrap or join the cluster, or replace the lost member; "
     "needs --peer-trusted-ca-file, unless the peer port is on loopback or a Unix socket",
     reader::truth<&O::self_heal>},
    {"slow-leader-handover", kSupported, kSwitch,
     "hand over leadership if the others would commit much faster without this leader; if false, "
     "only if it can't commit at all",
     reader::truth<&O::slow_leader_handover>},
    {"strict-reconfig-check", kSupported, kSwitch,
     "refuse to add or remove a member if the quorum may be lost",
     reader::truth<&O::strict_reconfig_check>},
    {"max-learners", kSupported, kValue, "maximum number of learners in the cluster",
     reader::number<&O::max_learners, 0>},
    {"force-new-cluster", kSupported, kSwitch,
     "UNSAFE: remove all other members to recover from quorum loss",
     reader::truth<&O::force_new_cluster>},
    {"initial-cluster-token", kSupported, kValue, "distinguishes this cluster from others",
     reader::text<&O::initial_cluster_token>},
    {"heartbeat-interval", kSupported, kValue, "in milliseconds",
     reader::milliseconds<&O::heartbeat_interval>},
    {"election-timeout", kSupported, kValue,
     "in milliseconds; if omitted, at least ten times --heartbeat-interval",
     reader::milliseconds<&O::election_timeout>},
    {"quota-backend-bytes", kSupported, kValue,
     "logical size at which the NOSPACE alarm is raised; default: the limit follows the free disk "
     "space",
     quota},
    {"auto-compaction-mode", kSupported, kValue, "periodic or revision",
     FlagValue{compaction_mode, reader::show<&O::auto_compaction_mode>}},
    {"auto-compaction-retention", kSupported, kValue,
     "hours, a duration or a number of revisions; 0 keeps all",
     reader::text<&O::auto_compaction_retention>},
    {"experimental-enable-lease-checkpoint", kSupported, kSwitch,
     "a new leader keeps the remaining TTL of leases", lease_checkpoints},
    {"auth-token", kSupported, kValue,
     "simple, or `jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m`; default: simple",
     token_kind},
    {"auth-token-ttl", kSupported, kValue, "seconds after which an unused token expires",
     reader::number<&O::auth_token_ttl_seconds>},
    {"anonymous-member-list-and-keepalive", kSupported, kSwitch,
     "let clients list the members and renew any lease without a login, as Patroni 3.0 needs",
     reader::truth<&O::anonymous_member_list_and_keepalive>},
    {"root-password-file", kSupported, kValue,
     "enable authentication at each start, and set the root user's password from this file",
     reader::text<&O::root_password_file>},
    {"bcrypt-cost", kSupported, kValue, "bcrypt cost for passwords, from 4 to 31",
     reader::number<&O::bcrypt_cost, 4, 31>},
    {"experimental-initial-corrupt-check", kSupported, kSwitch,
     "check this member's keys against the other members before serving",
     reader::truth<&O::initial_corrupt_check>},
    {"corrupt-check-time", kSupported, kDuration, "interval between consistency checks; 0s: never",
     reader::duration<&O::corrupt_check_time, reader::Zero::kAccepted>},
    {"experimental-compact-hash-check-enabled", kSupported, kSwitch,
     "run periodic consistency checks", reader::truth<&O::compact_hash_check>},
    {"compact-hash-check-time", kSupported, kDuration,
     "interval between the consistency checks of CompactHashCheck",
     reader::duration<&O::compact_hash_check_time, reader::Zero::kDefault>},
    {"feature-gates", kSupported, kValue,
     "comma-separated: InitialCorruptCheck=true, CompactHashCheck=true, LeaseCheckpoint=true",
     feature_gates},
    {"enable-grpc-gateway", kSupported, kSwitch, "serve JSON under /v3/", reader::truth<&O::json>},
    {"console", kSupported, kSwitch, "serve /console and `quorate top`",
     reader::truth<&O::console>},
    {"cors", kSupported, kValue,
     "comma-separated origins from which browsers may send cross-origin requests; default: none",
     reader::list<&O::allow_origins>},
    {"host-whitelist", kSupported, kValue,
     "comma-separated hostnames that plaintext requests may use; default: any, but browsers are "
     "limited to IP addresses, localhost and the advertised names",
     reader::list<&O::allowed_hosts>},

    // ---- TLS
    {"cert-file", kSupported, kValue, "server certificate for the client port, in PEM format",
     reader::text<nested<&O::client_tls, &T::certificate>>},
    {"key-file", kSupported, kValue, "private key of --cert-file",
     reader::text<nested<&O::client_tls, &T::key>>},
    {"trusted-ca-file", kSupported, kValue, "trusted CAs for client certificates",
     reader::text<nested<&O::client_tls, &T::trusted_ca>>},
    {"client-cert-auth", kSupported, kSwitch, "require a certificate from each client",
     reader::truth<nested<&O::client_tls, &T::requires_client_certificate>>},
    {"client-crl-file", kSupported, kValue, "list of revoked client certificates",
     reader::text<nested<&O::client_tls, &T::revoked>>},
    {"client-cert-allowed-cn", kSupported, kValue, "common name required in client certificates",
     reader::list<nested<&O::client_tls, &T::allowed_common_names>>},
    {"client-cert-allowed-hostname", kSupported, kValue, "hostname required in client certificates",
     reader::list<nested<&O::client_tls, &T::allowed_hosts>>},
    {"peer-cert-file", kSupported, kValue, "certificate for the peer port",
     reader::text<nested<&O::peer_tls, &T::certificate>>},
    {"peer-key-file", kSupported, kValue, "private key of --peer-cert-file",
     reader::text<nested<&O::peer_tls, &T::key>>},
    {"peer-trusted-ca-file", kSupported, kValue, "trusted CAs for peer certificates",
     reader::text<nested<&O::peer_tls, &T::trusted_ca>>},
    {"peer-client-cert-auth", kSupported, kSwitch, "require a certificate from each member",
     reader::truth<nested<&O::peer_tls, &T::requires_client_certificate>>},
    {"peer-client-cert-file", kSupported, kValue,
     "certificate for connections to other members; default: --peer-cert-file",
     reader::text<nested<&O::peer_tls, &T::client_certificate>>},
    {"peer-client-key-file", kSupported, kValue, "private key of --peer-client-cert-file",
     reader::text<nested<&O::peer_tls, &T::client_key>>},
    {"peer-crl-file", kSupported, kValue, "list of revoked peer certificates",
     reader::text<nested<&O::peer_tls, &T::revoked>>},
    {"peer-cert-allowed-cn", kSupported, kValue, "common name required in peer certificates",
     reader::list<nested<&O::peer_tls, &T::allowed_common_names>>},
    {"peer-cert-allowed-hostname", kSupported, kValue, "hostname required in peer certificates",
     reader::list<nested<&O::peer_tls, &T::allowed_hosts>>},
    {"peer-skip-client-san-verification", kSupported, kSwitch,
     "accept members from addresses that their certificates do not contain", skip_address_check},
    {"auto-tls", kSupported, kSwitch,
     "create a self-signed certificate for the client port if there is no --cert-file",
     reader::truth<&O::client_auto_tls>},
    {"peer-auto-tls", kSupported, kSwitch,
     "create a self-signed certificate for the peer port if there is no --peer-cert-file",
     reader::truth<&O::peer_auto_tls>},
    {"self-signed-cert-validity", kSupported, kValue,
     "validity of --auto-tls certificates, in years",
     reader::number<&O::self_signed_years, 1, 100>},
    {"cipher-suites", kSupported, kValue, "comma-separated list of allowed cipher suites",
     cipher_suites},
    {"tls-min-version", kSupported, kValue, "TLS1.2 or TLS1.3; default: TLS1.2",
     tls_limit<&T::lowest_version, TLS1_2_VERSION>},
    {"tls-max-version", kSupported, kValue, "TLS1.2 or TLS1.3; default: TLS1.3",
     tls_limit<&T::highest_version, TLS1_3_VERSION>},

    // ---- Limits
    {"memory-budget", kSupported, kValue,
     "memory of this member, such as 512MiB or 4GiB; default: the limit of its container, or the "
     "machine's memory",
     memory_size},
    {"max-request-bytes", kSupported, kValue, "maximum size of a request",
     FlagValue{request_bytes, reader::show<&O::max_request_bytes>}},
    {"max-txn-ops", kSupported, kValue, "maximum number of operations in a transaction",
     reader::number<&O::max_txn_ops>},
    {"max-connections", kSupported, kValue,
     "maximum number of client connections; by default six per MiB of --memory-budget, up to this "
     "number",
     reader::number<&O::max_connections>},
    {"max-concurrent-streams", kSupported, kValue,
     "maximum number of concurrent calls per connection",
     reader::number<&O::max_streams, 1, kMaxUint32>},
    {"max-queued-writes", kSupported, kValue,
     "number of pending writes above which an overloaded member rejects writes",
     reader::number<&O::max_queued_writes, 1, kMaxUint32>},
    {"max-stream-resets", kSupported, kValue,
     "maximum number of calls that a connection may cancel per second",
     reader::number<&O::resets_a_second>},
    {"max-watches", kSupported, kValue,
     "maximum number of watches on this member; default: 128 for each MiB of --memory-budget, at "
     "most 1000000",
     reader::number<nested<&O::watches, &WatchLimits::max_watches>>.read},
    {"max-response-bytes", kSupported, kValue,
     "maximum size of a response; default: half of --memory-budget, at most 2 GiB",
     reader::number<&O::max_answer_bytes, kMinResponseBytes, rpc::kMaxMessage>.read},
    {"max-json-response-bytes", kSupported, kValue,
     "maximum size of a response that is converted to JSON; default: 1/16 of --memory-budget, at "
     "most 64 MiB",
     reader::number<&O::max_json_answer_bytes, kMinResponseBytes, rpc::kMaxMessage>.read},
    {"header-timeout", kSupported, kDuration, "timeout for receiving request headers",
     reader::duration<&O::header_deadline>},
    {"idle-timeout", kSupported, kDuration, "idle timeout for HTTP/1.1 connections",
     reader::duration<&O::idle_deadline>},
    {"grpc-keepalive-min-time", kSupported, kDuration, "minimum interval between a client's pings",
     reader::duration<&O::min_ping_interval, reader::Zero::kDefault>},
    {"grpc-keepalive-interval", kSupported, kDuration, "idle time after which a client is pinged",
     reader::duration<&O::keepalive_interval, reader::Zero::kDefault>},
    {"grpc-keepalive-timeout", kSupported, kDuration, "timeout for the client's response to a ping",
     reader::duration<&O::keepalive_timeout, reader::Zero::kDefault>},

    // ---- Logs and metrics
    {"log-level", kSupported, kValue, "debug, info, warn or error; default: info", log_level},
    {"debug", kSupported, kSwitch, "the same as --log-level debug", debug},
    {"log-format", kSupported, kValue, "json or text; default: text on a terminal, otherwise json",
     log_format},
    {"logger", kSupported, kValue, "zap (JSON) or text", logger},
    {"log-outputs", kSupported, kValue,
     "comma-separated list of stderr, stdout or files; default: stderr", log_outputs},
    {"enable-log-rotation", kSupported, kSwitch,
     "rotate the files of --log-outputs and --audit-log",
     reader::truth<nested<&O::log, &LogSettings::rotates>>},
    {"log-rotation-config-json", kSupported, kValue,
     "JSON object with maxsize (MiB), maxage (days), maxbackups, localtime and compress",
     log_rotation},
    {"audit-log", kSupported, kValue,
     "file that records logins, administrative calls and access to --audit-keys; default: the "
     "server's log",
     reader::text<nested<&O::log, &LogSettings::audit_output>>},
    {"audit-keys", kSupported, kValue,
     "comma-separated key prefixes whose reads and writes are audited",
     reader::list<&O::audit_keys>},
    {"trace-file", kSupported, kValue,
     "file for a trace of every Raft step, for `quorate-lab timeline`; contains no keys or values",
     reader::text<&O::trace_file>},
    {"core-dumps", kSupported, kSwitch, "allow core dumps, which contain secrets",
     reader::truth<&O::core_dumps>},
    {"metrics", kSupported, kValue,
     "basic, or extensive to include the duration of calls; default: basic", metrics},
    {"warning-apply-duration", kSupported, kDuration, "requests that take longer are logged",
     reader::duration<nested<&O::slow, &SlowLimits::request>, reader::Zero::kAccepted>},
    {"watch-progress-notify-interval", kSupported, kDuration,
     "interval between progress notifications for idle watches",
     reader::duration<nested<&O::watches, &WatchLimits::between_notices>, reader::Zero::kDefault>},
    {"emulated-etcd-version", kSupported, kValue,
     "the etcd version that this member reports to clients",
     reader::version<&O::emulated_etcd_version>},
    {"version", kSupported, kSwitch, "print the version and exit", reader::truth<&O::show_version>},
    {"help", kSupported, kSwitch, "print this text and exit", reader::truth<&O::show_help>},
};

// Flags that are accepted with a warning, because they have no meaning for Quorate. A `!` marks a
// flag that needs no value.
constexpr std::string_view kIgnoredFlags[] = {
    // These flags tune etcd's database and log.
    "backend-batch-interval", "backend-batch-limit", "backend-bbolt-freelist-type",
    "bootstrap-defrag-threshold-megabytes", "compaction-batch-limit", "compaction-sleep-interval",
    "experimental-enable-lease-checkpoint-persist!", "experimental-stop-grpc-service-on-defrag!",
    "experimental-txn-mode-write-with-shared-buffer!", "max-snapshots", "max-wals", "memory-mlock!",
    "snapshot-catchup-entries", "snapshot-count", "unsafe-no-fsync!",
    // These flags tune etcd's elections and connections.
    "client-cert-file", "client-key-file", "downgrade-check-time", "initial-election-tick-advance!",
    "pre-vote!", "raft-read-timeout", "raft-write-timeout", "socket-reuse-address!",
    "socket-reuse-port!",
    // These flags control etcd's diagnostics.
    "distributed-tracing-address", "distributed-tracing-instance-id",
    "distributed-tracing-sampling-rate", "distributed-tracing-service-name",
    "enable-distributed-tracing!", "enable-pprof!", "log-package-levels",
    "warning-unary-request-duration",
    // These flags matter only together with one of kUnsupportedFlags.
    "discovery-cacert", "discovery-cert", "discovery-dial-timeout", "discovery-fallback",
    "discovery-insecure-skip-tls-verify!", "discovery-insecure-transport!",
    "discovery-keepalive-time", "discovery-keepalive-timeout", "discovery-key",
    "discovery-password", "discovery-proxy", "discovery-request-timeout", "discovery-srv-name",
    "discovery-user", "proxy-dial-timeout", "proxy-failure-wait", "proxy-read-timeout",
    "proxy-refresh-interval", "proxy-write-timeout",
    // etcd 3.7 has removed these flags, or ignores them, too.
    "cluster-active-size!", "cluster-remove-delay!", "cluster-sync-interval!", "config!",
    "enable-v2!", "experimental-enable-v2v3", "force!", "max-result-buffer!", "max-retry-attempts!",
    "peer-election-timeout!", "peer-heartbeat-interval!", "retry-interval!", "snapshot!",
    "test.coverprofile!", "test.outputdir!", "v!", "v2-deprecation", "vv!",
    // etcd has these names only in its configuration file.
    "discovery-config", "experimental-snapshot-catch-up-entries", "grpc-additional-server-options",
    "skip-client-san-verification!"};

// Flags for features that Quorate lacks. They are refused, unless their value turns the feature
// off.
struct UnsupportedFlag {
  std::string_view name;
  std::string_view reason;     // followed by an alternative
  std::string_view idle = {};  // etcd's value that turns the feature off
};
constexpr std::string_view kNoDiscovery =
    "Quorate has no discovery service; list all members in --initial-cluster";
constexpr UnsupportedFlag kUnsupportedFlags[] = {
    {"discovery", kNoDiscovery},
    {"discovery-endpoints", kNoDiscovery},
    {"discovery-srv", kNoDiscovery},
    {"discovery-token", kNoDiscovery},
    {"proxy", "Quorate has no proxy; point clients at the members, or use any TCP proxy", "off"},
};

// Creates the table's entry for a flag whose value is not parsed. A `!` at the end of `name` marks
// a flag that needs no value.
ServeFlag flag_without_parser(std::string_view name, ServeFlag::FlagType kind) {
  const bool alone = name.ends_with('!');
  name.remove_suffix(alone ? 1 : 0);
  return {name, kind, alone ? kSwitch : kValue, {}, nullptr};
}

}  // namespace

const std::vector<ServeFlag>& all_flags() {
  static const std::vector<ServeFlag> kAll = [] {
    std::vector<ServeFlag> flags{std::begin(kFlags), std::end(kFlags)};
    for (const std::string_view name : kIgnoredFlags) {
      flags.push_back(flag_without_parser(name, ServeFlag::FlagType::kIgnored));
    }
    for (const UnsupportedFlag& refused : kUnsupportedFlags) {
      ServeFlag& flag =
          flags.emplace_back(flag_without_parser(refused.name, ServeFlag::FlagType::kUnsupported));
      flag.help = refused.reason;
      flag.idle = refused.idle;
    }
    return flags;
  }();
  return kAll;
}

const ServeFlag* find_flag(std::string_view name) {
  auto at = std::ranges::find(all_flags(), name, &ServeFlag::name);
  if (at == all_flags().end() && name.starts_with(flags::kOldPrefix)) {
    at = std::ranges::find(all_flags(), name.substr(flags::kOldPrefix.size()), &ServeFlag::name);
  }
  return at != all_flags().end() ? &*at : nullptr;
}

std::vector<std::string_view> names_of_flags() {
  std::vector<std::string_view> names;
  std::ranges::transform(all_flags(), std::back_inserter(names), &ServeFlag::name);
  return names;
}

Result<void> apply_flag(const ServeFlag& flag, const std::string& value, ServeOptions& options) {
  options.given[std::string{flag.name}] = value;
  return apply_setting(flag, fmt::format("--{}", flag.name), value, options);
}

}  // namespace quorate::server
