// Damages single bytes, sectors and pages of a log. The log must never return wrong data. Each
// damage must be harmless, reported with its place, or look like a torn write.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

#include "wal_model.h"
#include "wire/checksum.h"

namespace quorate::wal::testing {
namespace {

using simenv::PowerCut;
using simenv::Survival;
using ::testing::AnyOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

// Appends a large entry to a group, and compacts the group.
void write_busily(LogOnDisk& log, std::uint64_t group, std::uint64_t index) {
  const auto made = entries(index, index, 1, std::string(1000, 'x'));
  GroupWrite write = write_of(group, made);
  write.compact = Index{index > 6 ? index - 5 : 0};
  log.write(write);
  log.sync();
  ASSERT_TRUE(log.wal->maintain().has_value());
}

// A small log with two groups, and its expected content.
struct WalCorruption : ::testing::Test {
  LogOnDisk log;
  Checked checked{log};

  void SetUp() override {
    log.options.segment_bytes = 24U << 10U;
    log.create();
    log.open();
    for (std::uint64_t i = 0; i < 4; ++i) {
      GroupWrite one = write_of(1, entries(3 * i + 1, 3 * i + 3, 1 + i / 2));
      if (i == 1) {
        one.hard_state = HardState{Term{2}, NodeId{1}};
      }
      GroupWrite two = write_of(2, entries(i + 1, i + 1, 1));
      checked.write({one, two});
      checked.sync();
    }
    ASSERT_EQ(log.wal->segments(), 1U);
  }
  // Opens a copy of the log after `change` has damaged one of its segments.
  template <class Change>
  Result<void> open_changed(LogOnDisk& other, const Change& change, std::uint32_t number = 1) {
    other.options = log.options;
    other.disk.copy_from(log.disk);
    {
      auto file = other.disk.files().open(LogOnDisk::segment_path(number), env::OpenMode::kWrite);
      EXPECT_TRUE(file.has_value());
      change(*file.value());
      EXPECT_TRUE(file.value()->sync().has_value());
    }
    return other.try_open();
  }
  static char byte_at(env::File& file, std::uint64_t offset) {
    char byte = 0;
    EXPECT_TRUE(file.read(offset, std::as_writable_bytes(std::span{&byte, 1})).has_value());
    return byte;
  }
  static auto flip(std::uint64_t offset) {
    return [offset](env::File& file) {
      const char changed = static_cast<char>(byte_at(file, offset) ^ 0x10);
      EXPECT_TRUE(file.write(offset, std::string_view{&changed, 1}).has_value());
    };
  }
  static auto zero(std::uint64_t offset, std::size_t size) {
    return [offset, size](env::File& file) {
      EXPECT_TRUE(file.write(offset, std::string(size, '\0')).has_value());
    };
  }
  void expect_the_same(LogOnDisk& other, const std::string& when) {
    const auto found = content_of(*other.wal, other.opened.groups);
    ASSERT_TRUE(found.has_value()) << when;
    EXPECT_EQ(*found, checked.now()) << when << "\n" << describe(*found);
  }
};

TEST_F(WalCorruption, DamageToOneByteIsHarmlessOrReportedWithItsPlaceAndRepaired) {
  ASSERT_TRUE(log.wal->append_end_marker().has_value());
  log.wal.reset();
  int lost = 0;
  int scars = 0;
  for (std::uint64_t offset = 0; offset < log.options.segment_bytes; ++offset) {
    const std::string when = "byte " + std::to_string(offset);
    LogOnDisk other;
    const auto opened = open_changed(other, flip(offset));
    ASSERT_TRUE(opened.has_value()) << when << ": " << error_of(opened);
    ASSERT_THAT(other.opened.unknown, IsEmpty()) << when;
    scars += static_cast<int>(other.opened.damaged_copies.size());
    if (!other.opened.lost.empty()) {
      ++lost;
      ASSERT_THAT(other.opened.lost, SizeIs(1)) << when;
      const LostEntry what = other.opened.lost.front();
      EXPECT_LE(what.offset, offset);
      EXPECT_GT(what.offset + what.size, offset);
      EXPECT_TRUE(
          other.wal->read(what.group, what.position.index, what.position.index, 0).value().lost ==
          what);
      const Entry& right = checked.now().at(what.group).entries.at(what.position.index);
      ASSERT_TRUE(other.wal->repair(what.group, right).has_value()) << when;
      ASSERT_TRUE(other.wal->sync().has_value());
      expect_the_same(other, when);
      other.open();
    }
    ASSERT_THAT(other.opened.lost, IsEmpty()) << when;
    expect_the_same(other, when);
    if (HasFailure()) {
      return;
    }
  }
  EXPECT_GT(lost, 250);
  EXPECT_GT(scars, 300);
}

// A control section has two copies in different sectors. One of them identifies the lost entries.
TEST_F(WalCorruption, AllEntriesInADamagedSectorAreIdentified) {
  for (std::uint64_t i = 5; i <= 30; ++i) {
    checked.write({write_of(2, entries(i, i, 1))});
    checked.sync();
  }
  ASSERT_TRUE(log.wal->append_end_marker().has_value());
  log.wal.reset();
  std::size_t lost = 0;
  for (std::uint64_t sector = 0; sector < log.options.segment_bytes; sector += kSector) {
    LogOnDisk other;
    const auto opened = open_changed(other, zero(sector, kSector));
    ASSERT_TRUE(opened.has_value()) << sector << ": " << error_of(opened);
    EXPECT_THAT(other.opened.unknown, IsEmpty()) << sector;
    lost += other.opened.lost.size();
  }
  EXPECT_GT(lost, 25U);
}

// No later batch proves that the last one was durable. So damage to it looks like a torn write.
TEST_F(WalCorruption, DamageToTheLastBatchLooksLikeATornWriteIfThereIsNoEndMarker) {
  log.wal.reset();
  LogOnDisk other;
  const std::uint64_t last = [&] {
    LogOnDisk whole;
    EXPECT_TRUE(open_changed(whole, [](env::File&) {}).has_value());
    return whole.wal->read(GroupId{2}, Index{4}, Index{4}, 0).value().entries.size();
  }();
  ASSERT_EQ(last, 1U);
  int cut = 0;
  for (std::uint64_t offset = kFirstBatch; offset < log.options.segment_bytes; offset += 3) {
    LogOnDisk rotten;
    ASSERT_TRUE(open_changed(rotten, flip(offset)).has_value());
    const auto found = content_of(*rotten.wal, rotten.opened.groups);
    if (rotten.opened.lost.empty() && found != checked.now()) {
      ++cut;
      ASSERT_TRUE(rotten.opened.torn.has_value()) << offset;
      EXPECT_LE(rotten.opened.torn->offset, offset);
      EXPECT_EQ(found->at(GroupId{2}).entries.size(), 3U);
    }
  }
  EXPECT_GT(cut, 50);
}

TEST_F(WalCorruption, DamageToAPageLosesNoHardStateAndNoReadReturnsWrongData) {
  ASSERT_TRUE(log.wal->append_end_marker().has_value());
  log.wal.reset();
  int unknown = 0;
  for (std::uint64_t page = 0; page < log.options.segment_bytes; page += kPage) {
    const std::string when = "page at " + std::to_string(page);
    LogOnDisk other;
    const auto opened = open_changed(other, zero(page, kPage));
    if (!opened && page == kFirstBatch) {
      // The log may refuse to open without the first checkpoint and the batches on its page.
      continue;
    }
    ASSERT_TRUE(opened.has_value()) << when << ": " << error_of(opened);
    unknown += static_cast<int>(other.opened.unknown.size());
    EXPECT_EQ(other.recover(1, 0).hard_state, checked.now().at(GroupId{1}).hard_state) << when;
    for (const GroupId id : other.opened.groups) {
      const NaiveGroup& right = checked.now().at(id);
      const RecoveredGroup found = other.recover(id.value(), 0);
      EXPECT_LE(found.last, right.entries.rbegin()->first);
      for (Index at{1}; at <= found.last; at = at.next()) {
        const auto read = other.wal->read(id, at, at, 0);
        ASSERT_TRUE(read.has_value()) << when;
        if (!read.value().lost) {
          EXPECT_EQ(read.value().entries.front(), right.entries.at(at)) << when;
        }
      }
    }
  }
  EXPECT_GT(unknown, 0);
}

// A real disk returns an error for a bad sector, and not wrong data.
TEST_F(WalCorruption, AnUnreadablePageIsTreatedLikeAPageOfZeros) {
  ASSERT_TRUE(log.wal->append_end_marker().has_value());
  log.wal.reset();
  int lost = 0;
  int refused = 0;
  for (std::uint64_t page = 0; page < log.options.segment_bytes; page += kPage) {
    SCOPED_TRACE(page);
    LogOnDisk zeroed;
    const auto opened = open_changed(zeroed, zero(page, kPage));
    LogOnDisk dead;
    dead.options = log.options;
    dead.disk.copy_from(log.disk);
    ASSERT_TRUE(dead.disk.damage(LogOnDisk::segment_path(1), page, simenv::DamageKind::kDead));
    const auto tried = dead.try_open();
    if (!tried && tried.error().code == ErrorCode::kIo) {
      ++refused;
      EXPECT_THAT(error_of(tried), HasSubstr("1.log cannot be read at offset"));
      continue;
    }
    ASSERT_EQ(tried.has_value(), opened.has_value()) << error_of(tried);
    if (!tried) {
      continue;
    }
    EXPECT_EQ(dead.opened.lost, zeroed.opened.lost);
    EXPECT_EQ(dead.opened.unknown, zeroed.opened.unknown);
    EXPECT_EQ(dead.opened.torn, zeroed.opened.torn);
    lost += static_cast<int>(dead.opened.lost.size() + dead.opened.unknown.size());
    for (const LostEntry& what : dead.opened.lost) {
      const Entry& right = checked.now().at(what.group).entries.at(what.position.index);
      ASSERT_TRUE(dead.wal->repair(what.group, right).has_value());
    }
    dead.append(3, 1, 40, 1);  // overwrites pages that were never used
    dead.sync();
    dead.open();
    EXPECT_THAT(dead.opened.lost, IsEmpty());
    EXPECT_EQ(dead.read(3, 1, 40).size(), 40U);
  }
  EXPECT_GT(lost, 0);
  EXPECT_EQ(refused, 2) << "only where the last batch has its two copies";
}

// Without an end marker, an unreadable page can contain the newest synced batch.
TEST_F(WalCorruption, AnUnreadablePageIsNeverMistakenForATornWrite) {
  log.wal.reset();
  int refused = 0;
  for (std::uint64_t page = 0; page < log.options.segment_bytes; page += kPage) {
    SCOPED_TRACE(page);
    LogOnDisk dead;
    dead.options = log.options;
    dead.disk.copy_from(log.disk);
    ASSERT_TRUE(dead.disk.damage(LogOnDisk::segment_path(1), page, simenv::DamageKind::kDead));
    if (const auto tried = dead.try_open(); !tried) {
      ++refused;
      EXPECT_THAT(error_of(tried), AnyOf(HasSubstr("cannot be read"), HasSubstr("is lost")));
    } else if (dead.opened.unknown.empty()) {
      EXPECT_EQ(dead.opened.torn, std::nullopt);
      for (const auto& [group, right] : checked.now()) {
        EXPECT_EQ(dead.wal->outline(group).value().last, right.entries.rbegin()->first);
      }
    }
  }
  EXPECT_GT(refused, 0);
  EXPECT_LT(refused, 4);
}

// After a temporary read error, the log may refuse to open, but must not give up any data.
TEST_F(WalCorruption, ATemporaryReadErrorLosesNothing) {
  log.wal.reset();
  constexpr std::uint32_t kMoreThanThereAre = 100;
  std::uint32_t refused = 0;
  for (std::uint32_t read = 0; read < kMoreThanThereAre; ++read) {
    SCOPED_TRACE(read);
    LogOnDisk shaken;
    shaken.options = log.options;
    shaken.disk.copy_from(log.disk);
    shaken.disk.inject({.call = simenv::Call::kRead, .skip = read, .times = 4});
    if (const auto tried = shaken.try_open(); !tried) {
      ++refused;
      EXPECT_EQ(tried.error().code, ErrorCode::kIo) << error_of(tried);
    }
    shaken.wal.reset();
    LogOnDisk later;
    later.options = log.options;
    later.disk.copy_from(shaken.disk);
    later.open();
    EXPECT_THAT(later.opened.lost, IsEmpty());
    EXPECT_THAT(later.opened.unknown, IsEmpty());
    for (const auto& [group, right] : checked.now()) {
      EXPECT_EQ(later.read(group.value(), 1, right.entries.rbegin()->first.value()).size(),
                right.entries.size());
    }
  }
  EXPECT_GT(refused, 0U);
  EXPECT_LT(refused, kMoreThanThereAre);
}

TEST_F(WalCorruption, AnUnreadablePageIsReportedWhileTheLogIsOpen) {
  log.disk.inject({.call = simenv::Call::kRead, .times = 4});
  EXPECT_EQ(log.read(1, 1, 12).size(), 12U) << "that had passed";
  ASSERT_TRUE(
      log.disk.damage(LogOnDisk::segment_path(1), 2 * kFirstBatch, simenv::DamageKind::kDead));
  int reported = 0;
  for (std::uint64_t at = 1; at <= 12; ++at) {
    const auto found = log.wal->read(GroupId{1}, Index{at}, Index{12}, 0);
    if (found && !found.value().lost) {
      EXPECT_EQ(found.value().entries.front(), checked.now().at(GroupId{1}).entries.at(Index{at}));
      continue;
    }
    ++reported;
    EXPECT_TRUE(found.has_value() || found.error().code == ErrorCode::kCorrupt) << error_of(found);
  }
  EXPECT_GT(reported, 0);
  EXPECT_LT(reported, 12);
}

// When an open log becomes corrupt, a read must return the entries, or name the first lost one. One
// of the two copies of a control section is sufficient for this.
TEST_F(WalCorruption, DamageToAnOpenLogHidesNoOtherEntry) {
  constexpr std::size_t kSize = 24;
  ASSERT_TRUE(log.wal->append_end_marker().has_value());
  int lost = 0;
  for (std::uint64_t offset = kFirstBatch; offset < log.options.segment_bytes; offset += 8) {
    SCOPED_TRACE(offset);
    LogOnDisk other;
    ASSERT_TRUE(open_changed(other, [](env::File&) {}).has_value());
    auto file = other.disk.files().open(LogOnDisk::segment_path(1), env::OpenMode::kWrite);
    ASSERT_TRUE(file.value()->write(offset, std::string(kSize, '\xff')).has_value());
    for (const auto& [group, content] : checked.now()) {
      const auto& last = *content.entries.rbegin();
      for (Index at{1}; at <= last.first; at = at.next()) {
        const auto found = other.wal->read(group, at, last.first, 0);
        ASSERT_TRUE(found.has_value()) << error_of(found);
        if (found.value().lost) {
          EXPECT_EQ(found.value().lost->position.index, at);
          ++lost;
        } else {
          ASSERT_FALSE(found.value().entries.empty());
          EXPECT_EQ(found.value().entries.front(), content.entries.at(at));
        }
      }
    }
  }
  EXPECT_GT(lost, 20);
}

// An unidentified loss is reported until it is repaired, even after its segment was deleted.
TEST_F(WalCorruption, AnUnidentifiedLossIsReportedUntilItIsRepaired) {
  constexpr std::size_t kMax = 4;
  ASSERT_TRUE(log.wal->append_end_marker().has_value());
  log.wal.reset();
  // Damages the pages after the second copy of the vote, which contain only entries.
  for (std::uint64_t page = kFirstBatch + kPage; page < log.options.segment_bytes; page += kPage) {
    LogOnDisk other;
    ASSERT_TRUE(open_changed(other, zero(page, kPage)).has_value());
    if (other.opened.unknown.empty()) {
      continue;
    }
    other.options.max_segments = kMax;
    for (std::uint64_t i = 1; i <= 200; ++i) {
      write_busily(other, 3, i);
      if (i % 100 == 0) {
        other.open();
        EXPECT_THAT(other.opened.unknown, SizeIs(1));
      }
    }
    EXPECT_EQ(other.opened.unknown.front().segment, 0U);
    EXPECT_LE(other.wal->segments(), kMax + 1);
    ASSERT_TRUE(other.wal->mark_losses_repaired().has_value());
    ASSERT_TRUE(other.wal->sync().has_value());
    other.open();
    EXPECT_THAT(other.opened.unknown, IsEmpty());
    return;
  }
  FAIL() << "no page did it";
}

// A log in which only torn batches prove that earlier batches were durable. Recovery cuts the torn
// batches off. If the power fails again before the next write, damage to the earlier batches must
// still be recognized as corruption.
struct WalCorruptionBeforeATornWrite : WalCorruption {
  static constexpr std::size_t kPayload = 1000;
  std::string bytes;

  // Writes four entries of group 3 with the payloads `aaa...`, `bbb...`, `ccc...` and `ddd...`.
  void SetUp() override {
    WalCorruption::SetUp();
    append(1, 'a');
    append(2, 'b');
    log.sync();
    append(3, 'c');  // proves that `a` and `b` are durable
    append(4, 'd');  // proves the same
    log.wal.reset();
    bytes = read_all(log.disk.files(), LogOnDisk::segment_path(1), kTiny).value();
  }
  void append(std::uint64_t index, char what) {
    log.write(write_of(3, {entry(index, 1, std::string(kPayload, what))}));
  }
  [[nodiscard]] std::size_t at(char what) const { return bytes.find(std::string(kPayload, what)); }
  // Returns a function that overwrites a whole batch, with both copies of its control section.
  [[nodiscard]] auto break_batch(char what) const {
    return zero(at(what) - kAlignment, kPayload + 3 * kAlignment);
  }
  void expect_after_any_second_crash(const std::function<void(env::File&)>& damage,
                                     std::size_t lost, std::size_t unknown, Index last) {
    std::uint64_t operation = 0;
    for (bool crashed = true; crashed;) {
      SCOPED_TRACE("operation " + std::to_string(++operation));
      LogOnDisk other{operation};
      other.options = log.options;
      other.disk.copy_from(log.disk);
      {
        auto file = other.disk.files().open(LogOnDisk::segment_path(1), env::OpenMode::kWrite);
        damage(*file.value());
        ASSERT_TRUE(file.value()->sync().has_value());
      }
      other.disk.crash_after(other.disk.operations() + operation);
      crashed = false;
      try {
        other.open();
        ASSERT_TRUE(other.wal->append_end_marker().has_value());
      } catch (const PowerCut&) {
        crashed = true;
      }
      other.disk.crash(Survival::kAny);
      other.disk.crash_before(0);
      other.open();
      EXPECT_THAT(other.opened.lost, SizeIs(lost));
      EXPECT_THAT(other.opened.unknown, SizeIs(unknown));
      EXPECT_EQ(other.wal->outline(GroupId{3}).value().last, last);
    }
    EXPECT_GT(operation, 5U);
  }
};

TEST_F(WalCorruptionBeforeATornWrite, ACorruptEntryIsReportedAfterASecondCrash) {
  const auto damage = [this](env::File& file) {
    flip(at('a'))(file);
    flip(at('c'))(file);
  };
  expect_after_any_second_crash(damage, 1, 0, Index{2});
}

TEST_F(WalCorruptionBeforeATornWrite, ACorruptBatchIsReportedAfterASecondCrash) {
  const auto damage = [this](env::File& file) {
    break_batch('a')(file);
    flip(at('c'))(file);
  };
  expect_after_any_second_crash(damage, 0, 1, Index{});
}

// The corrupt batch `b` and the torn batch `c` are next to each other.
TEST_F(WalCorruptionBeforeATornWrite, ACorruptBatchNextToTheTornOneIsReportedAfterASecondCrash) {
  const auto damage = [this](env::File& file) {
    break_batch('b')(file);
    break_batch('c')(file);
  };
  expect_after_any_second_crash(damage, 0, 1, Index{1});
}

// Recovery leaves the torn batches on the disk. They must not become part of the log again, even if
// the header that excludes them is damaged.
TEST_F(WalCorruptionBeforeATornWrite, ADamagedHeaderDoesNotBringBackTheTornBatches) {
  LogOnDisk other;
  ASSERT_TRUE(open_changed(other, [this](env::File& file) {
                flip(at('a'))(file);
                flip(at('c'))(file);
              }).has_value());
  other.append(4, 1, 1, 1);
  ASSERT_TRUE(other.wal->append_end_marker().has_value());
  EXPECT_EQ(other.wal->segments(), 2U);
  other.wal.reset();
  {
    auto file = other.disk.files().open(LogOnDisk::segment_path(2), env::OpenMode::kWrite);
    zero(0, kFirstBatch)(*file.value());
  }
  for (int i = 0; i < 2; ++i) {
    other.open();
    EXPECT_THAT(other.opened.lost, SizeIs(1));
    EXPECT_EQ(other.wal->outline(GroupId{3}).value().last, Index{2});
    EXPECT_EQ(other.read(4, 1, 1).size(), 1U);
  }
}

// No checkpoint records the loss yet, and no group needs the damaged segment.
TEST_F(WalCorruption, AnUnidentifiedLossIsReportedBeforeTheNextSegmentBegins) {
  for (std::uint64_t i = 1; log.wal->segments() < 2; ++i) {
    log.append(4, i, i, 1);
  }
  ASSERT_TRUE(log.wal->append_end_marker().has_value());
  log.wal.reset();
  int found = 0;
  for (std::uint64_t page = kFirstBatch + kPage; page < log.options.segment_bytes; page += kPage) {
    LogOnDisk other;
    ASSERT_TRUE(open_changed(other, zero(page, kPage)).has_value());
    if (other.opened.unknown.empty()) {
      continue;
    }
    ++found;
    std::vector<GroupWrite> all(other.opened.groups.size());
    for (std::size_t i = 0; i < all.size(); ++i) {
      all[i].group = other.opened.groups[i];
      all[i].forget = true;
    }
    ASSERT_TRUE(other.wal->write(all).has_value());
    other.sync();
    ASSERT_TRUE(other.wal->maintain().has_value());
    other.open();
    EXPECT_THAT(other.opened.unknown, SizeIs(1));
  }
  EXPECT_GT(found, 0);
}

// mark_losses_repaired() applies only to losses that were known when the log was opened.
TEST_F(WalCorruption, LaterLossesAreReportedAgain) {
  for (std::uint64_t i = 1; i <= 4; ++i) {
    write_busily(log, 3, i);
  }
  ASSERT_TRUE(log.wal->mark_losses_repaired().has_value());
  ASSERT_TRUE(log.wal->append_end_marker().has_value());
  log.wal.reset();
  const auto bytes = read_all(log.disk.files(), LogOnDisk::segment_path(1), kTiny);
  const std::uint64_t end = bytes.value().rfind(std::string(1000, 'x'));
  std::size_t reported = 0;
  for (std::uint64_t page = kFirstBatch + kPage; page + kPage <= end; page += kPage) {
    LogOnDisk other;
    ASSERT_TRUE(open_changed(other, zero(page, kPage)).has_value());
    reported += other.opened.unknown.size();
  }
  EXPECT_GT(reported, 0U);
}

TEST_F(WalCorruption, DamageToBothCopiesOfTheHardStateCountsAsALostDisk) {
  ASSERT_TRUE(log.wal->append_end_marker().has_value());
  log.wal.reset();
  LogOnDisk other;
  const auto opened = open_changed(other, zero(kFirstBatch + kAlignment, 2 * kPage + 256));
  ASSERT_FALSE(opened.has_value());
  EXPECT_EQ(opened.error().code, ErrorCode::kCorrupt);
}

TEST_F(WalCorruption, ARepairAcceptsOnlyTheLostEntry) {
  ASSERT_TRUE(log.wal->append_end_marker().has_value());
  EXPECT_THAT(error_of(log.wal->repair(GroupId{1}, entry(1, 1))), HasSubstr("is not corrupt"));
  log.wal.reset();
  for (std::uint64_t offset = kFirstBatch; offset < log.options.segment_bytes; ++offset) {
    LogOnDisk other;
    ASSERT_TRUE(open_changed(other, flip(offset)).has_value());
    if (other.opened.lost.empty()) {
      continue;
    }
    const LostEntry what = other.opened.lost.front();
    const Entry& right = checked.now().at(what.group).entries.at(what.position.index);
    Entry wrong = right;
    wrong.payload = Bytes::copy_of(std::string(right.payload.size(), 'w'));
    EXPECT_THAT(error_of(other.wal->repair(what.group, wrong)),
                HasSubstr("is not the corrupt entry"));
    wrong = right;
    wrong.term = wrong.term.next();
    EXPECT_FALSE(other.wal->repair(what.group, wrong).has_value());
    EXPECT_TRUE(other.wal->repair(what.group, right).has_value());
    return;
  }
  FAIL() << "no byte did it";
}

// ---- Files that are missing, damaged, or of another node

struct WalFiles : ::testing::Test {
  LogOnDisk log;

  void SetUp() override {
    log.create();
    log.open();
    for (std::uint64_t i = 0; i < 150; ++i) {
      log.append(1, i * 10 + 1, i * 10 + 10, 1);
      log.sync();
    }
    ASSERT_GE(log.wal->segments(), 3U);
    log.wal.reset();
  }
  void expect_refused(const std::string& why) {
    const auto paths = log.disk.paths();
    const std::uint64_t before = log.disk.operations();
    const auto opened = log.try_open();
    ASSERT_FALSE(opened.has_value());
    EXPECT_THAT(error_of(opened), HasSubstr(why));
    EXPECT_EQ(log.disk.operations(), before) << "something was changed";
    EXPECT_EQ(log.disk.paths(), paths);
  }
};

TEST_F(WalFiles, AnErrorNamesAMissingSegment) {
  log.disk.lose(LogOnDisk::segment_path(2));
  expect_refused("0000000002.log is missing");
}

TEST_F(WalFiles, AMissingNewestSegmentIsAnError) {
  log.disk.lose(LogOnDisk::segment_path(static_cast<std::uint32_t>(
      log.disk.files().list(DataDirectory::log_of(kPath)).value().size())));
  expect_refused("is missing");
}

TEST_F(WalFiles, AMissingOldestSegmentIsAnErrorIfItIsNeeded) {
  log.disk.lose(LogOnDisk::segment_path(1));
  expect_refused("before the oldest one: 0000000001.log is missing");
}

TEST_F(WalFiles, ADirectoryWithoutSegmentsIsNotANewLog) {
  for (std::uint32_t i = 1; i < 30; ++i) {
    log.disk.lose(LogOnDisk::segment_path(i));
  }
  expect_refused("contains no segment");
}

TEST_F(WalFiles, TheDirectoryOfAnotherNodeIsRefused) {
  const auto other = DataDirectory::open(log.disk.files(), kPath, kIdentity.cluster, NodeId{4});
  EXPECT_THAT(error_of(other), HasSubstr("belongs to node 3 of cluster 7"));
  const auto cluster = DataDirectory::open(log.disk.files(), kPath, ClusterId{8}, kIdentity.node);
  EXPECT_THAT(error_of(cluster), HasSubstr("use the directory of that node"));
}

// The log must not reuse a segment with an unreadable page, because writes to this page fail.
TEST_F(WalFiles, AnUnreadablePageInAnOldSegmentDoesNotStopTheWriter) {
  for (std::uint64_t page = 0; page < kTiny; page += kPage) {
    SCOPED_TRACE(page);
    LogOnDisk dead;
    dead.disk.copy_from(log.disk);
    ASSERT_TRUE(dead.disk.damage(LogOnDisk::segment_path(2), page, simenv::DamageKind::kDead));
    dead.open();
    GroupWrite forget;
    forget.group = GroupId{1};
    forget.forget = true;
    dead.write(forget);
    for (std::uint64_t i = 1; i <= 100; ++i) {
      const auto made = entries(i, i, 1, std::string(1000, 'x'));
      GroupWrite write = write_of(2, made);
      write.compact = Index{i - 1};
      dead.write(write);
      dead.sync();
      ASSERT_TRUE(dead.wal->maintain().has_value());
    }
    dead.open();
    EXPECT_EQ(dead.read(2, 100, 100).size(), 1U);
  }
}

TEST_F(WalFiles, ADirectoryHasOneOwner) {
  const auto held = DataDirectory::open(log.disk.files(), kPath, kIdentity.cluster, kIdentity.node);
  ASSERT_TRUE(held.has_value());
  EXPECT_FALSE(log.try_open().has_value());
}

TEST_F(WalFiles, OpenDoesNotCreateADirectoryAndCreateDoesNotReplaceOne) {
  auto none = DataDirectory::open(log.disk.files(), "/none", kIdentity.cluster, kIdentity.node);
  EXPECT_EQ(none.error().code, ErrorCode::kNotFound);
  EXPECT_FALSE(log.disk.files().exists("/none"));
  EXPECT_THAT(error_of(DataDirectory::create(log.disk.files(), kPath, kIdentity, kTiny)),
              HasSubstr("already belongs to a node"));
  log.disk.lose(kPath + "/identity");
  EXPECT_THAT(error_of(DataDirectory::create(log.disk.files(), kPath, kIdentity, kTiny)),
              HasSubstr("/data/identity is missing"));
  expect_refused("does not contain a Quorate node");
}

TEST_F(WalFiles, AMissingFolderOfSnapshotsIsCreated) {
  log.disk.lose(DataDirectory::snapshots_of(kPath));
  ASSERT_FALSE(log.disk.files().exists(DataDirectory::snapshots_of(kPath)));
  EXPECT_TRUE(
      DataDirectory::open(log.disk.files(), kPath, kIdentity.cluster, kIdentity.node).has_value());
  EXPECT_TRUE(log.disk.files().exists(DataDirectory::snapshots_of(kPath)));
}

TEST_F(WalFiles, ADamagedIdentityIsRefused) {
  log.disk.damage(kPath + "/identity", 30, simenv::DamageKind::kBit);
  expect_refused("is damaged");
}

TEST_F(WalFiles, ASegmentOfAnotherNodeIsRefused) {
  LogOnDisk other;
  const Identity stranger{kIdentity.cluster, NodeId{4}, Incarnation{1}};
  ASSERT_TRUE(DataDirectory::create(other.disk.files(), "/other", stranger, kTiny).has_value());
  const auto bytes = read_all(other.disk.files(), "/other/log/0000000001.log", kTiny);
  ASSERT_TRUE(bytes.has_value());
  auto file = log.disk.files().open(LogOnDisk::segment_path(2), env::OpenMode::kWrite);
  ASSERT_TRUE(file.value()->write(0, bytes.value()).has_value());
  file.value().reset();
  expect_refused("belongs to node 4 of cluster 7");
}

TEST_F(WalFiles, ANewerFormatIsRefused) {
  auto file = log.disk.files().open(LogOnDisk::segment_path(2), env::OpenMode::kWrite);
  std::string newer = encode(SegmentHeader{kIdentity, 2, 1, 1, 1, kTiny});
  newer = newer.substr(0, 72);
  newer[8] = 2;
  const std::uint64_t sum = wire::checksum_of(newer);
  for (int i = 0; i < 8; ++i) {
    newer.push_back(static_cast<char>(sum >> (8 * i) & 0xffU));
  }
  ASSERT_TRUE(file.value()->write(0, newer).has_value());
  ASSERT_TRUE(file.value()->write(kPage, newer).has_value());
  file.value().reset();
  expect_refused("has format 2, but this version of Quorate reads 1");
}

TEST_F(WalCorruption, ATruncationAlsoRemovesTheLossesBehindIt) {
  ASSERT_TRUE(log.wal->append_end_marker().has_value());
  log.wal.reset();
  // Searches for a byte whose damage loses an entry of group 1.
  for (std::uint64_t offset = 8192; offset < (24U << 10U); ++offset) {
    LogOnDisk other;
    if (!open_changed(other, flip(offset)) || other.opened.lost.empty() ||
        other.opened.lost.front().group != GroupId{1}) {
      continue;
    }
    const LogPosition lost = other.opened.lost.front().position;
    ASSERT_TRUE(other.wal->cut(GroupId{1}, lost.index).has_value());
    ASSERT_TRUE(other.wal->sync().has_value());
    EXPECT_EQ(other.wal->outline(GroupId{1}).value().last, lost.index.previous());
    other.wal.reset();
    ASSERT_TRUE(other.try_open().has_value());
    EXPECT_THAT(other.opened.lost, IsEmpty());
    EXPECT_EQ(other.wal->recover(GroupId{1}, 1U << 20U).value().last, lost.index.previous());
    return;
  }
  FAIL() << "no byte is one of an entry of group 1";
}

// A log in which an entry of the idle group 1 is corrupt, in the first segment. No segment can be
// deleted until this entry is repaired or compacted.
struct WalCorruptionOfAnIdleGroup : ::testing::Test {
  LogOnDisk log;
  std::vector<LostEntry> reported;

  void SetUp() override {
    log.options.segment_bytes = 16U << 10U;
    log.options.max_segments = 4;
    log.create();
    log.open();
    for (std::uint64_t i = 1; i <= 3; ++i) {
      log.append(1, i, i, 1);
    }
    log.append(3, 1, 3, 1);  // group 3 is idle, too
    log.sync();
    ASSERT_TRUE(log.wal->append_end_marker().has_value());
    const std::string path = LogOnDisk::segment_path(1);
    const std::string bytes = env::read_all(log.disk.files(), path, 1U << 20U).value();
    ASSERT_TRUE(log.disk.damage(path, bytes.find("entry 2/1"), simenv::DamageKind::kBit));
    write_on(1, 200);
    ASSERT_THAT(reported, SizeIs(1));
    EXPECT_EQ(reported[0].position, (LogPosition{Index{2}, Term{1}}));
    EXPECT_GT(log.wal->segments(), 8U);
  }
  void write_on(std::uint64_t first, std::uint64_t last) {
    for (std::uint64_t i = first; i <= last; ++i) {
      write_busily(log, 2, i);
      if (const auto rot = log.wal->take_corrupt_entry()) {
        reported.push_back(*rot);
      }
    }
  }
  void expect_nothing_is_pinned() {
    write_on(201, 400);
    EXPECT_LE(log.wal->segments(), 5U);
    EXPECT_THAT(reported, SizeIs(1));
  }
};

TEST_F(WalCorruptionOfAnIdleGroup, SegmentsAreReusedAfterTheRepair) {
  ASSERT_TRUE(log.wal->repair(GroupId{1}, entries(2, 2, 1).front()).has_value());
  expect_nothing_is_pinned();
}

TEST_F(WalCorruptionOfAnIdleGroup, SegmentsAreReusedAfterACompaction) {
  GroupWrite gone;
  gone.group = GroupId{1};
  gone.taken_snapshot = meta(3, 1);
  gone.compact = Index{3};
  log.write(gone);
  expect_nothing_is_pinned();
}

}  // namespace
}  // namespace quorate::wal::testing
