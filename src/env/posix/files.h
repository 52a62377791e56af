// PosixFiles: the files of this machine.
//
// System calls that a signal interrupts, and partial reads and writes, are continued until they are
// complete. A failed sync is not repeated: the kernel may have dropped the data that it could not
// write, and would report success for the second attempt.
//
// New files and directories are accessible only to their owner. Descriptors are closed on exec.
// Writing does not follow a symbolic link in the last component of a path; reading does.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "env/files.h"
#include "env/posix/pinned_directories.h"

namespace quorate::env {

class PosixFiles final : public Files {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode how) override;
  Result<std::vector<DirectoryEntry>> list(const std::string& directory) override;
  [[nodiscard]] bool exists(const std::string& path) override;
  Result<void> make_directory(const std::string& path) override;
  void make_private(const std::string& directory) override;
  Result<void> rename(const std::string& from, const std::string& to) override;
  Result<void> remove(const std::string& path) override;
  Result<void> link(const std::string& from, const std::string& to) override;
  [[nodiscard]] bool same(const std::string& path, const std::string& other) override;
  Result<void> sync_directory(const std::string& path) override;
  // Uses a lock of the open file description (F_OFD_SETLK). So a second lock in the same process
  // also fails, and the kernel releases the lock when the process ends.
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override;
  Result<std::uint64_t> free_bytes(const std::string& path) override;
  Result<Pin> pin(const std::string& directory) override { return pins_.pin(directory); }
  Result<void> check_pins(const std::string& directory) override { return pins_.check(directory); }
  [[nodiscard]] std::string resolve(const std::string& path) override {
    return pins_.resolve(path);
  }

 private:
  PinnedDirectories pins_;
};

}  // namespace quorate::env
