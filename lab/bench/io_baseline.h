// The I/O baseline, with which the benchmarks compare Quorate: how fast can this machine write a
// replicated log without Raft and a state machine? A leader sends batches to two followers over
// loopback TCP. A write is done when two of three disks have synced it. Each batch costs one
// checksum, one write and one fdatasync.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "lab/bench/figures.h"

namespace quorate::bench {

// The measurement ends after `total` writes or after `length`, whichever is first.
struct BaselineWork {
  std::uint32_t payload = 256;    // bytes of a write, without 32 bytes for the header of an entry
  std::uint32_t outstanding = 1;  // writes in flight at the same time
  std::uint64_t total = std::numeric_limits<std::uint64_t>::max();
  Duration length = std::chrono::hours{24};
};

class RoundLog;

class IoBaseline {
 public:
  // Creates three log files of 128 MiB in the directory, and unlinks them, so that they disappear
  // with the process.
  static Result<std::unique_ptr<IoBaseline>> open(const std::string& directory);
  IoBaseline(const IoBaseline&) = delete;
  IoBaseline& operator=(const IoBaseline&) = delete;
  ~IoBaseline();

  Result<Figures> measure(const BaselineWork& work);

 private:
  explicit IoBaseline(std::vector<RoundLog> logs);
  std::vector<RoundLog> logs_;
};

}  // namespace quorate::bench
