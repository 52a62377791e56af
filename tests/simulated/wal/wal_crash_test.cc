// Simulates a power failure before and after each disk operation, and again during the recovery.
// Synced data must survive, and the log must contain only data that was written.
#include <gtest/gtest.h>

#include <string>

#include "base/random.h"
#include "wal_model.h"

namespace quorate::wal::testing {
namespace {

using simenv::PowerCut;
using simenv::Survival;

constexpr std::uint32_t kMinSize = 16U << 10U;

// Writes entries, truncations, compactions, received snapshots and votes of two groups. The
// segments have only 16 KiB, so that the log copies old entries and reuses segments.
void run_script(LogOnDisk& log, Checked& checked) {
  Random random{42};
  for (int step = 0; step < 60; ++step) {
    std::vector<GroupWrite> writes;
    for (std::uint64_t group = 1; group <= 2; ++group) {
      const NaiveLog& now = checked.now();
      const auto there = now.find(GroupId{group});
      const NaiveGroup known = there == now.end() ? NaiveGroup{} : there->second;
      const std::uint64_t last =
          known.entries.empty() ? known.base.index.value() : known.entries.rbegin()->first.value();
      const std::uint64_t term = 1 + static_cast<std::uint64_t>(step) / 10;
      GroupWrite write;
      write.group = GroupId{group};
      std::uint64_t first = last + 1;
      if (step % 9 == 4 && last > known.base.index.value() + 2 && step % 10 == 0) {
        first = last - 1;
      }
      if (step % 10 == 0) {
        write.hard_state = HardState{Term{term}, NodeId{group}};
        first = std::max(known.base.index.value() + 1, last > 1 ? last - 1 : 1);
      }
      if (step == 33 && group == 2) {
        write.received_snapshot = meta(last + 10, term);
        first = last + 11;
      }
      write.entries =
          entries(first, first + random.below(4), term, std::string(random.below(600), 'p'));
      if (group == 1 && step % 7 == 3 && last > known.base.index.value() + 6) {
        write.taken_snapshot =
            SnapshotMeta{{Index{last - 4}, known.entries.at(Index{last - 4}).term},
                         meta(1, 1).configuration,
                         Index{1}};
        write.compact = Index{last - 5};
      }
      if (group == 2 && step > 4 && step < 30) {
        continue;  // group 2 writes nothing for some time
      }
      writes.push_back(write);
    }
    checked.write(writes);
    if (step % 3 != 1) {
      checked.sync();
    }
    if (step % 8 == 5) {
      ASSERT_TRUE(log.wal->append_end_marker().has_value());
      checked.allowed = {checked.allowed.back()};
    }
    if (step % 15 == 14) {
      ASSERT_TRUE(log.wal->maintain().has_value());
    }
  }
}

void prepare(LogOnDisk& log) {
  log.options.segment_bytes = kMinSize;
  log.options.max_segments = 3;
  log.options.rewrite_bytes = 2000;
  log.options.spare_segments = 1;
  log.create();
  log.open();
}

// The power fails before or after this operation.
struct Point {
  std::uint64_t operation = 0;
  bool before = true;
};

void set(simenv::SimulatedDisk& disk, Point point) {
  if (point.before) {
    disk.crash_before(point.operation);
  } else {
    disk.crash_after(point.operation);
  }
}

// Runs the script until the power fails at `point`. Returns true if the script has ended before.
bool run_until(LogOnDisk& log, Checked& checked, Point point) {
  set(log.disk, point);
  try {
    run_script(log, checked);
    return true;
  } catch (const PowerCut&) {
    return false;
  }
}

std::string name_of(Point point, Survival survival) {
  return std::string{point.before ? "before" : "after"} + " operation " +
         std::to_string(point.operation) + ", survives: " + std::string{name_of(survival)};
}

void goes_on(LogOnDisk& log, Checked& checked) {
  const auto found = checked.now().find(GroupId{1});
  const NaiveGroup group = found == checked.now().end() ? NaiveGroup{} : found->second;
  const std::uint64_t last =
      group.entries.empty() ? group.base.index.value() : group.entries.rbegin()->first.value();
  const auto more = entries(last + 1, last + 3, 99);
  checked.write({write_of(1, more)});
  checked.sync();
  log.disk.crash(Survival::kNone);
  log.open();
  checked.expect_allowed("after it went on");
}

std::uint64_t operations_of_the_run() {
  LogOnDisk log;
  prepare(log);
  Checked checked{log};
  run_script(log, checked);
  return log.disk.operations();
}

TEST(WalCrash, ACrashAtAnyOperationLosesNoSyncedData) {
  const std::uint64_t end = operations_of_the_run();
  EXPECT_GT(end, 150U);
  for (std::uint64_t operation = 1; operation <= end; ++operation) {
    for (const bool before : {true, false}) {
      for (const Survival survival :
           {Survival::kNone, Survival::kAll, Survival::kPrefix, Survival::kAny, Survival::kAny}) {
        if (before && survival != Survival::kAny) {
          continue;  // the same as a crash after the previous operation
        }
        const Point point{operation, before};
        LogOnDisk log{operation * 31 + static_cast<std::uint64_t>(survival)};
        prepare(log);
        if (log.disk.operations() >= operation) {
          break;
        }
        Checked checked{log};
        run_until(log, checked, point);
        log.disk.crash(survival);
        const auto opened = log.try_open();
        ASSERT_TRUE(opened.has_value()) << name_of(point, survival) << ": " << error_of(opened);
        checked.expect_allowed(name_of(point, survival));
        goes_on(log, checked);
        if (::testing::Test::HasFailure()) {
          FAIL() << name_of(point, survival);
        }
      }
    }
  }
}

TEST(WalCrash, ASecondCrashDuringTheRecoveryLosesNoSyncedData) {
  const std::uint64_t end = operations_of_the_run();
  std::uint64_t again = 0;
  for (std::uint64_t operation = 20; operation <= end; operation += 5) {
    for (std::uint64_t later = 1; later < 100; ++later) {
      LogOnDisk log{operation * 31 + later};
      prepare(log);
      Checked checked{log};
      run_until(log, checked, {operation, later % 2 == 0});
      log.disk.crash(Survival::kAny);
      bool done = true;
      log.disk.crash_after(log.disk.operations() + (later + 1) / 2);
      try {
        ASSERT_TRUE(log.try_open().has_value());
      } catch (const PowerCut&) {
        done = false;
        ++again;
        log.disk.crash(Survival::kAny);
        ASSERT_TRUE(log.try_open().has_value());
      }
      log.disk.crash_before(0);
      checked.expect_allowed("second crash " + std::to_string(later) + " after " +
                             std::to_string(operation));
      goes_on(log, checked);
      ASSERT_FALSE(::testing::Test::HasFailure()) << operation << " and " << later;
      if (done) {
        break;
      }
    }
  }
  EXPECT_GT(again, 100U);
}

TEST(WalCrash, ACrashDuringTheCreationLeavesACompleteDirectoryOrNone) {
  // Only a few crashes keep a later change of the directory and lose an earlier one.
  constexpr std::uint64_t kSeeds = 200;
  for (std::uint64_t run = kSeeds;; ++run) {
    LogOnDisk log{run};
    log.options.segment_bytes = kMinSize;
    log.disk.crash_after(run / kSeeds);
    try {
      log.create();
      break;
    } catch (const PowerCut&) {
    }
    log.disk.crash(Survival::kAny);
    if (const auto opened = log.try_open(); !opened) {
      ASSERT_EQ(opened.error().code, ErrorCode::kNotFound) << error_of(opened);
      log.create();
      log.open();
    }
    log.append(1, 1, 3, 1);
    log.sync();
    log.open();
    EXPECT_EQ(log.recover(1).last, Index{3});
  }
}

}  // namespace
}  // namespace quorate::wal::testing
