#include "lab/bench/fleet/slow_disk.h"

#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <deque>
#include <filesystem>
#include <new>
#include <utility>

#include <fmt/format.h>

#include "env/posix/system.h"

namespace quorate::bench {

ColdFiles::ColdFiles(std::string directory, Duration interval) : directory_(std::move(directory)) {
  evict();
  thread_ = std::thread{[this, interval] {
    while (pause(until_stopped_, std::max(interval, Duration{1}))) {
      evict();
    }
  }};
}

ColdFiles::~ColdFiles() {
  stops_ = true;
  thread_.join();
}

// Ignores errors, because the members delete files and folders at any time.
void ColdFiles::evict() {
  std::error_code unknown;
  for (std::filesystem::recursive_directory_iterator at{directory_, unknown}, end;
       !unknown && at != end; at.increment(unknown)) {
    if (at->path().extension() == ".sst") {
      const auto file = env::open_descriptor(at->path(), O_RDONLY, "read");
      if (file && ::posix_fadvise(file.value().number(), 0, 0, POSIX_FADV_DONTNEED) == 0) {
        ++evictions_;
      }
    }
  }
}

Result<std::unique_ptr<ReadDelay>> ReadDelay::create(Duration delay) {
  std::error_code unknown;
  const std::string library = std::filesystem::read_symlink("/proc/self/exe", unknown)
                                  .replace_filename("libquorate-read-delay.so");
  if (::access(library.c_str(), R_OK) != 0) {
    return invalid(fmt::format(
        "--read-delay-us needs {}; run the quorate-lab in the build folder of a checkout",
        library));
  }
  env::Descriptor file{::memfd_create("read-delay", MFD_CLOEXEC)};
  if (!file.valid() || ::ftruncate(file.number(), sizeof(SharedReadDelay)) != 0) {
    return env::refused("create", "shared memory", errno);
  }
  void* memory = ::mmap(nullptr, sizeof(SharedReadDelay), PROT_READ | PROT_WRITE, MAP_SHARED,
                        file.number(), 0);
  if (memory == MAP_FAILED) {
    return env::refused("map", "shared memory", errno);
  }
  auto* shared = new (memory) SharedReadDelay{.delay_us = delay / std::chrono::microseconds{1}};
  return std::unique_ptr<ReadDelay>{new ReadDelay{library, std::move(file), shared}};
}

ReadDelay::ReadDelay(const std::string& library, env::Descriptor file, SharedReadDelay* shared)
    : file_(std::move(file)),
      shared_(shared),
      launcher_{"env", "LD_PRELOAD=" + library,
                fmt::format("{}=/proc/{}/fd/{}", kReadDelayVariable, ::getpid(), file_.number())} {}

ReadDelay::~ReadDelay() { ::munmap(shared_, sizeof *shared_); }

Result<std::unique_ptr<SyncDelay>> SyncDelay::install(Duration delay) {
  std::array<sock_filter, 5> filter{{
      {BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, nr)},
      {BPF_JMP | BPF_JEQ | BPF_K, 2, 0, SYS_fsync},
      {BPF_JMP | BPF_JEQ | BPF_K, 1, 0, SYS_fdatasync},
      {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW},
      {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_USER_NOTIF},
  }};
  const sock_fprog program{filter.size(), filter.data()};
  // Without SPEC_ALLOW, some kernels would slow the servers down with defences against Spectre.
  constexpr unsigned long kFlags =
      SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_SPEC_ALLOW;
  ::prctl(PR_SET_NO_NEW_PRIVS, 1UL, 0UL, 0UL, 0UL);
  env::Descriptor listener{
      static_cast<int>(::syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, kFlags, &program))};
  if (!listener.valid()) {
    return env::refused("install", "the seccomp filter for --sync-delay-us", errno);
  }
  return std::unique_ptr<SyncDelay>{new SyncDelay{std::move(listener), delay}};
}

SyncDelay::SyncDelay(env::Descriptor listener, Duration delay)
    : listener_(std::move(listener)), delay_(delay), thread_([this] { run(); }) {}

SyncDelay::~SyncDelay() {
  stops_ = true;
  thread_.join();
}

// The ioctl() calls fail if the caller of the sync was killed or interrupted. This needs no action.
void SyncDelay::run() {
  struct HeldSync {
    std::uint64_t id;
    Instant until;
  };
  std::deque<HeldSync> held;
  while (!stops_) {
    const Instant now = env::read_clock();
    for (; !held.empty() && held.front().until <= now; held.pop_front()) {
      seccomp_notif_resp response{};
      response.id = held.front().id;
      response.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
      ::ioctl(listener_.number(), SECCOMP_IOCTL_NOTIF_SEND, &response);
    }
    Duration wait = std::chrono::milliseconds{100};
    if (!held.empty()) {
      wait = std::min(wait, held.front().until - now);
    }
    const timespec timeout{0, std::chrono::nanoseconds{wait}.count()};
    pollfd listener{listener_.number(), POLLIN, 0};
    seccomp_notif sync{};
    if (::ppoll(&listener, 1, &timeout, nullptr) > 0 && (listener.revents & POLLIN) != 0 &&
        ::ioctl(listener_.number(), SECCOMP_IOCTL_NOTIF_RECV, &sync) == 0) {
      held.push_back({sync.id, env::read_clock() + delay_});
      ++delayed_syncs_;
    }
  }
}

}  // namespace quorate::bench
