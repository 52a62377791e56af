// ServerConfig: the checked configuration of a server. It combines the flags with the contents of
// the data directory: the member's identity, the other members, and the addresses to listen on.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/identity.h"
#include "base/result.h"
#include "env/env.h"
#include "quorate/types.h"
#include "runtime/common/members.h"
#include "runtime/runtime.h"
#include "server/config/member_folder.h"
#include "server/config/serve_options.h"
#include "server/http/options.h"

namespace quorate::server {

// An address to listen on, from a URL that begins with `http://` or `https://`.
struct ListenUrl {
  env::Address at;
  bool uses_tls = false;
  bool permits_plain_text = false;  // there is an `http://` and an `https://` URL for this address
  bool is_http_only = false;        // the URL is from --listen-client-http-urls
};

struct ServerConfig {
  NodeId self;
  ClusterId cluster;
  Members members;  // of --initial-cluster, or of the cluster that is joined
  std::map<NodeId, std::string> initial_names;  // by the ids that --initial-cluster implies
  std::string node_directory;
  std::string store_directory;
  bool is_first_start = false;  // there is no log yet
  bool joins = false;           // --initial-cluster-state=existing
  // The addresses of each other member in --initial-cluster, by its name. A member that joins
  // requests its identity from them (member/start_rules.h).
  std::map<std::string, std::vector<env::Address>> others;
  std::vector<env::Address> advertised;  // under which other members reach this one
  bool advertises_urls =
      false;  // false: a restart without the flag, so `advertised` is its default
  std::map<NodeId, env::Address> accepted_peers;  // of --accept-peer-url
  std::vector<env::Address> listen_peers;         // at least one
  std::vector<ListenUrl> listen_clients;
  std::vector<ListenUrl> listen_metrics;
  std::shared_ptr<const tls::Credentials> client_tls;  // null: no listen URL uses TLS
  std::shared_ptr<const tls::Credentials> peer_tls;    // null: members connect without TLS
  std::shared_ptr<const JsonWebTokens> signed_tokens;  // null: tokens are random texts
  std::string root_password;                           // of --root-password-file; empty: none
  bool peers_permit_plain_text = false;  // --listen-peer-urls has http:// and https://
};

// Checks the flags and the data directory, and returns the server's configuration. The error names
// the flag or the directory, and suggests a correction.
Result<ServerConfig> make_server_config(const ServeOptions& options, env::Env& env);

// These functions check the TLS flags of a port, and load its certificates if it uses TLS. The
// error names the flag or the file, and suggests a correction.
Result<void> load_peer_certificates(const ServeOptions& options, ServerConfig& config);
Result<void> load_client_certificates(const ServeOptions& options, ServerConfig& config);
// Loads the keys of signed tokens, if --auth-token names any.
Result<void> load_token_keys(const ServeOptions& options, ServerConfig& config);
// Returns a warning for each private key that all users can access. The server uses such keys,
// because Kubernetes mounts Secrets with this mode.
std::vector<std::string> key_file_warnings(const ServeOptions& options);

// Checks that the server can listen on all its addresses. Called before anything is written to
// disk.
Result<void> check_ports(const ServerConfig& config, env::Env& env);

// Creates a directory and its missing parents, so that they survive a power failure. An operator or
// a killed process may have just created some of them, so this also syncs the existing ones.
Result<void> make_directories(env::Files& files, const std::string& path);

// The folder `member` contains this folder until its restore is complete. make_server_config()
// refuses such a directory.
inline constexpr const char* kRestoringFolder = "restoring";

// The folder `member` contains this file if the members connect with TLS. The log contains only
// their addresses, but a migration to etcd needs their URLs.
inline constexpr const char* kPeerTlsMarker = "peers-use-tls";
Result<void> store_peer_scheme(const std::string& data_dir, bool uses_tls, env::Files& files);

// Creates the data directory for the first start, with its parents, and stores the cluster's token
// in it.
Result<void> create_data_directory(const ServeOptions& options, const ServerConfig& config,
                                   env::Env& env);

// Stores the member's name in the data directory. make_server_config() then notices if another
// member is started with this directory.
Result<void> store_member_name(const std::string& data_dir, const std::string& name,
                               env::Files& files);

// Returns whether the member takes regular snapshots. A snapshot consists of hard links to the
// store's files. With --wal-dir, snapshots are on another disk, so each would need a copy of the
// whole store.
inline bool keeps_snapshots(const ServeOptions& options) { return options.wal_dir.empty(); }

// Converts the flags to the options of the runtime. The caller adds TLS and the callbacks.
RuntimeOptions runtime_options_of(const ServeOptions& options, const ServerConfig& config,
                                  env::Files& files);
// Converts the flags to the settings of the HTTP server.
http::HttpOptions http_options_of(const ServeOptions& options);

}  // namespace quorate::server
