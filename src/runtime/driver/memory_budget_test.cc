#include "runtime/driver/memory_budget.h"

#include "runtime/driver/driver_fixture_test.h"

namespace quorate::driver_test {
namespace {

// Each group gets one entry of this size, so the budget is exceeded by the group kFitting + 1.
constexpr std::uint64_t kFitting = 16;
constexpr std::uint64_t kEntryBytes = Budgets{}.cache_bytes / kFitting - 1000;

class MemoryBudgetTest : public DriverFixture {
 protected:
  // Lets a new follower append an entry. Its leader has committed the entry.
  void append(std::uint64_t group) {
    turn_.now += std::chrono::milliseconds{1};
    const Entry entry{Term{1}, Index{1}, EntryKind::kCommand, payload_};
    groups_.add_event(add_follower(GroupId{group}),
                      Received{{kOther, kMe, Term{1}, Append{{}, Index{1}, {}, {entry}}}});
    run_replicas();
  }
  void complete_writes() {
    for (const wal::GroupWrite& write : std::exchange(turn_.writes, {})) {
      groups_.add_event(*groups_.find(write.group), Persisted{write.number});
    }
    run_replicas();
  }
  // Returns the groups that have their entry in memory.
  std::vector<std::uint64_t> cached() {
    std::vector<std::uint64_t> found;
    for (const Replica* replica : groups_.all()) {
      if (replica->raft().entry_at(Index{1})) {
        found.push_back(replica->id().value());
      }
    }
    return found;
  }

  Bytes payload_ = Bytes::copy_of(std::string(kEntryBytes, 'x'));
};

TEST_F(MemoryBudgetTest, TheGroupsThatWereIdleLongestGiveTheirEntriesUp) {
  for (std::uint64_t group = 1; group <= kFitting; ++group) {
    append(group);
    complete_writes();
  }
  EXPECT_EQ(cached().size(), kFitting);
  append(kFitting + 1);
  EXPECT_THAT(cached(), ::testing::ElementsAre(6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17));
}

TEST_F(MemoryBudgetTest, EntriesStayInMemoryUntilTheyAreDurable) {
  for (std::uint64_t group = 1; group <= 2 * kFitting; ++group) {
    append(group);
  }
  EXPECT_EQ(cached().size(), 2 * kFitting);
  complete_writes();
  EXPECT_LE(cached().size(), kFitting);
}

TEST_F(MemoryBudgetTest, ARemovedGroupLeavesItsMemoryToTheOthers) {
  for (std::uint64_t group = 1; group <= kFitting; ++group) {
    append(group);
  }
  complete_writes();
  groups_.remove(kOne);
  append(kFitting + 1);
  EXPECT_EQ(cached().size(), kFitting);
}

}  // namespace
}  // namespace quorate::driver_test
