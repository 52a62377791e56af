// The flags of `quorate serve`. They have etcd's names. Each can also be set as an environment
// variable:
//
//     --data-dir D   -data-dir=D   QUORATE_DATA_DIR=D   ETCD_DATA_DIR=D
//
// A flag wins over a variable, with a warning. If there is a configuration file, only the file
// counts, as in etcd.
//
// A flag for a feature that Quorate lacks is refused. A flag that has no meaning for Quorate is
// accepted with a warning. An unknown flag is refused, and the error suggests the most similar
// name. An unknown variable only causes a warning. flag_table.h lists all flags.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "env/tls/credentials.h"
#include "quorate/time.h"
#include "server/auth/json_web_tokens.h"
#include "server/http/options.h"
#include "server/log/log_settings.h"

namespace quorate::server {

// The values of --auto-compaction-mode and --auto-compaction-retention.
struct AutoCompaction {
  std::chrono::milliseconds period{0};  // age at which revisions are compacted; 0 disables this
  std::int64_t revisions = 0;           // number of revisions that are kept; 0 disables this
};

// Parses --auto-compaction-mode and --auto-compaction-retention as etcd does. In the mode
// `periodic`, the retention is a number of hours, or a duration such as 1h30m or 10s. In the mode
// `revision`, it is a number of revisions. "0" or an empty text disables compaction.
Result<AutoCompaction> parse_auto_compaction(const std::string& mode, const std::string& retention);

// The values of all flags. The base class contains those of the HTTP server.
struct ServeOptions : http::HttpOptions {
  std::string config_file;
  std::string name = "default";
  std::string data_dir;  // default: `<name>.etcd`, as in etcd
  std::string wal_dir;   // directory of the log; default: data_dir
  std::vector<std::string> listen_client_urls{"http://localhost:2379"};
  std::vector<std::string> listen_client_http_urls;
  std::vector<std::string> advertise_client_urls{"http://localhost:2379"};
  std::vector<std::string> listen_peer_urls{"http://localhost:2380"};
  std::vector<std::string> initial_advertise_peer_urls{"http://localhost:2380"};
  std::vector<std::string> listen_metrics_urls;
  tls::TlsOptions client_tls;  // for the ports of --listen-client-urls and --listen-metrics-urls
  tls::TlsOptions peer_tls{.checks_client_address = true};  // for connections between members
  bool client_auto_tls = false;
  bool peer_auto_tls = false;
  std::uint64_t self_signed_years = 1;  // how long the certificates of --auto-tls are valid
  std::string initial_cluster;          // default: only this member
  std::string initial_cluster_state = "new";
  bool strict_reconfig_check = true;
  std::uint64_t max_learners = 1;
  bool force_new_cluster = false;
  std::string initial_cluster_token = "etcd-cluster";
  std::chrono::milliseconds heartbeat_interval{50};
  std::chrono::milliseconds election_timeout{250};
  std::optional<std::uint64_t> quota_bytes;  // 0: no limit; nullopt: follows the disk
  std::string auto_compaction_mode = "periodic";
  std::string auto_compaction_retention;
  AutoCompaction auto_compaction;  // parsed from the two texts above
  bool lease_checkpoints = false;
  JwtOptions signed_tokens;  // `method` is empty if tokens are not signed
  std::uint64_t auth_token_ttl_seconds = 300;
  std::uint64_t bcrypt_cost = 10;
  bool anonymous_member_list_and_keepalive = false;
  Duration corrupt_check_time{0};  // 0 disables the checks
  bool initial_corrupt_check = false;
  // etcd computes a hash at each compaction, which Kubernetes requests every five minutes. Quorate
  // runs the comparison of --corrupt-check-time instead.
  bool compact_hash_check = false;
  Duration compact_hash_check_time = std::chrono::minutes{5};

  // ---- Limits. docs/server/limits.md describes what happens when a request exceeds one.
  std::uint64_t max_request_bytes = std::uint64_t{1536} << 10U;
  std::uint64_t max_txn_ops = 128;
  std::uint64_t max_watches = 1'000'000;

  LogSettings log;
  std::vector<std::string> audit_keys;  // prefixes of keys whose reads and writes are recorded
  std::string trace_file;               // a file for the trace of the core; empty: none
  bool core_dumps = false;
  bool extensive_metrics = false;
  bool console = true;
  Duration slow_request = std::chrono::milliseconds{100};
  Duration watch_notices = std::chrono::minutes{10};  // interval of progress notifications
  std::string emulated_etcd_version = "3.7.1";
  bool show_version = false;
  bool show_help = false;

  std::map<std::string, std::string> given;  // the flags that any source has set, with values
  std::vector<std::string> warnings;         // to be logged, for example about ignored flags
};

// The environment: names of variables and their values.
using Variables = std::map<std::string, std::string>;

// Parses the command line, the environment and the configuration file. The error names the flag,
// the variable or the file's key, and suggests a correction.
Result<ServeOptions> parse_serve_flags(const std::vector<std::string>& words,
                                       const Variables& environment);
// Returns the help text, with one line for each flag that has an effect.
std::string serve_help();

}  // namespace quorate::server
