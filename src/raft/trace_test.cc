#include "raft/trace.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/result.h"

namespace quorate::raft {
namespace {

using testing::ElementsAre;

BasicStatus leading() {
  BasicStatus at;
  at.id = NodeId{1};
  at.role = Role::kLeader;
  at.term = Term{4};
  at.vote = at.leader = NodeId{1};
  at.committed = Index{6};
  at.last = {Index{9}, Term{4}};
  at.durable = {Term{4}, NodeId{1}};
  return at;
}

const Event kAccepted =
    Received{{NodeId{2}, NodeId{1}, Term{4}, AppendAccepted{Index{9}, Round{3}}}};

Output busy() {
  Output output;
  output.persist = {WriteNumber{3}, HardState{Term{4}, NodeId{1}}, {}, {}, {}, {}};
  output.send_now.push_back(
      {NodeId{1}, NodeId{2}, Term{4}, Append{{Index{7}, Term{3}}, Index{9}, Round{4}, {}}});
  output.send_after_persist.push_back(
      {WriteNumber{3}, {NodeId{1}, NodeId{3}, Term{4}, VoteAnswer{true}}});
  output.answers.push_back({RequestId{5}, Refused{Refusal::kNotLeader, NodeId{2}, "say \"why\""}});
  output.committed = {{Term{3}, Index{8}, EntryKind::kCommand, {}},
                      {Term{4}, Index{9}, EntryKind::kCommand, {}}};
  output.state_changes = {StateChange::kTruncated};
  output.entries_to_load = {{NodeId{2}, Index{1}, Index{6}, 100}};
  return output;
}

TEST(Trace, ShowsTheEventAndItsEffects) {
  BasicStatus after = leading();
  after.committed = Index{9};
  EXPECT_THAT(
      trace(TraceFormat::kText, instant(0), leading(), after, &kAccepted, busy()),
      ElementsAre(
          "[n1 leader        t4] <- append-accepted from=n2 match=9 round=3",
          "[n1 leader        t4]   truncated", "[n1 leader        t4]   commit index=9",
          "[n1 leader        t4]   write number=3 term=4 vote=n1",
          "[n1 leader        t4]   append -> n2 prev=7/3 entries=0 commit=9 round=4",
          "[n1 leader        t4]   vote-answer -> n3 granted=yes after_write=3",
          "[n1 leader        t4]   apply entries=8/3..9/4",
          "[n1 leader        t4]   load-entries reader=n2 first=1 last=6 max_bytes=100",
          "[n1 leader        t4]   refused id=5 why=not leader leader=n2 detail=say \"why\""));
}

TEST(Trace, PrintsJson) {
  Output output;
  output.answers.push_back({RequestId{5}, Refused{Refusal::kNotLeader, NodeId{2}, "say \"why\""}});
  output.send_after_persist.push_back(
      {WriteNumber{3}, {NodeId{1}, NodeId{3}, Term{4}, VoteAnswer{true}}});
  EXPECT_THAT(
      trace(TraceFormat::kJson, instant(1500), leading(), leading(), &kAccepted, output),
      ElementsAre(
          R"({"at":1500,"node":1,"role":"leader","in_term":4,"kind":"received","name":"append-accepted","from":2,"term":4,"match":9,"round":3,"vote_before":1,"commit_before":6,"log_end":"9/4","log_stable":0})",
          R"({"at":1500,"node":1,"role":"leader","in_term":4,"kind":"sends","name":"vote-answer","to":3,"term":4,"granted":true,"after_write":3})",
          R"({"at":1500,"node":1,"role":"leader","in_term":4,"kind":"answers","name":"refused","id":5,"why":"not leader","leader":2,"detail":"say \"why\""})"));
}

TEST(Trace, JsonHasTheGroupAndNoFieldTwice) {
  const Event read = Read{RequestId{8}, ReadKind::kLease};
  Output output;
  output.answers.push_back({RequestId{5}, Appended{{Index{9}, Term{4}}}});
  EXPECT_THAT(
      trace(TraceFormat::kJson, instant(7), leading(), leading(), &read, output, GroupId{2}),
      ElementsAre(testing::HasSubstr(
                      R"("group":2,"kind":"event","name":"read","id":8,"read_kind":"lease")"),
                  testing::HasSubstr(R"("name":"appended","id":5,"position":"9/4")")));
}

TEST(Trace, ShowsTheTermOfAMessageOnlyIfItDiffers) {
  const Event stale = Received{{NodeId{2}, NodeId{1}, Term{5}, StaleTerm{}}};
  EXPECT_THAT(trace(TraceFormat::kText, instant(0), leading(), leading(), &stale, Output{}),
              ElementsAre("[n1 leader        t4] <- stale-term from=n2 term=5"));
}

TEST(Trace, PrintsRemarksOfTheCaller) {
  EXPECT_EQ(trace_note(TraceFormat::kText, instant(0), NodeId{1}, leading(), "crashed"),
            "[n1 leader        t4] * crashed");
  EXPECT_EQ(trace_note(TraceFormat::kText, instant(0), NodeId{1}, std::nullopt, "lost"),
            "[n1 down] * lost");
  EXPECT_EQ(trace_note(TraceFormat::kJson, instant(7), NodeId{1}, std::nullopt, "lost"),
            R"({"at":7,"node":1,"kind":"note","name":"lost"})");
}

TEST(Describe, PrintsEventsAndAnswers) {
  EXPECT_EQ(describe(Event{Tick{}}), "tick");
  EXPECT_EQ(describe(Event{Propose{RequestId{7}, Bytes::copy_of("abc")}}), "propose id=7 bytes=3");
  EXPECT_EQ(describe(Event{Read{RequestId{8}, ReadKind::kLease}}), "read id=8 kind=lease");
  EXPECT_EQ(describe(Event{ChangeMembership{RequestId{9}, {{NodeId{1}, NodeId{2}}, {}, {}, {}}}}),
            "change id=9 target={1,2}");
  EXPECT_EQ(describe(Event{EntriesLoaded{NodeId{2}, Index{3}, invalid("gone")}}),
            "entries-loaded reader=n2 first=3 error=gone");
  EXPECT_EQ(describe(Answer{RequestId{1}, Appended{{Index{2}, Term{3}}}}), "appended id=1 at=2/3");
  EXPECT_EQ(describe(Answer{RequestId{1}, ReadReady{Index{4}}}), "read-ready id=1 index=4");
  EXPECT_EQ(describe(Answer{RequestId{1}, TransferDone{}}), "transfer-done id=1");
  EXPECT_EQ(describe(Answer{RequestId{1}, TransferUnconfirmed{}}), "transfer-unconfirmed id=1");
}

TEST(Describe, PrintsTheStatusOfAMember) {
  EXPECT_EQ(describe(leading()), "n1 leader t4 vote=n1 log=1..9/4 commit=6 applied=0 stable=0");
  Status status;
  status.at = leading();
  status.configuration.voters = {NodeId{1}, NodeId{2}};
  status.peers = {{NodeId{2}, ProgressState::kReplicate, Index{8}, Index{10}, 1, true}};
  EXPECT_EQ(describe(status),
            "n1 leader t4 vote=n1 log=1..9/4 commit=6 applied=0 stable=0\n"
            "  members {1,2}@0\n"
            "  n2 voter replicate match=8 next=10 inflight=1");
}

}  // namespace
}  // namespace quorate::raft
