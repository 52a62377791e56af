// ServerCluster: the servers of a cluster on this machine, either Quorate or etcd, with the same
// flags. Their data is in a temporary directory, which is deleted with the cluster.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "env/mutex.h"
#include "lab/bench/bench.h"
#include "lab/bench/fleet/client_loop.h"
#include "lab/bench/local_cluster.h"
#include "server/proto/maintenance.pb.h"

namespace quorate::bench {

// A process of another program. It can be stopped, and its CPU time and memory can be read.
class ServerProcess {
 public:
  // Starts a program, and appends its output to the file `log`. `words` are its path or name, and
  // its arguments. When the calling thread ends, the kernel kills the program.
  static Result<std::unique_ptr<ServerProcess>> start(const std::vector<std::string>& words,
                                                      const std::string& log);
  ServerProcess(const ServerProcess&) = delete;
  ServerProcess& operator=(const ServerProcess&) = delete;
  ~ServerProcess();

  // Sends SIGKILL, and waits until the process has ended.
  void kill();
  // Sends SIGTERM, and does not wait.
  void terminate();
  // Returns whether the process is still running.
  [[nodiscard]] bool runs();
  // Returns the status of waitpid(). Requires: runs() has noticed the end of the process.
  [[nodiscard]] int wait_status() const { return wait_status_; }
  // Returns the CPU time of the process so far, in user mode and in the kernel.
  [[nodiscard]] double cpu_us() const;
  // Returns a field of /proc/PID/status, such as `RssAnon`, in bytes.
  [[nodiscard]] std::uint64_t memory_bytes(const std::string& field) const;
  // Lowers the field `VmHWM` to the current resident memory.
  void reset_peak_memory() const;

 private:
  explicit ServerProcess(pid_t process) : process_(process) {}
  pid_t process_;
  int wait_status_ = 0;
};

// Searches PATH for a program, and returns its path. If the program is missing, the error names the
// Debian package to install.
Result<std::string> find_program(const std::string& name, const std::string& package);

enum class ServerKind : std::uint8_t { kEtcd, kQuorate };

struct ClusterOptions {
  ServerKind kind = ServerKind::kQuorate;
  std::string program{};  // empty: `etcd` in PATH, or `quorate` beside this program
  std::size_t size = 3;
  std::vector<std::string> flags{};     // additional flags of all members
  std::vector<std::string> launcher{};  // the words before the program, such as `env NAME=VALUE`
};

// The const functions may be called on any thread.
class ServerCluster {
 public:
  // Starts the servers, and waits until all of them answer requests.
  static Result<std::unique_ptr<ServerCluster>> start(const Setting& setting,
                                                      ClusterOptions options);

  [[nodiscard]] ServerKind kind() const { return options_.kind; }
  // Returns the number of voters. This is also the index of the learner.
  [[nodiscard]] std::size_t size() const { return options_.size; }
  [[nodiscard]] ClientPort port(std::size_t which) const { return {ports_[which].client, tls_}; }
  // Returns the port that serves /health without TLS.
  [[nodiscard]] std::uint16_t metrics_port(std::size_t which) const {
    return ports_[which].metrics;
  }
  [[nodiscard]] std::string peer_url(std::size_t which) const { return url(ports_[which].peer); }
  // Returns the directory that contains those of all members.
  [[nodiscard]] std::string directory() const { return directory_->path(); }
  // Returns the data directory of a member.
  [[nodiscard]] std::string directory(std::size_t which) const;

  [[nodiscard]] bool runs(std::size_t which);
  // Sends SIGKILL to a member, and waits until it has ended.
  void kill(std::size_t which);
  // Sends SIGTERM to a member, and waits until it has ended. Returns an error if it fails or hangs.
  Result<void> stop(std::size_t which);
  // Starts a killed member, or the learner after MemberAdd. Does not wait until it answers.
  Result<void> start_again(std::size_t which);
  // Waits until this member answers a read.
  Result<void> await_read(std::size_t which, bool linearizable);
  // Waits until all members agree on a leader, and returns it.
  Result<std::size_t> leader();
  // Returns the CPU time of all members together, including those that were killed or stopped.
  [[nodiscard]] double cpu_us() const;
  // Returns the highest ServerProcess::memory_bytes() of all members.
  [[nodiscard]] std::uint64_t memory_bytes(const std::string& field) const;
  void reset_peak_memory() const;
  // Returns the disk space of the largest voter.
  [[nodiscard]] double disk_bytes() const;
  Result<etcdserverpb::StatusResponse> status(std::size_t which) const;

  // Returns the current revision, which it reads linearizably.
  Result<std::int64_t> revision();
  // Returns an error if the members have different hashes of the store at this revision.
  Result<void> expect_agreement(std::int64_t revision);

 private:
  struct Ports {
    std::uint16_t client = 0;
    std::uint16_t peer = 0;
    std::uint16_t metrics = 0;
    std::uint16_t http = 0;
  };

  ServerCluster(const Setting& setting, ClusterOptions options)
      : setting_(setting), options_(std::move(options)) {}
  Result<void> create_certificates();
  [[nodiscard]] std::string url(std::uint16_t port) const;
  [[nodiscard]] std::vector<std::string> words(std::size_t which) const;
  Result<std::uint32_t> hash(std::size_t which, std::int64_t revision);

  const Setting& setting_;
  ClusterOptions options_;
  std::unique_ptr<TemporaryDirectory> directory_;
  std::shared_ptr<const tls::Credentials> tls_;  // for clients; null without TLS
  std::vector<std::string> tls_flags_;
  std::vector<Ports> ports_;
  bool has_http_port_ = false;  // etcd with --listen-client-http-urls
  mutable Mutex mutex_;
  std::map<std::size_t, std::unique_ptr<ServerProcess>> processes_ QUORATE_GUARDED_BY(mutex_);
  double killed_cpu_us_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate::bench
