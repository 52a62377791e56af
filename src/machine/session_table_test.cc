#include "machine/session_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/random.h"

namespace quorate::session {
namespace {

enum class Verdict : std::uint8_t {
  kAnswered,  // the table has answered without the result of a payload
  kRun,
  kRepeated,
};

struct Decision {
  Verdict verdict;
  SessionResult answer;
};

// Executes a command. The result of a payload is the index at which it was executed.
Decision decide(SessionTable& table, std::uint64_t at, const SessionCommand& command) {
  Verdict verdict = Verdict::kRepeated;
  const std::string result = table.execute(Index{at}, command, [&](std::string_view /*payload*/) {
    verdict = Verdict::kRun;
    return encode(SessionResult{Ran{std::to_string(at)}});
  });
  const SessionResult answer = decode_result(result).value();
  return {std::holds_alternative<Ran>(answer) ? verdict : Verdict::kAnswered, answer};
}

// A session table, and the last index of the log.
struct Log {
  SessionTable table;
  std::uint64_t last = 0;

  Decision next(const SessionCommand& command) { return decide(table, ++last, command); }
  SessionId open(std::uint64_t lifetime) {
    return std::get<Opened>(next(OpenSession{lifetime}).answer).session;
  }
  Decision run(SessionId session, std::uint64_t sequence, std::uint64_t settled = 0) {
    return next(RunInSession{session, sequence, settled, "x"});
  }
  SessionRefusal refusal_of(const Decision& decision) {
    return std::get<SessionRefused>(decision.answer).why;
  }
};

TEST(SessionTable, ARepeatedCommandReturnsTheFirstResult) {
  SessionTable table;
  const SessionId session = std::get<Opened>(decide(table, 1, OpenSession{100}).answer).session;
  for (const std::string result : {"first", "second"}) {
    EXPECT_EQ(table.execute(Index{1 + result.size()}, RunInSession{session, 1, 0, "x"},
                            [&](std::string_view /*payload*/) { return result; }),
              "first");
  }
}

TEST(SessionTable, AnotherCommandWithTheSameNumberIsRefused) {
  Log log;
  const SessionId session = log.open(100);
  EXPECT_EQ(log.run(session, 1).verdict, Verdict::kRun);
  log.table = SessionTable::decode(log.table.encode()).value();
  const RunInSession other{session, 1, 0, "y"};
  EXPECT_EQ(log.refusal_of(log.next(other)), SessionRefusal::kOtherCommand);
  EXPECT_EQ(log.run(session, 1).verdict, Verdict::kRepeated);
}

TEST(SessionTable, ConfirmedCommandsAreForgottenAndNotExecutedAgain) {
  Log log;
  const SessionId session = log.open(100);
  log.run(session, 1);
  log.run(session, 3, 2);
  EXPECT_EQ(log.refusal_of(log.run(session, 1)), SessionRefusal::kSettled);
  EXPECT_EQ(log.refusal_of(log.run(session, 2)), SessionRefusal::kSettled);
  EXPECT_EQ(log.run(session, 3).verdict, Verdict::kRepeated);
}

TEST(SessionTable, ASessionEndsAfterItsLifetime) {
  Log log;
  const SessionId session = log.open(10);
  log.last += 9;
  EXPECT_EQ(log.run(session, 1).verdict, Verdict::kRun);  // at the last index of its lifetime
  log.last += 10;
  EXPECT_EQ(log.refusal_of(log.run(session, 1)), SessionRefusal::kNoSession);
  EXPECT_EQ(log.table.sessions(), 0U);
}

TEST(SessionTable, AClosedSessionRefusesCommands) {
  Log log;
  const SessionId session = log.open(100);
  EXPECT_EQ(std::get<Closed>(log.next(CloseSession{session}).answer), Closed{});
  EXPECT_EQ(log.refusal_of(log.run(session, 1)), SessionRefusal::kNoSession);
  EXPECT_EQ(log.refusal_of(log.next(CloseSession{session})), SessionRefusal::kNoSession);
}

TEST(SessionTable, TheNumberOfResultsIsLimited) {
  Log log;
  const SessionId session = log.open(1'000'000);
  for (std::uint64_t i = 1; i <= SessionTable::kMaxUnsettled; ++i) {
    ASSERT_EQ(log.run(session, i).verdict, Verdict::kRun);
  }
  const std::uint64_t next = SessionTable::kMaxUnsettled + 1;
  EXPECT_EQ(log.refusal_of(log.run(session, next)), SessionRefusal::kTooMany);
  EXPECT_EQ(log.run(session, next + 1, 2).verdict, Verdict::kRun);
}

TEST(SessionTable, InAFullTableANewSessionReplacesTheOneThatWouldExpireNext) {
  Log log;
  const SessionId active = log.open(1'000'000);
  const SessionId idle = log.open(1'000'000);
  log.run(idle, 1);
  while (log.table.sessions() < SessionTable::kMaxSessions) {
    log.open(1'000'000);
  }
  log.run(active, 1);
  EXPECT_EQ(log.run(log.open(1'000'000), 1).verdict, Verdict::kRun);
  EXPECT_EQ(log.table.sessions(), SessionTable::kMaxSessions);
  EXPECT_EQ(log.run(active, 1).verdict, Verdict::kRepeated);
  EXPECT_EQ(log.refusal_of(log.run(idle, 1)), SessionRefusal::kNoSession);
}

TEST(SessionTable, ACommandThatWasRefusedBecauseOfALimitIsNeverExecuted) {
  Log log;
  const SessionId session = log.open(1'000'000);
  for (std::uint64_t i = 1; i <= SessionTable::kMaxUnsettled; ++i) {
    log.run(session, i);
  }
  const std::uint64_t late = SessionTable::kMaxUnsettled + 1;
  EXPECT_EQ(log.refusal_of(log.run(session, late)), SessionRefusal::kTooMany);
  log.table = SessionTable::decode(log.table.encode()).value();
  EXPECT_EQ(log.refusal_of(log.run(session, late, late - 1)), SessionRefusal::kTooMany);
  EXPECT_EQ(log.run(session, late + 1).verdict, Verdict::kRun);
}

TEST(SessionTable, ASessionEndsAfterTooManyRefusedCommands) {
  Log log;
  const SessionId session = log.open(1'000'000);
  for (std::uint64_t i = 1; i <= SessionTable::kMaxRemembered; ++i) {
    log.run(session, i);
  }
  const std::uint64_t last = SessionTable::kMaxRemembered + 1;
  EXPECT_EQ(log.refusal_of(log.run(session, last)), SessionRefusal::kTooMany);
  EXPECT_EQ(log.refusal_of(log.run(session, last, last - 1)), SessionRefusal::kNoSession);
}

TEST(SessionTable, TheLongestLifetimeNeverEnds) {
  Log log;
  const SessionId session = log.open(~std::uint64_t{0});
  log.last = std::uint64_t{1} << 62U;
  EXPECT_EQ(log.run(session, 1).verdict, Verdict::kRun);
}

TEST(SessionTable, DamagedBytesAreRefused) {
  Log log;
  const SessionId session = log.open(100);
  log.run(session, 1);
  const std::string bytes = log.table.encode();
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(SessionTable::decode(std::string_view{bytes}.substr(0, size)).has_value()) << size;
  }
  EXPECT_FALSE(SessionTable::decode(bytes + "x").has_value());
  EXPECT_FALSE(SessionTable::decode("\x01").has_value());
}

// ---- Owners

// A session table whose commands come from clients with identities.
struct SharedTable {
  SessionTable table;
  std::uint64_t last = 0;
  std::size_t executed = 0;

  // The result of a payload has the given size.
  std::string next(Identity sender, const SessionCommand& command, std::size_t size = 1) {
    const auto run_payload = [&](std::string_view /*payload*/) {
      ++executed;
      return std::string(size, 'r');
    };
    return table.execute(Index{++last}, command, run_payload, sender);
  }
  SessionId open(Identity sender) {
    next(sender, OpenSession{1'000'000});
    return SessionId{last};
  }
  std::string run(Identity sender, SessionId session, std::uint64_t sequence,
                  std::size_t size = 1) {
    return next(sender, RunInSession{session, sequence, 0, "x"}, size);
  }
  void restart() {
    SessionTable loaded = SessionTable::decode(table.encode()).value();
    EXPECT_TRUE(loaded == table);
    table = std::move(loaded);
  }
};

const std::string kNoSuchSession =
    encode(SessionResult{SessionRefused{SessionRefusal::kNoSession}});
const std::string kDropped = encode(SessionResult{SessionRefused{SessionRefusal::kResultDropped}});

TEST(SessionOwners, OtherIdentitiesCannotReadForgeConfirmOrCloseASession) {
  const std::vector<Identity> all{"ann", "an", "", std::nullopt};
  for (const Identity owner : all) {
    SharedTable shared;
    const SessionId session = shared.open(owner);
    shared.run(owner, session, 1);
    shared.restart();
    const SessionTable before = shared.table;
    for (const Identity other : all) {
      if (other != owner) {
        EXPECT_EQ(shared.run(other, session, 1), kNoSuchSession);
        EXPECT_EQ(shared.next(other, RunInSession{session, 2, 1, "x"}), kNoSuchSession);
        EXPECT_EQ(shared.next(other, CloseSession{session}), kNoSuchSession);
      }
    }
    EXPECT_TRUE(shared.table == before);
    EXPECT_EQ(shared.run(owner, session, 1), "r");
    EXPECT_EQ(shared.executed, 1U);
  }
}

TEST(SessionOwners, AnIdentityWithTooManySessionsOrCommandsLosesOnlyItsOwnSessions) {
  SharedTable shared;
  const SessionId ann = shared.open("ann");
  const SessionId first = shared.open("eve");
  for (std::size_t i = 0; i < SessionTable::kMaxSessions; ++i) {
    shared.open("eve");
  }
  EXPECT_EQ(shared.table.sessions(), SessionTable::kMaxSessions + 1);
  EXPECT_EQ(shared.run("eve", first, 1), kNoSuchSession);

  constexpr std::size_t kFull = SessionTable::kMaxCommandsOfOwner / SessionTable::kMaxUnsettled;
  for (std::size_t i = 0; i <= kFull; ++i) {
    const SessionId session = shared.open("eve");
    for (std::uint64_t sequence = 1; sequence <= SessionTable::kMaxUnsettled; ++sequence) {
      shared.run("eve", session, sequence);
    }
  }
  EXPECT_EQ(shared.table.sessions(), kFull + 1);
  EXPECT_EQ(shared.run("ann", ann, 1), "r");
}

TEST(SessionOwners, AnIdentityLosesItsOldestLargeResultsButNoCommandRunsTwice) {
  constexpr std::size_t kLarge = SessionTable::kMaxBytesOfOwner / 2 + 1;
  SharedTable shared;
  const SessionId ann = shared.open("ann");
  const SessionId idle = shared.open("");
  const SessionId busy = shared.open("");
  shared.run("ann", ann, 1, 1000);
  shared.run("", idle, 1);
  shared.run("", idle, 2, kLarge);
  shared.restart();
  EXPECT_EQ(shared.run("", busy, 1, kLarge).size(), kLarge);
  EXPECT_LT(shared.table.encode().size(), SessionTable::kMaxBytesOfOwner);
  EXPECT_EQ(shared.run("", idle, 2).substr(0, 9), kDropped);
  EXPECT_EQ(shared.run("", idle, 1), "r");
  EXPECT_EQ(shared.run("", busy, 1).size(), kLarge);
  EXPECT_EQ(shared.run("ann", ann, 1).size(), 1000U);
  EXPECT_EQ(shared.executed, 4U);
}

TEST(SessionOwners, SessionsWithoutAnOwnerKeepAllTheirResults) {
  SharedTable shared;
  const SessionId session = shared.open({});
  shared.run({}, session, 1, SessionTable::kMaxBytesOfOwner);
  shared.run({}, session, 2, 1000);
  EXPECT_EQ(shared.run({}, session, 1).size(), SessionTable::kMaxBytesOfOwner);
}

// ---- A reference model, which keeps the whole history and searches it for each decision

struct Happened {
  std::uint64_t at = 0;
  RunInSession command;
};

class Twin {
 public:
  Verdict decide(std::uint64_t at, const SessionCommand& command) {
    if (std::holds_alternative<OpenSession>(command)) {
      opened_.push_back({at, std::get<OpenSession>(command).lifetime});
      return Verdict::kAnswered;
    }
    const auto* run = std::get_if<RunInSession>(&command);
    if (run == nullptr) {
      closed_.push_back(std::get<CloseSession>(command).session);
      return Verdict::kAnswered;
    }
    if (!lives(run->session, at)) {
      return Verdict::kAnswered;
    }
    history_.push_back({at, *run});
    std::uint64_t settled = 0;
    bool ran = false;
    for (const Happened& each : history_) {
      if (each.command.session == run->session) {
        settled = std::max(settled, each.command.settled);
        ran = ran || (each.at < at && each.command.sequence == run->sequence && was_run(each.at));
      }
    }
    if (run->sequence <= settled) {
      return Verdict::kAnswered;
    }
    if (!ran) {
      run_at_.push_back(at);
    }
    return ran ? Verdict::kRepeated : Verdict::kRun;
  }

 private:
  [[nodiscard]] bool was_run(std::uint64_t at) const {
    return std::ranges::find(run_at_, at) != run_at_.end();
  }
  [[nodiscard]] bool lives(SessionId session, std::uint64_t at) const {
    const auto opened = std::ranges::find(opened_, session.value(),
                                          &std::pair<std::uint64_t, std::uint64_t>::first);
    if (opened == opened_.end() || std::ranges::find(closed_, session) != closed_.end()) {
      return false;
    }
    std::uint64_t used = opened->first;
    for (const Happened& each : history_) {
      if (each.command.session == session) {
        used = each.at;
      }
    }
    return used + opened->second >= at;
  }

  std::vector<std::pair<std::uint64_t, std::uint64_t>> opened_;  // index, lifetime
  std::vector<SessionId> closed_;
  std::vector<Happened> history_;      // all commands of sessions that existed
  std::vector<std::uint64_t> run_at_;  // the indexes of the executed commands
};

// Returns a random command. Most commands belong to sessions that were opened, even if they have
// ended.
SessionCommand random_command(Random& random, std::uint64_t at,
                              std::vector<std::uint64_t>& opened) {
  if (opened.empty() || random.one_in(15)) {
    opened.push_back(at);
    return OpenSession{1 + random.below(30)};
  }
  const SessionId session{random.one_in(20) ? at : opened[random.below(opened.size())]};
  if (random.one_in(40)) {
    return CloseSession{session};
  }
  const std::uint64_t settled = random.one_in(8) ? random.below(4) : 0;
  return RunInSession{session, 1 + random.below(6), settled, "x"};
}

// Encodes and decodes the table from time to time, as snapshots do.
TEST(SessionTableModel, DecidesLikeAModelThatForgetsNothing) {
  std::uint64_t ran = 0;
  std::uint64_t repeated = 0;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Random random{seed};
    SessionTable table;
    Twin twin;
    std::vector<std::uint64_t> opened;
    for (std::uint64_t at = 1; at <= 100; ++at) {
      const SessionCommand command = random_command(random, at, opened);
      const Verdict verdict = decide(table, at, command).verdict;
      ASSERT_EQ(verdict, twin.decide(at, command)) << "seed " << seed << " at " << at;
      ran += verdict == Verdict::kRun ? 1 : 0;
      repeated += verdict == Verdict::kRepeated ? 1 : 0;
      if (random.one_in(5)) {
        auto back = SessionTable::decode(table.encode());
        ASSERT_TRUE(back.has_value()) << back.error().message;
        ASSERT_EQ(back.value(), table);
        table = std::move(back.value());
      }
    }
  }
  EXPECT_GT(ran, 1000U);
  EXPECT_GT(repeated, 300U);
}

// Ann receives the same answers with and without the commands of Eve, who knows all her sessions.
// restart() also compares the table's sums for each owner with newly computed ones.
TEST(SessionTableModel, AnotherIdentityNeverChangesAnAnswer) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Random random{seed};
    SharedTable attacked;
    SharedTable alone;
    std::vector<std::uint64_t> opened;
    for (std::uint64_t at = 1; at <= 100; ++at) {
      const SessionCommand command = random_command(random, at, opened);
      const std::size_t size = random.below(2 * SessionTable::kMaxSmallResult);
      if (random.one_in(3)) {
        attacked.next("eve", command, size);
        ++alone.last;
      } else {
        ASSERT_EQ(attacked.next("ann", command, size), alone.next("ann", command, size))
            << "seed " << seed << " at " << at;
      }
      if (random.one_in(5)) {
        attacked.restart();
      }
    }
  }
}

}  // namespace
}  // namespace quorate::session
