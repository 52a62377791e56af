#include "server/cli/run_server.h"

#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/text.h"
#include "env/posix/env.h"
#include "runtime/force_new_cluster.h"
#include "server/backend/member_id.h"
#include "server/config/serve_options.h"
#include "server/config/server_config.h"
#include "server/grpc/protobuf_log.h"
#include "server/http/options.h"
#include "server/log/server_log.h"
#include "server/log/trace_file.h"
#include "server/member/member.h"
#include "server/member/membership_checks.h"

namespace quorate::server {

Result<void> notify(std::string_view socket, std::string_view state) {
  if (socket.empty()) {
    return {};
  }
  const std::string named = "NOTIFY_SOCKET: '" + std::string{socket} + "'";
  sockaddr_un to{};
  to.sun_family = AF_UNIX;
  if ((socket.front() != '/' && socket.front() != '@') || socket.size() >= sizeof to.sun_path) {
    return invalid(named + " is not the path of a socket");
  }
  socket.copy(to.sun_path, socket.size());
  if (socket.front() == '@') {
    to.sun_path[0] = '\0';  // an abstract socket address, see unix(7)
  }
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + socket.size());
  const int from = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const bool sent = from >= 0 && ::sendto(from, state.data(), state.size(), MSG_NOSIGNAL,
                                          reinterpret_cast<const sockaddr*>(&to), size) >= 0;
  const std::string why = std::strerror(errno);
  if (from >= 0) {
    ::close(from);
  }
  return sent ? Result<void>{} : Result<void>{invalid(named + ": " + why)};
}

namespace {

// Blocks the signals for this thread and all threads that it starts, so that only
// wait_for_stop_signal() receives them.
sigset_t block_signals() {
  sigset_t signals;
  ::sigemptyset(&signals);
  for (const int each : {SIGTERM, SIGINT, SIGUSR1, SIGUSR2, SIGHUP}) {
    ::sigaddset(&signals, each);
  }
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  return signals;
}

constexpr const char* kRemoved =
    "the member has been permanently removed from the cluster; the data-dir used by this member "
    "must be removed";

// Waits for SIGINT or SIGTERM. Meanwhile, checks the member once a second, changes the log level on
// SIGUSR1 and SIGUSR2, and loads the certificates again on SIGHUP. Returns an error if the member
// can no longer take part in the cluster.
Result<void> wait_for_stop_signal(const sigset_t& signals, ServeLog& log, ServeMember& member) {
  const timespec second{1, 0};
  while (true) {
    const int told = ::sigtimedwait(&signals, nullptr, &second);
    if (told == SIGUSR1 || told == SIGUSR2) {
      const Severity least = told == SIGUSR1 ? log.increase_verbosity() : log.reduce_verbosity();
      log.write(least, "the log's level was changed", {{"log-level", name_of(least)}});
    } else if (told == SIGHUP) {
      member.reload_certificates();
    } else if (told > 0) {
      return {};
    } else if (auto belongs = member.run_periodic_checks(); !belongs) {
      return belongs;
    }
  }
}

// Sets the size limit to 1 byte, because Linux ignores a limit of 0 if it pipes core dumps to a
// program. If the hard limit is already 0, the call fails and the limit stays.
void disable_core_dumps() {
  constexpr rlimit kOneByte{1, 1};
  ::setrlimit(RLIMIT_CORE, &kOneByte);
}

// Notifies systemd (sd_notify). A failure is logged and otherwise ignored.
void notify_systemd(const ServeLog& log, const char* state) {
  const char* socket = std::getenv("NOTIFY_SOCKET");
  if (auto told = notify(socket != nullptr ? socket : "", state); !told) {
    log.write(Severity::kWarn, "cannot notify systemd: " + told.error().message);
  }
}

// Checks that this member may start. If it joins a cluster, requests its id from the other members.
// If --force-new-cluster is set, removes the other members.
Result<void> prepare(const ServeLog& log, const ServeOptions& options, ServerConfig& config,
                     env::Env& env) {
  if (!options.force_new_cluster) {
    return !config.is_first_start ? check_cluster(options, config, env)
           : config.joins         ? find_identity(options, config, env)
                                  : refuse_second_bootstrap(config, env);
  }
  if (config.is_first_start) {
    return invalid("--force-new-cluster: " + options.data_dir +
                   " holds no member; to create a new cluster there, leave out the flag");
  }
  const auto forced = force_new_cluster(env.files(), config.node_directory);
  if (!forced) {
    return Error{forced.error().code, "--force-new-cluster: " + forced.error().message};
  }
  const std::size_t others = forced.value().front().before.members().size() - 1;
  log.write(Severity::kWarn,
            others == 0 ? "--force-new-cluster: this member was the only one already"
                        : "--force-new-cluster: this member is the only one from now on; " +
                              std::to_string(others) +
                              " other members were removed, and must not be started again");
  return {};
}

// Raises the limit of open files to the maximum that the system allows, as Go programs do. Returns
// how many clients can connect. The store, the log and health checks need files as well, so some
// are reserved for them.
std::uint64_t allow_connections(const ServeLog& log, std::uint64_t wanted) {
  const std::uint64_t own = 700 + http::HttpOptions{}.max_page_connections;
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  const std::uint64_t all = files.rlim_max;
  const std::uint64_t left = all - std::min(own, all / 4 * 3);
  if (left < wanted) {
    log.write(
        Severity::kWarn,
        "--max-connections needs more open files than the system allows; raise LimitNOFILE of "
        "the service, or `ulimit -n`",
        {{"files", std::to_string(all)}, {"connections", std::to_string(left)}});
  }
  return std::min(left, wanted);
}

// Opens the file of --audit-log. Without this flag, returns null, and the records go to the
// server's log.
Result<std::unique_ptr<ServeLog>> open_audit_log(const ServeOptions& options) {
  if (options.audit_log.empty()) {
    return std::unique_ptr<ServeLog>{};
  }
  auto opened = ServeLog::open({.outputs = {options.audit_log}});
  return opened ? std::move(opened)
                : invalid("--audit-log: cannot write " + options.audit_log +
                          "; name a file in a directory that exists, and that this user may write");
}

// Opens the file of --trace-file, and returns a function that writes to it. Without this flag, the
// function is empty.
Result<decltype(ServeMember::Callbacks::trace)> trace_writer(env::Env& env, const ServeLog& log,
                                                             const ServeOptions& options,
                                                             NodeId self) {
  using Writer = decltype(ServeMember::Callbacks::trace);
  if (options.trace_file.empty()) {
    return Writer{};
  }
  auto opened = TraceFile::open(env, log, options.trace_file, self, options.name);
  if (!opened) {
    return opened.error();
  }
  const std::shared_ptr<TraceFile> file = std::move(opened.value());
  return Writer{[file](const std::vector<std::string>& lines) { file->add(lines); }};
}

bool has_pending_stop_signal() {
  sigset_t waiting;
  ::sigpending(&waiting);
  return ::sigismember(&waiting, SIGTERM) == 1 || ::sigismember(&waiting, SIGINT) == 1;
}

void warn_of_weak_protection(const ServeLog& log, const ServeOptions& options,
                             const ServerConfig& config) {
  const tls::TlsOptions& peer = options.peer_tls;
  const auto content_of = [](const std::string& path) {
    constexpr std::size_t kLargestCaFile = std::size_t{16} << 20U;
    env::PosixFiles files;
    const auto content = env::read_all(files, path, kLargestCaFile);
    return content ? content.value() : std::string{};
  };
  if (!peer.trusted_ca.empty() &&
      content_of(peer.trusted_ca) == content_of(options.client_tls.trusted_ca) &&
      peer.allowed_common_names.empty() && peer.allowed_hosts.empty()) {
    log.write(Severity::kWarn,
              "clients and members have the same CA, so every client can connect as a member; set "
              "--peer-cert-allowed-hostname or --peer-cert-allowed-cn, or use two CAs");
  }
  const auto own = tls::examine_certificate(peer.certificate, "", "");
  const auto has_host = [&peer](const std::string& host) {
    const auto report = tls::examine_certificate(peer.certificate, "", host);
    return report && report.value().problems.empty();
  };
  if (own && peer.client_certificate.empty() &&
      (!peer.allowed_common_names.empty() || !peer.allowed_hosts.empty()) &&
      std::ranges::count(peer.allowed_common_names, own.value().common_name) == 0 &&
      std::ranges::none_of(peer.allowed_hosts, has_host)) {
    log.write(
        Severity::kWarn,
        peer.certificate + " contains none of the names that this member allows for members, " +
            "so other members with the same flags will reject it; use a member's certificate");
  }
  if (config.peers_permit_plain_text ||
      std::ranges::any_of(config.listen_clients, &ListenUrl::permits_plain_text)) {
    log.write(Severity::kWarn,
              "connections without TLS are accepted, too; remove the http:// URLs of the flags "
              "--listen-client-urls and --listen-peer-urls when all clients and members use TLS");
  } else if (config.client_tls &&
             !std::ranges::all_of(config.listen_clients, &ListenUrl::uses_tls)) {
    log.write(
        Severity::kWarn,
        "some URLs of --listen-client-urls do not use TLS; their clients need no certificate");
  }
}

// Logs an error that prevents the start, and returns the exit code.
int fail(const ServeLog& log, const Error& error) {
  log.write(Severity::kError, error.message);
  return 1;
}

int serve(ServeOptions options, ServeLog& log) {
  const sigset_t signals = block_signals();
  options.max_connections = allow_connections(log, options.max_connections);
  for (const std::string& warning : options.warnings) {
    log.write(Severity::kWarn, warning);
  }
  env::PosixEnv env;
  if (!options.core_dumps) {
    disable_core_dumps();
  }
  const auto audit_log = open_audit_log(options);
  if (!audit_log) {
    return fail(log, audit_log.error());
  }
  auto config = make_server_config(options, env);
  if (!config) {
    return fail(log, config.error());
  }
  config.value().certificate_files = describe_certificate_files(options);
  for (const auto load : {load_peer_certificates, load_client_certificates, load_token_keys}) {
    if (auto loaded = load(options, config.value()); !loaded) {
      return fail(log, loaded.error());
    }
  }
  warn_of_weak_protection(log, options, config.value());
  if (auto prepared = prepare(log, options, config.value(), env); !prepared) {
    return fail(log, prepared.error());
  }
  const auto trace = trace_writer(env, log, options, config.value().self);
  if (!trace) {
    return fail(log, trace.error());
  }
  log.write(Severity::kInfo, "starting",
            {{"name", options.name},
             {"data-dir", options.data_dir},
             {"quorate-version", QUORATE_VERSION},
             {"local-member-id", hex_of_number(config.value().self.value())},
             {"cluster-id", hex_of_number(config.value().cluster.value())}});
  std::atomic<bool> removed{false};
  ServeMember::Callbacks callbacks;
  callbacks.serving = [&log] { notify_systemd(log, "READY=1"); };
  callbacks.removed = [&removed] {
    removed.store(true);
    ::kill(::getpid(), SIGTERM);
  };
  callbacks.audit_log = audit_log.value() ? audit_log.value().get() : &log;
  callbacks.trace = trace.value();
  callbacks.should_stop = has_pending_stop_signal;
  auto member = ServeMember::start(env, log, options, config.value(), callbacks);
  if (!member) {
    log.write(Severity::kError, with_hexadecimal_ids(member.error().message));
    return 1;
  }
  const auto waited = wait_for_stop_signal(signals, log, *member.value());
  notify_systemd(log, "STOPPING=1");
  if (removed.load()) {
    log.write(Severity::kError, kRemoved);
    if (const auto noted = store_removal_marker(options, config.value(), env); !noted) {
      log.write(Severity::kError, noted.error().message);
    }
  } else if (!waited) {
    log.write(Severity::kError, waited.error().message);
  } else {
    log.write(Severity::kInfo, "received a signal to stop; transferring leadership");
  }
  member.value()->stop();
  log.write(Severity::kInfo, "stopped");
  return waited ? 0 : 1;
}

Variables environment() {
  Variables variables;
  for (char** each = ::environ; *each != nullptr; ++each) {
    const std::string variable{*each};
    const std::size_t equals = variable.find('=');
    if (equals != std::string::npos) {
      variables[variable.substr(0, equals)] = variable.substr(equals + 1);
    }
  }
  return variables;
}

}  // namespace

int run_server(const std::vector<std::string>& words) {
  const auto options = parse_serve_flags(words, environment());
  if (!options) {
    std::fprintf(stderr, "quorate serve: %s\n", options.error().message.c_str());
    return 2;
  }
  if (options.value().show_help) {
    std::fputs(serve_help().c_str(), stdout);
    return 0;
  }
  if (options.value().show_version) {
    std::printf("etcd Version: %s\nQuorate Version: %s\n",
                options.value().emulated_etcd_version.c_str(), QUORATE_VERSION);
    return 0;
  }
  const auto log = ServeLog::open(options.value().log);
  if (!log) {
    std::fprintf(stderr, "quorate serve: %s\n", log.error().message.c_str());
    return 2;
  }
  rpc::silence_protobuf_log();
  return serve(options.value(), *log.value());
}

}  // namespace quorate::server
