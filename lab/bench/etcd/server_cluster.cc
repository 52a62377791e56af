#include "lab/bench/etcd/server_cluster.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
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

void ServerProcess::pause() { ::kill(process_, SIGSTOP); }
void ServerProcess::go_on() { ::kill(process_, SIGCONT); }

void ServerProcess::kill() { kill_and_wait(process_); }

bool ServerProcess::runs() {
  if (process_ > 0 && ::waitpid(process_, nullptr, WNOHANG) == process_) {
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

std::string name_of(ServerKind kind) { return kind == ServerKind::kEtcd ? "etcd" : "quorate"; }

Result<std::unique_ptr<ServerCluster>> ServerCluster::start(const Setting& setting,
                                                            ServerKind kind) {
  std::unique_ptr<ServerCluster> cluster{new ServerCluster{setting, kind}};
  auto program = kind == ServerKind::kEtcd ? find_program("etcd", "etcd-server")
                                           : Result<std::string>{quorate_program()};
  if (!program) {
    return program.error();
  }
  cluster->program_ = program.value();
  auto directory = TemporaryDirectory::make(setting.directory);
  if (!directory) {
    return directory.error();
  }
  cluster->directory_ = std::move(directory.value());
  QUORATE_RETURN_IF_ERROR(setting.uses_tls ? cluster->create_certificates() : Result<void>{});
  const auto ports = choose_ports(2 * kSize);
  if (!ports) {
    return ports.error();
  }
  std::copy_n(ports.value().begin(), kSize, cluster->client_ports_.begin());
  std::copy_n(ports.value().begin() + kSize, kSize, cluster->peer_ports_.begin());
  for (std::size_t i = 0; i < kSize; ++i) {
    QUORATE_RETURN_IF_ERROR(cluster->start_again(i));
  }
  for (std::size_t i = 0; i < kSize; ++i) {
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
    tls_flags_.insert(tls_flags_.end(), {prefix + "cert-file=" + path + "all.pem",
                                         prefix + "key-file=" + path + "all.key",
                                         prefix + "trusted-ca-file=" + path + "ca.pem"});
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
  for (std::size_t i = 0; i < kSize; ++i) {
    all += (i == 0 ? "" : ",") + member_name(i) + "=" + url(peer_ports_[i]);
  }
  std::vector<std::string> words{program_};
  if (kind_ == ServerKind::kQuorate) {
    words.emplace_back("serve");
  }
  const std::string client = url(client_ports_[which]);
  const std::string peer = url(peer_ports_[which]);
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
                             "new",
                             "--initial-cluster-token",
                             "bench",
                             "--log-level",
                             "error"});
  // These are etcd's defaults. Quorate's own are shorter, which would shorten its failover.
  words.insert(words.end(), {"--heartbeat-interval=100", "--election-timeout=1000"});
  words.insert(words.end(), tls_flags_.begin(), tls_flags_.end());
  return words;
}

Result<void> ServerCluster::start_again(std::size_t which) {
  auto started = ServerProcess::start(words(which), directory(which) + ".log");
  if (!started) {
    return started.error();
  }
  processes_[which] = std::move(started.value());
  return {};
}

Result<void> ServerCluster::await_read(std::size_t which, bool linearizable) {
  const Instant end = env::read_clock() + kServingTimeout;
  std::string last = "it has not opened its port";
  while (env::read_clock() < end && processes_[which]->runs()) {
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
  return Error{ErrorCode::kIo, "a member of " + name_of(kind_) + " does not answer (" + last +
                                   "); the last line of its log: " + line};
}

Result<void> ServerCluster::connect_idle_clients(ClientLoop& loop) const {
  for (std::size_t i = 0; i < 2 * kSize; ++i) {
    auto connection = loop.connect(port(i % kSize));
    if (!connection) {
      return connection.error();
    }
    const auto answer = ask<etcdserverpb::RangeResponse>(
        loop, *connection.value(), "/etcdserverpb.KV/Range", some_read(false));
    if (!answer) {
      return answer.error();
    }
  }
  return {};
}

Result<std::size_t> ServerCluster::leader() {
  const Instant end = env::read_clock() + kServingTimeout;
  while (env::read_clock() < end) {
    std::array<std::uint64_t, kSize> ids{};
    std::array<std::uint64_t, kSize> leaders{};
    for (std::size_t i = 0; i < kSize; ++i) {
      ClientLoop loop;
      auto connection = loop.connect(port(i));
      if (!connection) {
        return connection.error();
      }
      auto status = ask<etcdserverpb::StatusResponse>(loop, *connection.value(),
                                                      "/etcdserverpb.Maintenance/Status",
                                                      etcdserverpb::StatusRequest{});
      if (!status) {
        return status.error();
      }
      ids[i] = status.value().header().member_id();
      leaders[i] = status.value().leader();
    }
    const auto* found = std::ranges::find(ids, leaders[0]);
    if (found != ids.end() && leaders[0] == leaders[1] && leaders[0] == leaders[2]) {
      return static_cast<std::size_t>(found - ids.begin());
    }
    QUORATE_RETURN_IF_ERROR(pause(setting_, kBetweenTries));
  }
  return Error{ErrorCode::kIo, "the members of " + name_of(kind_) + " have not found a leader"};
}

double ServerCluster::cpu_us() const {
  double all = 0;
  for (const auto& process : processes_) {
    all += process->cpu_us();
  }
  return all;
}

Result<std::int64_t> ServerCluster::revision() {
  ClientLoop loop;
  auto connection = loop.connect(port(0));
  if (!connection) {
    return connection.error();
  }
  const auto answer = ask<etcdserverpb::RangeResponse>(loop, *connection.value(),
                                                       "/etcdserverpb.KV/Range", some_read(true));
  return answer ? Result<std::int64_t>{answer.value().header().revision()} : answer.error();
}

Result<std::uint32_t> ServerCluster::hash(std::size_t which, std::int64_t revision) {
  ClientLoop loop;
  auto connection = loop.connect(port(which));
  if (!connection) {
    return connection.error();
  }
  etcdserverpb::HashKVRequest request;
  request.set_revision(revision);
  const auto answer = ask<etcdserverpb::HashKVResponse>(
      loop, *connection.value(), "/etcdserverpb.Maintenance/HashKV", request);
  return answer ? Result<std::uint32_t>{answer.value().hash()} : answer.error();
}

// Reads from each member before it requests the hash, because a member has reached the revision
// only after a linearizable read.
Result<void> ServerCluster::expect_agreement(std::int64_t revision) {
  std::array<std::uint32_t, kSize> hashes{};
  for (std::size_t i = 0; i < kSize; ++i) {
    if (auto caught_up = await_read(i, true); !caught_up) {
      return caught_up;
    }
    const auto found = hash(i, revision);
    if (!found) {
      return found.error();
    }
    hashes[i] = found.value();
  }
  if (hashes[0] != hashes[1] || hashes[0] != hashes[2]) {
    return Error{ErrorCode::kCorrupt, "the members of " + name_of(kind_) +
                                          " have different data at revision " +
                                          std::to_string(revision)};
  }
  return {};
}

}  // namespace quorate::bench
