// Kills the process, and then cuts the power. Unsynced data survives only the kill, so the next
// process must sync it before it relies on it.
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "wal_fixture.h"

namespace quorate::wal::testing {
namespace {

using simenv::PowerCut;
using simenv::Survival;

// Calls `run`, and kills the process at the crash point of the disk. Returns a description of this
// point, or nullopt if `run` has ended before.
template <class Run>
std::optional<std::string> killed_in(LogOnDisk& log, Run run) {
  try {
    run();
  } catch (const PowerCut& cut) {
    log.disk.kill();
    return cut.what;
  }
  return std::nullopt;
}

void expect_to_survive_the_power(LogOnDisk& log, std::uint64_t last, const std::string& killed) {
  log.wal.reset();
  log.disk.crash(Survival::kNone);
  const auto again = log.try_open();
  ASSERT_TRUE(again.has_value()) << "killed in " << killed << ": " << error_of(again);
  EXPECT_EQ(log.recover(1).last, Index{last}) << "killed in " << killed;
}

TEST(KillThenPowerFailure, AcknowledgedEntriesSurvive) {
  for (std::uint64_t operation = 1;; ++operation) {
    LogOnDisk log;
    log.options.segment_bytes = 16U << 10U;
    log.create();
    log.open();
    log.disk.crash_after(log.disk.operations() + operation);
    const auto killed = killed_in(log, [&] {
      for (std::uint64_t i = 1; i <= 60; ++i) {
        const auto made = entries(i, i, 1, std::string(900, 'x'));
        log.write(write_of(1, made));
        log.sync();
      }
    });
    if (!killed) {
      EXPECT_GT(operation, 100U);
      return;
    }
    log.open();
    const std::uint64_t last = log.recover(1).last.value() + 1;
    log.append(1, last, last, 2);
    log.sync();
    expect_to_survive_the_power(log, last, *killed);
  }
}

TEST(KillThenPowerFailure, ANewDirectorySurvives) {
  for (std::uint64_t operation = 1;; ++operation) {
    LogOnDisk log;
    log.disk.crash_after(operation);
    const auto killed = killed_in(log, [&] { log.create(); });
    if (!killed) {
      EXPECT_GT(operation, 10U);
      return;
    }
    if (log.try_open()) {  // otherwise, the directory is incomplete
      log.append(1, 1, 3, 1);
      log.sync();
      expect_to_survive_the_power(log, 3, *killed);
    }
  }
}

}  // namespace
}  // namespace quorate::wal::testing
