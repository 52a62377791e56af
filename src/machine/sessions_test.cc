#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/random.h"
#include "quorate/memory_machine.h"
#include "quorate/session.h"

namespace quorate {
namespace {

using ::testing::HasSubstr;

// Appends each command to a text, and returns the length of the text. Rejects the command `full`.
class RecordingMachine : public MemoryMachine {
 public:
  std::string execute(std::string_view command) override {
    return sessions_.execute(command, [this](std::string_view payload) {
      if (payload == "full") {
        throw Rejected("page " + std::to_string(++page_) + " is full");
      }
      text += std::string{payload} + '\n';
      return std::to_string(text.size());
    });
  }
  [[nodiscard]] std::string save() const override { return text + '\0' + sessions_.save(); }
  Result<void> load(std::string_view saved) override {
    text = saved.substr(0, saved.find('\0'));
    return sessions_.load(saved.substr(std::min(text.size() + 1, saved.size())));
  }

  std::string text;

 private:
  Sessions sessions_;
  int page_ = 0;
};

std::unique_ptr<RecordingMachine> recording_machine() {
  return std::make_unique<RecordingMachine>();
}

Session open_in(MemoryMachine& machine, std::uint64_t lifetime) {
  return std::move(Session::from_result(machine.execute(Session::open_command(lifetime))).value());
}

TEST(Sessions, ARepeatedCommandReturnsTheFirstResult) {
  const auto machine = recording_machine();
  Session session = open_in(*machine, 100);
  const auto command = session.command("once");
  const std::string first = machine->execute(command.bytes);
  EXPECT_EQ(machine->execute(command.bytes), first);
  EXPECT_EQ(session.result(command.sequence, first).value(), "5");
  EXPECT_THAT(machine->save(), HasSubstr("once\n"));
  EXPECT_THAT(machine->save(), ::testing::Not(HasSubstr("once\nonce")));
}

TEST(Sessions, ARepeatedCommandIsRejectedForTheSameReason) {
  const auto machine = recording_machine();
  Session session = open_in(*machine, 100);
  const auto command = session.command("full");
  const std::string first = machine->execute(command.bytes);
  EXPECT_EQ(machine->execute(command.bytes), first);
  const auto result = session.result(command.sequence, first);
  ASSERT_FALSE(result.has_value());
  EXPECT_EQ(result.error().message, "page 1 is full");
}

TEST(Sessions, SnapshotsContainTheSessions) {
  const auto machine = recording_machine();
  Session session = open_in(*machine, 100);
  const auto command = session.command("once");
  const std::string first = machine->execute(command.bytes);
  const auto other = recording_machine();
  ASSERT_TRUE(other->load(machine->save()).has_value());
  EXPECT_EQ(other->save(), machine->save());
  EXPECT_EQ(other->execute(command.bytes), first);
  EXPECT_EQ(machine->execute(command.bytes), first);
  EXPECT_EQ(other->save(), machine->save());
}

TEST(Sessions, ACommandOfAnEndedSessionIsRefused) {
  const auto machine = recording_machine();
  Session session = open_in(*machine, 3);
  Session busy = open_in(*machine, 100);
  const auto command = session.command("late");
  for (int i = 0; i < 5; ++i) {
    machine->execute(busy.command("x").bytes);
  }
  const auto result = session.result(command.sequence, machine->execute(command.bytes));
  ASSERT_FALSE(result.has_value());
  EXPECT_EQ(result.error().code, ErrorCode::kNotFound);
  EXPECT_THAT(result.error().message, HasSubstr("open another"));
  EXPECT_THAT(machine->save(), ::testing::Not(HasSubstr("late")));
}

TEST(Sessions, ACommandWithoutASessionIsRefused) {
  const auto machine = recording_machine();
  Session session = open_in(*machine, 3);
  EXPECT_FALSE(session.result(1, machine->execute("by itself")).has_value());
  EXPECT_THAT(machine->save(), ::testing::Not(HasSubstr("by itself")));
}

TEST(Sessions, AClosedSessionRefusesCommands) {
  const auto machine = recording_machine();
  Session session = open_in(*machine, 3);
  const auto command = session.command("x");
  machine->execute(session.close_command());
  EXPECT_FALSE(session.result(command.sequence, machine->execute(command.bytes)).has_value());
  EXPECT_FALSE(Session::from_result(machine->execute(session.close_command())).has_value());
}

TEST(Sessions, ACommandThatWasGivenUpDoesNotBlockLaterOnes) {
  const auto machine = recording_machine();
  Session session = open_in(*machine, 1'000'000);
  session.give_up(session.command("nobody knows").sequence);
  for (int i = 0; i < 3000; ++i) {
    const auto command = session.command("x");
    ASSERT_TRUE(session.result(command.sequence, machine->execute(command.bytes)).has_value()) << i;
  }
}

TEST(Sessions, ALateCopyOfARefusedCommandHasNoEffect) {
  const auto machine = recording_machine();
  Session session = open_in(*machine, 1'000'000);
  std::vector<std::pair<std::uint64_t, std::string>> results;
  for (int i = 0; i < 1024; ++i) {
    const auto command = session.command("x");
    results.emplace_back(command.sequence, machine->execute(command.bytes));
  }
  const auto refused = session.command("late");
  const auto why = session.result(refused.sequence, machine->execute(refused.bytes));
  ASSERT_FALSE(why.has_value());
  EXPECT_EQ(why.error().code, ErrorCode::kExhausted);
  for (const auto& [sequence, result] : results) {
    EXPECT_TRUE(session.result(sequence, result).has_value());
  }
  const auto next = session.command("next");
  EXPECT_TRUE(session.result(next.sequence, machine->execute(next.bytes)).has_value());
  machine->execute(refused.bytes);
  EXPECT_THAT(machine->save(), ::testing::Not(HasSubstr("late")));
}

// Two copies of a session would give the same number to different commands.
static_assert(!std::is_copy_constructible_v<Session> && !std::is_copy_assignable_v<Session>);

TEST(Sessions, ASessionThatWasMovedFromIsRefused) {
  const auto machine = recording_machine();
  Session session = open_in(*machine, 100);
  Session moved = std::move(session);
  const auto command = moved.command("x");
  EXPECT_TRUE(moved.result(command.sequence, machine->execute(command.bytes)).has_value());
  const auto late = session.command("x");  // NOLINT(bugprone-use-after-move): this is the test
  const auto result = session.result(late.sequence, machine->execute(late.bytes));
  ASSERT_FALSE(result.has_value());
  EXPECT_EQ(result.error().code, ErrorCode::kNotFound);
}

TEST(Sessions, AClientThatReusesANumberIsRefused) {
  const auto machine = recording_machine();
  const std::string opened = machine->execute(Session::open_command(100));
  machine->execute(Session::from_result(opened).value().command("first life").bytes);
  Session again = std::move(Session::from_result(opened).value());
  const auto command = again.command("second life");
  const auto result = again.result(command.sequence, machine->execute(command.bytes));
  ASSERT_FALSE(result.has_value());
  EXPECT_EQ(result.error().code, ErrorCode::kInvalid);
  EXPECT_THAT(result.error().message, HasSubstr("another command has already used this number"));
  EXPECT_THAT(machine->save(), ::testing::Not(HasSubstr("second life")));
}

TEST(Sessions, ARestartedClientContinuesItsSavedSession) {
  const auto machine = recording_machine();
  std::string saved;
  Session::NumberedCommand under_way;
  {
    Session session = open_in(*machine, 100);
    const auto done = session.command("done");
    EXPECT_TRUE(session.result(done.sequence, machine->execute(done.bytes)).has_value());
    under_way = session.command("under way");
    saved = session.save();
    machine->execute(under_way.bytes);
  }
  Session session = std::move(Session::load(saved).value());
  EXPECT_EQ(session.save(), saved);
  const auto next = session.command("next");
  EXPECT_EQ(session.result(next.sequence, machine->execute(next.bytes)).value(), "20");
  EXPECT_EQ(session.result(under_way.sequence, machine->execute(under_way.bytes)).value(), "15");
}

TEST(Sessions, AnIncompleteSavedSessionIsRefused) {
  const auto machine = recording_machine();
  Session session = open_in(*machine, 100);
  for (int i = 0; i < 200; ++i) {
    session.command("x");
  }
  const std::string saved = session.save();
  for (std::size_t size = 0; size < saved.size(); ++size) {
    EXPECT_FALSE(Session::load(saved.substr(0, size)).has_value()) << size;
  }
  EXPECT_FALSE(Session::load(saved + "x").has_value());
}

TEST(Sessions, ALoadedTableRecognizesExecutedCommands) {
  Sessions sessions;
  int runs = 0;
  const auto run = [&](std::string_view payload) {
    ++runs;
    return "ran " + std::string{payload};
  };
  Session session =
      std::move(Session::from_result(sessions.execute(Session::open_command(100), run)).value());
  const auto command = session.command("once");
  const std::string first = sessions.execute(command.bytes, run);
  Sessions later;
  ASSERT_TRUE(later.load(sessions.save()).has_value());
  EXPECT_EQ(later.execute(command.bytes, run), first);
  EXPECT_EQ(session.result(command.sequence, first).value(), "ran once");
  EXPECT_EQ(runs, 1);

  const std::string before = later.save();
  EXPECT_FALSE(later.load("").has_value());
  EXPECT_FALSE(later.load(before.substr(1)).has_value());
  EXPECT_EQ(later.save(), before);
}

TEST(Sessions, AnIncompleteSnapshotIsRefused) {
  const auto machine = recording_machine();
  open_in(*machine, 3);
  const std::string saved = machine->save();
  for (std::size_t size = 0; size < saved.size(); ++size) {
    EXPECT_FALSE(recording_machine()->load(saved.substr(0, size)).has_value()) << size;
  }
}

// Clients send each command several times and in any order. From time to time, a new state machine
// continues from a snapshot. In the end, the text must contain each command once.
TEST(Sessions, EachCommandTakesEffectOnceHoweverOftenItIsSent) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    Random random{seed};
    auto machine = recording_machine();
    std::vector<Session> sessions;
    std::vector<std::string> sent;
    std::map<std::string, std::string> results;
    for (int i = 0; i < 4; ++i) {
      sessions.push_back(open_in(*machine, 1000));
    }
    std::uint64_t repeats = 0;
    for (int step = 0; step < 200; ++step) {
      if (sent.empty() || random.one_in(2)) {
        const std::size_t which = random.below(sessions.size());
        sent.push_back(sessions[which]
                           .command("<" + std::to_string(which) + " " + std::to_string(step) + ">")
                           .bytes);
      }
      const std::string& bytes = sent[random.below(sent.size())];
      const std::string result = machine->execute(bytes);
      const auto [first, fresh] = results.emplace(bytes, result);
      repeats += fresh ? 0 : 1;
      ASSERT_EQ(result, first->second);
      if (random.one_in(10)) {
        auto other = recording_machine();
        ASSERT_TRUE(other->load(machine->save()).has_value());
        machine = std::move(other);
      }
    }
    const std::string& text = machine->text;
    EXPECT_EQ(static_cast<std::size_t>(std::ranges::count(text, '<')), results.size())
        << "seed " << seed;
    EXPECT_GT(repeats, 20U);
  }
}

}  // namespace
}  // namespace quorate
