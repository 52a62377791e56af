// Random tests must find mistakes with long timers, rejections, results, local data and crashes,
// within a few seeds.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>
#include <unordered_set>

#include "quorate/testing.h"
#include "testing/divergence.h"

namespace quorate::testing::library {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::KilledBySignal;
using ::testing::StartsWith;
using ::testing::ThrowsMessage;

struct Borrow {
  int book = 0;
};
struct Renew {
  int book = 0;
};
struct GiveBack {
  int book = 0;
};
struct Recall {
  int book = 0;
};
struct Tick {};
struct Lent {};

enum class Mistake : std::uint8_t {
  kNone,
  kLateRenewalKeepsTimer,
  kCancelsAndRejects,
  kStartsAndRejects,
  kWrongResult,
  kUnsortedQuery,
  kKeepsIndex,
  kAborts,
  kOverflowsStack,
};

// Lends books for an hour. A renewal is permitted only in the last minute.
struct Library {
  using Commands = quorate::Commands<Borrow, Renew, GiveBack, Recall, Tick, Lent>;
  struct Loan {
    Timestamp until;
    TimerId timer;
  };

  explicit Library(Mistake planted) : mistake(planted) {}
  auto fields() { return std::tie(loans, early_recalls, ticker); }
  void after_load() {
    if (mistake != Mistake::kKeepsIndex) {
      index.clear();
    }
    for (const auto& [book, loan] : loans) {
      index.insert(book);
    }
  }

  // Returns the number of loans.
  std::size_t apply(Borrow borrow, Timers<Library>& timers) {
    if (index.contains(borrow.book)) {
      misbehave_before_rejection(borrow.book, timers);
      throw Rejected{"lent"};
    }
    loans[borrow.book] = {timers.now() + 1h, timers.start(1h, Recall{borrow.book})};
    index.insert(borrow.book);
    return mistake == Mistake::kWrongResult ? 1 : loans.size();
  }
  void apply(Renew renew, Timers<Library>& timers) {
    const auto loan = loans.find(renew.book);
    if (loan == loans.end() || loan->second.until - timers.now() > 1min) {
      throw Rejected{"not now"};
    }
    loan->second.until = timers.now() + 1h;
    if (mistake != Mistake::kLateRenewalKeepsTimer) {
      timers.cancel(loan->second.timer);
      loan->second.timer = timers.start(1h, Recall{renew.book});
    }
  }
  void apply(GiveBack back, Timers<Library>& timers) {
    if (const auto loan = loans.extract(back.book)) {
      timers.cancel(loan.mapped().timer);
      index.erase(back.book);
    }
  }
  void apply(Recall recall, Timestamp now) {
    early_recalls += now < loans.at(recall.book).until ? 1 : 0;
    loans.erase(recall.book);
    index.erase(recall.book);
  }
  void apply(Tick /*command*/, Timers<Library>& timers) {
    timers.cancel(std::exchange(ticker, timers.start(5s, Tick{})));
  }
  [[nodiscard]] std::vector<int> apply(Lent /*query*/) const {
    std::vector<int> books{index.begin(), index.end()};
    if (mistake != Mistake::kUnsortedQuery) {
      std::ranges::sort(books);
    }
    return books;
  }

  void misbehave_before_rejection(int book, Timers<Library>& timers) {
    if (mistake == Mistake::kCancelsAndRejects) {
      timers.cancel(loans.at(book).timer);
    } else if (mistake == Mistake::kStartsAndRejects) {
      timers.start(1h, Tick{});
    } else if (mistake == Mistake::kAborts) {
      std::raise(SIGABRT);
    } else if (mistake == Mistake::kOverflowsStack) {
      const std::function<int(int)> deeper = [&](int depth) { return deeper(depth + 1) + depth; };
      early_recalls = deeper(0);
    }
  }

  Mistake mistake;
  std::map<int, Loan> loans;
  int early_recalls = 0;
  TimerId ticker;
  std::unordered_set<int> index;
};

RandomTest<Library> library_test(Mistake mistake, std::uint64_t seed = 1) {
  RandomTest<Library> test{{.seed = seed, .timeline = ""}, mistake};
  test.generate([](Random& random) { return Borrow{random.between(1, 3)}; }, 3);
  test.generate([](Random& random) { return Renew{random.between(1, 3)}; }, 3);
  test.generate([](Random& random) { return GiveBack{random.between(1, 3)}; });
  test.generate([](Random&) { return Lent{}; });
  test.invariant("no early recall", [](const Library& state) { return state.early_recalls == 0; });
  test.check<Borrow>("counts the loans", [](const Library& before, Borrow borrow, const auto& count,
                                            const Library& after) {
    return before.loans.contains(borrow.book) ? !count : *count == after.loans.size();
  });
  return test;
}

Report run_with(Mistake mistake, std::uint64_t seed = 1) {
  return library_test(mistake, seed).run({.seeds = 20});
}

TEST(LongTimers, ACorrectStateMachinePassesAllChecksWhileTimersExpireBetweenCommands) {
  auto test = library_test(Mistake::kNone);
  test.invariant("no loan is overdue", [](const Library& state, Timestamp now) {
    return std::ranges::all_of(state.loans, [now](auto& loan) { return now < loan.second.until; });
  });
  test.check<Renew>("lasts an hour", [](const Library&, Renew renew, const auto& response,
                                        const Library& after, Timestamp now) {
    return !response || after.loans.at(renew.book).until == now + 1h;
  });
  test.check<Lent>("lists all", [](const Library& before, Lent, const auto& books, const Library&) {
    return books->size() == before.loans.size();
  });
  Report report = test.run({.seeds = 6});
  ASSERT_TRUE(report);
  EXPECT_GT(report.counts["Renew: done"], 0U);
  EXPECT_GT(report.counts["check: lists all"], 0U);
}

TEST(LongTimers, AFailureJustBeforeATimerHasTheSkipAmongItsSteps) {
  for (const std::uint64_t seed : {1U, 201U}) {
    const Report report = run_with(Mistake::kLateRenewalKeepsTimer, seed);
    EXPECT_THAT(report.failure, HasSubstr("no early recall"));
    EXPECT_THAT(report.steps, Contains(HasSubstr("the clocks skip 3")));
    EXPECT_THAT(report.steps, Contains(HasSubstr(" the timer Recall{")));
  }
}

TEST(LongTimers, APeriodicTimerDoesNotHideThem) {
  auto test = library_test(Mistake::kNone);
  test.generate([](Random&) { return Tick{}; });
  EXPECT_GT(test.run({.seeds = 6}).counts["Renew: done"], 0U);
}

TEST(Generators, RepeatDrawsFromSmallRangesInHalfOfTheRuns) {
  const auto repeats = [](std::uint64_t seed, int range) {
    int count = 0;
    int last = 0;
    RandomTest<Library> test{{.members = 1, .seed = seed}, Mistake::kNone};
    test.generate([&](Random& random) {
      const int book = random.between(1, range);
      count += std::exchange(last, book) == book ? 1 : 0;
      return GiveBack{book};
    });
    EXPECT_TRUE(test.run({.seeds = 1}));
    return count;
  };
  EXPECT_LT(repeats(1, 16), 20);
  EXPECT_GT(repeats(2, 16), 40);
  EXPECT_LT(repeats(2, 17), 20);
}

TEST(Rejections, MustNotCancelOrStartATimer) {
  const auto head = StartsWith("A rejected command changes a timer, first at Borrow{");
  const Report cancels = run_with(Mistake::kCancelsAndRejects);
  EXPECT_THAT(cancels.failure, AllOf(head, HasSubstr("it cancels the timer Recall{")));
  EXPECT_THAT(cancels.steps, ElementsAre(HasSubstr("Borrow{"), HasSubstr("Borrow{")));
  EXPECT_THAT(run_with(Mistake::kStartsAndRejects).failure,
              AllOf(head, HasSubstr("it starts the timer Tick{}")));
}

TEST(ResultChecks, FindAWrongResult) {
  const Report report = run_with(Mistake::kWrongResult);
  EXPECT_THAT(report.failure, AllOf(StartsWith("The check \"counts the loans\" fails, first at"),
                                    HasSubstr("it returns 1\n")));
  EXPECT_THAT(report.steps, ElementsAre(HasSubstr("Borrow{"), HasSubstr("Borrow{")));
}

TEST(ResultChecks, ACheckThatNeverRunsIsAMistakeOfTheTest) {
  auto test = library_test(Mistake::kNone);
  test.check<Recall>("of a timer", [](auto&, auto&, auto&, auto&) { return false; });
  EXPECT_THAT([&] { return test.run({.seeds = 1, .commands = 20}); },
              ThrowsMessage<std::invalid_argument>(HasSubstr("\"of a timer\" has never run")));
}

TEST(ResultChecks, WorkForAMemoryMachine) {
  struct Appender : MemoryMachine {
    std::string execute(std::string_view command) override {
      return (text += command).substr(0, 2);
    }
    [[nodiscard]] std::string save() const override { return text; }
    Result<void> load(std::string_view saved) override {
      text = saved;
      return {};
    }
    std::string text;
  };
  RandomTest<Appender> test{{.timeline = ""}};
  test.generate([](Random&) { return "x"; });
  test.check("returns all",
             [](const Appender& before, const std::string& command, const Outcome& outcome,
                const Appender&) { return outcome.result == before.text + command; });
  EXPECT_EQ(test.run().steps.size(), 3U);
}

TEST(LocalData, AnIndexThatSurvivesASnapshotIsFoundWithoutFaults) {
  for (const std::uint64_t seed : {1U, 101U}) {
    const Report report = library_test(Mistake::kKeepsIndex, seed).run({.seeds = 5});
    EXPECT_THAT(report.failure, StartsWith("Old data survives a snapshot"));
  }
}

TEST(LocalData, TheOrderOfAHashTableIsNotCalledOmittedState) {
  EXPECT_THAT(run_with(Mistake::kUnsortedQuery).failure,
              StartsWith("An order changes after a snapshot, first at Lent{}"));
  EXPECT_TRUE(differ_only_in_order("{1, 23}", "{23, 1}"));
  EXPECT_FALSE(differ_only_in_order("{1, 23}", "{1, 32}"));
  EXPECT_FALSE(differ_only_in_order("{1, 23}", "{1, 23}"));
}

TEST(FatalSignalDeathTest, AnAbortPrintsTheSeedAndTheSteps) {
  EXPECT_EXIT(static_cast<void>(run_with(Mistake::kAborts, 7)), KilledBySignal(SIGABRT),
              AllOf(HasSubstr("Seed 7 terminates the process with SIGABRT.\n"
                              "The state machine is executing Borrow{"),
                    HasSubstr("{.seed = 7}:\n  at ")));
}

TEST(FatalSignalDeathTest, AStackOverflowPrintsTheStepsOfTheClusterThatRuns) {
  const auto overflow = [] {
    Cluster<Library> cluster{{.seed = 5}, Mistake::kOverflowsStack};
    const Cluster<Library> other{{.seed = 6}, Mistake::kNone};
    cluster.propose(Borrow{1});
    cluster.propose(Borrow{1});
  };
  EXPECT_DEATH(overflow(), AllOf(HasSubstr("Seed 5 terminates the process with SIGSEGV"),
                                 HasSubstr("Borrow{1} to n")));
}

TEST(FatalSignalDeathTest, TheHandlerOfTheProgramStillRuns) {
  const auto abort_with_handler = [] {
    std::signal(SIGABRT, [](int) { std::raise(SIGUSR1); });
    static_cast<void>(run_with(Mistake::kAborts));
  };
  EXPECT_EXIT(abort_with_handler(), KilledBySignal(SIGUSR1), "Seed 1 terminates the process");
}

}  // namespace
}  // namespace quorate::testing::library
