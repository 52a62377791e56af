// Tests quorate/testing.h as a program uses it. examples/five_mistakes has further failing runs.
#include "quorate/testing.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "testing/requests.h"

namespace quorate::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

struct Add {
  int amount = 0;
};
struct AddLater {
  std::chrono::milliseconds delay{0};
  int times = 1;
};
struct Total {};
struct Reset {
  static constexpr int kSince = 2;
};
struct UndeclaredReset {};
enum class Reason : std::uint8_t { kZero };

template <int Version, class... New>
struct Sum {
  using Commands = quorate::Commands<Add, AddLater, Total, New...>;
  static constexpr int kVersion = Version;
  int total = 0;

  int apply(Add add) {
    if (add.amount == 0) {
      throw Rejected{Reason::kZero, "zero"};
    }
    return total += add.amount;
  }
  void apply(AddLater later, Timers<Sum>& timers) {
    if (later.times-- > 0) {
      timers.start(later.delay, Add{1});
      timers.start(later.delay, later);
    }
  }
  [[nodiscard]] int apply(Total /*query*/) const { return total; }
  void apply(Reset /*command*/) { total = 0; }
  void apply(UndeclaredReset /*command*/) { total = 0; }
};
using OldSum = Sum<1>;
using NewSum = Sum<2, Reset>;

// Keeps the total as local data.
class CachedSum {
 public:
  using Commands = quorate::Commands<Add, Total>;
  enum class Mistake : std::uint8_t { kNone, kDoesNotRebuild, kDoesNotClear };

  explicit CachedSum(Mistake mistake) : mistake_(mistake) {}
  auto fields() { return std::tie(amounts_); }
  void after_load() {
    total_ = mistake_ == Mistake::kDoesNotClear ? total_ : 0;
    for (const int amount : amounts_) {
      total_ += mistake_ == Mistake::kDoesNotRebuild ? 0 : amount;
    }
  }
  void apply(Add add) { total_ += amounts_.emplace_back(add.amount); }
  [[nodiscard]] int apply(Total /*query*/) const { return total_; }

 private:
  Mistake mistake_;
  std::vector<int> amounts_;
  int total_ = 0;
};

// Stores the last command. load() keeps at most `limit` bytes.
struct LastText : MemoryMachine {
  explicit LastText(std::size_t limit = 100) : max_loaded(limit) {}
  std::string execute(std::string_view command) override { return std::exchange(text, command); }
  [[nodiscard]] std::string save() const override { return text; }
  Result<void> load(std::string_view saved) override {
    text = saved.substr(0, max_loaded);
    return {};
  }
  std::size_t max_loaded;
  std::string text;
};

// Reads the real clock in each command, but uses it only for large amounts.
struct ChecksDeadline {
  using Commands = quorate::Commands<Add>;
  int total = 0;
  void apply(Add add, Timestamp now) {
    const bool is_late = std::chrono::system_clock::now() > now + 1min;
    total += add.amount > 100 && is_late ? 0 : add.amount;
  }
};

// Checks its limit only after it has changed the total.
struct RejectsLate {
  using Commands = quorate::Commands<Add>;
  int total = 0;
  void apply(Add add) {
    total += add.amount;
    if (add.amount == 0 || total > 10) {
      throw Rejected{"out of range"};
    }
  }
};

constexpr NodeId kOne{1};
constexpr NodeId kTwo{2};
constexpr NodeId kThree{3};

template <class Machine, class... Argument>
RandomTest<Machine> adding_test(ClusterOptions options = {}, const Argument&... arguments) {
  options.timeline.clear();
  RandomTest<Machine> test{options, arguments...};
  test.generate([](Random& random) { return Add{random.between(0, 9)}; }, 2);
  test.generate([](Random&) { return Total{}; });
  return test;
}

TEST(ScriptedCluster, KeepsItsStateWhenMembersCrash) {
  Cluster<OldSum> cluster;
  EXPECT_EQ(*cluster.propose(Add{5}), 5);
  EXPECT_TRUE(cluster.propose(Add{0}).outcome.rejected_as(Reason::kZero));
  const NodeId first = cluster.leader();
  EXPECT_TRUE(cluster.snapshot(first).done());
  cluster.crash(first);
  EXPECT_EQ(*cluster.propose(Add{1}), 6);
  const NodeId second = cluster.leader();
  cluster.crash(second);
  EXPECT_EQ(cluster.propose(Add{1}).outcome.status, OutcomeStatus::kRefused);
  EXPECT_FALSE(cluster.read(&OldSum::total));
  cluster.restart(first);
  EXPECT_EQ(cluster.state(first).total, 6);
  EXPECT_EQ(*cluster.propose(Total{}), 6);
  EXPECT_EQ(*cluster.read(&OldSum::total), 6);
}

TEST(ScriptedCluster, AMinorityLagsUntilThePartitionEnds) {
  Cluster<OldSum> cluster;
  const NodeId first = cluster.leader();
  cluster.partition({first});
  EXPECT_EQ(cluster.propose_at(first, Add{100}).outcome.status, OutcomeStatus::kUnknown);
  EXPECT_EQ(*cluster.propose(Add{1}), 1);
  EXPECT_EQ(cluster.state(first).total, 0);
  cluster.heal();
  EXPECT_EQ(cluster.state(first).total, 1);
}

TEST(ScriptedCluster, TimersExpireOnTimeAcrossLeadersAndDays) {
  Cluster<OldSum> cluster;
  const Timestamp start = cluster.now();
  cluster.propose(AddLater{24h, 30});
  cluster.restart(cluster.leader());
  cluster.advance(start + 24h - 1s - cluster.now());
  EXPECT_EQ(cluster.state(kOne).total, 0);
  cluster.advance(2s);
  EXPECT_EQ(cluster.state(kOne).total, 1);
  cluster.advance(9 * 24h);
  EXPECT_EQ(cluster.state(kOne).total, 10);
  cluster.crash(kTwo);
  cluster.crash(kThree);
  cluster.advance(9 * 24h);
  EXPECT_EQ(cluster.state(kOne).total, 10);
}

TEST(ScriptedCluster, ANewMemberCanReplaceTheOnlyOne) {
  Cluster<LastText> cluster{{.members = 1}};
  cluster.propose("a");
  const NodeId added = cluster.add_member();
  cluster.remove_member(kOne);
  EXPECT_EQ(cluster.state(added).text, "a");
  EXPECT_EQ(cluster.propose("b").result, "a");
  EXPECT_EQ(cluster.propose(VersionedCommand{"c", 1}).refusal, Refusal::kNeedsUpgrade);
  EXPECT_THAT(cluster.status(added).voters, ElementsAre(added));
}

TEST(ScriptedCluster, RefusesANewCommandUntilAllMembersAreUpgraded) {
  Cluster<NewSum> cluster{{.upgrade_from = old_version<OldSum>()}};
  cluster.propose(Add{5});
  cluster.upgrade(kOne);
  cluster.downgrade(kOne);
  for (const NodeId id : cluster.members()) {
    EXPECT_EQ(cluster.propose(Reset{}).outcome.refusal, Refusal::kNeedsUpgrade);
    EXPECT_THROW(static_cast<void>(cluster.state(id)), std::invalid_argument);
    cluster.upgrade(id);
  }
  EXPECT_TRUE(cluster.propose(Reset{}));
  EXPECT_THAT([&] { cluster.downgrade(kOne); }, ThrowsMessage<Failure>(HasSubstr("version 2")));
  cluster.upgrade(kOne);
  EXPECT_EQ(cluster.state(kOne).total, 0);
}

TEST(ScriptedCluster, AFailureHasTheStepsAndATimelineWithTheCommands) {
  const std::string path = ::testing::TempDir() + "timeline-" + std::to_string(::getpid());
  Cluster<OldSum> cluster{{.timeline = path}};
  cluster.invariant("small", [](const OldSum& sum) { return sum.total < 10; });
  cluster.propose(Add{9});
  cluster.propose(AddLater{90s});
  EXPECT_THAT(
      [&] { cluster.advance(1h); },
      ThrowsMessage<Failure>(AllOf(HasSubstr("\"small\" fails, first after the timer Add{1}"),
                                   HasSubstr("advance by 3600s"), HasSubstr(path))));
  std::string page;
  std::getline(std::ifstream{path}, page, '\0');
  EXPECT_NE(page.find("AddLater{90s, 1}"), page.npos);
  std::filesystem::remove(path);
}

TEST(ScriptedCluster, TheRealClockIsAMistakeOnlyIfItHasAnEffect) {
  Cluster<ChecksDeadline> cluster{{.timeline = ""}};
  EXPECT_TRUE(cluster.propose(Add{1}));
  EXPECT_THAT([&] { cluster.propose(Add{101}); },
              ThrowsMessage<Failure>(HasSubstr("real clock, first at Add{101}")));
}

TEST(ScriptedCluster, FindsARejectedCommandThatChangesTheState) {
  Cluster<RejectsLate> cluster{{.timeline = ""}};
  cluster.propose(Add{9});
  EXPECT_EQ(cluster.propose(Add{0}).outcome.refusal, Refusal::kRejected);
  EXPECT_THAT(
      [&] { cluster.propose(Add{2}); },
      ThrowsMessage<Failure>(HasSubstr("rejected command changes the state, first at Add{2}")));
}

TEST(ScriptedCluster, FindsALoadThatLosesData) {
  Cluster<LastText> cluster{{.timeline = ""}, 2U};
  cluster.propose("ab");
  EXPECT_THAT([&] { cluster.propose("ab\n"); },
              ThrowsMessage<Failure>(HasSubstr(R"(changes the state, first after "ab\x0a")")));
}

TEST(ScriptedCluster, FindsLocalDataThatSurvivesASnapshotFromTheLeader) {
  Cluster<CachedSum> cluster{{.timeline = ""}, CachedSum::Mistake::kDoesNotClear};
  cluster.propose(Add{1});
  const NodeId lagging = cluster.leader();
  cluster.partition({lagging});
  cluster.advance(10s);  // the connections break, so that no entries wait in them
  for (int i = 0; i < 40; ++i) {
    cluster.propose(Add{1});
  }
  cluster.heal();
  EXPECT_THAT([&] { cluster.propose_at(lagging, Total{}); },
              ThrowsMessage<Failure>(HasSubstr("replaces all local data")));
}

TEST(ScriptedCluster, MisuseNamesTheRemedy) {
  const auto names = [](const char* text) {
    return ThrowsMessage<std::invalid_argument>(HasSubstr(text));
  };
  EXPECT_THAT([] { Cluster<OldSum>({.members = 0}); }, names("from 1 to 9"));
  const auto configure = [](NodeOptions& options) { options.segment_bytes = 1; };
  EXPECT_THAT([&] { Cluster<OldSum>({.configure = configure}); }, names("segment_bytes"));
  EXPECT_THAT([] { return RandomTest<OldSum>{}.run(); }, names("call generate()"));
  Cluster<OldSum> cluster;
  cluster.crash(kOne);
  EXPECT_THAT([&] { cluster.propose_at(kOne, Add{1}); }, names("call restart()"));
  EXPECT_THAT([&] { cluster.crash(NodeId{4}); }, names("members()"));
  EXPECT_THAT([&] { cluster.upgrade(kOne); }, names("upgrade_from"));
}

TEST(RandomRuns, ACorrectUpgradePassesWithFaultsAndRepeatsExactly) {
  auto test = adding_test<NewSum>({.upgrade_from = old_version<OldSum>()});
  test.generate([](Random&) { return Reset{}; });
  test.generate([](Random& random) { return AddLater{random.between(1ms, 1min)}; });
  Report report = test.run({.seeds = 6});
  ASSERT_TRUE(report);
  for (const char* name : {"Add: rejected", "Total: done", "Reset: done", "Reset: needs upgrade",
                           "crash", "change of voters", "snapshot installed"}) {
    EXPECT_GT(report.counts[name], 0U) << name;
  }
  EXPECT_EQ(test.run({.seeds = 1}).counts, test.run({.seeds = 1}).counts);
}

TEST(RandomRuns, ShrinkAFailureToTheCommandsThatItNeeds) {
  auto test = adding_test<OldSum>({.seed = 7});
  test.generate([](Random&, const OldSum& sum) { return Add{sum.total > 30 ? -1000 : 1}; });
  test.invariant("not negative", [](const OldSum& sum) { return sum.total >= 0; });
  const Report report = test.run();
  EXPECT_EQ(report.seed, 7U);
  EXPECT_THAT(report.steps, ElementsAre(HasSubstr("Add{-1000}")));
}

TEST(RandomRuns, FindANewCommandWithoutAVersion) {
  auto test = adding_test<Sum<2, UndeclaredReset>>({.upgrade_from = old_version<OldSum>()});
  test.generate([](Random&) { return UndeclaredReset{}; });
  EXPECT_THAT(test.run().failure,
              AllOf(HasSubstr("first at UndeclaredReset{}"), HasSubstr("kSince")));
}

TEST(RandomRuns, FindLocalDataThatIsNotRebuilt) {
  EXPECT_TRUE(adding_test<CachedSum>({}, CachedSum::Mistake::kNone).run({.seeds = 1}));
  EXPECT_THAT(adding_test<CachedSum>({}, CachedSum::Mistake::kDoesNotRebuild).run().failure,
              HasSubstr("omits state, which shows first at Total{}"));
}

TEST(RequestCheck, FindsLostRepeatedAndWronglyAnsweredCommands) {
  const auto request = [](OutcomeStatus status, std::uint64_t index = 0, const char* result = "") {
    Outcome outcome;
    outcome.status = status;
    outcome.position.index = Index{index};
    outcome.result = result;
    return SentRequest{{"a"}, kOne, {}, Index{1}, outcome};
  };
  const auto check = [](const std::deque<SentRequest>& requests) {
    std::map<Index, MachineChecker::AppliedEntry> log;
    log[Index{1}].input.payload = log[Index{2}].input.payload = "a";
    return check_requests({}, requests, log);
  };
  const SentRequest first = request(OutcomeStatus::kDone, 1);
  EXPECT_EQ(check({first, request(OutcomeStatus::kDone, 2)}), "");
  EXPECT_EQ(check({first, request(OutcomeStatus::kUnknown), request(OutcomeStatus::kUnknown)}), "");
  EXPECT_THAT(check({first, request(OutcomeStatus::kRefused)}), HasSubstr("twice"));
  EXPECT_THAT(check({first, first}), HasSubstr("has not taken effect"));
  EXPECT_THAT(check({first, request(OutcomeStatus::kDone, 3)}), HasSubstr("has not taken effect"));
  EXPECT_THAT(check({first, request(OutcomeStatus::kDone, 2, "x")}), HasSubstr("wrong result"));
  EXPECT_THAT(check({first, request(OutcomeStatus::kDone, 0)}), HasSubstr("has missed"));
}

}  // namespace
}  // namespace quorate::testing
