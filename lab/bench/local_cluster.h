// LocalCluster: three members on this machine, each in its own process (member.h). Their data is in
// a temporary directory, which is deleted with the cluster.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "lab/bench/child_process.h"
#include "lab/bench/figures.h"
#include "lab/bench/member.h"

namespace quorate::bench {

// Creates a new directory. The destructor deletes it with all of its files.
class TemporaryDirectory {
 public:
  static Result<std::unique_ptr<TemporaryDirectory>> make(const std::string& parent);
  TemporaryDirectory(const TemporaryDirectory&) = delete;
  TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;
  ~TemporaryDirectory();
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  explicit TemporaryDirectory(std::string path) : path_(std::move(path)) {}
  std::string path_;
};

// Returns free ports of 127.0.0.1. The system does not use them for outgoing connections, so they
// are still free when a member restarts.
Result<std::vector<std::uint16_t>> choose_ports(std::size_t count);

// Returns whether the directory is in memory (tmpfs). Then a benchmark does not measure a disk.
bool is_in_memory(const std::string& directory);

struct LocalClusterSetup {
  std::string parent;  // the temporary directory is created here
  Duration quiesce_after{0};
  const std::atomic<bool>* interrupted = nullptr;
};

class LocalCluster {
 public:
  static constexpr std::size_t kSize = 3;

  // Creates the directory, but starts no member.
  static Result<std::unique_ptr<LocalCluster>> make(const LocalClusterSetup& setup);

  Result<void> start(std::size_t which);
  void kill(std::size_t which) { children_[which].reset(); }
  [[nodiscard]] bool runs(std::size_t which) const { return children_[which] != nullptr; }
  // Requires: runs(which).
  [[nodiscard]] Child& at(std::size_t which) { return *children_[which]; }
  [[nodiscard]] const std::string& directory() const { return directory_->path(); }

  Result<void> start_all();
  // Creates groups on all running members.
  Result<void> create(std::uint64_t first, std::uint64_t count);
  // Proposes until a member commits a command in group 1, and returns this member.
  Result<std::size_t> leader();

  // Returns the sum of the applied indexes of a member in all groups.
  Result<std::uint64_t> applied_entries(std::size_t which) {
    return request_number(which, "applied 0");
  }
  // Returns the number of groups that this member leads.
  Result<std::uint64_t> groups_led_by(std::size_t which) { return request_number(which, "leads"); }
  // Returns the number of groups that the running members lead.
  Result<std::uint64_t> groups_with_leader();

  struct LoadFigures {
    std::uint64_t operations = 0;
    Figures figures;
  };
  // Sends the request `load` (member.h) to the leader of group 1, and repeats it if the leader
  // changes. `arguments` follow the group. The CPU time is that of all running members.
  Result<LoadFigures> load(const std::string& arguments);

 private:
  LocalCluster(LocalClusterSetup setup, std::unique_ptr<TemporaryDirectory> directory,
               Members members)
      : setup_(std::move(setup)), directory_(std::move(directory)), members_(std::move(members)) {}

  Result<LoadFigures> load_once(std::size_t leader, const std::string& arguments);
  // Returns the CPU time of all running members except this one.
  Result<double> cpu_of_others(std::size_t than);
  // Sends a request whose answer is a number, and returns this number.
  Result<std::uint64_t> request_number(std::size_t which, const std::string& request);

  LocalClusterSetup setup_;
  std::unique_ptr<TemporaryDirectory> directory_;
  Members members_;
  std::array<std::unique_ptr<Child>, kSize> children_;
};

}  // namespace quorate::bench
