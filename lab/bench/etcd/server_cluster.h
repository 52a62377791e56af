// ServerCluster: three servers on this machine, either Quorate or etcd, with the same flags. Their
// data is in a temporary directory, which is deleted with the cluster.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "lab/bench/bench.h"
#include "lab/bench/etcd/client_loop.h"
#include "lab/bench/local_cluster.h"
#include "quorate/time.h"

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
  void pause();
  // Continues a process after pause().
  void go_on();
  // Returns whether the process is still running.
  [[nodiscard]] bool runs();
  // Returns the CPU time of the process so far, in user mode and in the kernel.
  [[nodiscard]] double cpu_us() const;
  // Returns a field of /proc/PID/status, such as `RssAnon`, in bytes.
  [[nodiscard]] std::uint64_t memory_bytes(const std::string& field) const;

 private:
  explicit ServerProcess(pid_t process) : process_(process) {}
  pid_t process_;
};

// Runs a program until it ends, and returns its output. Returns an error if it fails.
Result<std::string> run_program(const std::vector<std::string>& words);

// Searches PATH for a program, and returns its path. If the program is missing, the error names the
// Debian package to install.
Result<std::string> find_program(const std::string& name, const std::string& package);

enum class ServerKind : std::uint8_t { kEtcd, kQuorate };
std::string name_of(ServerKind kind);

class ServerCluster {
 public:
  static constexpr std::size_t kSize = 3;

  // Starts three servers, and waits until all of them answer requests.
  static Result<std::unique_ptr<ServerCluster>> start(const Setting& setting, ServerKind kind);

  [[nodiscard]] ServerKind kind() const { return kind_; }
  [[nodiscard]] ClientPort port(std::size_t which) const { return {client_ports_[which], tls_}; }
  [[nodiscard]] ServerProcess& process(std::size_t which) { return *processes_[which]; }
  // Returns the data directory of a member.
  [[nodiscard]] std::string directory(std::size_t which) const;

  // Restarts a killed member. Does not wait until it answers requests.
  Result<void> start_again(std::size_t which);
  // Waits until this member answers a read.
  Result<void> await_read(std::size_t which, bool linearizable);
  // Connects two clients to each member. They send one request, and stay idle until `loop` ends.
  Result<void> connect_idle_clients(ClientLoop& loop) const;
  // Waits until all members agree on a leader, and returns it.
  Result<std::size_t> leader();
  // Returns the CPU time of all members together.
  [[nodiscard]] double cpu_us() const;

  // Returns the current revision, which it reads linearizably.
  Result<std::int64_t> revision();
  // Returns an error if the members have different hashes of the store at this revision.
  Result<void> expect_agreement(std::int64_t revision);

 private:
  ServerCluster(const Setting& setting, ServerKind kind) : setting_(setting), kind_(kind) {}
  Result<void> create_certificates();
  [[nodiscard]] std::string url(std::uint16_t port) const;
  [[nodiscard]] std::vector<std::string> words(std::size_t which) const;
  Result<std::uint32_t> hash(std::size_t which, std::int64_t revision);

  const Setting& setting_;
  ServerKind kind_;
  std::string program_;
  std::unique_ptr<TemporaryDirectory> directory_;
  std::shared_ptr<const tls::Credentials> tls_;  // for clients; null without TLS
  std::vector<std::string> tls_flags_;
  std::array<std::uint16_t, kSize> client_ports_{};
  std::array<std::uint16_t, kSize> peer_ports_{};
  std::array<std::unique_ptr<ServerProcess>, kSize> processes_;
};

}  // namespace quorate::bench
