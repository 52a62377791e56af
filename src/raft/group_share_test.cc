#include "raft/group_share.h"

#include <gtest/gtest.h>

#include "raft/member_test.h"

namespace quorate::rules {
namespace {

// Returns a leader that has committed the entry at index 2, which member 3 has not acknowledged.
Member leader_with_lagging_peer(const TestOptions& options = plain()) {
  Member member = leading(options);
  member.propose();
  member.write();
  member.accept(2, 2);
  EXPECT_EQ(member.committed(), 2U);
  return member;
}

TEST(GroupShare, AnEntryStaysInMemoryForAPeerUntilThisPeerIsSilent) {
  Member member = leader_with_lagging_peer();
  member.share().evict_unneeded_entries();
  EXPECT_GT(member.share().memory_use().cached_bytes, 0U);

  member.pass(plain().election_timeout / 2);
  member.beat(2);
  member.pass(plain().election_timeout / 2);
  ASSERT_TRUE(member.leads());
  member.share().evict_unneeded_entries();
  EXPECT_EQ(member.share().memory_use().cached_bytes, 0U);
}

TEST(GroupShare, ACommittedEntryIsEvictedOnlyWhenItIsDurable) {
  Member member = leading();
  member.propose();
  member.accept(2, 2);
  member.accept(3, 2);
  ASSERT_EQ(member.committed(), 2U);
  member.share().evict_entries();
  EXPECT_GT(member.share().memory_use().cached_bytes, 0U);
  EXPECT_FALSE(member.share().can_evict_entries());

  member.write();
  EXPECT_TRUE(member.share().can_evict_entries());
  member.share().evict_entries();
  EXPECT_EQ(member.share().memory_use().cached_bytes, 0U);
}

TEST(GroupShare, ALeaderSendsNoEntriesToAPeerUntilItsLimitIsRaised) {
  Member member = leading();
  ASSERT_EQ(member.share().peer_use(0).peer, n(2));
  member.share().limit_peer(0, {0, 0, 0});
  member.propose();
  EXPECT_TRUE(member.sent<Append>(2).empty());
  EXPECT_EQ(member.sent<Append>(3).size(), 1U);
  EXPECT_EQ(member.share().peer_use(0).waits_for, raft::kNewEntries);

  member.share().limit_peer(0, {1000, 0, 0});
  member.pass(Duration{0});
  EXPECT_EQ(member.sent<Append>(2).size(), 1U);
  EXPECT_GT(member.share().peer_use(0).unacknowledged[raft::kNewEntries], 0U);
}

TEST(GroupShare, ACompactionForDiskSpaceDropsTheTailButEndsAtTheSnapshot) {
  TestOptions options = plain();
  options.compaction_tail = 100;
  Member member = leader_with_lagging_peer(options);
  member.accept(3, 2);
  member.snapshot(1);
  member.write();
  member.share().compact_through(Index{2});
  member.pass(Duration{0});
  ASSERT_EQ(member.writes().size(), 1U);
  EXPECT_EQ(member.writes()[0].compact, Index{1});
}

}  // namespace
}  // namespace quorate::rules
