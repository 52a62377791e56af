// Files and directories. env/posix implements them for real disks. The simulator's disk can also
// crash, tear writes, corrupt data, fill up and hang.
//
// All calls block until they are done. So only actors that may block use them, such as the log
// writer and the applier. Files is thread-safe. Only one actor at a time may use a File, except for
// read().
//
// Errors contain the path and the reason. The code is kExhausted if the disk is full, kNotFound if
// the path does not exist, kInvalid if it is locked or already exists, and kIo otherwise.
//
// What survives a crash or a power failure:
//   - the content of a file at its last successful sync(), and any part of later writes, in units
//     of 512 bytes.
//   - a name that was created, renamed or removed, after sync_directory() of its directory.
//
// After a failed sync, the content is unknown. The caller must not repeat the sync, because the
// kernel may have dropped the data that it could not write.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::env {

class File {
 public:
  File() = default;
  File(const File&) = delete;
  File& operator=(const File&) = delete;
  // Closes the file without a sync.
  virtual ~File() = default;

  // Reads `into.size()` bytes from `offset`, or fewer at the end of the file, and returns their
  // number. Several actors may read at the same time, even while another actor writes to another
  // part of the file.
  virtual Result<std::size_t> read(std::uint64_t offset, std::span<std::byte> into) = 0;
  // Writes the concatenated parts to `offset`, completely or with an error. The file grows if
  // necessary.
  virtual Result<void> write(std::uint64_t offset, std::span<const std::string_view> parts) = 0;
  // Writes `size` zeros to `offset`, which small writes will replace later.
  virtual Result<void> write_zeros(std::uint64_t offset, std::size_t size) {
    return write(offset, std::string(size, '\0'));
  }
  // Makes all previous writes durable.
  virtual Result<void> sync() = 0;
  // Writes this part of the file from the page cache to the disk, and waits for it. This makes
  // nothing durable, but leaves less work for sync(), which would delay the syncs of other files.
  virtual Result<void> write_back(std::uint64_t /*offset*/, std::size_t /*size*/) { return {}; }
  virtual Result<std::uint64_t> size() = 0;
  virtual Result<void> resize(std::uint64_t size) = 0;  // reserves space for added zeros

  Result<void> write(std::uint64_t offset, std::string_view bytes) {
    return write(offset, std::span{&bytes, 1});
  }
};

// An exclusive lock. It is released when the object is destroyed or the process ends.
class FileLock {
 public:
  FileLock() = default;
  FileLock(const FileLock&) = delete;
  FileLock& operator=(const FileLock&) = delete;
  virtual ~FileLock() = default;
};

enum class OpenMode : std::uint8_t {
  kRead,       // opens an existing file for reading
  kWrite,      // opens an existing file for reading and writing
  kCreate,     // creates a file with mode 0600, or fails with kInvalid if it exists
  kOverwrite,  // creates a file, or truncates the existing one
};

struct DirectoryEntry {
  std::string name;
  bool directory = false;
  bool special = false;  // neither a file nor a directory, such as a symbolic link
};

class Files {
 public:
  Files() = default;
  Files(const Files&) = delete;
  Files& operator=(const Files&) = delete;
  virtual ~Files() = default;

  virtual Result<std::unique_ptr<File>> open(const std::string& path, OpenMode how) = 0;
  // Returns the entries in the order of their names, without `.` and `..`.
  virtual Result<std::vector<DirectoryEntry>> list(const std::string& directory) = 0;
  [[nodiscard]] virtual bool exists(const std::string& path) = 0;
  // Creates a directory with mode 0700. Succeeds if it already exists. Requires: its parent exists.
  virtual Result<void> make_directory(const std::string& path) = 0;
  // Changes the mode of an existing directory to 0700, unless it belongs to another user.
  virtual void make_private(const std::string& /*directory*/) {}
  // Renames a file or a directory. An existing file `to` is replaced.
  virtual Result<void> rename(const std::string& from, const std::string& to) = 0;
  // Deletes a file or an empty directory.
  virtual Result<void> remove(const std::string& path) = 0;
  // Creates a hard link `to` to the file `from`. Requires: both are in the same file system.
  virtual Result<void> link(const std::string& from, const std::string& to) = 0;
  // Returns whether both paths exist and refer to the same file.
  [[nodiscard]] virtual bool same(const std::string& path, const std::string& other) = 0;
  virtual Result<void> sync_directory(const std::string& path) = 0;
  // Locks the file, and creates it if necessary. Returns kInvalid if it is already locked, by this
  // process or another one.
  virtual Result<std::unique_ptr<FileLock>> lock(const std::string& path) = 0;
  // Returns the free space of the file system that contains `path`.
  virtual Result<std::uint64_t> free_bytes(const std::string& path) = 0;

  // ---- Pinned directories (ADR 42). The default functions do nothing, which is right for the
  // simulator: nothing is mounted or moved there while a process runs.

  // The directory stays pinned while a copy of this object exists. It must not outlive the Files.
  using Pin = std::shared_ptr<const void>;
  // Opens a directory. All paths that begin with `directory` then refer to the open directory,
  // whatever is mounted or moved later. A missing directory stays missing until this object creates
  // it. Only this object can rename or delete the directory without making check_pins() fail.
  virtual Result<Pin> pin(const std::string& /*directory*/) { return Pin{}; }
  // Returns kIo if the path of a pinned directory now leads elsewhere for other processes. Checks
  // `directory` and its pinned subfolders.
  virtual Result<void> check_pins(const std::string& /*directory*/) { return {}; }
  // Returns a path with which other code, such as RocksDB, reaches the same file as this object. It
  // is valid while the directory is pinned. Returns `path` if it is not pinned, or if /proc is not
  // mounted. Pass the errors of that code through with_configured_paths(). Requires: the pinned
  // directory exists.
  [[nodiscard]] virtual std::string resolve(const std::string& path) { return path; }
};

// Returns `directory/name`.
std::string join(std::string_view directory, std::string_view name);
// Returns the directory that contains `path`, or "." if `path` is only a name.
std::string parent_of(const std::string& path);
// Deletes a directory with its content. Succeeds if it does not exist.
Result<void> remove_all(Files& files, const std::string& path);
// Returns the content of a file. Fails if the file is larger than `limit`.
Result<std::string> read_all(Files& files, const std::string& path, std::uint64_t limit);
// Creates or truncates a file, writes it, and syncs it. The name of a new file becomes durable only
// with sync_directory().
Result<void> write_all(Files& files, const std::string& path, std::string_view bytes);
// Replaces the content of a file atomically: after a crash, the file has either the old or the new
// content. The new content is durable on return.
Result<void> replace(Files& files, const std::string& path, std::string_view bytes);

}  // namespace quorate::env
