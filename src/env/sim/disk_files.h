// DiskFiles: implements env::Files for a simulated disk. It checks the arguments, and passes the
// calls to the disk.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "env/sim/disk.h"

namespace quorate::simenv {

class DiskFiles final : public env::Files {
 public:
  explicit DiskFiles(SimulatedDisk& disk) : disk_(disk) {}

  Result<std::unique_ptr<env::File>> open(const std::string& path, env::OpenMode how) override;
  Result<std::vector<env::DirectoryEntry>> list(const std::string& directory) override;
  bool exists(const std::string& path) override;
  Result<void> make_directory(const std::string& path) override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> remove(const std::string& path) override;
  Result<void> link(const std::string& from, const std::string& to) override;
  [[nodiscard]] bool same(const std::string& path, const std::string& other) override;
  Result<void> sync_directory(const std::string& path) override;
  Result<std::unique_ptr<env::FileLock>> lock(const std::string& path) override;
  Result<std::uint64_t> free_bytes(const std::string& path) override;

 private:
  class OpenFile;
  class HeldLock;

  Result<DirectoryTree::PathLookup> existing(const std::string& path);
  // Finds the directory for a name that will be created or replaced.
  Result<DirectoryTree::PathLookup> parent(const std::string& path);
  Result<InodePtr> create(Call call, const std::string& path,
                          const DirectoryTree::PathLookup& place);

  SimulatedDisk& disk_;
};

}  // namespace quorate::simenv
