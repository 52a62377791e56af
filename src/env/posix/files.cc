#include "env/posix/files.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <utility>

#include "env/posix/descriptor.h"

namespace quorate::env {
namespace {

using Location = PinnedDirectories::Location;

// The maximum number of buffers for one system call.
constexpr std::size_t kMaxParts = 256;
// A large file is deleted in steps of this size. A file system may delay all syncs while it frees
// blocks, which takes half a second for one gigabyte.
constexpr off_t kBytesFreedAtOnce = off_t{16} << 20U;

// Converts the parts that are not written yet to buffers for pwritev().
class Gathered {
 public:
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): fill() sets the buffers that are used
  explicit Gathered(std::span<const std::string_view> parts) : rest_(parts) { fill(); }

  [[nodiscard]] bool empty() const { return first_ == count_; }
  [[nodiscard]] const iovec* data() const { return &vectors_[first_]; }
  [[nodiscard]] int count() const { return static_cast<int>(count_ - first_); }
  // Skips the bytes that were written.
  void advance(std::size_t bytes) {
    while (first_ < count_ && bytes >= vectors_[first_].iov_len) {
      bytes -= vectors_[first_++].iov_len;
    }
    if (bytes > 0) {
      vectors_[first_].iov_base = static_cast<char*>(vectors_[first_].iov_base) + bytes;
      vectors_[first_].iov_len -= bytes;
    }
    if (first_ == count_) {
      fill();
    }
  }

 private:
  void fill() {
    first_ = count_ = 0;
    while (!rest_.empty() && count_ < kMaxParts) {
      if (!rest_.front().empty()) {
        vectors_[count_++] = {const_cast<char*>(rest_.front().data()), rest_.front().size()};
      }
      rest_ = rest_.subspan(1);
    }
  }

  std::span<const std::string_view> rest_;
  std::array<iovec, kMaxParts> vectors_;
  std::size_t first_ = 0;
  std::size_t count_ = 0;
};

// Repeats a system call that a signal has interrupted.
template <class Call>
int uninterrupted(Call call) {
  int result = 0;
  do {
    result = call();
  } while (result != 0 && errno == EINTR);
  return result;
}

// Returns whether the file exists. `flags` are those of fstatat(2).
bool read_status(const Location& at, struct stat& status, int flags = 0) {
  return ::fstatat(at.directory, at.name.c_str(), &status, flags) == 0;
}

// Returns an invalid descriptor after an error, and sets errno.
Descriptor open_at(const Location& at, int flags) {
  int number = -1;
  do {
    number =
        ::openat(at.directory, at.name.c_str(), flags | O_CLOEXEC | O_NOCTTY, S_IRUSR | S_IWUSR);
  } while (number < 0 && errno == EINTR);
  return Descriptor{number};
}

// Opens a file for writing if it should be deleted in steps. This is safe only on file systems
// whose leases detect all other users of a file. On overlayfs, they miss memory mappings.
Descriptor open_if_large(const Location& at) {
  struct stat status{};
  struct statfs system{};
  const bool is_large = read_status(at, status, AT_SYMLINK_NOFOLLOW) && S_ISREG(status.st_mode) &&
                        status.st_nlink == 1 && status.st_size > kBytesFreedAtOnce;
  const bool is_safe = is_large && ::fstatfs(open_at(at, O_PATH).number(), &system) == 0 &&
                       (system.f_type == EXT4_SUPER_MAGIC || system.f_type == XFS_SUPER_MAGIC);
  return is_safe ? open_at(at, O_WRONLY | O_NOFOLLOW | O_NONBLOCK) : Descriptor{};
}

// Returns whether the file has no name any more, and is open only through this descriptor. The
// kernel grants a write lease only if no other descriptor or mapping uses the file.
bool has_no_other_user(const Descriptor& file) {
  // If another process opens the file during the lease, the kernel sends a signal. The default,
  // SIGIO, would end this process, whereas SIGURG is ignored.
  struct stat status{};
  return ::fstat(file.number(), &status) == 0 && status.st_nlink == 0 &&
         ::fcntl(file.number(), F_SETSIG, SIGURG) == 0 &&
         ::fcntl(file.number(), F_SETLEASE, F_WRLCK) == 0 &&
         ::fcntl(file.number(), F_SETLEASE, F_UNLCK) == 0;
}

// Shortens a deleted file step by step. Errors are ignored, because closing the file frees the
// rest.
void free_in_steps(const Descriptor& file) {
  off_t size = ::lseek(file.number(), 0, SEEK_END);
  do {
    size -= kBytesFreedAtOnce;
  } while (size > 0 && ::ftruncate(file.number(), size) == 0 && ::fdatasync(file.number()) == 0);
}

class PosixFile final : public File {
 public:
  PosixFile(Descriptor descriptor, std::string path)
      : descriptor_(std::move(descriptor)), path_(std::move(path)) {}

  Result<std::size_t> read(std::uint64_t offset, std::span<std::byte> into) override {
    std::size_t done = 0;
    while (done < into.size()) {
      const ssize_t count = ::pread(descriptor_.number(), into.data() + done, into.size() - done,
                                    static_cast<off_t>(offset + done));
      if (count < 0 && errno == EINTR) {
        continue;
      }
      if (count < 0) {
        return refused("read", path_, errno);
      }
      if (count == 0) {
        break;
      }
      done += static_cast<std::size_t>(count);
    }
    return done;
  }

  Result<void> write(std::uint64_t offset, std::span<const std::string_view> parts) override {
    Gathered left{parts};
    while (!left.empty()) {
      const ssize_t count =
          ::pwritev(descriptor_.number(), left.data(), left.count(), static_cast<off_t>(offset));
      if (count < 0 && errno == EINTR) {
        continue;
      }
      // A write of 0 bytes without an error is reported as EIO. Repeating it might never end.
      if (count <= 0) {
        return refused("write", path_, count < 0 ? errno : EIO);
      }
      offset += static_cast<std::uint64_t>(count);
      left.advance(static_cast<std::size_t>(count));
    }
    return {};
  }

  // Writes one page at a time. Linux caches a larger write as one unit, and then counts each change
  // of this unit with its full size in /proc/PID/io. Dropping the zeros from the cache would also
  // prevent this, but later writes would then have to read their pages from the disk.
  Result<void> write_zeros(std::uint64_t offset, std::size_t size) override {
    const std::string page(static_cast<std::size_t>(::getpagesize()), '\0');
    for (std::size_t done = 0; done < size; done += page.size()) {
      QUORATE_RETURN_IF_ERROR(
          File::write(offset + done, std::string_view{page}.substr(0, size - done)));
    }
    return {};
  }

  // Drops the file from the page cache after a failure. ext4 keeps the pages whose write has
  // failed, and forgets that their blocks are only reserved. If the next process wrote these pages
  // again, its sync would succeed, but the blocks would read as zeros after a reboot.
  Result<void> sync() override {
    if (uninterrupted([&] { return ::fdatasync(descriptor_.number()); }) != 0) {
      const int error = errno;
      ::posix_fadvise(descriptor_.number(), 0, 0, POSIX_FADV_DONTNEED);
      return refused("sync", path_, error);
    }
    return {};
  }

  // Returns write errors, because Linux reports each of them only once, and sync() would succeed.
  Result<void> write_back(std::uint64_t offset, std::size_t size) override {
    const auto write = [&] {
      return ::sync_file_range(descriptor_.number(), static_cast<off_t>(offset),
                               static_cast<off_t>(size),
                               SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
    };
    if (uninterrupted(write) != 0 && errno != ENOSYS) {
      return refused("sync", path_, errno);
    }
    return {};
  }

  Result<std::uint64_t> size() override {
    struct stat status{};
    if (::fstat(descriptor_.number(), &status) != 0) {
      return refused("read the size of", path_, errno);
    }
    return static_cast<std::uint64_t>(status.st_size);
  }

  Result<void> resize(std::uint64_t size) override {
    const auto length = static_cast<off_t>(size);
    const bool grows = length > ::lseek(descriptor_.number(), 0, SEEK_END);
    if (grows &&
        uninterrupted([&] { return ::fallocate(descriptor_.number(), 0, 0, length); }) != 0 &&
        errno != EOPNOTSUPP) {
      return refused("resize", path_, errno);
    }
    if (uninterrupted([&] { return ::ftruncate(descriptor_.number(), length); }) != 0) {
      return refused("resize", path_, errno);
    }
    return {};
  }

 private:
  Descriptor descriptor_;
  std::string path_;
};

struct flock whole_file(short what) {
  struct flock whole{};
  whole.l_type = what;
  whole.l_whence = SEEK_SET;
  return whole;
}

// The kernel keeps the lock until all copies of the descriptor are closed, and a child process may
// have one. So the destructor releases the lock explicitly, except in a child process.
class PosixLock final : public FileLock {
 public:
  explicit PosixLock(Descriptor descriptor) : descriptor_(std::move(descriptor)) {}
  ~PosixLock() override {
    if (::getpid() == owner_) {
      const struct flock none = whole_file(F_UNLCK);
      ::fcntl(descriptor_.number(), F_OFD_SETLK, &none);
    }
  }

 private:
  Descriptor descriptor_;
  const pid_t owner_ = ::getpid();
};

int flags_of(OpenMode how) {
  switch (how) {
    case OpenMode::kRead:
      return O_RDONLY;
    case OpenMode::kWrite:
      return O_RDWR | O_NOFOLLOW;
    case OpenMode::kCreate:
      return O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW;
    case OpenMode::kOverwrite:
      return O_RDWR | O_CREAT | O_TRUNC | O_NOFOLLOW;
  }
  return O_RDONLY;
}

bool is_directory(const Location& at) {
  struct stat status{};
  return read_status(at, status) && S_ISDIR(status.st_mode);
}

// Some file systems do not set d_type. For these, fstatat() reads the type.
DirectoryEntry entry_of(int parent, const dirent& entry) {
  auto type = entry.d_type;
  struct stat status{};
  if (type == DT_UNKNOWN && ::fstatat(parent, entry.d_name, &status, AT_SYMLINK_NOFOLLOW) == 0) {
    type = static_cast<unsigned char>(IFTODT(status.st_mode));
  }
  return {entry.d_name, type == DT_DIR, type != DT_DIR && type != DT_REG};
}

Result<void> done_or_refused(int result, std::string_view what, const std::string& path) {
  if (result != 0) {
    return refused(what, path, errno);
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<File>> PosixFiles::open(const std::string& path, OpenMode how) {
  const bool makes = how == OpenMode::kCreate || how == OpenMode::kOverwrite;
  const Location at = pins_.locate(path);
  Descriptor descriptor = open_at(at, flags_of(how));
  if (!descriptor.valid()) {
    return refused(makes ? "create" : "open", path, errno);
  }
  return std::unique_ptr<File>{std::make_unique<PosixFile>(std::move(descriptor), path)};
}

Result<std::vector<DirectoryEntry>> PosixFiles::list(const std::string& directory) {
  const Location at = pins_.locate(directory);
  Descriptor descriptor = open_at(at, O_RDONLY | O_DIRECTORY);
  const std::unique_ptr<DIR, int (*)(DIR*)> stream{
      descriptor.valid() ? ::fdopendir(descriptor.number()) : nullptr, &::closedir};
  if (stream == nullptr) {
    return refused("list", directory, errno);
  }
  descriptor.release();  // closedir() closes it
  std::vector<DirectoryEntry> entries;
  errno = 0;
  while (const dirent* entry = ::readdir(stream.get())) {
    const std::string_view name{entry->d_name};
    if (name != "." && name != "..") {
      entries.push_back(entry_of(::dirfd(stream.get()), *entry));
    }
    errno = 0;
  }
  if (errno != 0) {
    return refused("list", directory, errno);
  }
  std::ranges::sort(entries, {}, &DirectoryEntry::name);
  return entries;
}

bool PosixFiles::exists(const std::string& path) {
  struct stat status{};
  return read_status(pins_.locate(path), status, AT_SYMLINK_NOFOLLOW);
}

Result<void> PosixFiles::make_directory(const std::string& path) {
  if (is_directory(pins_.locate(path))) {
    return {};
  }
  auto made = pins_.change_names(path, path, [&](const Location& at, const Location& /*same*/) {
    return done_or_refused(::mkdirat(at.directory, at.name.c_str(), S_IRWXU),
                           "create the directory", path);
  });
  if (!made && is_directory(pins_.locate(path))) {  // another thread or process was faster
    return {};
  }
  return made;
}

void PosixFiles::make_private(const std::string& directory) {
  struct stat status{};
  const Location at = pins_.locate(directory);
  if (read_status(at, status) && status.st_uid == ::geteuid()) {
    (void)!::fchmodat(at.directory, at.name.c_str(), S_IRWXU, 0);
  }
}

Result<void> PosixFiles::rename(const std::string& from, const std::string& to) {
  const std::string paths = from + " to " + to;
  return pins_.change_names(from, to, [&](const Location& source, const Location& target) {
    return done_or_refused(
        ::renameat(source.directory, source.name.c_str(), target.directory, target.name.c_str()),
        "rename", paths);
  });
}

Result<void> PosixFiles::remove(const std::string& path) {
  const Descriptor large = open_if_large(pins_.locate(path));
  auto removed = pins_.change_names(path, path, [&](const Location& at, const Location& /*same*/) {
    int result = ::unlinkat(at.directory, at.name.c_str(), 0);
    if (result != 0 && errno == EISDIR) {
      result = ::unlinkat(at.directory, at.name.c_str(), AT_REMOVEDIR);
    }
    return done_or_refused(result, "remove", path);
  });
  // Syncs the directory first. Otherwise, a power failure could undo the deletion and leave a
  // truncated file.
  if (removed && large.valid() && has_no_other_user(large) && sync_directory(parent_of(path))) {
    free_in_steps(large);
  }
  return removed;
}

Result<void> PosixFiles::link(const std::string& from, const std::string& to) {
  const std::string paths = from + " to " + to;
  const Location source = pins_.locate(from);
  const Location target = pins_.locate(to);
  return done_or_refused(
      ::linkat(source.directory, source.name.c_str(), target.directory, target.name.c_str(), 0),
      "link", paths);
}

bool PosixFiles::same(const std::string& path, const std::string& other) {
  struct stat one{};
  struct stat two{};
  return read_status(pins_.locate(path), one) && read_status(pins_.locate(other), two) &&
         one.st_dev == two.st_dev && one.st_ino == two.st_ino;
}

Result<void> PosixFiles::sync_directory(const std::string& path) {
  const Location at = pins_.locate(path);
  const Descriptor descriptor = open_at(at, O_RDONLY | O_DIRECTORY);
  if (!descriptor.valid()) {
    return refused("open the directory", path, errno);
  }
  if (uninterrupted([&] { return ::fsync(descriptor.number()); }) != 0) {
    // Always kIo, because a retry cannot succeed: the kernel may have dropped the data.
    return Error{ErrorCode::kIo, refused("sync the directory", path, errno).message};
  }
  return {};
}

Result<std::unique_ptr<FileLock>> PosixFiles::lock(const std::string& path) {
  const Location at = pins_.locate(path);
  Descriptor descriptor = open_at(at, O_RDWR | O_CREAT | O_NOFOLLOW);
  if (!descriptor.valid()) {
    return refused("open the lock file", path, errno);
  }
  const struct flock whole = whole_file(F_WRLCK);
  if (::fcntl(descriptor.number(), F_OFD_SETLK, &whole) != 0) {
    if (errno == EAGAIN || errno == EACCES) {
      return invalid(path +
                     " is locked by another process; stop that process, or use another directory");
    }
    return refused("lock", path, errno);
  }
  return std::unique_ptr<FileLock>{std::make_unique<PosixLock>(std::move(descriptor))};
}

Result<std::uint64_t> PosixFiles::free_bytes(const std::string& path) {
  struct statvfs status{};
  const Location at = pins_.locate(path);
  const Descriptor descriptor = open_at(at, O_PATH);
  if (!descriptor.valid() || ::fstatvfs(descriptor.number(), &status) != 0) {
    return refused("determine the free space of", path, errno);
  }
  return static_cast<std::uint64_t>(status.f_bavail) * status.f_frsize;
}

}  // namespace quorate::env
