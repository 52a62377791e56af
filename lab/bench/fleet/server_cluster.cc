#include "lab/bench/fleet/server_cluster.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <utility>

#include "env/posix/descriptor.h"
#include "env/posix/system.h"
#include "lab/bench/child_process.h"
#include "server/proto/kv.pb.h"
#include "server/proto/maintenance.pb.h"

extern char** environ;  // NOLINT(readability-redundant-declaration)

namespace quorate::bench {
namespace {

// Starts a program. Its standard output and standard error go to the file descriptor `out`.
Result<pid_t> spawn_program(const std::vector<std::string>& program, int out) {
  // setpriv makes the kernel kill the program when this process ends.
  std::vector<std::string> words{"setpriv", "--pdeathsig", "KILL", "--"};
  words.insert(words.end(), program.begin(), program.end());
  std::vector<char*> arguments;
  for (std::string& word : words) {
    arguments.push_back(word.data());
  }
  arguments.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  ::posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&actions, out, STDERR_FILENO);
  pid_t process = 0;
  const int error =
      ::posix_spawnp(&process, "setpriv", &actions, nullptr, arguments.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  if (error != 0) {
    return env::refused("start", "setpriv (package util-linux) " + program.front(), error);
  }
  return process;
}

// Returns the disk space of all files below a directory, in bytes.
double disk_of(const std::string& directory) {
  double bytes = 0;
  std::set<ino_t> counted;  // snapshots have hard links to the files of the store
  std::error_code unknown;
  for (std::filesystem::recursive_directory_iterator at{directory, unknown}, end;
       !unknown && at != end; at.increment(unknown)) {
    struct stat what{};
    if (::lstat(at->path().c_str(), &what) == 0 && counted.insert(what.st_ino).second) {
      bytes += static_cast<double>(what.st_blocks) * 512;
    }
  }
  return bytes;
}

// Runs a program until it ends, and returns its output. Returns an error if it fails.
Result<std::string> run_program(const std::vector<std::string>& words) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) {
    return env::refused("make", "a pipe", errno);
  }
  const env::Descriptor in{ends[0]};
  env::Descriptor out{ends[1]};
  const auto process = spawn_program(words, out.number());
  if (!process) {
    return process.error();
  }
  out = env::Descriptor{};
  std::string printed;
  std::array<char, 4096> buffer{};
  for (ssize_t count = 1; count > 0 || (count < 0 && errno == EINTR);) {
    count = ::read(in.number(), buffer.data(), buffer.size());
    printed.append(buffer.data(), static_cast<std::size_t>(count > 0 ? count : 0));
  }
  int status = 0;
  while (::waitpid(process.value(), &status, 0) < 0 && errno == EINTR) {
  }
  if (status != 0) {
    return Error{ErrorCode::kIo, words.front() + " failed: " + printed};
  }
  return printed;
}

}  // namespace

Result<std::unique_ptr<ServerProcess>> ServerProcess::start(const std::vector<std::string>& words,
                                                            const std::string& log) {
  auto out = env::open_descriptor(log, O_WRONLY | O_CREAT | O_APPEND, "write");
  if (!out) {
    return out.error();
  }
  const auto process = spawn_program(words, out.value().number());
  if (!process) {
    return process.error();
  }
  return std::unique_ptr<ServerProcess>{new ServerProcess{process.value()}};
}

ServerProcess::~ServerProcess() { kill(); }

void ServerProcess::kill() { kill_and_wait(process_); }

void ServerProcess::terminate() {
  if (runs()) {
    ::kill(process_, SIGTERM);
  }
}

bool ServerProcess::runs() {
  if (process_ > 0 && ::waitpid(process_, &wait_status_, WNOHANG) == process_) {
    process_ = 0;
  }
  return process_ > 0;
}

double ServerProcess::cpu_us() const {
  std::ifstream file{"/proc/" + std::to_string(process_) + "/stat"};
  std::string line;
  std::getline(file, line);
  // Field 2 is the name, which can contain spaces and brackets. Fields 14 and 15 are the CPU time
  // in user mode and in the kernel.
  const std::size_t name_end = line.rfind(')');
  std::istringstream fields{name_end == std::string::npos ? "" : line.substr(name_end + 1)};
  std::string passed_over;
  for (int field = 3; field < 14; ++field) {
    fields >> passed_over;
  }
  double user = 0;
  double system = 0;
  fields >> user >> system;
  return (user + system) * 1e6 / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

std::uint64_t ServerProcess::memory_bytes(const std::string& field) const {
  std::ifstream file{"/proc/" + std::to_string(process_) + "/status"};
  for (std::string word; file >> word;) {
    if (word == field + ":") {
      std::uint64_t kibibytes = 0;
      file >> kibibytes;
      return kibibytes << 10U;
    }
  }
  return 0;
}

void ServerProcess::reset_peak_memory() const {
  std::ofstream{"/proc/" + std::to_string(process_) + "/clear_refs"} << "5";
}

Result<std::string> find_program(const std::string& name, const std::string& package) {
  const char* path = std::getenv("PATH");
  std::istringstream folders{path != nullptr ? path : "/usr/bin"};
  for (std::string folder; std::getline(folders, folder, ':');) {
    const std::string candidate = folder + "/" + name;
    std::error_code unknown;
    if (std::filesystem::is_regular_file(candidate, unknown) &&
        ::access(candidate.c_str(), X_OK) == 0) {
      return candidate;
    }
  }
  return Error{ErrorCode::kNotFound,
               "there is no program " + name + " in PATH; install Debian's package " + package};
}

namespace {

constexpr Duration kServingTimeout = std::chrono::minutes{5};  // a long log may have to be read
constexpr Duration kTryTimeout = std::chrono::seconds{10};
constexpr Duration kBetweenTries = std::chrono::milliseconds{5};

std::string name_of(ServerKind kind) { return kind == ServerKind::kEtcd ? "etcd" : "quorate"; }

std::string member_name(std::size_t which) { return "m" + std::to_string(which + 1); }

// Returns the path of the program `quorate`, which is in the same folder as this program.
std::string quorate_program() {
  std::error_code unknown;
  return std::filesystem::read_symlink("/proc/self/exe", unknown).parent_path() / "quorate";
}

etcdserverpb::RangeRequest some_read(bool linearizable) {
  etcdserverpb::RangeRequest request;
  request.set_key("nothing has this key");
  request.set_serializable(!linearizable);
  return request;
}

}  // namespace

Result<std::unique_ptr<ServerCluster>> ServerCluster::start(const Setting& setting,
                                                            ClusterOptions options) {
  if (options.program.empty()) {
    const auto program = options.kind == ServerKind::kEtcd ? find_program("etcd", "etcd-server")
                                                           : Result<std::string>{quorate_program()};
    QUORATE_RETURN_IF_ERROR(program);
    options.program = program.value();
  }
  const std::size_t size = options.size;
  std::unique_ptr<ServerCluster> cluster{new ServerCluster{setting, std::move(options)}};
  auto directory = TemporaryDirectory::make(setting.directory);
  if (!directory) {
    return directory.error();
  }
  cluster->directory_ = std::move(directory.value());
  QUORATE_RETURN_IF_ERROR(setting.uses_tls ? cluster->create_certificates() : Result<void>{});
  if (cluster->kind() == ServerKind::kEtcd) {
    // etcd serves gRPC over TLS much faster if HTTP has its own port. Old versions have no such
    // flag.
    const auto help = run_program({cluster->options_.program, "--help"});
    cluster->has_http_port_ = help && help->contains("--listen-client-http-urls");
  }
  const auto ports = choose_ports(4 * (size + 1));
  if (!ports) {
    return ports.error();
  }
  for (std::size_t i = 0; i < ports.value().size(); i += 4) {
    cluster->ports_.push_back({(*ports)[i], (*ports)[i + 1], (*ports)[i + 2], (*ports)[i + 3]});
  }
  for (std::size_t i = 0; i < size; ++i) {
    QUORATE_RETURN_IF_ERROR(cluster->start_again(i));
  }
  for (std::size_t i = 0; i < size; ++i) {
    QUORATE_RETURN_IF_ERROR(cluster->await_read(i, true));
  }
  return cluster;
}

// Creates one certificate, which all members and clients use.
Result<void> ServerCluster::create_certificates() {
  const std::string path = directory_->path() + "/";
  const auto made = run_program({quorate_program(), "cert", "create", "all", "--host", "127.0.0.1",
                                 "--dir", directory_->path()});
  auto loaded = tls::Credentials::load({.certificate = path + "all.pem",
                                        .key = path + "all.key",
                                        .trusted_ca = path + "ca.pem",
                                        .protocols = {"h2"}});
  if (!made || !loaded) {
    return made ? loaded.error() : made.error();
  }
  tls_ = std::move(loaded.value());
  for (const std::string prefix : {"--", "--peer-"}) {
    tls_flags_.insert(
        tls_flags_.end(),
        {prefix + "cert-file=" + path + "all.pem", prefix + "key-file=" + path + "all.key",
         prefix + "trusted-ca-file=" + path + "ca.pem", prefix + "client-cert-auth=true"});
  }
  return {};
}

std::string ServerCluster::url(std::uint16_t port) const {
  return (tls_ ? "https://127.0.0.1:" : "http://127.0.0.1:") + std::to_string(port);
}

std::string ServerCluster::directory(std::size_t which) const {
  return directory_->path() + "/" + member_name(which);
}

std::vector<std::string> ServerCluster::words(std::size_t which) const {
  std::string all;
  for (std::size_t i = 0; i < std::max(size(), which + 1); ++i) {
    all += (i == 0 ? "" : ",") + member_name(i) + "=" + peer_url(i);
  }
  std::vector<std::string> words = options_.launcher;
  words.push_back(options_.program);
  if (kind() == ServerKind::kQuorate) {
    words.emplace_back("serve");
  }
  const std::string client = url(ports_[which].client);
  const std::string peer = peer_url(which);
  words.insert(words.end(), {"--name",
                             member_name(which),
                             "--data-dir",
                             directory(which),
                             "--listen-client-urls",
                             client,
                             "--advertise-client-urls",
                             client,
                             "--listen-peer-urls",
                             peer,
                             "--initial-advertise-peer-urls",
                             peer,
                             "--initial-cluster",
                             all,
                             "--initial-cluster-state",
                             which < size() ? "new" : "existing",
                             "--initial-cluster-token",
                             "bench",
                             "--log-level",
                             "error"});
  // The defaults of both servers.
  words.insert(words.end(), {"--heartbeat-interval=100", "--election-timeout=1000"});
  if (kind() == ServerKind::kEtcd) {
    // kubeadm's setting, and the default since etcd 3.6. It saves memory and shortens a restart.
    words.emplace_back("--snapshot-count=10000");
  }
  if (has_http_port_) {
    words.push_back("--listen-client-http-urls=" + url(ports_[which].http));
  }
  words.insert(words.end(), tls_flags_.begin(), tls_flags_.end());
  words.push_back("--listen-metrics-urls=http://127.0.0.1:" + std::to_string(metrics_port(which)));
  words.insert(words.end(), options_.flags.begin(), options_.flags.end());
  return words;
}

bool ServerCluster::runs(std::size_t which) {
  const MutexLock lock{mutex_};
  return processes_.at(which)->runs();
}

void ServerCluster::kill(std::size_t which) {
  const MutexLock lock{mutex_};
  killed_cpu_us_ += processes_.at(which)->cpu_us();
  processes_.at(which)->kill();
}

Result<void> ServerCluster::stop(std::size_t which) {
  {
    const MutexLock lock{mutex_};
    processes_.at(which)->terminate();
  }
  const Instant end = env::read_clock() + kServingTimeout;
  while (env::read_clock() < end) {
    QUORATE_RETURN_IF_ERROR(pause(setting_, kBetweenTries));
    const MutexLock lock{mutex_};
    ServerProcess& member = *processes_.at(which);
    const double used_us = member.cpu_us();
    if (member.runs()) {
      continue;
    }
    killed_cpu_us_ += used_us;
    // After a graceful stop, etcd sends the signal to itself again.
    if (member.wait_status() == (kind() == ServerKind::kEtcd ? SIGTERM : 0)) {
      return {};
    }
    return Error{ErrorCode::kIo, member_name(which) +
                                     " has failed after SIGTERM, with the wait status " +
                                     std::to_string(member.wait_status())};
  }
  kill(which);
  return Error{ErrorCode::kIo, member_name(which) + " has not ended after SIGTERM"};
}

Result<void> ServerCluster::start_again(std::size_t which) {
  auto started = ServerProcess::start(words(which), directory(which) + ".log");
  if (!started) {
    return started.error();
  }
  const MutexLock lock{mutex_};
  processes_[which] = std::move(started.value());
  return {};
}

Result<void> ServerCluster::await_read(std::size_t which, bool linearizable) {
  const Instant end = env::read_clock() + kServingTimeout;
  std::string last = "it has not opened its port";
  while (env::read_clock() < end && runs(which)) {
    ClientLoop loop;
    if (auto connection = loop.connect(port(which))) {
      const auto answer =
          ask<etcdserverpb::RangeResponse>(loop, *connection.value(), "/etcdserverpb.KV/Range",
                                           some_read(linearizable), kTryTimeout);
      if (answer) {
        return {};
      }
      last = answer.error().message;
    }
    if (auto waited = pause(setting_, kBetweenTries); !waited) {
      return waited;
    }
  }
  std::ifstream log{directory(which) + ".log"};
  std::string line;
  for (std::string each; std::getline(log, each);) {
    line = each;
  }
  return Error{ErrorCode::kIo, "a member of " + name_of(kind()) + " does not answer (" + last +
                                   "); the last line of its log: " + line};
}

Result<std::size_t> ServerCluster::leader() {
  const Instant end = env::read_clock() + kServingTimeout;
  while (env::read_clock() < end) {
    std::vector<std::uint64_t> ids;
    std::vector<std::uint64_t> leaders;
    for (std::size_t i = 0; i < size(); ++i) {
      const auto response = status(i);
      QUORATE_RETURN_IF_ERROR(response);
      ids.push_back(response.value().header().member_id());
      leaders.push_back(response.value().leader());
    }
    const auto found = std::ranges::find(ids, leaders[0]);
    if (found != ids.end() && std::ranges::count(leaders, leaders[0]) == std::ssize(leaders)) {
      return static_cast<std::size_t>(found - ids.begin());
    }
    QUORATE_RETURN_IF_ERROR(pause(setting_, kBetweenTries));
  }
  return Error{ErrorCode::kIo, "the members of " + name_of(kind()) + " have not found a leader"};
}

double ServerCluster::cpu_us() const {
  const MutexLock lock{mutex_};
  double all = killed_cpu_us_;
  for (const auto& [which, process] : processes_) {
    all += process->cpu_us();
  }
  return all;
}

std::uint64_t ServerCluster::memory_bytes(const std::string& field) const {
  const MutexLock lock{mutex_};
  std::uint64_t highest = 0;
  for (const auto& [which, process] : processes_) {
    highest = std::max(highest, process->memory_bytes(field));
  }
  return highest;
}

void ServerCluster::reset_peak_memory() const {
  const MutexLock lock{mutex_};
  for (const auto& [which, process] : processes_) {
    process->reset_peak_memory();
  }
}

double ServerCluster::disk_bytes() const {
  double highest = 0;
  for (std::size_t i = 0; i < size(); ++i) {
    highest = std::max(highest, disk_of(directory(i)));
  }
  return highest;
}

Result<etcdserverpb::StatusResponse> ServerCluster::status(std::size_t which) const {
  return ask<etcdserverpb::StatusResponse>(port(which), "/etcdserverpb.Maintenance/Status",
                                           etcdserverpb::StatusRequest{});
}

Result<std::int64_t> ServerCluster::revision() {
  const auto answer =
      ask<etcdserverpb::RangeResponse>(port(0), "/etcdserverpb.KV/Range", some_read(true));
  return answer ? Result<std::int64_t>{answer.value().header().revision()} : answer.error();
}

Result<std::uint32_t> ServerCluster::hash(std::size_t which, std::int64_t revision) {
  etcdserverpb::HashKVRequest request;
  request.set_revision(revision);
  const auto answer = ask<etcdserverpb::HashKVResponse>(
      port(which), "/etcdserverpb.Maintenance/HashKV", request, kServingTimeout);
  return answer ? Result<std::uint32_t>{answer.value().hash()} : answer.error();
}

// Reads from each member before it requests the hash, because a member has reached the revision
// only after a linearizable read.
Result<void> ServerCluster::expect_agreement(std::int64_t revision) {
  std::vector<std::uint32_t> hashes(size());
  for (std::size_t i = 0; i < size(); ++i) {
    if (auto caught_up = await_read(i, true); !caught_up) {
      return caught_up;
    }
    const auto found = hash(i, revision);
    if (!found) {
      return found.error();
    }
    hashes[i] = found.value();
  }
  if (std::ranges::count(hashes, hashes[0]) != std::ssize(hashes)) {
    return Error{ErrorCode::kCorrupt, "the members of " + name_of(kind()) +
                                          " have different data at revision " +
                                          std::to_string(revision)};
  }
  return {};
}

}  // namespace quorate::bench
