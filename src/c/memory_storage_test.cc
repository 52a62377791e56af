#include "c/memory_storage.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quorate::abi {
namespace {

using ::testing::HasSubstr;

Configuration three() {
  Configuration configuration;
  configuration.voters = {NodeId{1}, NodeId{2}, NodeId{3}};
  return configuration;
}

Entry command(std::uint64_t index, std::uint64_t term, std::string_view text) {
  return {Term{term}, Index{index}, EntryKind::kCommand, Bytes::copy_of(text)};
}

SnapshotMeta snapshot_at(std::uint64_t index, std::uint64_t term) {
  return {{Index{index}, Term{term}}, three(), Index{}};
}

// Returns a storage with the commands a, b and c at the indexes 1 to 3 of term 1.
MemoryStorage with_three_entries() {
  MemoryStorage storage{NodeId{2}, three()};
  Persist persist;
  persist.number = WriteNumber{1};
  persist.hard_state = HardState{Term{1}, NodeId{2}};
  persist.entries = {command(1, 1, "a"), command(2, 1, "b"), command(3, 1, "c")};
  storage.write(persist);
  return storage;
}

Result<MemoryStorage> again(const MemoryStorage& storage) {
  return MemoryStorage::from(NodeId{2}, Bytes::copy_of(storage.encode_state()), storage.snapshot());
}

TEST(MemoryStorage, TheStateOfANewMemberIsReportedOnce) {
  MemoryStorage storage{NodeId{2}, three()};
  EXPECT_TRUE(storage.take_changes().state);
  EXPECT_FALSE(storage.take_changes().state);
}

TEST(MemoryStorage, NewEntriesChangeTheState) {
  MemoryStorage storage = with_three_entries();
  storage.take_changes();
  Persist persist;
  persist.entries = {command(4, 1, "d")};
  storage.write(persist);
  EXPECT_TRUE(storage.take_changes().state);
}

TEST(MemoryStorage, IsEqualAfterEncodingAndDecoding) {
  MemoryStorage storage = with_three_entries();
  storage.stage(Index{2}, Bytes::copy_of("ab"));
  Persist persist;
  persist.taken_snapshot = snapshot_at(2, 1);
  persist.compact = Index{2};
  storage.write(persist);
  auto back = again(storage);
  ASSERT_TRUE(back.has_value()) << back.error().message;
  EXPECT_EQ(back.value().state(), storage.state());
  EXPECT_EQ(back.value().snapshot().text(), "ab");
  EXPECT_FALSE(back.value().take_changes().state);
}

TEST(MemoryStorage, NewEntriesReplaceAllEntriesFromTheirFirstIndexOn) {
  MemoryStorage storage = with_three_entries();
  Persist persist;
  persist.entries = {command(2, 2, "B")};
  storage.write(persist);
  ASSERT_EQ(storage.state().entries.size(), 2U);
  EXPECT_EQ(storage.state().entries[0], command(1, 1, "a"));
  EXPECT_EQ(storage.state().entries[1], command(2, 2, "B"));
}

TEST(MemoryStorage, AReceivedSnapshotReplacesTheWholeLog) {
  MemoryStorage storage = with_three_entries();
  storage.take_changes();
  storage.stage_received(Index{7}, Bytes::copy_of("seven"));
  Persist persist;
  persist.received_snapshot = snapshot_at(7, 3);
  storage.write(persist);
  storage.forget_staged();
  EXPECT_TRUE(storage.state().entries.empty());
  EXPECT_EQ(storage.state().base, (LogPosition{Index{7}, Term{3}}));
  EXPECT_EQ(storage.snapshot().text(), "seven");
  const MemoryStorage::Changes changes = storage.take_changes();
  EXPECT_TRUE(changes.state);
  EXPECT_TRUE(changes.snapshot);
}

TEST(MemoryStorage, TheFirstReceivedSnapshotOfAnIndexCounts) {
  MemoryStorage storage{NodeId{2}, three()};
  storage.stage_received(Index{7}, Bytes::copy_of("first"));
  storage.stage_received(Index{7}, Bytes::copy_of("second"));
  EXPECT_EQ(storage.content_of(snapshot_at(7, 3)).text(), "first");
}

TEST(MemoryStorage, TheStateOfAnotherMemberIsRefused) {
  const MemoryStorage storage = with_three_entries();
  const auto other =
      MemoryStorage::from(NodeId{1}, Bytes::copy_of(storage.encode_state()), storage.snapshot());
  ASSERT_FALSE(other.has_value());
  EXPECT_THAT(other.error().message, HasSubstr("it is that of member 2, not of 1"));
}

TEST(MemoryStorage, AStateWithAnotherSnapshotIsRefused) {
  const MemoryStorage storage = with_three_entries();
  const auto other =
      MemoryStorage::from(NodeId{2}, Bytes::copy_of(storage.encode_state()), Bytes::copy_of("x"));
  ASSERT_FALSE(other.has_value());
  EXPECT_EQ(other.error().code, ErrorCode::kCorrupt);
  EXPECT_THAT(other.error().message, HasSubstr("the state has none"));
}

TEST(MemoryStorage, AnUnknownSnapshotFailsAnAssertion) {
  const MemoryStorage storage = with_three_entries();
  EXPECT_THROW(static_cast<void>(storage.content_of(snapshot_at(2, 1))), AssertionFailed);
}

}  // namespace
}  // namespace quorate::abi
