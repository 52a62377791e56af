#include "lab/live/ledger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quorate::lab {
namespace {

using ::testing::HasSubstr;

// Copies the lines of one ledger to another.
void tell(Ledger& from, Ledger& to, Peer peer) {
  for (const std::string& line : from.take_journal()) {
    to.enter(peer, line);
  }
}

TEST(Ledger, CopiesAppliedEntriesToAnotherLedger) {
  Ledger child{2, true};
  Ledger parent{2, true};
  child.keep_journal();
  child.restarted(1);
  child.apply(1, Index{1}, Command{7});
  child.apply(1, Index{2}, std::nullopt);
  child.apply(1, Index{3}, Command{8, 100});
  tell(child, parent, 1);
  EXPECT_EQ(parent.at(Index{1}).command, Command{7});
  EXPECT_EQ(parent.at(Index{2}).peers, 1U);
  EXPECT_EQ(parent.at(Index{2}).command, std::nullopt);
  EXPECT_EQ(parent.at(Index{3}).command, (Command{8, 100}));
  EXPECT_TRUE(child.take_journal().empty());
}

TEST(Ledger, CopiesSnapshotsToAnotherLedger) {
  Ledger source{1, true};
  source.apply(0, Index{1}, Command{7});
  source.apply(0, Index{2}, Command{8});
  Ledger child{2, true};
  Ledger parent{2, true};
  child.keep_journal();
  child.install(1, source.snapshot(0), Index{2});
  tell(child, parent, 1);
  EXPECT_EQ(parent.last_applied(1), Index{2});
  EXPECT_EQ(parent.at(Index{2}).command, Command{8});
}

TEST(Ledger, FindsDifferentCommandsAtAnIndexInTwoProcesses) {
  Ledger parent{2, false};
  for (const Peer peer : {Peer{0}, Peer{1}}) {
    Ledger child{2, false};
    child.keep_journal();
    child.apply(peer, Index{1}, Command{peer});
    tell(child, parent, peer);
  }
  ASSERT_TRUE(parent.problem().has_value());
  EXPECT_THAT(*parent.problem(), HasSubstr("index 1"));
}

TEST(Ledger, AnErrorIsOneLine) {
  Ledger child{1, false};
  child.keep_journal();
  child.trouble("a bug:\nits report");
  Ledger parent{1, false};
  tell(child, parent, 0);
  EXPECT_EQ(parent.problem(), "a bug: its report");
}

}  // namespace
}  // namespace quorate::lab
