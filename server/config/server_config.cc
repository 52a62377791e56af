#include "server/config/server_config.h"

#include <algorithm>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "server/auth/sha256.h"
#include "server/cluster/member_id.h"
#include "server/cluster/membership_rules.h"
#include "server/config/flag_readers.h"
#include "server/services/services.h"
#include "wal/data_directory.h"

namespace quorate::server {
namespace {

using Urls = std::vector<std::string>;

Result<std::vector<ListenUrl>> parse_urls(const char* flag, const Urls& urls) {
  std::vector<ListenUrl> all;
  for (const std::string& url : urls) {
    const auto parsed = env::Url::parse(url);
    if (!parsed) {
      return invalid(fmt::format("{}: {}", flag, parsed.error().message));
    }
    const auto same = std::ranges::find(all, parsed->at, &ListenUrl::at);
    if (same == all.end()) {
      all.push_back({parsed->at, parsed->uses_tls});
    } else if (same->uses_tls != parsed->uses_tls) {
      same->uses_tls = same->permits_plain_text = true;
    }
  }
  return all;
}

Result<std::vector<env::Address>> addresses_of(const char* flag, const Urls& urls) {
  const auto parsed = parse_urls(flag, urls);
  QUORATE_RETURN_IF_ERROR(parsed);
  std::vector<env::Address> all;
  for (const ListenUrl& url : *parsed) {
    all.push_back(url.at);
  }
  return all;
}

Result<std::map<NodeId, env::Address>> parse_accepted_peers(const std::vector<std::string>& pairs) {
  std::map<NodeId, env::Address> accepted;
  for (const std::string& pair : pairs) {
    const std::size_t equals = pair.find('=');
    const auto id = parse_integer<std::uint64_t>(std::string_view{pair}.substr(0, equals), 16);
    if (!id || equals == std::string::npos) {
      return invalid(
          fmt::format("--accept-peer-url: '{}' is not MEMBER-ID=URL; the members that rejected it "
                      "log its hexadecimal ID",
                      pair));
    }
    const auto address = addresses_of("--accept-peer-url", {pair.substr(equals + 1)});
    QUORATE_RETURN_IF_ERROR(address);
    if (!accepted.emplace(NodeId{*id}, address->front()).second) {
      return invalid(fmt::format("--accept-peer-url: give only one URL for member {:x}", *id));
    }
  }
  return accepted;
}

// Makes `0.0.0.0` include IPv6, as it does in etcd, unless this machine has no IPv6.
void include_ipv6(env::Address& at, env::Env& env) {
  if (at.host == "0.0.0.0" && env.can_listen({"::", 0})) {
    at.host = "::";
  }
}

// Parses `name=url,name=url`. A name occurs several times if the member has several URLs.
Result<std::map<std::string, Urls>> parse_cluster(const std::string& text) {
  std::map<std::string, Urls> members;
  for (const std::string& part : split(text)) {
    const std::size_t equals = part.find('=');
    if (equals == std::string::npos || equals == 0) {
      return invalid(fmt::format("--initial-cluster: '{}' is not name=peer-url", part));
    }
    members[part.substr(0, equals)].push_back(part.substr(equals + 1));
  }
  return members;
}

Result<std::map<std::string, Urls>> initial_members(const ServeOptions& options) {
  if (options.initial_cluster.empty()) {
    return std::map<std::string, Urls>{{options.name, options.initial_advertise_peer_urls}};
  }
  auto members = parse_cluster(options.initial_cluster);
  QUORATE_RETURN_IF_ERROR(members);
  const auto self = members->find(options.name);
  if (self == members->end()) {
    return invalid(fmt::format("--name: '{}' is not in --initial-cluster", options.name));
  }
  Urls listed = self->second;
  Urls advertised = options.initial_advertise_peer_urls;
  std::ranges::sort(listed);
  std::ranges::sort(advertised);
  if (listed != advertised) {
    return invalid(
        fmt::format("--initial-cluster has different peer URLs for '{}' than "
                    "--initial-advertise-peer-urls; use the same URLs in both",
                    options.name));
  }
  return members;
}

Result<void> resolve_new_cluster(const std::map<std::string, Urls>& members,
                                 const ServeOptions& options, ServerConfig& config) {
  std::vector<NodeId> ids;
  for (const auto& [name, urls] : members) {
    const NodeId id = initial_member_id(urls, options.initial_cluster_token);
    auto addresses = addresses_of("--initial-cluster", urls);
    QUORATE_RETURN_IF_ERROR(addresses);
    if (config.members.find(id) != nullptr) {
      return invalid(
          fmt::format("--initial-cluster: '{}' has the peer URLs of another member", name));
    }
    config.members.set(location_of(id, std::move(*addresses)));
    ids.push_back(id);
    if (name == options.name) {
      config.self = id;
    }
  }
  config.cluster = cluster_id(ids);
  return {};
}

Result<void> resolve_members(const ServeOptions& options, ServerConfig& config) {
  auto advertised =
      addresses_of("--initial-advertise-peer-urls", options.initial_advertise_peer_urls);
  QUORATE_RETURN_IF_ERROR(advertised);
  config.advertised = std::move(*advertised);
  auto members = initial_members(options);
  QUORATE_RETURN_IF_ERROR(members);
  for (const auto& [name, urls] : *members) {
    config.initial_names[initial_member_id(urls, options.initial_cluster_token)] = name;
  }
  if (options.initial_cluster_state == "new") {
    return resolve_new_cluster(*members, options, config);
  }
  config.joins = true;
  for (const auto& [name, urls] : *members) {
    if (name != options.name) {
      auto addresses = addresses_of("--initial-cluster", urls);
      QUORATE_RETURN_IF_ERROR(addresses);
      config.others[name] = std::move(*addresses);
    }
  }
  return {};
}

constexpr std::uint64_t kMaxTextBytes = std::uint64_t{1} << 20U;

// Reads --root-password-file. A line break at its end is not part of the password.
Result<void> load_root_password(const ServeOptions& options, env::Files& files,
                                ServerConfig& config) {
  if (options.root_password_file.empty()) {
    return {};
  }
  const auto content = env::read_all(files, options.root_password_file, kMaxTextBytes);
  if (!content) {
    return invalid(fmt::format("--root-password-file: {}", content.error().message));
  }
  config.root_password = content->substr(0, content->find_last_not_of("\r\n") + 1);
  if (config.root_password.empty()) {
    return invalid(fmt::format("--root-password-file: {} is empty; write a password into it",
                               options.root_password_file));
  }
  return {};
}

std::string token_path(const ServeOptions& options) {
  return env::join(member_folder(options.data_dir), "cluster-token");
}
std::string name_path(const std::string& data_dir) {
  return env::join(member_folder(data_dir), "name");
}

// Refuses a data directory that another cluster has left on this host. Otherwise, clients would
// read the keys of that cluster.
Result<void> check_token(const ServeOptions& options, env::Files& files) {
  const std::string path = token_path(options);
  if (!options.given.contains("initial-cluster-token") || !files.exists(path)) {
    return {};
  }
  const auto token = env::read_all(files, path, kMaxTextBytes);
  QUORATE_RETURN_IF_ERROR(token);
  if (*token != options.initial_cluster_token) {
    return invalid(
        fmt::format("--initial-cluster-token: {} holds a member of the cluster '{}', and not of "
                    "'{}'; give another --data-dir, or the member's original token",
                    options.data_dir, *token, options.initial_cluster_token));
  }
  return {};
}

// Refuses a data directory that belongs to another member of --initial-cluster. If two members
// exchanged their directories, the others would look for both at the wrong address. A member may
// still be renamed, because --initial-cluster then does not contain its old name.
Result<void> check_owner(const ServeOptions& options, env::Files& files) {
  const auto owner = env::read_all(files, name_path(options.data_dir), kMaxTextBytes);
  const auto members = parse_cluster(options.initial_cluster);
  const bool mixed_up = owner && members && owner.value() != options.name &&
                        members.value().contains(owner.value()) &&
                        members.value().contains(options.name);
  if (mixed_up) {
    return invalid(
        fmt::format("--data-dir: {} belongs to '{}', which is another member "
                    "of --initial-cluster; give '{}' its own directory",
                    options.data_dir, owner.value(), options.name));
  }
  return {};
}

// Refuses --wal-dir if the data directory contains a log, for example from a restore, because the
// server would ignore this log. Accepts a log that is only a leftover copy of the one in --wal-dir.
Result<void> check_log(const ServeOptions& options, env::Files& files, const ServerConfig& config) {
  const std::string inside = node_folder(options.data_dir, "");
  if (wal::DataDirectory::is_unused(files, inside)) {
    return {};
  }
  const auto identity = wal::DataDirectory::read_identity(files, inside);
  if (!identity) {
    const bool is_no_log = identity.error().code == ErrorCode::kNotFound;
    if (is_no_log) {
      return {};
    }
    return identity.error();
  }
  const auto used = wal::DataDirectory::read_identity(files, config.node_directory);
  if (!used || used.value() != *identity) {
    return invalid(
        fmt::format("--wal-dir: the log that belongs to {} is in {}; move that directory to {}, or "
                    "omit --wal-dir",
                    options.data_dir, inside, config.node_directory));
  }
  return {};
}

// Finds the member's directories. After the first start, reads the ids of the member and its
// cluster from the log, and ignores the flags that determined them.
Result<void> resolve_directories(const ServeOptions& options, env::Env& env, ServerConfig& config) {
  config.node_directory = node_folder(options.data_dir, options.wal_dir);
  config.store_directory = store_folder(options.data_dir);
  if (!options.wal_dir.empty()) {
    QUORATE_RETURN_IF_ERROR(check_log(options, env.files(), config));
  }
  // An interrupted first start does not count: the next start is a first start again.
  if (wal::DataDirectory::is_unused(env.files(), config.node_directory)) {
    if (env.files().exists(config.store_directory)) {
      return invalid(
          fmt::format("--wal-dir: the log that belongs to {} is not in {}; pass the member's "
                      "original --wal-dir",
                      options.data_dir, config.node_directory));
    }
    config.is_first_start = true;
    return {};
  }
  QUORATE_RETURN_IF_ERROR(check_token(options, env.files()));
  const auto identity = wal::DataDirectory::read_identity(env.files(), config.node_directory);
  QUORATE_RETURN_IF_ERROR(identity);
  QUORATE_RETURN_IF_ERROR(check_origin(config.store_directory, config.node_directory, env.files()));
  config.self = identity->node;
  config.cluster = identity->cluster;
  return check_owner(options, env.files());
}

Result<void> check_restore_is_complete(const ServeOptions& options, env::Files& files) {
  if (!files.exists(env::join(member_folder(options.data_dir), kRestoringFolder))) {
    return {};
  }
  return invalid(
      fmt::format("--data-dir: the restore of a snapshot into {} has not finished; if it was "
                  "interrupted, run `quorate snapshot restore` again",
                  options.data_dir));
}

// Returns the request for a self-signed certificate that is valid for the hosts of these URLs.
tls::CertificateRequest request_certificate(const ServeOptions& options,
                                            const std::vector<const Urls*>& urls) {
  tls::CertificateRequest request{.common_name = options.name, .hosts = {"localhost"}};
  request.days = 365 * static_cast<int>(options.self_signed_years);
  for (const Urls* each : urls) {
    const auto parsed = parse_urls("", *each);
    for (const ListenUrl& url : parsed ? parsed.value() : std::vector<ListenUrl>{}) {
      if (!url.at.is_path() && !std::ranges::contains(request.hosts, url.at.host)) {
        request.hosts.push_back(url.at.host);
      }
    }
  }
  return request;
}

// Checks the TLS flags of a port, and loads its certificates. `prefix` is the beginning of the
// flags' names. Refuses flags that protect less than an operator expects.
Result<std::shared_ptr<const tls::Credentials>> load_credentials(tls::TlsOptions options,
                                                                 const std::string& prefix,
                                                                 const char* url_flag,
                                                                 bool uses_tls) {
  const std::string certificate = fmt::format("--{}cert-file", prefix);
  if (options.certificate.empty() != options.key.empty()) {
    return invalid(
        fmt::format("{} and --{}key-file belong together; set both", certificate, prefix));
  }
  if (options.client_certificate.empty() != options.client_key.empty()) {
    return invalid("--peer-client-cert-file and --peer-client-key-file belong together; set both");
  }
  if (options.lowest_version > options.highest_version) {
    return invalid("--tls-min-version is higher than --tls-max-version; correct one of them");
  }
  if (!options.certificate.empty()) {
    options.self_signed.reset();  // as in etcd, the files have priority over --auto-tls
  }
  const bool has_certificate = !options.certificate.empty() || options.self_signed;
  if (uses_tls && !has_certificate) {
    return invalid(fmt::format("{}: https:// needs {} and --{}key-file, or --{}auto-tls", url_flag,
                               certificate, prefix, prefix));
  }
  const bool restricts = options.requires_client_certificate || !options.trusted_ca.empty() ||
                         !options.revoked.empty() || !options.allowed_common_names.empty() ||
                         !options.allowed_hosts.empty();
  if (!uses_tls && (has_certificate || restricts || !options.client_certificate.empty())) {
    return invalid(
        fmt::format("{}: connections to http:// are not encrypted, so the certificates would have "
                    "no effect; use https://",
                    url_flag));
  }
  if (restricts && options.trusted_ca.empty()) {
    return invalid(fmt::format(
        "--{}trusted-ca-file is missing; it names the CAs whose certificates are accepted",
        prefix));
  }
  if (!uses_tls) {
    return std::shared_ptr<const tls::Credentials>{};
  }
  options.requires_client_certificate = restricts;  // as in etcd, a trusted CA is enough
  auto loaded = tls::Credentials::load(std::move(options));
  if (!loaded) {
    return invalid(fmt::format("{}{}: {}", "TLS for ", url_flag, loaded.error().message));
  }
  return loaded;
}

// Checks that all peer addresses permit the same schemes, because the member has only one TLS
// setting for them. If one address permitted plain text, no address would require a certificate.
Result<void> check_same_schemes(const Urls& urls) {
  const auto parsed = parse_urls("--listen-peer-urls", urls);
  const auto differ = [](const ListenUrl& a, const ListenUrl& b) {
    return a.uses_tls != b.uses_tls || a.permits_plain_text != b.permits_plain_text;
  };
  if (parsed && std::ranges::adjacent_find(*parsed, differ) != parsed->end()) {
    return invalid(
        "--listen-peer-urls: an address without TLS would also permit connections without TLS at "
        "the other addresses; use TLS for all addresses, or list each address both with and "
        "without TLS while the cluster migrates");
  }
  return {};
}

// Checks that the other members can accept this member's certificates. All members trust the same
// CAs, so one of them must have signed the certificates.
Result<void> check_peer_certificates(const tls::TlsOptions& peer) {
  for (const std::string& file : {peer.certificate, peer.client_certificate}) {
    if (file.empty() || peer.trusted_ca.empty() || peer.keeps_certificates_of != nullptr) {
      continue;
    }
    const auto report = tls::examine_certificate(file, peer.trusted_ca, "");
    if (report && !report->problems.empty()) {
      return invalid(fmt::format("--peer-trusted-ca-file: {}: {}; add the CA of the members to {}",
                                 file, report->problems.front(), peer.trusted_ca));
    }
    const bool connects = peer.client_certificate.empty() || file == peer.client_certificate;
    if (report && connects && !report->permits_clients) {
      return invalid(
          fmt::format("{} is missing the clientAuth extended key usage, so this member cannot "
                      "connect to other members with it; use a certificate that has this usage",
                      file));
    }
  }
  return {};
}

// Returns whether only programs on this host can connect to an address.
bool is_loopback_or_socket(const env::Address& at) {
  const bool is_numeric = at.host.find_first_not_of("0123456789.") == std::string::npos;
  return at.is_path() || at.host == "localhost" || at.host == "::1" ||
         (is_numeric && at.host.starts_with("127."));
}

// Refuses --self-heal if another host can reach the peer port without a certificate of a CA. The
// leader would make this host a member, and send it all keys.
Result<void> check_self_heal(const ServeOptions& options) {
  if (!options.self_heal) {
    return {};
  }
  const auto urls = parse_urls("--listen-peer-urls", options.listen_peer_urls);
  QUORATE_RETURN_IF_ERROR(urls);
  for (const ListenUrl& url : *urls) {
    const bool needs_certificate =
        url.uses_tls && !url.permits_plain_text && !options.peer_tls.trusted_ca.empty();
    if (!needs_certificate && !is_loopback_or_socket(url.at)) {
      return invalid(fmt::format(
          "--self-heal: every host that can reach {} could become a member, and read all keys; use "
          "only https:// in --listen-peer-urls, with --peer-trusted-ca-file (docs/server/tls.md)",
          describe(url.at)));
    }
  }
  return {};
}

}  // namespace

// The group's configuration stores addresses without `http://` or `https://`. So a member uses TLS
// either for all other members or for none. While a cluster migrates to TLS, its members accept
// connections with and without TLS.
Result<void> load_peer_certificates(const ServeOptions& options, ServerConfig& config) {
  const auto is_tls = [](const std::string& text) {
    const auto url = env::Url::parse(text);
    return url && url->uses_tls;
  };
  const Urls& listens = options.listen_peer_urls;
  const bool peers_use_tls = std::ranges::any_of(listens, is_tls);
  config.peers_permit_plain_text = peers_use_tls && !std::ranges::all_of(listens, is_tls);
  QUORATE_RETURN_IF_ERROR(check_same_schemes(listens));
  QUORATE_RETURN_IF_ERROR(check_self_heal(options));
  const auto members = parse_cluster(options.initial_cluster);
  Urls others = options.initial_advertise_peer_urls;
  for (const auto& [name, urls] : members ? members.value() : std::map<std::string, Urls>{}) {
    others.insert(others.end(), urls.begin(), urls.end());
  }
  const auto differs = [&](const std::string& url) { return is_tls(url) != peers_use_tls; };
  if (config.is_first_start && !config.peers_permit_plain_text &&
      std::ranges::any_of(others, differs)) {
    return invalid(
        "--listen-peer-urls, --initial-advertise-peer-urls and --initial-cluster must all use "
        "TLS (https:// or unixs://), or none of them");
  }
  tls::TlsOptions peer = options.peer_tls;
  peer.protocols = {"quorate", "http/1.1"};  // HTTP is for the pages /version and /members
  peer.resumes_sessions = false;  // members rarely reconnect, so resumption would gain nothing
  if (options.peer_auto_tls && peer.certificate.empty()) {
    if (!peer.trusted_ca.empty() || peer.requires_client_certificate) {
      return invalid(
          "--peer-auto-tls: no CA signs these certificates, so --peer-trusted-ca-file and "
          "--peer-client-cert-auth would reject them; set --peer-cert-file instead");
    }
    peer.self_signed = request_certificate(options, {&listens});
    peer.verifies_server = false;
  }
  auto loaded = load_credentials(peer, "peer-", "--listen-peer-urls", peers_use_tls);
  QUORATE_RETURN_IF_ERROR(loaded);
  if (!peer.certificate.empty() && peer.trusted_ca.empty()) {
    return invalid(
        "--peer-trusted-ca-file is missing; without it, anyone could connect as a member");
  }
  QUORATE_RETURN_IF_ERROR(check_peer_certificates(peer));
  config.peer_tls = std::move(*loaded);
  return {};
}

Result<void> load_client_certificates(const ServeOptions& options, ServerConfig& config) {
  tls::TlsOptions client = options.client_tls;
  client.protocols = {"h2", "http/1.1"};
  client.names_users = options.client_tls.requires_client_certificate;
  if (options.client_auto_tls) {
    client.self_signed =
        request_certificate(options, {&options.listen_client_urls, &options.listen_client_http_urls,
                                      &options.advertise_client_urls});
  }
  const bool clients_use_tls = std::ranges::any_of(config.listen_clients, &ListenUrl::uses_tls) ||
                               std::ranges::any_of(config.listen_metrics, &ListenUrl::uses_tls);
  auto loaded = load_credentials(client, "", "--listen-client-urls", clients_use_tls);
  QUORATE_RETURN_IF_ERROR(loaded);
  if (!client.trusted_ca.empty() &&
      std::ranges::none_of(config.listen_clients, &ListenUrl::uses_tls)) {
    return invalid(
        "--trusted-ca-file: no URL of --listen-client-urls uses TLS, so clients would need no "
        "certificate; use https://");
  }
  config.client_tls = std::move(*loaded);
  return {};
}

Result<void> load_token_keys(const ServeOptions& options, ServerConfig& config) {
  if (options.signed_tokens.method.empty()) {
    return {};
  }
  auto keys = JsonWebTokens::load(options.signed_tokens);
  if (!keys) {
    return invalid(fmt::format("--auth-token: {}", keys.error().message));
  }
  config.signed_tokens = std::move(*keys);
  return {};
}

std::vector<std::string> key_file_warnings(const ServeOptions& options) {
  std::set<std::string> files{options.client_tls.key, options.peer_tls.key,
                              options.peer_tls.client_key, options.signed_tokens.private_key};
  files.erase("");
  std::vector<std::string> warnings;
  for (const std::string& file : files) {
    if (const auto is_private = tls::check_key_permissions(file); !is_private) {
      warnings.push_back(is_private.error().message);
    }
  }
  return warnings;
}

Result<void> check_ports(const ServerConfig& config, env::Env& env) {
  std::vector<std::pair<env::Address, std::string>> seen;
  std::vector<ListenUrl> peers;
  for (const env::Address& at : config.listen_peers) {
    peers.push_back({at});
  }
  for (const auto& [name, urls] : {std::pair{"--listen-peer-urls", &std::as_const(peers)},
                                   std::pair{"--listen-client-urls", &config.listen_clients},
                                   std::pair{"--listen-metrics-urls", &config.listen_metrics}}) {
    for (const auto& [at, uses_tls, permits_plain_text, is_http_only] : *urls) {
      const char* flag = is_http_only ? "--listen-client-http-urls" : name;
      const auto other = std::ranges::find(seen, at, &decltype(seen)::value_type::first);
      if (other != seen.end()) {
        return invalid(fmt::format("{}: {} is in {} as well; give each its own port", flag,
                                   describe(at), other->second));
      }
      seen.emplace_back(at, flag);
      if (const auto can = env.can_listen(at); !can) {
        return invalid(fmt::format("{}: {}", flag, can.error().message));
      }
    }
  }
  return {};
}

Result<void> make_directories(env::Files& files, const std::string& path) {
  for (std::size_t end = 0; end != std::string::npos;) {
    end = path.find('/', end + 1);
    const std::string directory = path.substr(0, end);
    const bool is_new = !files.exists(directory);
    QUORATE_RETURN_IF_ERROR(files.make_directory(directory));
    // This user may be unable to open the parent of an existing directory.
    if (auto synced = files.sync_directory(env::parent_of(directory)); !synced && is_new) {
      return synced;
    }
  }
  return {};
}

Result<void> store_peer_scheme(const std::string& data_dir, bool uses_tls, env::Files& files) {
  const std::string path = env::join(member_folder(data_dir), kPeerTlsMarker);
  if (files.exists(path) == uses_tls) {
    return {};
  }
  return uses_tls ? env::replace(files, path, "") : files.remove(path);
}

Result<void> create_data_directory(const ServeOptions& options, const ServerConfig& config,
                                   env::Env& env) {
  QUORATE_RETURN_IF_ERROR(make_directories(env.files(), member_folder(options.data_dir)));
  if (!options.wal_dir.empty()) {
    QUORATE_RETURN_IF_ERROR(make_directories(env.files(), options.wal_dir));
  }
  if (config.joins) {  // the token has no meaning for a member that joins an existing cluster
    return {};
  }
  return env::replace(env.files(), token_path(options), options.initial_cluster_token);
}

Result<void> store_member_name(const std::string& data_dir, const std::string& name,
                               env::Files& files) {
  const auto noted = env::read_all(files, name_path(data_dir), kMaxTextBytes);
  if (noted && noted.value() == name) {
    return {};
  }
  return env::replace(files, name_path(data_dir), name);
}

Result<ServerConfig> make_server_config(const ServeOptions& options, env::Env& env) {
  ServerConfig config;
  QUORATE_RETURN_IF_ERROR(check_hash_functions());
  QUORATE_RETURN_IF_ERROR(load_root_password(options, env.files(), config));
  QUORATE_RETURN_IF_ERROR(check_pinned_folders(options.data_dir, options.wal_dir, env.files()));
  QUORATE_RETURN_IF_ERROR(check_restore_is_complete(options, env.files()));
  const auto planned = resolve_members(options, config);
  const std::pair founder{config.cluster, config.self};
  QUORATE_RETURN_IF_ERROR(resolve_directories(options, env, config));
  // After a crash in its first start, a member that was admitted must not found a cluster.
  if (options.self_heal && founder != std::pair{config.cluster, config.self}) {
    config.joins = true;
  }
  // After the first start, errors in --initial-cluster are ignored: the members may have changed
  // since then.
  if (!planned && config.is_first_start) {
    return planned.error();
  }
  config.advertises_urls =
      !config.advertised.empty() &&
      (config.is_first_start || options.given.contains("initial-advertise-peer-urls"));
  auto accepted = parse_accepted_peers(options.accept_peer_urls);
  QUORATE_RETURN_IF_ERROR(accepted);
  config.accepted_peers = std::move(*accepted);
  auto peers = addresses_of("--listen-peer-urls", options.listen_peer_urls);
  QUORATE_RETURN_IF_ERROR(peers);
  config.listen_peers = std::move(*peers);
  if (config.listen_peers.empty()) {
    return invalid("--listen-peer-urls: give at least one, such as http://127.0.0.1:2380");
  }
  auto clients = parse_urls("--listen-client-urls", options.listen_client_urls);
  QUORATE_RETURN_IF_ERROR(clients);
  config.listen_clients = std::move(*clients);
  auto http_urls = parse_urls("--listen-client-http-urls", options.listen_client_http_urls);
  QUORATE_RETURN_IF_ERROR(http_urls);
  for (ListenUrl& url : *http_urls) {
    url.is_http_only = true;
    config.listen_clients.push_back(url);
  }
  QUORATE_RETURN_IF_ERROR(parse_urls("--advertise-client-urls", options.advertise_client_urls));
  auto metrics = parse_urls("--listen-metrics-urls", options.listen_metrics_urls);
  QUORATE_RETURN_IF_ERROR(metrics);
  config.listen_metrics = std::move(*metrics);
  for (env::Address& at : config.listen_peers) {
    include_ipv6(at, env);
  }
  for (auto* urls : {&config.listen_clients, &config.listen_metrics}) {
    for (ListenUrl& url : *urls) {
      include_ipv6(url.at, env);
    }
  }
  return config;
}

namespace {

// The resets that --max-stream-resets allows in this many seconds may also come in one burst.
constexpr std::uint64_t kResetBurst = 5;

}  // namespace

RuntimeOptions runtime_options_of(const ServeOptions& options, const ServerConfig& config,
                                  env::Files& files) {
  RuntimeOptions runtime;
  runtime.cluster = config.cluster;
  runtime.id = config.self;
  runtime.directory = config.node_directory;
  runtime.create = config.is_first_start;
  runtime.listen = config.listen_peers.front();
  runtime.also_listen = {config.listen_peers.begin() + 1, config.listen_peers.end()};
  // The member never reports the address in its log unasked, because a copy would do the same.
  runtime.advertised = config.advertises_urls ? config.advertised.front() : runtime.listen;
  runtime.group_with_addresses = kStoreGroup;
  runtime.core.set_timeouts(options.heartbeat_interval, options.election_timeout);
  runtime.core.slow_leader_handover = options.slow_leader_handover;
  runtime.campaigns_early = true;
  runtime.deadline = std::chrono::seconds{5} + 2 * Duration{options.election_timeout};
  // The client port limits the writes. The runtime's limits are higher, because they also refuse
  // reads and the server's own commands, and because the leader gets the writes of all members.
  runtime.limits.max_command_bytes = 3 * options.max_write_bytes;
  runtime.core.max_uncommitted_bytes = 4 * options.max_write_bytes;
  runtime.limits.budgets.cache_bytes = options.log_cache_bytes;
  // The store cannot be opened on a full disk. So if the disk is almost full, the log deletes its
  // unused segments first.
  const auto free = files.free_bytes(env::parent_of(config.node_directory));
  if (free && *free < runtime.log.segment_bytes) {
    runtime.log.spare_segments = 0;
  }
  if (free) {
    constexpr std::uint64_t kMinSegments = 8;
    const std::uint64_t log_bytes = log_bytes_for(*free, options.memory_budget);
    runtime.log.segment_bytes = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(log_bytes / kMinSegments, runtime.log.segment_bytes));
    runtime.log.max_segments = static_cast<std::uint32_t>(log_bytes / runtime.log.segment_bytes);
    runtime.snapshots.after_bytes = snapshot_interval_for(*free);
    runtime.snapshots.flush_after_bytes = runtime.snapshots.after_bytes;
  }
  if (!keeps_snapshots(options)) {
    runtime.snapshots.after_bytes = 0;
  }
  // Only the first start needs these addresses. Later, they are in the group's configuration.
  for (const Location& member : config.members.all()) {
    if (config.is_first_start) {
      runtime.contacts.emplace(member.id, member.address);
    }
  }
  return runtime;
}

http::HttpOptions http_options_of(const ServeOptions& options) {
  http::HttpOptions served = static_cast<const http::HttpOptions&>(options);
  served.max_message_bytes = options.max_request_bytes + (std::size_t{512} << 10U);
  for (const std::string& text : options.advertise_client_urls) {
    if (const auto url = env::Url::parse(text)) {
      served.advertised_hosts.push_back(url.value().at.host);
    }
  }
  constexpr std::size_t kFieldsPerOperation = 64;  // in all three lists of a transaction
  served.max_message_fields =
      std::max<std::size_t>(served.max_message_fields, kFieldsPerOperation * options.max_txn_ops);
  served.reset_burst =
      std::max<std::uint64_t>(kResetBurst * options.resets_a_second, options.max_streams);
  return served;
}

}  // namespace quorate::server
