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
#include "base/time.h"
#include "env/tls/credentials.h"
#include "server/api/settings.h"
#include "server/auth/json_web_tokens.h"
#include "server/http/options.h"
#include "server/logging/log_settings.h"
#include "server/stats/server_stats.h"

namespace quorate::server {

// Parses --auto-compaction-mode and --auto-compaction-retention as etcd does. In the mode
// `periodic`, the retention is a number of hours, or a duration such as 1h30m or 10s. In the mode
// `revision`, it is a number of revisions. "0" or an empty text disables compaction.
Result<Retention> parse_auto_compaction(const std::string& mode, const std::string& retention);

// The values of all flags. The base classes contain those of the client port and of the services.
struct ServeOptions : http::HttpOptions, ServiceSettings {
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
  bool force_new_cluster = false;
  std::vector<std::string> accept_peer_urls;  // each is MEMBER-ID=URL
  bool self_heal = false;
  bool slow_leader_handover = true;
  std::string initial_cluster_token = "etcd-cluster";
  std::chrono::milliseconds heartbeat_interval{100};
  std::string auto_compaction_mode = "periodic";
  std::string auto_compaction_retention;  // is parsed into `auto_compaction`, with the mode
  JwtOptions signed_tokens;               // `method` is empty if tokens are not signed
  std::string root_password_file;
  bool initial_corrupt_check = false;
  // etcd computes a hash at each compaction, which Kubernetes requests every five minutes. Quorate
  // runs the comparison of --corrupt-check-time instead.
  bool compact_hash_check = false;
  Duration compact_hash_check_time = std::chrono::minutes{5};

  // These sizes follow from `memory_budget`, and have no flags.
  std::size_t write_buffer_bytes = std::size_t{32} << 20U;  // each of the store's three
  std::size_t block_cache_bytes = std::size_t{32} << 20U;
  std::size_t log_cache_bytes = std::size_t{32} << 20U;

  LogSettings log;
  std::string trace_file;  // a file for the trace of the core; empty: none
  bool core_dumps = false;
  bool console = true;
  SlowLimits slow;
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
