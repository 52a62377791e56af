// Invalid input: options, restored states, messages and reports of completed work. Each is refused
// with an error that names the field, and changes nothing.
#include <gmock/gmock.h>

#include <functional>

#include "base/result.h"
#include "raft/member_test.h"

namespace quorate::rules {
namespace {

using testing::HasSubstr;

constexpr std::uint64_t kHuge = std::uint64_t{1} << 62U;
constexpr std::chrono::hours kTooLong{25};

// ---- Options

struct BadOption {
  const char* field;
  std::function<void(Options&)> spoil;
};

std::string refusal_of(const std::function<void(Options&)>& spoil) {
  TestOptions options = plain();
  spoil(options);
  const auto valid = options.validate();
  return valid ? "" : valid.error().message;
}

TEST(Input, ErrorsNameTheOptionThatIsOutOfRange) {
  const std::vector<BadOption> bad = {
      {"id", [](Options& o) { o.id = kNoNode; }},
      {"heartbeat_interval", [](Options& o) { o.heartbeat_interval = Duration{0}; }},
      {"election_timeout",
       [](Options& o) { o.election_timeout = 2 * o.heartbeat_interval - Duration{1}; }},
      {"election_timeout", [](Options& o) { o.election_timeout = kTooLong; }},
      {"election_jitter", [](Options& o) { o.election_jitter = Duration{-1}; }},
      {"election_jitter", [](Options& o) { o.election_jitter = kTooLong; }},
      {"resend_timeout", [](Options& o) { o.resend_timeout = Duration{0}; }},
      {"snapshot_timeout", [](Options& o) { o.snapshot_timeout = Duration{0}; }},
      {"persist_timeout", [](Options& o) { o.persist_timeout = Duration{0}; }},
      {"handover_backoff", [](Options& o) { o.handover_backoff = Duration{0}; }},
      {"read_timeout", [](Options& o) { o.read_timeout = Duration{0}; }},
      {"transfer_timeout", [](Options& o) { o.transfer_timeout = Duration{0}; }},
      {"transfer_timeout", [](Options& o) { o.transfer_timeout = kTooLong; }},
      {"batch_delay", [](Options& o) { o.batch_delay = Duration{-1}; }},
      {"batch_delay", [](Options& o) { o.batch_delay = o.heartbeat_interval; }},
      {"quiesce_after", [](Options& o) { o.quiesce_after = Duration{-1}; }},
      {"quiesce_after", [](Options& o) { o.quiesce_after = kTooLong; }},
      {"quiesce_after",
       [](Options& o) {
         o.check_quorum = false;
         o.quiesce_after = Duration{1};
       }},
      {"max_append_bytes", [](Options& o) { o.max_append_bytes = 0; }},
      {"max_inflight_bytes", [](Options& o) { o.max_inflight_bytes = 0; }},
      {"max_inflight_messages", [](Options& o) { o.max_inflight_messages = 0; }},
      {"max_uncommitted_bytes", [](Options& o) { o.max_uncommitted_bytes = 0; }},
      {"max_apply_bytes", [](Options& o) { o.max_apply_bytes = 0; }},
      {"max_pending_reads", [](Options& o) { o.max_pending_reads = 0; }},
      {"lease_reads",
       [](Options& o) {
         o.check_quorum = false;
         o.lease_reads = true;
       }},
      {"lease_reads",
       [](Options& o) {
         o.lease_reads = true;
         o.quiesce_after = Duration{1};
       }},
      {"lease_drift_permille", [](Options& o) { o.lease_drift_permille = 1000; }},
  };
  for (const BadOption& each : bad) {
    EXPECT_THAT(refusal_of(each.spoil), HasSubstr(each.field));
  }
}

// Clients and operators rely on these values.
TEST(Input, TheDefaultsAreNotChangedByAccident) {
  const TestOptions options;
  EXPECT_EQ(options.heartbeat_interval, milliseconds{50});
  EXPECT_EQ(options.election_timeout, milliseconds{250});
  EXPECT_EQ(options.election_jitter, milliseconds{250});
  EXPECT_EQ(options.resend_timeout, milliseconds{250});
  EXPECT_EQ(options.snapshot_timeout, milliseconds{60'000});
  EXPECT_EQ(options.persist_timeout, milliseconds{1000});
  EXPECT_EQ(options.read_timeout, milliseconds{500});
  EXPECT_EQ(options.transfer_timeout, milliseconds{250});
  EXPECT_EQ(options.lease_drift_permille, 100U);
  constexpr std::uint64_t kMiB = 1U << 20U;
  EXPECT_EQ(options.max_append_bytes, kMiB);
  EXPECT_EQ(options.max_inflight_bytes, 8 * kMiB);
  EXPECT_EQ(options.max_inflight_messages, 256U);
  EXPECT_EQ(options.max_uncommitted_bytes, 64 * kMiB);
  EXPECT_EQ(options.max_apply_bytes, kMiB);
  EXPECT_EQ(options.log_window_bytes, 16 * kMiB);
  EXPECT_EQ(options.max_pending_reads, 65536U);
  EXPECT_EQ(options.compaction_tail, 1000U);
}

TEST(Input, AFollowerUsesANewElectionTimeoutImmediately) {
  TestOptions options = plain();
  Member member = following(options);
  const Duration old_timeout = options.election_timeout;
  options.election_timeout *= 10;
  options.max_pending_reads = 1;  // not a duration
  ASSERT_TRUE(member.set_durations(options).has_value());
  EXPECT_EQ(member.raft().options().max_pending_reads, plain().max_pending_reads);
  member.pass(3 * old_timeout);
  EXPECT_TRUE(member.follows());
  member.tick_at_deadline();
  EXPECT_EQ(member.basic_status().role, Role::kCandidate);
}

TEST(Input, InvalidDurationsChangeNothing) {
  TestOptions options = plain();
  Member member = following(options);
  options.heartbeat_interval = options.election_timeout;
  EXPECT_FALSE(member.set_durations(options).has_value());
  EXPECT_EQ(member.raft().options().heartbeat_interval, plain().heartbeat_interval);
}

// A follower with a shorter timeout could vote while the leader's lease is still valid.
TEST(Input, TheElectionTimeoutCannotChangeWithLeaseReads) {
  TestOptions options = plain();
  options.lease_reads = true;
  Member member = following(options);
  options.heartbeat_interval /= 2;
  EXPECT_TRUE(member.set_durations(options).has_value());
  options.election_timeout /= 2;
  EXPECT_FALSE(member.set_durations(options).has_value());
  EXPECT_EQ(member.raft().options().election_timeout, plain().election_timeout);
}

TEST(Input, OtherTimeoutsGrowWithTheElectionTimeout) {
  TestOptions options = plain();
  options.batch_delay = milliseconds{2};
  options.set_timeouts(options.heartbeat_interval, options.election_timeout);
  // The timeout for the disk does not become shorter, because the disk does not become faster.
  EXPECT_EQ(options.persist_timeout, milliseconds{1000});
  options.set_timeouts(milliseconds{300}, milliseconds{3000});
  EXPECT_GE(std::min(options.resend_timeout, options.transfer_timeout), milliseconds{3000});
  EXPECT_GE(options.read_timeout, milliseconds{6000});
  EXPECT_GE(options.persist_timeout, milliseconds{6000});
  options.set_timeouts(milliseconds{2}, milliseconds{20});
  EXPECT_EQ(options.batch_delay, milliseconds{1});
  options.set_timeouts(milliseconds{1}, milliseconds{10});
  EXPECT_TRUE(options.validate().has_value());
}

TEST(Input, OptionsAtTheirLimitsAreAccepted) {
  const std::vector<std::function<void(Options&)>> good = {
      [](Options& o) { o.heartbeat_interval = Duration{1}; },
      [](Options& o) { o.election_timeout = 2 * o.heartbeat_interval; },
      [](Options& o) { o.election_timeout = o.election_jitter = std::chrono::hours{24}; },
      [](Options& o) { o.election_jitter = Duration{0}; },
      [](Options& o) { o.resend_timeout = o.read_timeout = o.transfer_timeout = Duration{1}; },
      [](Options& o) { o.snapshot_timeout = o.persist_timeout = std::chrono::hours{24}; },
      [](Options& o) { o.quiesce_after = std::chrono::hours{24}; },
      [](Options& o) { o.quiesce_after = Duration{1}; },
      [](Options& o) { o.max_append_bytes = o.max_inflight_bytes = o.max_inflight_messages = 1; },
      [](Options& o) { o.max_uncommitted_bytes = o.max_apply_bytes = o.max_pending_reads = 1; },
      [](Options& o) {
        o.lease_reads = true;
        o.lease_drift_permille = 999;
      },
      [](Options& o) { o.check_quorum = false; },
  };
  for (const auto& spoil : good) {
    EXPECT_EQ(refusal_of(spoil), "");
  }
  TestOptions bad = plain();
  bad.id = kNoNode;
  EXPECT_FALSE(Raft::create(bad, fresh(), Instant{}).has_value());
}

// ---- Restored states

std::string refusal_of(const InitialState& restored) {
  const auto valid = restored.validate();
  return valid ? "" : valid.error().message;
}

SnapshotMeta snapshot_at(LogPosition last) { return {last, voters({1, 2, 3}), Index{1}}; }

TEST(Input, InvalidRestoredStatesAreRefused) {
  const auto restored = [](HardState state, LogPosition snapshot, LogPosition base,
                           std::vector<Entry> entries, std::uint64_t applied) {
    const auto result = InitialState::from_entries(state, snapshot_at(snapshot), base,
                                                   std::move(entries), Index{applied});
    return result ? std::string{} : result.error().message;
  };
  const HardState state{Term{3}, kNoNode};
  EXPECT_EQ(restored(state, at(2, 1), at(2, 1), {entry(3, 2)}, 2), "");
  EXPECT_EQ(restored(state, at(3, 2), at(2, 1), {entry(3, 2)}, 3), "");
  EXPECT_THAT(restored(state, at(2, 1), at(3, 1), {}, 3), HasSubstr("after its snapshot"));
  EXPECT_THAT(restored(state, at(4, 2), at(2, 1), {entry(3, 2)}, 4),
              HasSubstr("before its snapshot"));
  EXPECT_THAT(restored(state, at(2, 1), at(2, 1), {entry(3, 2)}, 1), HasSubstr("has applied 1"));
  EXPECT_THAT(restored(state, at(2, 1), at(2, 1), {entry(3, 2)}, 4), HasSubstr("has applied 4"));
  EXPECT_THAT(restored(state, at(2, 1), at(2, 1), {entry(3, 4)}, 2), HasSubstr("hard state"));
  EXPECT_EQ(restored(state, at(2, 1), at(2, 1), {entry(3, 3)}, 3), "");
  EXPECT_THAT(restored(state, at(3, 1), at(2, 1), {entry(3, 2)}, 3), HasSubstr("another term"));
  EXPECT_THAT(restored(state, at(2, 1), at(2, 1), {entry(4, 2)}, 2), HasSubstr("does not follow"));
  EXPECT_THAT(restored(state, at(2, 2), at(2, 2), {entry(3, 1)}, 2), HasSubstr("does not follow"));
  EXPECT_THAT(restored(state, {}, {}, {entry(1, 0)}, 0), HasSubstr("does not follow"));
  EXPECT_THAT(restored({Term{kHuge}, kNoNode}, at(2, 1), at(2, 1), {}, 2), HasSubstr("far below"));
}

TEST(Input, RestoredConfigurationsMustBeInTheLogAndInOrder) {
  InitialState restored = with_terms({1, 1, 1});
  EXPECT_EQ(refusal_of(restored), "");
  restored.configurations = {{Index{2}, voters({1, 2})}, {Index{3}, voters({1, 2, 3})}};
  EXPECT_EQ(refusal_of(restored), "");
  restored.configurations.back().index = Index{2};
  EXPECT_THAT(refusal_of(restored), HasSubstr("order"));
  restored.configurations.back().index = Index{4};
  EXPECT_THAT(refusal_of(restored), HasSubstr("beyond"));
  restored.configurations = {{Index{2}, voters({2, 1})}};
  EXPECT_THAT(refusal_of(restored), HasSubstr("sorted"));
  restored.configurations.clear();
  restored.snapshot.configuration.voters.clear();
  EXPECT_EQ(refusal_of(restored), "");  // valid: a node that waits until a leader adds it
  restored.snapshot.configuration.learners = {n(4)};
  EXPECT_NE(refusal_of(restored), "");
}

TEST(Input, RestoredEntriesMustBeTheNewestOfTheLog) {
  InitialState restored = with_terms({1, 1, 2});
  restored.tail.erase(restored.tail.begin());
  EXPECT_EQ(refusal_of(restored), "");
  restored.tail.back().term = Term{1};
  EXPECT_THAT(refusal_of(restored), HasSubstr("not the entry"));
  restored.tail.pop_back();
  EXPECT_THAT(refusal_of(restored), HasSubstr("not the entry"));
  restored.tail.assign(4, entry(1, 1));
  EXPECT_THAT(refusal_of(restored), HasSubstr("more than the log contains"));
}

// ---- Messages and completions

// Returns the error for an invalid event, or an empty string. Checks that the event has not changed
// the member.
std::string refusal_of(const Member& member, const Event& event) {
  Raft raft = member.raft();
  Output output;
  const BasicStatus before = raft.basic_status();
  const auto taken = raft.step(member.now(), event, output);
  if (!taken) {
    EXPECT_EQ(raft.basic_status(), before);
    EXPECT_TRUE(output.send_now.empty());
    return taken.error().message;
  }
  return "";
}

std::string refusal_of(const Member& member, std::uint64_t term, MessageBody body) {
  return refusal_of(member, Received{{n(2), n(1), Term{term}, std::move(body)}});
}

TEST(Input, AMessageNeedsASenderAReceiverAndATerm) {
  const Member member;
  const MessageBody body = StaleTerm{};
  EXPECT_EQ(refusal_of(member, Received{{n(2), n(1), Term{1}, body}}), "");
  EXPECT_THAT(refusal_of(member, Received{{n(2), n(3), Term{1}, body}}), HasSubstr("to: n3"));
  EXPECT_THAT(refusal_of(member, Received{{kNoNode, n(1), Term{1}, body}}), HasSubstr("from:"));
  EXPECT_THAT(refusal_of(member, Received{{n(1), n(1), Term{1}, body}}), HasSubstr("from:"));
  EXPECT_THAT(refusal_of(member, 0, body), HasSubstr("term: 0"));
  EXPECT_THAT(refusal_of(member, kHuge, body), HasSubstr("term:"));
  EXPECT_EQ(refusal_of(member, kHuge - 1, body), "");
  EXPECT_EQ(refusal_of(member, 0, PreVote{Term{1}, {}, 1}), "");
  EXPECT_EQ(refusal_of(member, 0, PreVoteAnswer{Term{1}, 1, true}), "");
  EXPECT_EQ(refusal_of(member, 0, Removed{at(1, 1)}), "");
}

TEST(Input, InvalidPositionsAreRefused) {
  const Member member;
  for (const LogPosition wrong : {at(0, 1), at(1, 0), at(kHuge, 1), at(1, kHuge)}) {
    EXPECT_THAT(refusal_of(member, 1, PreVote{Term{2}, wrong, 1}), HasSubstr("last"));
    EXPECT_THAT(refusal_of(member, 1, RequestVote{wrong, false}), HasSubstr("last"));
    EXPECT_THAT(refusal_of(member, 1, Quiesce{wrong}), HasSubstr("last"));
    EXPECT_THAT(refusal_of(member, 1, Removed{wrong}), HasSubstr("as_of"));
    EXPECT_THAT(refusal_of(member, 1, Append{wrong, {}, Round{1}, {}}), HasSubstr("prev"));
    const SnapshotMeta meta{wrong, voters({1}), Index{}};
    EXPECT_THAT(refusal_of(member, 1, InstallSnapshot{meta, Round{1}}), HasSubstr("snapshot.last"));
  }
  EXPECT_EQ(refusal_of(member, kHuge - 1, RequestVote{at(kHuge - 1, kHuge - 1), false}), "");
  EXPECT_THAT(refusal_of(member, 2, PreVote{Term{2}, {}, 1}), HasSubstr("candidate_term"));
}

TEST(Input, EntriesMustBeConsecutiveAndHaveValidTerms) {
  const Member member;
  const auto refused = [&](LogPosition prev, std::vector<Entry> entries) {
    return refusal_of(member, 3, Append{prev, {}, Round{1}, std::move(entries)});
  };
  EXPECT_EQ(refused({}, {entry(1, 1), entry(2, 3)}), "");
  EXPECT_EQ(refused(at(4, 3), {entry(5, 3)}), "");
  EXPECT_THAT(refused(at(4, 4), {}), HasSubstr("prev: its term"));
  EXPECT_THAT(refused({}, {entry(2, 1)}), HasSubstr("does not follow"));
  EXPECT_THAT(refused({}, {entry(1, 1), entry(1, 1)}), HasSubstr("does not follow"));
  EXPECT_THAT(refused({}, {entry(1, 2), entry(2, 1)}), HasSubstr("term of"));
  EXPECT_THAT(refused({}, {entry(1, 4)}), HasSubstr("term of"));
  EXPECT_THAT(refused({}, {entry(1, 0)}), HasSubstr("term of"));
  Entry configuration = entry(1, 1, voters({1, 2}));
  EXPECT_EQ(refused({}, {configuration}), "");
  configuration.payload = Bytes::copy_of(std::string_view{"?"});
  EXPECT_THAT(refused({}, {configuration}), HasSubstr("configuration"));
}

TEST(Input, MessagesThatContradictCommittedEntriesAreRefused) {
  const Member member{plain(), with_terms({1, 2, 2}, 2)};
  const auto append = [&](std::uint64_t term, LogPosition prev, std::vector<Entry> entries) {
    return refusal_of(member, term, Append{prev, {}, Round{1}, std::move(entries)});
  };
  EXPECT_EQ(append(3, at(2, 2), {}), "");
  EXPECT_EQ(append(3, at(1, 1), {entry(2, 2), entry(3, 3)}), "");
  EXPECT_THAT(append(3, at(2, 1), {}), HasSubstr("committed here"));
  EXPECT_THAT(append(3, at(1, 1), {entry(2, 1)}), HasSubstr("committed here"));
  EXPECT_THAT(append(3, at(1, 1), {entry(2, 3), entry(3, 3)}), HasSubstr("committed here"));
  // The sender of an outdated message receives the current term as the answer.
  EXPECT_EQ(append(1, at(1, 1), {entry(2, 1)}), "");
  const auto snapshot = [&](std::uint64_t term, LogPosition last) {
    return refusal_of(member, term, InstallSnapshot{{last, voters({1}), Index{}}, Round{1}});
  };
  EXPECT_EQ(snapshot(3, at(5, 2)), "");
  EXPECT_EQ(snapshot(3, at(1, 1)), "");
  EXPECT_THAT(snapshot(3, at(5, 1)), HasSubstr("committed here"));
  EXPECT_EQ(snapshot(1, at(5, 1)), "");
}

// Returns whether the member takes a message of term 3 as proof that durable data was lost.
bool proves_loss(const Member& member, MessageBody body) {
  Raft raft = member.raft();
  Output output;
  const auto taken =
      raft.step(member.now(), Received{{n(2), n(1), Term{3}, std::move(body)}}, output);
  return !taken && taken.error().code == ErrorCode::kCorrupt;
}

TEST(Input, ALeaderThatHasCommittedOtherEntriesProvesALoss) {
  Member member{plain(), with_terms({1, 2, 2, 2}, 4)};
  for (const bool is_compacted : {false, true}) {
    if (is_compacted) {
      member.snapshot(4);
      member.write();
    }
    EXPECT_TRUE(proves_loss(member, Append{at(1, 1), Index{2}, Round{1}, {entry(2, 3)}}));
    EXPECT_TRUE(proves_loss(member, Append{at(2, 3), Index{2}, Round{1}, {entry(3, 3)}}));
    EXPECT_TRUE(proves_loss(member, Append{at(4, 3), Index{9}, Round{1}, {entry(5, 3)}}));
    EXPECT_TRUE(proves_loss(member, InstallSnapshot{{at(2, 3), voters({1}), Index{}}, Round{1}}));
    EXPECT_EQ(refusal_of(member, 3, Append{at(1, 1), Index{9}, Round{1}, {entry(2, 2)}}), "");
    EXPECT_EQ(refusal_of(member, 3, Append{{}, Index{9}, Round{1}, {}}), "");
  }
}

// As in figure 8 of the Raft paper, the leader of term 4 has committed an entry of term 2 that the
// leader of term 3 lacks. This member has not heard of term 4.
TEST(Input, ALateAppendOfADeposedLeaderProvesNoLoss) {
  Member member{plain(), with_terms({1, 2}, 1)};
  member.committed_elsewhere(at(2, 2));
  for (const Append& late : {Append{at(1, 1), Index{1}, Round{1}, {entry(2, 3)}},
                             Append{at(2, 3), Index{1}, Round{1}, {}}}) {
    EXPECT_THAT(refusal_of(member, 3, late), HasSubstr("committed here"));
    EXPECT_FALSE(proves_loss(member, late));
  }
}

// Otherwise, a leader with another history would never send the entries that reveal it.
TEST(Input, AFollowerAcknowledgesNoCommittedEntriesThatItsLeaderMayLack) {
  Member member{plain(), with_terms({1, 2, 2}, 3)};
  member.hear(2, 3, Append{at(1, 1), Index{3}, Round{1}, {}});
  member.hear(2, 3, InstallSnapshot{{at(1, 1), voters({1, 2, 3}), Index{}}, Round{1}});
  member.write();
  EXPECT_EQ(member.sent<AppendAccepted>(2).at(0).match, Index{1});
  EXPECT_EQ(member.sent<SnapshotAccepted>(2).at(0).match, Index{1});
}

TEST(Input, InvalidSnapshotsAndHeartbeatsAreRefused) {
  const Member member{plain(), with_terms({1, 1})};
  SnapshotMeta meta{at(5, 2), voters({1, 2, 3}), Index{5}};
  EXPECT_EQ(refusal_of(member, 2, InstallSnapshot{meta, Round{1}}), "");
  EXPECT_THAT(refusal_of(member, 1, InstallSnapshot{meta, Round{1}}), HasSubstr("not valid"));
  meta.configuration_index = Index{6};
  EXPECT_THAT(refusal_of(member, 2, InstallSnapshot{meta, Round{1}}),
              HasSubstr("beyond the snapshot"));
  meta = {at(5, 2), {}, Index{5}};
  EXPECT_NE(refusal_of(member, 2, InstallSnapshot{meta, Round{1}}), "");
  meta = {{}, voters({1}), Index{}};
  EXPECT_THAT(refusal_of(member, 2, InstallSnapshot{meta, Round{1}}), HasSubstr("not valid"));
  EXPECT_EQ(refusal_of(member, 1, Heartbeat{Index{2}, Round{1}}), "");
  EXPECT_THAT(refusal_of(member, 1, Heartbeat{Index{3}, Round{1}}), HasSubstr("beyond the log"));
  EXPECT_THAT(refusal_of(member, 1, Heartbeat{Index{kHuge}, Round{1}}), HasSubstr("out of range"));
  EXPECT_THAT(refusal_of(member, 1, Append{{}, Index{kHuge}, Round{1}, {}}), HasSubstr("commit"));
}

// This member cannot find out which of the two leaders is wrong, and keeps the first one.
TEST(Input, ASecondLeaderIsRefusedIfTheFirstOneIsNoMember) {
  Member member{plain(), with_terms({1, 1})};
  member.hear(99, 2, Heartbeat{{}, Round{1}});
  EXPECT_THAT(refusal_of(member, 2, Heartbeat{{}, Round{1}}), HasSubstr("n99 leads already"));
  EXPECT_EQ(refusal_of(member, Received{{n(99), n(1), Term{2}, Heartbeat{{}, Round{1}}}}), "");
}

// A second leader that is a member would be a bug, and would stop this member (rule 15).
TEST(Input, ASecondLeaderIsRefusedIfItIsNoMember) {
  const SnapshotMeta meta{at(5, 1), voters({1, 2, 3}), Index{5}};
  for (const Member& member : {leading(), following()}) {
    for (const MessageBody& body :
         {MessageBody{Append{{}, {}, Round{1}, {}}}, MessageBody{Heartbeat{{}, Round{1}}},
          MessageBody{InstallSnapshot{meta, Round{1}}}, MessageBody{Quiesce{at(1, 1)}}}) {
      EXPECT_THAT(refusal_of(member, Received{{n(99), n(1), Term{1}, body}}),
                  HasSubstr("not a member here"));
      EXPECT_EQ(refusal_of(member, Received{{n(99), n(1), Term{2}, body}}), "");
    }
  }
}

TEST(Input, AnswersMustReferToMessagesOfTheLeader) {
  const Member member = leading();  // it has one entry, and has begun round 1
  EXPECT_EQ(refusal_of(member, 1, AppendAccepted{Index{1}, Round{1}}), "");
  EXPECT_THAT(refusal_of(member, 1, AppendAccepted{Index{2}, Round{1}}), HasSubstr("match"));
  EXPECT_THAT(refusal_of(member, 1, SnapshotAccepted{Index{2}, Round{1}}), HasSubstr("match"));
  EXPECT_THAT(refusal_of(member, 1, AppendAccepted{Index{1}, Round{9}}), HasSubstr("round: 9"));
  EXPECT_THAT(refusal_of(member, 1, HeartbeatAnswer{Round{9}}), HasSubstr("round: 9"));
  EXPECT_THAT(refusal_of(member, 1, TryLater{Round{9}}), HasSubstr("round: 9"));
  EXPECT_EQ(refusal_of(member, 2, HeartbeatAnswer{Round{9}}), "");  // from a later term
  const Member longer = leading(plain(), with_terms({1, 1, 1}));    // four entries, in term 2
  const auto rejected = [&](std::uint64_t last, std::vector<TermRun> runs, std::uint64_t round) {
    return refusal_of(longer, 2,
                      AppendRejected{Index{4}, Index{last}, std::move(runs), Round{round}});
  };
  EXPECT_THAT(refusal_of(longer, 2, AppendRejected{Index{5}, {}, {{}}, Round{1}}),
              HasSubstr("prev: 5"));
  EXPECT_EQ(rejected(4, {{Index{4}, Term{1}}, {Index{0}, Term{0}}}, 1), "");
  EXPECT_THAT(rejected(5, {{Index{0}, Term{0}}}, 1), HasSubstr("beyond prev"));
  EXPECT_THAT(rejected(4, {}, 1), HasSubstr("runs: empty"));
  EXPECT_THAT(rejected(4, {{Index{5}, Term{1}}}, 1), HasSubstr("runs"));
  EXPECT_THAT(rejected(4, {{Index{2}, Term{2}}, {Index{2}, Term{1}}}, 1), HasSubstr("runs"));
  EXPECT_THAT(rejected(4, {}, 9), HasSubstr("round: 9"));
}

TEST(Input, ReadsNeedAValidBatchNumber) {
  EXPECT_THAT(refusal_of(leading(), 1, ReadIndex{{1, 0}, false}), HasSubstr("batch"));
  Member member = following();
  member.read(1);  // the read gets the batch number 1
  EXPECT_EQ(refusal_of(member, 1, ReadIndexAnswer{{1, 1}, Index{}}), "");
  EXPECT_THAT(refusal_of(member, 1, ReadIndexAnswer{{1, 2}, Index{}}),
              HasSubstr("never requested"));
  EXPECT_THAT(refusal_of(member, 1, ReadIndexAnswer{{1, 0}, Index{}}),
              HasSubstr("never requested"));
  EXPECT_THAT(refusal_of(member, 1, ReadIndexRefused{{1, 2}}), HasSubstr("never requested"));
  EXPECT_EQ(refusal_of(member, 1, ReadIndexAnswer{{7, 2}, Index{}}), "");  // from before a restart
  EXPECT_THAT(refusal_of(member, 1, ReadIndexAnswer{{1, 1}, Index{kHuge}}), HasSubstr("index"));
}

TEST(Input, TheNumbersOfSpeedTestsAndHandoversAreLimited) {
  const Member member;
  for (const std::uint64_t wrong : {std::uint64_t{0}, kHuge}) {
    EXPECT_THAT(refusal_of(member, 1, SpeedTest{wrong}), HasSubstr("bytes"));
    EXPECT_THAT(refusal_of(member, 1, SpeedTestPassed{wrong}), HasSubstr("bytes"));
  }
  EXPECT_THAT(refusal_of(member, 1, SlowLeader{.handovers = kHuge}), HasSubstr("handovers"));
  Raft raft = member.raft();
  Output output;
  EXPECT_FALSE(raft.step(member.now(), ForwardingDelayed{n(2), kTooLong}, output).has_value());
}

TEST(Input, SnapshotTakenIsAcceptedDuringARestore) {
  Raft raft = plain().create_core(fresh(), Instant{}).value();
  Output output;
  const InstallSnapshot snapshot{snapshot_at(at(9, 1)), Round{1}};
  ASSERT_TRUE(raft.step(Instant{}, Received{{n(2), n(1), Term{1}, snapshot}}, output).has_value());
  raft.collect(Instant{}, output);
  ASSERT_TRUE(raft.step(Instant{}, Persisted{output.persist.number}, output).has_value());
  raft.collect(Instant{}, output);
  ASSERT_EQ(raft.basic_status().applied, Index{});
  EXPECT_TRUE(raft.step(Instant{}, SnapshotTaken{Index{9}}, output).has_value());
  EXPECT_FALSE(raft.step(Instant{}, SnapshotTaken{Index{10}}, output).has_value());
}

TEST(Input, CompletionsMustMatchTheRequestedWork) {
  Member member = leading();
  member.propose(1);
  EXPECT_THAT(refusal_of(member, Persisted{WriteNumber{99}}), HasSubstr("never issued"));
  EXPECT_THAT(refusal_of(member, Applied{Index{2}}), HasSubstr("was not in Output"));
  EXPECT_THAT(refusal_of(member, Applied{Index{0}}), HasSubstr("lower"));
  EXPECT_EQ(refusal_of(member, Applied{Index{1}}), "");
  EXPECT_THAT(refusal_of(member, SnapshotTaken{Index{2}}), HasSubstr("not applied yet"));
  EXPECT_EQ(refusal_of(member, SnapshotTaken{Index{1}}), "");
  const auto read = [&](std::uint64_t reader, std::vector<Entry> entries) {
    return refusal_of(member, EntriesLoaded{n(reader), Index{1}, std::move(entries)});
  };
  const Entry first{Term{1}, Index{1}, EntryKind::kEmpty, {}};
  EXPECT_EQ(read(2, {first}), "");
  EXPECT_EQ(read(2, {first, entry(2, 1)}), "");
  EXPECT_THAT(read(2, {}), HasSubstr("no entry"));
  EXPECT_THAT(read(2, {entry(2, 1)}), HasSubstr("instead of"));
  EXPECT_THAT(read(1, {entry(1, 2)}), HasSubstr("not the entry"));
  EXPECT_EQ(read(2, {entry(1, 2)}), "") << "what a peer was to get may be truncated meanwhile";
  EXPECT_THAT(read(1, {first, entry(2, 1)}), HasSubstr("beyond"));
  EXPECT_EQ(refusal_of(member, EntriesLoaded{n(2), Index{1}, corrupt("gone")}), "");
}

TEST(Input, AMembershipChangeNeedsVotersAndNoOldVoters) {
  const Member member = leading();
  Configuration target = voters({1, 2});
  EXPECT_EQ(refusal_of(member, ChangeMembership{RequestId{1}, target}), "");
  target.old_voters = {n(1)};
  EXPECT_THAT(refusal_of(member, ChangeMembership{RequestId{1}, target}), HasSubstr("old_voters"));
  EXPECT_NE(refusal_of(member, ChangeMembership{RequestId{1}, voters({})}), "");
  EXPECT_NE(refusal_of(member, ChangeMembership{RequestId{1}, voters({2, 1})}), "");
}

TEST(Input, ATimeThatGoesBackIsRefused) {
  Member member;
  member.pass(milliseconds{5});
  Raft raft = member.raft();
  Output output;
  EXPECT_TRUE(raft.step(member.now(), Tick{}, output).has_value());
  const auto back = raft.step(member.now() - Duration{1}, Tick{}, output);
  ASSERT_FALSE(back.has_value());
  EXPECT_THAT(back.error().message, HasSubstr("now"));
}

}  // namespace
}  // namespace quorate::rules
