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
#include <fstream>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/text.h"
#include "env/posix/env.h"
#include "server/cli/http_port.h"
#include "server/cli/run_with_log.h"
#include "server/config/member_folder.h"
#include "server/config/memory_limit.h"
#include "server/config/memory_shares.h"
#include "server/config/serve_options.h"
#include "server/config/server_config.h"
#include "server/grpc/protobuf_log.h"
#include "server/http/options.h"
#include "server/logging/server_log.h"
#include "server/logging/trace_file.h"
#include "server/member/member.h"
#include "server/store/rocks/rocks_engine.h"
#include "server/tools/migrate/migration.h"

namespace quorate::server {

Result<void> notify(std::string_view socket, std::string_view state) {
  if (socket.empty()) {
    return {};
  }
  const std::string named = fmt::format("NOTIFY_SOCKET: '{}'", socket);
  sockaddr_un to{};
  to.sun_family = AF_UNIX;
  if ((socket.front() != '/' && socket.front() != '@') || socket.size() >= sizeof to.sun_path) {
    return invalid(fmt::format("{} is not the path of a socket", named));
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
  if (!sent) {
    return invalid(fmt::format("{}: {}", named, why));
  }
  return {};
}

namespace {

// Wakes ServerProcess::run(), and has no other effect.
constexpr int kWakeSignal = SIGURG;

// Blocks the signals for this thread and all threads that it starts, so that only
// ServerProcess::run() receives them.
sigset_t block_signals() {
  sigset_t signals;
  ::sigemptyset(&signals);
  for (const int each : {SIGTERM, SIGINT, SIGUSR1, SIGUSR2, SIGHUP, kWakeSignal}) {
    ::sigaddset(&signals, each);
  }
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  return signals;
}

// Sets the size limit to 1 byte, because Linux ignores a limit of 0 if it pipes core dumps to a
// program. If the hard limit is already 0, the call fails and the limit stays.
void disable_core_dumps() {
  constexpr rlimit kOneByte{1, 1};
  ::setrlimit(RLIMIT_CORE, &kOneByte);
}

// Notifies systemd (sd_notify). A failure is logged and otherwise ignored.
void notify_systemd(Logger& log, const char* state) {
  const char* socket = std::getenv("NOTIFY_SOCKET");
  if (const auto sent = notify(socket != nullptr ? socket : "", state); !sent) {
    log.warn("cannot notify systemd", {{"error", sent.error().message}});
  }
}

// Returns how many files the store may keep open. A table has 10 to 64 MB.
int store_files() {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  return static_cast<int>(std::clamp<rlim_t>(files.rlim_max / 16, 512, 8192));
}

// Raises the limit of open files to the maximum that the system allows, as Go programs do. Returns
// how many clients can connect. The store, the log and health checks need files as well, so some
// are reserved for them.
std::uint64_t allow_connections(Logger& log, const ServeOptions& options) {
  const std::uint64_t wanted = options.max_connections;
  constexpr std::uint64_t kOtherFiles = 188;
  const std::uint64_t own = static_cast<std::uint64_t>(store_files()) + kOtherFiles +
                            http::HttpOptions{}.max_page_connections;
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  const std::uint64_t all = files.rlim_max;
  const std::uint64_t left = all - std::min(own, all / 4 * 3);
  // Many systems allow fewer files than the default needs, but enough for most clusters.
  constexpr std::uint64_t kEnoughConnections = 1000;
  if (left < wanted && left >= kEnoughConnections && !options.given.contains("max-connections")) {
    log.info("--max-connections lowered to fit the open file limit",
             {{"files", all}, {"connections", left}});
  } else if (left < wanted) {
    log.warn(
        "--max-connections needs more open files than the system allows; raise the service's "
        "LimitNOFILE or `ulimit -n`",
        {{"files", all}, {"connections", left}});
  }
  return std::min(left, wanted);
}

// Reads a file of /proc or /sys. env::read_all() cannot, because these files have no true size.
std::string read_system_file(const std::string& path) {
  std::ostringstream content;
  content << std::ifstream{path}.rdbuf();
  return content.str();
}

// Returns --memory-budget, or else the limit that Linux sets.
std::uint64_t choose_memory_budget(Logger& log, const ServeOptions& options) {
  const std::optional<MemoryLimit> limit = find_memory_limit(read_system_file);
  MemoryLimit budget{options.memory_budget, "--memory-budget"};
  if (budget.bytes == 0) {
    constexpr std::uint64_t kAssumedMemory = std::uint64_t{4} << 30U;
    budget = limit.value_or(MemoryLimit{kAssumedMemory, "assumed, because /proc is unreadable"});
  } else if (limit && limit->bytes < budget.bytes) {
    log.warn("--memory-budget exceeds the available memory, so Linux may kill this member",
             {{"available-bytes", limit->bytes}, {"source", limit->source}});
  }
  if (budget.bytes < kMinMemoryBudget) {
    log.warn("memory budget raised to the minimum; give this member more memory",
             {{"bytes", budget.bytes}, {"minimum-bytes", kMinMemoryBudget}});
    budget.bytes = kMinMemoryBudget;
  }
  log.info("memory budget set", {{"bytes", budget.bytes}, {"source", budget.source}});
  return budget.bytes;
}

void warn_of_weak_protection(Logger& log, const ServeOptions& options, const ServerConfig& config) {
  for (const std::string& warning : key_file_warnings(options)) {
    log.warn("a private key is not protected", {{"reason", warning}});
  }
  const tls::TlsOptions& peer = options.peer_tls;
  const auto content_of = [](const std::string& path) {
    constexpr std::size_t kMaxCaFileBytes = std::size_t{16} << 20U;
    env::PosixFiles files;
    const auto content = env::read_all(files, path, kMaxCaFileBytes);
    return content ? *content : std::string{};
  };
  if (!peer.trusted_ca.empty() &&
      content_of(peer.trusted_ca) == content_of(options.client_tls.trusted_ca) &&
      peer.allowed_common_names.empty() && peer.allowed_hosts.empty()) {
    log.warn(
        "clients and members have the same CA, so every client can connect as a member; set "
        "--peer-cert-allowed-hostname or --peer-cert-allowed-cn, or use two CAs");
  }
  const auto own = tls::examine_certificate(peer.certificate, "", "");
  const auto has_host = [&peer](const std::string& host) {
    const auto report = tls::examine_certificate(peer.certificate, "", host);
    return report && report->problems.empty();
  };
  if (own && peer.client_certificate.empty() &&
      (!peer.allowed_common_names.empty() || !peer.allowed_hosts.empty()) &&
      !std::ranges::contains(peer.allowed_common_names, own->common_name) &&
      std::ranges::none_of(peer.allowed_hosts, has_host)) {
    log.warn(
        "the peer certificate contains none of the names that this member allows for members, so "
        "other members with the same flags will reject it; use a member's certificate",
        {{"file", peer.certificate}});
  }
  if (config.peers_permit_plain_text ||
      std::ranges::any_of(config.listen_clients, &ListenUrl::permits_plain_text)) {
    log.warn(
        "connections without TLS are accepted, too; remove the http:// URLs of the flags "
        "--listen-client-urls and --listen-peer-urls when all clients and members use TLS");
  } else if (config.client_tls &&
             !std::ranges::all_of(config.listen_clients, &ListenUrl::uses_tls)) {
    log.warn("some URLs of --listen-client-urls do not use TLS; their clients need no certificate");
  }
}

bool is_memory_scarce(std::uint64_t budget) {
  std::uint64_t virtual_pages = 0;
  std::uint64_t resident_pages = 0;
  std::istringstream{read_system_file("/proc/self/statm")} >> virtual_pages >> resident_pages;
  const std::uint64_t margin = std::min(budget / 3, std::uint64_t{1} << 30U);
  return resident_pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE)) > budget - margin;
}

// Runs a member with RocksDB and an HTTP server, and connects it to signals and to systemd.
class ServerProcess final : private MemberHost {
 public:
  ServerProcess(env::Env& env, ServerLog& log, const ServeOptions& options)
      : env_(env), log_(log), options_(options) {}

  // Handles signals until the member has stopped. Returns the exit code, or nullopt if a new member
  // must start.
  std::optional<int> run(const ServerConfig& config, const sigset_t& signals) {
    Result<void> folders;
    {
      Member member{env_, log_, *this, options_, config};
      std::future<Result<void>> check;  // on another thread, because a dead mount blocks it
      for (std::uint64_t tick = 1; exit_code_ == kRunning; ++tick) {
        constexpr timespec kTenthOfASecond{0, 100'000'000};
        const int signal = ::sigtimedwait(&signals, nullptr, &kTenthOfASecond);
        if (signal > 0 && signal != kWakeSignal && (exit_code_ == kRunning || restarts_)) {
          on_signal(signal, member);
        }
        release_memory_if_needed();
        log_.report_drops(env_.now());
        if (check.valid() && check.wait_for(Duration{0}) == std::future_status::ready) {
          folders = check.get();
        }
        if (!folders) {
          member.stop(Member::Flush::kNo);
        } else if (!check.valid() && (tick % 10 == 0 || signal > 0)) {
          check = std::async(std::launch::async, [this] { return check_folders(); });
        }
        if ((has_stop_signal_ || is_stopping_ || !folders) && !watchdog_.joinable()) {
          exit_after(kStopTimeout + options_.election_timeout, folders);
        }
      }
      exit_after(restarts_ && !has_stop_signal_ ? kStopTimeout : kCloseTimeout, folders);
      if (folders) {
        folders = check_folders();
      }
      if (!folders) {
        exit_code_ = 1;
        restarts_ = false;
        exit_after(kCloseTimeout, folders);
      }
    }
    watchdog_ = {};
    // The member's threads have ended, so this is the last line of the log.
    log_directory_error(folders);
    if (restarts_ && !has_stop_signal_) {
      return std::nullopt;
    }
    if (exit_code_ == 0) {  // otherwise, the error remains the last line
      log_.info("stopped");
    }
    return exit_code_.load();
  }

 private:
  static constexpr int kRunning = -1;
  // The time for a whole shutdown, apart from the leadership transfer.
  static constexpr Duration kStopTimeout = std::chrono::seconds{20};
  // The time for closing the files of a member that has stopped.
  static constexpr Duration kCloseTimeout = std::chrono::seconds{3};

  // Logs the result of check_folders() if it is an error.
  void log_directory_error(const Result<void>& folders) {
    if (!folders) {
      log_.error("member stopped because a directory was replaced or removed",
                 {{"error", folders.error().message}});
    }
  }

  // Ends the process after the timeout, unless `watchdog_` is replaced first. A thread that waits
  // for a hanging disk can't be interrupted. Exiting is as safe as a crash.
  void exit_after(Duration timeout, const Result<void>& folders) {
    watchdog_ = std::jthread{[this, timeout, folders](const std::stop_token& stop) {
      std::promise<void> stopped;
      const std::stop_callback on_stop{stop, [&stopped] { stopped.set_value(); }};
      if (stopped.get_future().wait_for(timeout) == std::future_status::timeout) {
        log_.warn("shutdown timed out, exiting without closing the WAL and the store",
                  {{"advice", "no acknowledged write is lost; check the disks for stalled I/O"}});
        log_directory_error(folders);
        exit_at_once(log_, has_stop_signal_ && exit_code_ != 1 ? 0 : 1);
      }
    }};
  }

  // The allocator keeps freed memory for half a minute, which saves CPU time. But a growing index
  // or a compaction frees so much in this time that Linux would kill a member in a small container.
  // A connection flood does the same, and must stay within its part of the budget.
  void release_memory_if_needed() {
    const rpc::Router* const router = router_;
    const std::uint64_t evictions = router == nullptr
                                        ? 0
                                        : router->cut_offs(rpc::CutOff::kUnauthenticatedMemory) +
                                              router->cut_offs(rpc::CutOff::kConnections);
    if (std::exchange(evictions_, evictions) != evictions ||
        is_memory_scarce(options_.memory_budget)) {
      env_.release_memory();
    }
  }

  Result<void> check_folders() {
    return check_pinned_folders(options_.data_dir, options_.wal_dir, env_.files());
  }

  void on_signal(int signal, Member& member) {
    if (signal == SIGUSR1 || signal == SIGUSR2) {
      const Severity level =
          signal == SIGUSR1 ? log_.increase_verbosity() : log_.reduce_verbosity();
      log_.write(level, "log level changed", Logger::Fields{{"log-level", name_of(level)}});
    } else if (signal == SIGHUP) {
      member.reload_certificates();
    } else {
      log_.info("received a shutdown signal");
      has_stop_signal_ = true;
      member.stop();
    }
  }

  std::unique_ptr<kv::Store> make_store(const StoreSettings& settings) override {
    kv::RocksOptions rocks;
    rocks.disk_is_full = settings.on_disk_full;
    rocks.on_fault = settings.on_fault;
    rocks.pinned_in = &env_.files();
    rocks.max_open_files = store_files();
    rocks.write_buffer_bytes = options_.write_buffer_bytes;
    rocks.block_cache_bytes = options_.block_cache_bytes;
    return std::make_unique<kv::Store>(
        std::make_unique<kv::RocksEngine>(settings.directory, rocks, settings.ending),
        settings.listener, kv::kCommandVersion, settings.limits);
  }

  Result<std::unique_ptr<ClientPort>> open_port(const ServerConfig& config,
                                                const rpc::Router& router,
                                                tls::TlsPort* tls) override {
    // From now on, the directory can contain writes of clients.
    QUORATE_RETURN_IF_ERROR(migrate::block_etcd(env_.files(), {options_.data_dir}));
    router_ = &router;
    return open_http_port(env_, options_, config, router, tls);
  }

  Result<TraceWriter> open_trace(NodeId self) override {
    if (options_.trace_file.empty()) {
      return TraceWriter{};
    }
    auto opened = TraceFile::open(env_, log_, options_.trace_file, self, options_.name);
    QUORATE_RETURN_IF_ERROR(opened);
    trace_file_ = std::move(*opened);
    return TraceWriter{std::bind_front(&TraceFile::add, trace_file_.get())};
  }

  void audit(const AuditRecord& record) override {
    log_.audit({{"method", record.method},
                {"user", record.user},
                {"remote-addr", record.peer},
                {"result", record.result},
                {"request", record.request}});
  }

  void on_ready() override { notify_systemd(log_, "READY=1"); }
  void will_restart() override { restarts_ = true; }
  void on_stopping() override {
    is_stopping_ = true;
    if (!restarts_) {  // otherwise systemd would kill the process after its timeout for a stop
      notify_systemd(log_, "STOPPING=1");
    }
  }
  void on_stopped(const Result<void>& result) override {
    exit_code_ = result ? 0 : 1;
    ::kill(::getpid(), kWakeSignal);
  }

  env::Env& env_;
  ServerLog& log_;
  const ServeOptions& options_;
  std::unique_ptr<TraceFile> trace_file_;
  std::atomic<int> exit_code_{kRunning};
  std::atomic<bool> restarts_ = false;
  std::atomic<const rpc::Router*> router_ = nullptr;  // of the member, once its port is open
  std::uint64_t evictions_ = 0;  // connections that the port had closed at the last check
  std::atomic<bool> is_stopping_ = false;
  std::atomic<bool> has_stop_signal_ = false;
  std::jthread watchdog_;
};

// Logs an error that prevents the start, and returns the exit code.
int fail(Logger& log, const Error& error) {
  log.error("the member cannot start", {{"error", error.message}});
  return 1;
}

// Returns the exit code, or nullopt if a new member must start.
std::optional<int> run_member(env::Env& env, const ServeOptions& options, ServerLog& log,
                              const sigset_t& signals) {
  auto config = make_server_config(options, env);
  if (!config) {
    return fail(log, config.error());
  }
  for (const auto load : {load_peer_certificates, load_client_certificates, load_token_keys}) {
    if (auto loaded = load(options, *config); !loaded) {
      return fail(log, loaded.error());
    }
  }
  warn_of_weak_protection(log, options, *config);
  return ServerProcess{env, log, options}.run(*config, signals);
}

int serve(ServeOptions options, ServerLog& log) {
  const sigset_t signals = block_signals();
  apply_memory_budget(choose_memory_budget(log, options), options);
  options.max_connections = allow_connections(log, options);
  for (const std::string& warning : options.warnings) {
    log.warn("a flag needs attention", {{"reason", warning}});
  }
  env::PosixEnv env;
  if (!options.core_dumps) {
    disable_core_dumps();
  }
  if (auto ready = migrate::make_servable(env, {options.data_dir, options.wal_dir}, log); !ready) {
    return fail(log, ready.error());
  }
  // The pins also last through restarts within this process.
  const auto pins = pin_folders(options.data_dir, options.wal_dir, env.files());
  if (!pins) {
    return fail(log, pins.error());
  }
  if (!env.files().exists("/proc/self/fd")) {
    log.warn("/proc is not mounted, so the store could damage a volume that is mounted later");
  }
  while (true) {
    if (const std::optional<int> exit_code = run_member(env, options, log, signals)) {
      return *exit_code;
    }
  }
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
  if (options->show_help) {
    std::fputs(serve_help().c_str(), stdout);
    return 0;
  }
  if (options->show_version) {
    std::printf("etcd Version: %s\nQuorate Version: %s\n", options->emulated_etcd_version.c_str(),
                QUORATE_VERSION);
    return 0;
  }
  const auto log = ServerLog::open(options->log);
  if (!log) {
    std::fprintf(stderr, "quorate serve: %s\n", log.error().message.c_str());
    return 2;
  }
  rpc::silence_protobuf_log();
  return run_with_log(**log, [&] { return serve(*options, **log); });
}

}  // namespace quorate::server
