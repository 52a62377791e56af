// These classes make a local disk behave like the network disk of a cloud, under a store that is
// much larger than the memory. They need no support from the servers, and no privileges.
//
// The tests delay system calls with strace. A benchmark cannot use it, because strace also stops
// the server for other reasons, and does not know which reads miss the page cache.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "env/posix/descriptor.h"
#include "lab/bench/bench.h"
#include "lab/bench/fleet/shared_read_delay.h"

namespace quorate::bench {

// Removes the tables of RocksDB from the page cache: at once, and then at regular intervals.
class ColdFiles {
 public:
  ColdFiles(std::string directory, Duration interval);
  ColdFiles(const ColdFiles&) = delete;
  ColdFiles& operator=(const ColdFiles&) = delete;
  ~ColdFiles();

  // Returns the number of evicted files. A file counts each time.
  [[nodiscard]] std::uint64_t evictions() const { return evictions_; }

 private:
  void evict();

  const std::string directory_;
  std::atomic<std::uint64_t> evictions_ = 0;
  std::atomic<bool> stops_ = false;
  const Setting until_stopped_{.directory = {}, .interrupted = &stops_, .progress = {}};
  std::thread thread_;
};

// Delays the reads that miss the page cache, with the library in preload/.
class ReadDelay {
 public:
  static Result<std::unique_ptr<ReadDelay>> create(Duration delay);
  ReadDelay(const ReadDelay&) = delete;
  ReadDelay& operator=(const ReadDelay&) = delete;
  ~ReadDelay();

  // Returns the words that must precede the command of a server.
  [[nodiscard]] const std::vector<std::string>& launcher() const { return launcher_; }
  [[nodiscard]] std::uint64_t checked_reads() const { return shared_->checked_reads; }
  [[nodiscard]] std::uint64_t delayed_reads() const { return shared_->delayed_reads; }

 private:
  ReadDelay(const std::string& library, env::Descriptor file, SharedReadDelay* shared);

  env::Descriptor file_;
  SharedReadDelay* shared_;
  std::vector<std::string> launcher_;
};

// Delays fsync() and fdatasync(). A seccomp filter passes these calls to a thread of this class,
// which lets them continue after the delay. This affects programs in all languages alike.
class SyncDelay {
 public:
  // Delays the syncs of the calling thread, and of all threads and processes that it starts later.
  // A filter cannot be removed, so their syncs fail once this object is destroyed.
  static Result<std::unique_ptr<SyncDelay>> install(Duration delay);
  SyncDelay(const SyncDelay&) = delete;
  SyncDelay& operator=(const SyncDelay&) = delete;
  ~SyncDelay();

  // A sync counts when its delay begins.
  [[nodiscard]] std::uint64_t delayed_syncs() const { return delayed_syncs_; }

 private:
  SyncDelay(env::Descriptor listener, Duration delay);
  void run();

  const env::Descriptor listener_;
  const Duration delay_;
  std::atomic<std::uint64_t> delayed_syncs_ = 0;
  std::atomic<bool> stops_ = false;
  std::thread thread_;
};

// The delays of a run. Null means no delay.
struct DiskDelays {
  std::unique_ptr<ReadDelay> reads;
  std::unique_ptr<SyncDelay> syncs;

  [[nodiscard]] std::uint64_t delayed_reads() const { return reads ? reads->delayed_reads() : 0; }
  [[nodiscard]] std::uint64_t delayed_syncs() const { return syncs ? syncs->delayed_syncs() : 0; }
};

}  // namespace quorate::bench
