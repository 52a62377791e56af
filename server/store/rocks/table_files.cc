#include "server/store/rocks/table_files.h"

#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <span>
#include <string>
#include <utility>

#include "base/assert.h"
#include "env/posix/descriptor.h"

namespace quorate::kv {
namespace {

using rocksdb::IOStatus;

// RocksDB passes the timeout of a read to the file system, and leaves its meaning to it.
bool may_wait(const rocksdb::IOOptions& options) { return options.timeout.count() == 0; }

class TableFile final : public rocksdb::FSRandomAccessFile {
 public:
  TableFile(env::Descriptor file, std::string path)
      : file_(std::move(file)), path_(std::move(path)) {}
  // RocksDB closes a table only after its last read. The counter checks this promise, and shows
  // the order to ThreadSanitizer, which cannot see into RocksDB.
  ~TableFile() override { QUORATE_ASSERT(running_reads_ == 0); }

  IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                rocksdb::Slice* result, char* scratch,
                rocksdb::IODebugContext* /*debug*/) const override {
    const std::span<char> into{scratch, size};
    *result = {scratch, 0};
    ++running_reads_;
    IOStatus status = may_wait(options) ? read(static_cast<off_t>(offset), into, *result)
                                        : read_cached(static_cast<off_t>(offset), into, *result);
    --running_reads_;
    return status;
  }

  IOStatus Prefetch(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& /*options*/,
                    rocksdb::IODebugContext* /*debug*/) override {
    advise(POSIX_FADV_WILLNEED, static_cast<off_t>(offset), size);
    return {};
  }

  // Lookups disable the kernel's readahead, and compactions enable it again.
  void Hint(AccessPattern pattern) override {
    advise(pattern == kRandom ? POSIX_FADV_RANDOM : POSIX_FADV_NORMAL, 0, 0);
  }

 private:
  // Reads fewer bytes only at the end of the file.
  IOStatus read(off_t offset, std::span<char> into, rocksdb::Slice& result) const {
    while (result.size() < into.size()) {
      const std::span<char> rest = into.subspan(result.size());
      const ssize_t count = ::pread(file_.number(), rest.data(), rest.size(),
                                    offset + static_cast<off_t>(result.size()));
      if (count == 0) {
        break;
      }
      if (count > 0) {
        result = {into.data(), result.size() + static_cast<std::size_t>(count)};
      } else if (errno != EINTR) {
        return IOStatus::IOError(path_, std::strerror(errno));
      }
    }
    return {};
  }

  // Always fails on a file system that does not support RWF_NOWAIT, such as tmpfs or NFS.
  IOStatus read_cached(off_t offset, std::span<char> into, rocksdb::Slice& result) const {
    const iovec buffer{into.data(), into.size()};
    if (::preadv2(file_.number(), &buffer, 1, offset, RWF_NOWAIT) != std::ssize(into)) {
      advise(POSIX_FADV_WILLNEED, offset, into.size());
      return IOStatus::TimedOut();
    }
    result = {into.data(), into.size()};
    return {};
  }

  // Ignores errors, because advice affects only the speed.
  void advise(int advice, off_t offset, std::size_t size) const {
    static_cast<void>(::posix_fadvise(file_.number(), offset, static_cast<off_t>(size), advice));
  }

  const env::Descriptor file_;
  const std::string path_;
  mutable std::atomic<int> running_reads_{0};
};

class TableFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;

  [[nodiscard]] const char* Name() const override { return "TableFileSystem"; }

  IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               rocksdb::IODebugContext* /*debug*/) override {
    if (!may_wait(options.io_options)) {
      return IOStatus::TimedOut();
    }
    env::Descriptor opened{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
    if (!opened.valid()) {
      return IOStatus::IOError(path, std::strerror(errno));
    }
    *file = std::make_unique<TableFile>(std::move(opened), path);
    return {};
  }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> with_table_files(
    const std::shared_ptr<rocksdb::FileSystem>& base) {
  return std::make_shared<TableFileSystem>(base);
}

rocksdb::ReadOptions without_waiting(rocksdb::ReadOptions options) {
  options.io_timeout = std::chrono::microseconds{1};
  return options;
}

}  // namespace quorate::kv
