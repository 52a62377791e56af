// libquorate-read-delay.so: a library for LD_PRELOAD, which delays each read that misses the page
// cache. The delay blocks only the calling thread, so the delays of several threads overlap.
// A prefetch (POSIX_FADV_WILLNEED) blocks no thread, but its pages arrive only after the delay.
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
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <ctime>

namespace quorate::bench {
namespace {

constexpr off_t kCurrentPosition = -1;

constexpr std::int64_t kMicrosPerSecond = 1'000'000;

SharedReadDelay* shared = nullptr;  // null: the library has no effect
// The times at which prefetched pages arrive, in microseconds, by a hash of the file and the page.
std::array<std::atomic<std::int64_t>, 1U << 16U> arrivals;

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

std::int64_t now_us() {
  timespec now{};
  ::clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * kMicrosPerSecond + now.tv_nsec / 1000;
}

// Calls `visit` with the element of `arrivals` for each page of a range.
void visit_arrivals(int file, off_t offset, std::size_t size, const auto& visit) {
  const auto page = static_cast<std::size_t>(::getpagesize());
  const auto begin = static_cast<std::size_t>(offset);
  for (std::size_t at = begin / page; offset >= 0 && at * page < begin + size; ++at) {
    visit(arrivals.at((static_cast<std::size_t>(file) * 4099 + at) % arrivals.size()));
  }
}

// Returns when the last prefetched page of a range arrives, or 0 if all have arrived.
std::int64_t last_arrival(int file, off_t offset, std::size_t size) {
  std::int64_t last = 0;
  visit_arrivals(file, offset, size, [&](auto& arrival) { last = std::max(last, arrival.load()); });
  return last > now_us() ? last : 0;
}

void delay_if_cold(int file, off_t offset, std::size_t size) {
  std::int64_t until = last_arrival(file, offset, size);
  if (until == 0 && misses_cache(file, offset, size)) {
    ++shared->delayed_reads;
    until = now_us() + shared->delay_us;
  }
  const timespec end{until / kMicrosPerSecond, until % kMicrosPerSecond * 1000};
  while (until > 0 && ::clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, nullptr) == EINTR) {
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
int delayed_fadvise(int, off_t, off_t, int) __asm__("posix_fadvise");
[[gnu::alias("posix_fadvise")]] int delayed_fadvise64(int, off_t, off_t,
                                                      int) __asm__("posix_fadvise64");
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
  } else if (last_arrival(file, offset, size) > 0 || misses_cache(file, offset, size)) {
    // The kernel would fetch the pages from the fast disk, and the next read would escape its
    // delay.
    errno = EAGAIN;
    return -1;
  }
  return ::syscall(SYS_preadv2, file, parts, count, offset, off_t{0}, flags);
}

int delayed_fadvise(int file, off_t offset, off_t length, int advice) {
  const auto size = static_cast<std::size_t>(length);
  if (advice == POSIX_FADV_WILLNEED && last_arrival(file, offset, size) == 0 &&
      misses_cache(file, offset, size)) {
    ++shared->delayed_reads;
    const std::int64_t due = now_us() + shared->delay_us;
    visit_arrivals(file, offset, size, [due](auto& arrival) { arrival = due; });
  }
  return ::syscall(SYS_fadvise64, file, offset, length, advice) == 0 ? 0 : errno;
}

// RocksDB calls this function just before it reads the same pages.
ssize_t delayed_readahead(int file, off_t offset, std::size_t size) {
  delay_if_cold(file, offset, size);
  return ::syscall(SYS_readahead, file, offset, size);
}

}  // namespace quorate::bench
