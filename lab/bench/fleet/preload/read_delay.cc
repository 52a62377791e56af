// libquorate-read-delay.so: a library for LD_PRELOAD, which delays each read that misses the page
// cache. The delay blocks only the calling thread, so the delays of several threads overlap.
#undef _FORTIFY_SOURCE  // it would define read() and pread() in the headers

#include "lab/bench/fleet/shared_read_delay.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <ctime>

namespace quorate::bench {
namespace {

constexpr off_t kCurrentPosition = -1;

SharedReadDelay* shared = nullptr;  // null: the library has no effect

[[gnu::constructor]] void map_shared_memory() {
  const char* path = std::getenv(kReadDelayVariable);
  const int file = path == nullptr ? -1 : ::open(path, O_RDWR | O_CLOEXEC);
  if (file < 0) {
    return;
  }
  void* memory = ::mmap(nullptr, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  ::close(file);
  if (memory != MAP_FAILED) {
    shared = static_cast<SharedReadDelay*>(memory);
  }
}

// Returns whether a read would need the disk. This asks mincore(), because a read with RWF_NOWAIT
// would begin to fetch the missing pages.
bool misses_cache(int file, off_t offset, std::size_t size) {
  struct stat status{};
  if (shared == nullptr || ::fstat(file, &status) != 0 || !S_ISREG(status.st_mode)) {
    return false;
  }
  ++shared->checked_reads;
  const auto begin =
      static_cast<std::size_t>(offset == kCurrentPosition ? ::lseek(file, 0, SEEK_CUR) : offset);
  const std::size_t end = std::min(begin + size, static_cast<std::size_t>(status.st_size));
  const auto page = static_cast<std::size_t>(::getpagesize());
  std::array<unsigned char, 256> is_cached{};
  bool misses = false;
  for (std::size_t at = begin / page * page; begin < end && at < end && !misses;
       at += is_cached.size() * page) {
    const std::size_t length = std::min(end - at, is_cached.size() * page);
    void* pages = ::mmap(nullptr, length, PROT_READ, MAP_SHARED, file, static_cast<off_t>(at));
    if (pages == MAP_FAILED) {
      return false;
    }
    misses = ::mincore(pages, length, is_cached.data()) == 0 &&
             std::any_of(is_cached.begin(), is_cached.begin() + (length + page - 1) / page,
                         [](unsigned char flags) { return (flags & 1U) == 0; });
    ::munmap(pages, length);
  }
  return misses;
}

void delay_if_cold(int file, off_t offset, std::size_t size) {
  if (!misses_cache(file, offset, size)) {
    return;
  }
  ++shared->delayed_reads;
  timespec remaining{shared->delay_us / 1'000'000, shared->delay_us % 1'000'000 * 1000};
  while (::clock_nanosleep(CLOCK_MONOTONIC, 0, &remaining, &remaining) == EINTR) {
  }
}

}  // namespace

// These functions replace those of the C library whose names they have in the assembler.
extern "C" {
ssize_t delayed_read(int, void*, std::size_t) __asm__("read");
ssize_t delayed_pread(int, void*, std::size_t, off_t) __asm__("pread");
ssize_t delayed_preadv(int, const iovec*, int, off_t) __asm__("preadv");
ssize_t delayed_preadv2(int, const iovec*, int, off_t, int) __asm__("preadv2");
ssize_t delayed_readahead(int, off_t, std::size_t) __asm__("readahead");
[[gnu::alias("pread")]] ssize_t delayed_pread64(int, void*, std::size_t, off_t) __asm__("pread64");
[[gnu::alias("preadv")]] ssize_t delayed_preadv64(int, const iovec*, int,
                                                  off_t) __asm__("preadv64");
[[gnu::alias("preadv2")]] ssize_t delayed_preadv64v2(int, const iovec*, int, off_t,
                                                     int) __asm__("preadv64v2");
}

ssize_t delayed_read(int file, void* into, std::size_t size) {
  delay_if_cold(file, kCurrentPosition, size);
  return ::syscall(SYS_read, file, into, size);
}

ssize_t delayed_pread(int file, void* into, std::size_t size, off_t offset) {
  delay_if_cold(file, offset, size);
  return ::syscall(SYS_pread64, file, into, size, offset);
}

ssize_t delayed_preadv(int file, const iovec* parts, int count, off_t offset) {
  return delayed_preadv2(file, parts, count, offset, 0);
}

ssize_t delayed_preadv2(int file, const iovec* parts, int count, off_t offset, int flags) {
  std::size_t size = 0;
  for (int i = 0; i < count; ++i) {
    size += parts[i].iov_len;
  }
  if ((flags & RWF_NOWAIT) == 0) {
    delay_if_cold(file, offset, size);
  } else if (misses_cache(file, offset, size)) {
    // The kernel would fetch the pages from the fast disk, and the next read would escape its
    // delay.
    errno = EAGAIN;
    return -1;
  }
  return ::syscall(SYS_preadv2, file, parts, count, offset, off_t{0}, flags);
}

// RocksDB calls this function just before it reads the same pages.
ssize_t delayed_readahead(int file, off_t offset, std::size_t size) {
  delay_if_cold(file, offset, size);
  return ::syscall(SYS_readahead, file, offset, size);
}

}  // namespace quorate::bench
