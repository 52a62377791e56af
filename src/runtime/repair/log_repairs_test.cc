#include "runtime/repair/log_repairs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <utility>
#include <vector>

namespace quorate {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr GroupId kRepaired{7};
constexpr NodeId kSelf{1};
constexpr NodeId kPeer{2};
constexpr NodeId kThird{3};
constexpr Instant kStart{};
using Kind = Repairs::LogChange::RepairKind;

wal::LostEntry lost_at(std::uint64_t index) {
  wal::LostEntry lost;
  lost.group = kRepaired;
  lost.position = {Index{index}, Term{2}};
  lost.checksum = static_cast<std::uint32_t>(index * 11);
  return lost;
}

Entry entry_at(std::uint64_t index, Term term = Term{2}) {
  return {term, Index{index}, EntryKind::kCommand, Bytes::copy_of("x")};
}

Configuration members(std::vector<NodeId> voters) {
  Configuration configuration;
  configuration.voters = std::move(voters);
  return configuration;
}

// Returns the state of a replica in term 4, with a configuration from the beginning of the log.
Repairs::FencedReplica replica(const std::vector<NodeId>& voters) {
  return {Term{4}, {{Index{}, members(voters)}}, {}};
}

class RepairsTest : public ::testing::Test {
 protected:
  void fence(const std::vector<wal::LostEntry>& lost) {
    repairs_.fence(kRepaired, lost, replica({kSelf, kPeer, kThird}));
  }
  // Starts the next round. Returns the requests for entries, with the member that receives them.
  std::vector<std::pair<NodeId, Index>> round() {
    now_ += std::chrono::milliseconds{100};
    actions_ = {};
    repairs_.work(now_, actions_);
    std::vector<std::pair<NodeId, Index>> asked;
    for (const auto& [to, ask] : actions_.entry_requests) {
      asked.emplace_back(to, ask.position.index);
    }
    return asked;
  }
  void misses(NodeId member, std::uint64_t index, EntryMissing::Why why, Term last_term = {}) {
    repairs_.on_entry_missing(member, {kRepaired, {Index{index}, Term{2}}, why, last_term},
                              actions_);
  }
  // `member` answers that it lacks the entry, and that the last entry of its log has the term
  // `last_term`. The lost entries have term 2.
  void lacks(NodeId member, std::uint64_t index, Term last_term) {
    misses(member, index, EntryMissing::Why::kLacking, last_term);
  }
  // Returns the first of the entries that are to be deleted, or 0.
  [[nodiscard]] Index deleted_from() const {
    return actions_.cut.empty() ? Index{} : actions_.cut.front().second.first;
  }
  void changed(Kind kind, std::uint64_t index, bool done = true) {
    repairs_.on_change_completed(kRepaired, {kind, Index{index}}, done, actions_);
  }

  Repairs repairs_{kSelf};
  Repairs::RepairActions actions_;
  Instant now_ = kStart;
};

TEST_F(RepairsTest, MembersAreAskedForLostEntriesOneAfterTheOther) {
  fence({lost_at(4), lost_at(9)});
  using Asked = std::pair<NodeId, Index>;
  EXPECT_THAT(round(), ElementsAre(Asked{kPeer, Index{4}}, Asked{kPeer, Index{9}}));
  EXPECT_THAT(round(), ElementsAre(Asked{kThird, Index{4}}, Asked{kThird, Index{9}}));
  EXPECT_THAT(round(), ElementsAre(Asked{kPeer, Index{4}}, Asked{kPeer, Index{9}}));
}

TEST_F(RepairsTest, AGroupIsRepairedWhenAllLostEntriesAreWrittenBack) {
  fence({lost_at(4), lost_at(9)});
  repairs_.on_entry_found({kRepaired, entry_at(4)}, actions_);
  repairs_.on_entry_found({kRepaired, entry_at(9)}, actions_);
  EXPECT_THAT(actions_.rewrite, SizeIs(2));
  changed(Kind::kRewritten, 4);
  EXPECT_TRUE(repairs_.fenced(kRepaired));
  changed(Kind::kRewritten, 9);
  EXPECT_FALSE(repairs_.fenced(kRepaired));
  EXPECT_THAT(actions_.repaired, ElementsAre(kRepaired));
}

TEST_F(RepairsTest, AnEntryOfAnotherTermIsIgnored) {
  fence({lost_at(4)});
  repairs_.on_entry_found({kRepaired, entry_at(4, Term{3})}, actions_);
  EXPECT_THAT(actions_.rewrite, IsEmpty());
}

TEST_F(RepairsTest, AnEntryThatTheLogRejectsIsRequestedAgain) {
  fence({lost_at(4)});
  repairs_.on_entry_found({kRepaired, entry_at(4)}, actions_);
  EXPECT_THAT(round(), IsEmpty());
  changed(Kind::kRewritten, 4, false);
  EXPECT_THAT(round(), SizeIs(1));
}

// ---- Entries that are deleted (docs/internals/adr/0009)

TEST_F(RepairsTest, AnEntryIsDeletedIfALaterLeaderLackedIt) {
  fence({lost_at(4), lost_at(9)});
  lacks(kPeer, 4, Term{4});
  ASSERT_EQ(deleted_from(), Index{4});
  EXPECT_EQ(actions_.cut.front().second.term, Term{5}) << "leaders of term 4 may count on it";
  EXPECT_THAT(round(), IsEmpty()) << "while the log is being changed";
  changed(Kind::kCut, 4);
  EXPECT_THAT(actions_.repaired, ElementsAre(kRepaired));
}

TEST_F(RepairsTest, TheReplicaReachesTheTermOfThatLeader) {
  fence({lost_at(4)});
  lacks(kPeer, 4, Term{9});
  ASSERT_THAT(actions_.cut, SizeIs(1));
  EXPECT_EQ(actions_.cut.front().second.term, Term{9});
}

TEST_F(RepairsTest, AnEntryIsKeptIfTheOtherLogEndsBelowTheReplicasTerm) {
  fence({lost_at(4)});
  for (int i = 0; i < 3; ++i) {
    lacks(kPeer, 4, Term{3});
    lacks(kThird, 4, Term{3});
    EXPECT_THAT(round(), SizeIs(1)) << "it is asked on";
  }
  EXPECT_EQ(deleted_from(), Index{});
}

// The leader of the entry's term has the entry, and may still send it to the other members.
TEST_F(RepairsTest, AnEntryIsKeptIfTheOtherLogEndsInItsTerm) {
  repairs_.fence(kRepaired, {lost_at(4)}, {Term{2}, {}, {kPeer, kThird}});
  lacks(kPeer, 4, Term{2});
  lacks(kThird, 4, Term{2});
  EXPECT_EQ(deleted_from(), Index{});
}

TEST_F(RepairsTest, AnEntryIsDeletedIfTheOnlyOtherVoterLacksIt) {
  repairs_.fence(kRepaired, {lost_at(4)}, replica({kSelf, kPeer}));
  lacks(kThird, 4, Term{2});
  EXPECT_EQ(deleted_from(), Index{}) << "that one is no voter";
  lacks(kPeer, 4, Term{2});
  EXPECT_EQ(deleted_from(), Index{4});
}

// The final configuration may be in use already, and its quorums need not contain the old voter.
TEST_F(RepairsTest, AnEntryIsKeptWhileOneOfTwoVotersIsBeingReplaced) {
  Configuration joint = members({kSelf, kPeer});
  joint.old_voters = {kSelf, kThird};
  Repairs::FencedReplica known = replica({kSelf, kThird});
  known.configurations[Index{3}] = joint;
  repairs_.fence(kRepaired, {lost_at(4)}, known);
  lacks(kPeer, 4, Term{2});
  lacks(kThird, 4, Term{2});
  EXPECT_EQ(deleted_from(), Index{});
}

TEST_F(RepairsTest, AnEntryIsKeptUntilItIsKnownWhetherThereAreTwoVoters) {
  wal::LostEntry lost_change = lost_at(3);
  lost_change.kind = EntryKind::kConfiguration;
  repairs_.fence(kRepaired, {lost_change, lost_at(4)}, replica({kSelf, kThird}));
  lacks(kThird, 4, Term{2});
  EXPECT_EQ(deleted_from(), Index{});
  Entry change = entry_at(3);
  change.kind = EntryKind::kConfiguration;
  change.payload = members({kSelf, kPeer}).encode();
  repairs_.on_entry_found({kRepaired, change}, actions_);
  changed(Kind::kRewritten, 3);
  EXPECT_THAT(actions_.configurations, SizeIs(1));
  lacks(kThird, 4, Term{2});
  EXPECT_EQ(deleted_from(), Index{}) << "it is no voter any more";
  lacks(kPeer, 4, Term{2});
  EXPECT_EQ(deleted_from(), Index{4});
}

// Entry 6 made this replica and kPeer the only voters. When it is deleted, kThird is a voter again.
TEST_F(RepairsTest, AConfigurationThatWasDeletedDoesNotCount) {
  Repairs::FencedReplica known = replica({kSelf, kPeer, kThird});
  known.configurations[Index{6}] = members({kSelf, kPeer});
  repairs_.fence(kRepaired, {lost_at(4), lost_at(5)}, known);
  lacks(kPeer, 5, Term{4});
  ASSERT_EQ(deleted_from(), Index{5});
  repairs_.on_change_completed(kRepaired, {Kind::kCut, Index{5}, Term{5}}, true, actions_);
  actions_ = {};
  lacks(kPeer, 4, Term{4});
  EXPECT_EQ(deleted_from(), Index{}) << "the replica's own term has risen, too";
  EXPECT_THAT(round(), SizeIs(1));
  EXPECT_EQ(actions_.entry_requests.front().second.term, Term{5});
}

TEST_F(RepairsTest, AnEntryThatIsBeingWrittenBackIsNotDeleted) {
  fence({lost_at(4)});
  repairs_.on_entry_found({kRepaired, entry_at(4)}, actions_);
  lacks(kThird, 4, Term{4});
  EXPECT_EQ(deleted_from(), Index{});
}

TEST_F(RepairsTest, AMemberThatSendsAMessageIsAskedAsWell) {
  repairs_.fence(kRepaired, {lost_at(4)}, replica({kSelf, kPeer}));
  repairs_.add_member(kRepaired, kThird);
  using Asked = std::pair<NodeId, Index>;
  EXPECT_THAT(round(), ElementsAre(Asked{kPeer, Index{4}}));
  EXPECT_THAT(round(), ElementsAre(Asked{kThird, Index{4}}));
}

TEST_F(RepairsTest, ASnapshotReplacesEntriesThatAMemberHasCompacted) {
  fence({lost_at(4), lost_at(9)});
  misses(kThird, 4, EntryMissing::Why::kCompacted);
  round();
  ASSERT_THAT(actions_.snapshot_requests, SizeIs(1));
  EXPECT_EQ(actions_.snapshot_requests.front().first, kThird);
  round();
  EXPECT_THAT(actions_.snapshot_requests, IsEmpty()) << "not at once again";
  SnapshotMeta snapshot;
  snapshot.last = {Index{6}, Term{2}};
  repairs_.on_snapshot(kRepaired, snapshot, actions_);
  ASSERT_THAT(actions_.replace, SizeIs(1));
  changed(Kind::kReplaced, 6);
  EXPECT_TRUE(repairs_.fenced(kRepaired));
  EXPECT_THAT(round(), SizeIs(1)) << "the entry behind it is still lost";
}

// Otherwise, the log writer would replace the log after the replica has read it.
TEST_F(RepairsTest, TheReplicaDoesNotStartWhileASnapshotReplacesItsLog) {
  SnapshotMeta snapshot;
  snapshot.last = {Index{6}, Term{2}};
  fence({lost_at(4)});
  repairs_.on_entry_found({kRepaired, entry_at(4)}, actions_);
  repairs_.on_snapshot(kRepaired, snapshot, actions_);
  EXPECT_THAT(actions_.rewrite, SizeIs(1));
  EXPECT_THAT(actions_.replace, IsEmpty());

  actions_ = {};
  fence({lost_at(4)});
  repairs_.on_snapshot(kRepaired, snapshot, actions_);
  repairs_.on_entry_found({kRepaired, entry_at(4)}, actions_);
  EXPECT_THAT(actions_.replace, SizeIs(1));
  EXPECT_THAT(actions_.rewrite, IsEmpty());
}

TEST_F(RepairsTest, ACorruptEntryOfARunningGroupIsFetchedAndNeverDeleted) {
  repairs_.fetch(lost_at(9), members({kSelf, kPeer, kThird}));
  repairs_.fetch(lost_at(4), members({kSelf, kPeer, kThird}));
  repairs_.fetch(lost_at(9), members({kSelf, kPeer, kThird}));
  EXPECT_FALSE(repairs_.fenced(kRepaired));
  lacks(kPeer, 4, Term{9});
  lacks(kThird, 4, Term{9});
  EXPECT_THAT(round(), SizeIs(2));
  EXPECT_THAT(actions_.cut, IsEmpty());
  repairs_.on_entry_found({kRepaired, entry_at(4)}, actions_);
  changed(Kind::kRewritten, 4);
  repairs_.on_entry_found({kRepaired, entry_at(9)}, actions_);
  changed(Kind::kRewritten, 9);
  EXPECT_THAT(actions_.repaired, IsEmpty()) << "it runs already";
  EXPECT_THAT(round(), IsEmpty());
}

// A replica that needs an entry that is lost everywhere stops, instead of requesting it forever.
TEST_F(RepairsTest, AnEntryIsLostEverywhereIfAllOtherMembersLackIt) {
  const auto compacted = [this](NodeId member) {
    misses(member, 4, EntryMissing::Why::kCompacted);
  };
  repairs_.fetch(lost_at(4), members({kSelf, kPeer, kThird}));
  compacted(kPeer);
  EXPECT_FALSE(repairs_.is_lost_everywhere(kRepaired, Index{4})) << "the third may have it";
  lacks(kThird, 4, Term{2});
  EXPECT_TRUE(repairs_.is_lost_everywhere(kRepaired, Index{4}));
  EXPECT_FALSE(repairs_.is_lost_everywhere(kRepaired, Index{5})) << "that one is not lost";
  repairs_.on_entry_found({kRepaired, entry_at(4)}, actions_);
  EXPECT_FALSE(repairs_.is_lost_everywhere(kRepaired, Index{4})) << "somebody gave it";
  compacted(kPeer);
  repairs_.fetch(lost_at(4), members({kSelf, kPeer}));
  EXPECT_TRUE(repairs_.is_lost_everywhere(kRepaired, Index{4})) << "the third has left";
}

TEST_F(RepairsTest, ALossInARunningGroupEndsWhenTheEntryIsCompacted) {
  repairs_.fetch(lost_at(9), members({kSelf, kPeer, kThird}));
  EXPECT_THAT(round(), SizeIs(1));
  misses(kPeer, 9, EntryMissing::Why::kCompacted);
  round();
  EXPECT_THAT(actions_.snapshot, ElementsAre(std::pair{kRepaired, Index{9}}));
  EXPECT_THAT(round(), IsEmpty());
  EXPECT_THAT(repairs_.running(), ElementsAre(kRepaired));
  repairs_.compacted(kRepaired, Index{8}, actions_);
  EXPECT_FALSE(repairs_.idle());
  repairs_.compacted(kRepaired, Index{9}, actions_);
  EXPECT_TRUE(repairs_.idle());
}

TEST_F(RepairsTest, TheOnlyMemberTakesASnapshotInPlaceOfALostEntry) {
  repairs_.fetch(lost_at(9), members({kSelf}));
  EXPECT_THAT(round(), IsEmpty());
  EXPECT_THAT(actions_.snapshot, ElementsAre(std::pair{kRepaired, Index{9}}));
}

SnapshotMeta snapshot_at(std::uint64_t index) {
  SnapshotMeta snapshot;
  snapshot.last = {Index{index}, Term{2}};
  return snapshot;
}

TEST_F(RepairsTest, ACorruptSnapshotIsReplacedByOneThatReachesAsFar) {
  repairs_.fence(kRepaired, Repairs::RequiredSnapshot{Index{9}, {}, false, Term{2}},
                 replica({kSelf, kPeer, kThird}));
  EXPECT_TRUE(repairs_.fenced(kRepaired));
  EXPECT_FALSE(repairs_.has_unknown_losses(kRepaired));
  round();
  ASSERT_THAT(actions_.snapshot_requests, SizeIs(1));
  EXPECT_EQ(actions_.snapshot_requests.front().second.reaching, Index{9});
  EXPECT_EQ(actions_.snapshot_requests.front().second.committed, Term{2});
  repairs_.on_snapshot(kRepaired, snapshot_at(8), actions_);
  EXPECT_THAT(actions_.replace, IsEmpty());
  repairs_.on_snapshot(kRepaired, snapshot_at(9), actions_);
  ASSERT_THAT(actions_.replace, SizeIs(1));
  EXPECT_FALSE(actions_.replace.front().replaces_log);
  changed(Kind::kReplaced, 9, false);
  EXPECT_TRUE(repairs_.fenced(kRepaired)) << "the log has not taken it";
  changed(Kind::kReplaced, 9);
  EXPECT_THAT(actions_.repaired, ElementsAre(kRepaired));
  EXPECT_FALSE(actions_.must_mark_losses_repaired);
}

// Rule 12: the snapshot must reach the end of a leader's log. The leader must have the term of this
// replica or a later one.
TEST_F(RepairsTest, UnidentifiedLossesNeedASnapshotUpToTheEndOfALeadersLog) {
  const Repairs::RequiredSnapshot all{std::nullopt, Term{5}, true, {}};
  repairs_.fence(kRepaired, all, replica({kSelf, kPeer, kThird}));
  repairs_.fence(GroupId{8}, all, replica({kSelf, kPeer}));
  EXPECT_TRUE(repairs_.has_unknown_losses(kRepaired));
  round();
  ASSERT_THAT(actions_.log_end_requests, SizeIs(2));
  EXPECT_EQ(actions_.log_end_requests.front().second.term, Term{5});
  EXPECT_THAT(actions_.snapshot_requests, IsEmpty());
  repairs_.on_snapshot(kRepaired, snapshot_at(90), actions_);
  EXPECT_THAT(actions_.replace, IsEmpty()) << "nobody has said how far it must reach";
  repairs_.on_log_end({kRepaired, Term{4}, Index{10}});
  repairs_.on_snapshot(kRepaired, snapshot_at(90), actions_);
  EXPECT_THAT(actions_.replace, IsEmpty()) << "that leader is not of now";
  repairs_.on_log_end({kRepaired, Term{5}, Index{40}});
  repairs_.on_snapshot(kRepaired, snapshot_at(39), actions_);
  EXPECT_THAT(actions_.replace, IsEmpty());
  repairs_.on_snapshot(kRepaired, snapshot_at(40), actions_);
  ASSERT_THAT(actions_.replace, SizeIs(1));
  EXPECT_TRUE(actions_.replace.front().replaces_log);
  changed(Kind::kReplaced, 40);
  EXPECT_FALSE(actions_.must_mark_losses_repaired)
      << "the other group still lacks what nobody can name";
  repairs_.on_log_end({GroupId{8}, Term{6}, Index{1}});
  repairs_.on_snapshot(GroupId{8}, snapshot_at(1), actions_);
  repairs_.on_change_completed(GroupId{8}, {Kind::kReplaced, Index{1}}, true, actions_);
  EXPECT_TRUE(actions_.must_mark_losses_repaired);
}

// The leader that answered first may lose its last entries. If no client writes after that, no
// snapshot can reach the index that this leader has reported.
TEST_F(RepairsTest, TheSmallestEndOfALeadersLogCounts) {
  repairs_.fence(kRepaired, Repairs::RequiredSnapshot{std::nullopt, Term{5}, true},
                 replica({kSelf, kPeer, kThird}));
  repairs_.on_log_end({kRepaired, Term{5}, Index{40}});
  std::set<NodeId> asked;
  for (int i = 0; i < 10; ++i) {
    round();
    for (const auto& [to, ask] : actions_.log_end_requests) {
      asked.insert(to);
    }
  }
  EXPECT_THAT(asked, ElementsAre(kPeer, kThird)) << "they are asked on";
  repairs_.on_log_end({kRepaired, Term{6}, Index{20}});
  repairs_.on_log_end({kRepaired, Term{6}, Index{30}});
  repairs_.on_log_end({kRepaired, Term{4}, Index{10}});
  repairs_.on_snapshot(kRepaired, snapshot_at(19), actions_);
  EXPECT_THAT(actions_.replace, IsEmpty());
  repairs_.on_snapshot(kRepaired, snapshot_at(20), actions_);
  EXPECT_THAT(actions_.replace, SizeIs(1));
}

// The node knows where the corrupt snapshot ended, so it does not need the end of a leader's log.
TEST_F(RepairsTest, TheEndOfALeadersLogDoesNotMatterForACorruptSnapshot) {
  repairs_.fence(kRepaired, Repairs::RequiredSnapshot{Index{9}, {}, false, Term{2}},
                 replica({kSelf, kPeer}));
  repairs_.on_log_end({kRepaired, Term{5}, Index{8}});
  repairs_.on_snapshot(kRepaired, snapshot_at(8), actions_);
  EXPECT_THAT(actions_.replace, IsEmpty());
}

TEST_F(RepairsTest, AMemberThatWasAddedSinceTheStartIsAskedAfterItsFirstMessage) {
  repairs_.fence(kRepaired, Repairs::RequiredSnapshot{std::nullopt, Term{3}, true},
                 replica({kSelf, kPeer}));
  repairs_.add_member(kRepaired, kThird);
  std::set<NodeId> asked;
  for (int i = 0; i < 2; ++i) {
    round();
    for (const auto& [to, ask] : actions_.log_end_requests) {
      asked.insert(to);
    }
  }
  EXPECT_THAT(asked, ElementsAre(kPeer, kThird));
}

TEST_F(RepairsTest, ASnapshotThatEndsBeforeTheFirstLossIsIgnored) {
  fence({lost_at(4)});
  SnapshotMeta snapshot;
  snapshot.last = {Index{3}, Term{2}};
  repairs_.on_snapshot(kRepaired, snapshot, actions_);
  EXPECT_THAT(actions_.replace, IsEmpty());
}

}  // namespace
}  // namespace quorate
