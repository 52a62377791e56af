#include "server/member/start_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "runtime/common/members.h"
#include "server/member/application.h"

namespace quorate::server {
namespace {

using enum Decision::Action;
using testing::HasSubstr;

constexpr ClusterId kCluster{77};
constexpr ClusterId kForeign{78};
constexpr NodeId kSelf{1};
constexpr NodeId kApplicant{99};
constexpr bool kLasts = true;  // Decision::is_second_cluster

env::Address address_of(std::uint64_t member) { return {"host" + std::to_string(member), 1}; }

// Returns a configuration in which each member has the address with its number.
Configuration configuration_of(std::initializer_list<std::uint64_t> voters) {
  Configuration configuration;
  Members members;
  for (const std::uint64_t voter : voters) {
    configuration.voters.emplace_back(voter);
    members.set({NodeId{voter}, address_of(voter)});
  }
  configuration.context = members.encode();
  return configuration;
}

// All facts of a decision. At first, member 1 of three restarts, and the others do not answer.
struct Facts {
  Facts() {
    local.configuration = configuration_of({1, 2, 3});
    local.configuration_index = Index{5};
    config.self = kSelf;
    config.cluster = kCluster;
    config.members = Members::of(local.configuration);
    config.advertised = {address_of(1)};
    config.node_directory = "node";
    for (const std::uint64_t other : {2U, 3U}) {
      EXPECT_TRUE(local.known_peers.check_or_add(NodeId{other}, Incarnation{other}));
    }
  }

  // Lets a member answer as a healthy one of this cluster, and returns its report.
  DiscoveryReport& answer(std::uint64_t member) {
    DiscoveryReport& report = reports[member];
    report.cluster = kCluster;
    report.sender = NodeId{member};
    report.incarnation = Incarnation{member};
    report.configuration = configuration_of({1, 2, 3});
    report.configuration_index = Index{5};
    report.committed = report.is_intact = true;
    report.term = Term{2};
    report.last = {Index{20}, Term{2}};
    return report;
  }
  // Lets a member report a later configuration without member 1.
  DiscoveryReport& answer_without_self(std::uint64_t member) {
    DiscoveryReport& report = answer(member);
    report.configuration = configuration_of({2, 3});
    report.configuration_index = Index{6};
    return report;
  }
  DiscoveryReport& answer_as_forced(std::uint64_t member) {
    DiscoveryReport& report = answer_without_self(member);
    report.excluded_nodes = {kSelf};
    return report;
  }
  void answer_as_applicant(std::uint64_t member, ClusterId founding = kCluster) {
    reports[member].data = encode(Application{NodeId{member}, founding, 0, {}});
  }
  void answer_as_foreigners() { answer(2).cluster = answer(3).cluster = kForeign; }

  // Returns the decision after those members have answered that plan_query() has named.
  [[nodiscard]] Decision decision() const {
    std::vector<DiscoveryAnswer> answers;
    for (const env::Address& address : plan_query(flags, config, local).addresses) {
      answers.push_back({address, Error{ErrorCode::kIo, "Connection refused"}});
      for (const auto& [member, report] : reports) {
        if (address == address_of(member)) {
          answers.back().report = report;
        }
      }
    }
    return decide(flags, config, local, answers);
  }

  ServeOptions flags;
  ServerConfig config;
  LocalState local;
  std::map<std::uint64_t, DiscoveryReport> reports;
};

struct Row {
  const char* name;
  std::function<void(Facts&)> change;
  Decision::Action action;
  const char* reason = "";
  bool is_second_cluster = false;
};

void check(const std::function<void(Facts&)>& situation, const std::vector<Row>& rows) {
  for (const Row& row : rows) {
    SCOPED_TRACE(row.name);
    Facts facts;
    situation(facts);
    row.change(facts);
    const Decision decision = facts.decision();
    EXPECT_EQ(decision.action, row.action) << decision.reason;
    EXPECT_THAT(decision.reason, HasSubstr(row.reason));
    EXPECT_EQ(decision.is_second_cluster, row.is_second_cluster);
    EXPECT_EQ(decision.config.has_value(), row.action == kFound || row.action == kJoin);
  }
}

void unchanged(Facts& /*facts*/) {}
void empty(Facts& f) { f.config.is_first_start = true; }
void joining(Facts& f) {
  f.config.is_first_start = f.config.joins = true;
  f.config.self = kNoNode;
  f.config.members = {};
  f.config.others = {{"b", {address_of(2)}}, {"c", {address_of(3)}}};
}
void applying(Facts& f) {
  f.config.is_first_start = f.flags.self_heal = true;
  f.local.applicant = kApplicant;
}
void leaderless(Facts& f) {
  f.local.phase = Phase::kServing;
  f.local.is_leaderless = true;
}
// Member 2 has called a member that has founded a cluster alone.
void called_founder(Facts& f) {
  f.local.phase = Phase::kServing;
  f.local.configuration = configuration_of({1});
  f.local.configuration_index = Index{};
  f.local.more_addresses = {address_of(2)};
  f.config.members = Members::of(f.local.configuration);
}

TEST(StartRules, AnEmptyMemberFoundsAClusterUnlessItHasBeenThereBefore) {
  check(empty,
        {{"silence", unchanged, kFound},
         {"the others have founded it", [](Facts& f) { f.answer(2); }, kFound},
         {"a member knows this one", [](Facts& f) { f.answer(2).known_nodes = {kSelf}; }, kStop,
          "has already been bootstrapped"},
         {"another cluster", [](Facts& f) { f.answer(2).cluster = kForeign; }, kStop, "only copy"},
         {"forced", [](Facts& f) { f.flags.force_new_cluster = true; }, kStop, "holds no member"}});
}

TEST(StartRules, AnEmptyMemberJoinsOnlyAtTheUnusedPlaceThatAnOperatorHasAdded) {
  check(joining,
        {{"added", [](Facts& f) { f.answer(3); }, kJoin},
         {"silence", unchanged, kStop, "host2:1: Connection refused"},
         {"not added", [](Facts& f) { f.answer_without_self(2); }, kStop, "unmatched member"},
         {"the latest configuration counts",
          [](Facts& f) {
            f.answer_without_self(2);
            f.answer(3).configuration_index = Index{7};
          },
          kJoin},
         {"a wrong list", [](Facts& f) { f.answer(2).configuration = configuration_of({1, 2}); },
          kStop, "member count is unequal"},
         {"a lost directory", [](Facts& f) { f.answer(2).known_nodes = {kSelf}; }, kStop,
          "has already run"},
         {"two clusters",
          [](Facts& f) {
            f.answer(2);
            f.answer(3).cluster = kForeign;
          },
          kStop, "different clusters"}});
}

TEST(StartRules, AJoiningMemberIsIdentifiedByItsPeerUrlsInAnyOrder) {
  Facts facts;
  joining(facts);
  facts.config.advertised = {address_of(4), address_of(1)};
  Configuration& reported = facts.answer(2).configuration;
  Members members = Members::of(reported);
  members.set({kSelf, address_of(1), false, {address_of(4)}});
  reported.context = members.encode();
  const ServerConfig config = facts.decision().config.value();
  EXPECT_EQ(config.self, kSelf);
  EXPECT_EQ(config.cluster, kCluster);
  EXPECT_EQ(config.initial_names.at(NodeId{3}), "c");
}

TEST(StartRules, AnApplicantWaitsUntilItIsAdmittedOrAllMembersAreEmpty) {
  const auto all_empty = [](Facts& f) {
    f.answer_as_applicant(2);
    f.answer_as_applicant(3);
  };
  const auto admit = [](Facts& f) -> DiscoveryReport& {
    DiscoveryReport& report = f.answer_without_self(2);
    Members members = Members::of(report.configuration);
    members.set({kApplicant, address_of(1)});
    report.configuration.learners = {kApplicant};
    report.configuration.context = members.encode();
    return report;
  };
  check(
      applying,
      {{"all are empty", all_empty, kFound},
       {"one is silent", [](Facts& f) { f.answer_as_applicant(2); }, kWait, "has not confirmed"},
       {"other flags", [](Facts& f) { f.answer_as_applicant(2, kForeign); }, kWait,
        "would bootstrap a different cluster"},
       {"founding is forbidden",
        [&](Facts& f) {
          all_empty(f);
          f.config.joins = true;
        },
        kWait, "doesn't bootstrap one"},
       {"a cluster exists", [](Facts& f) { f.answer(2); }, kWait, "its leader must admit"},
       {"refused", [](Facts& f) { f.answer(2).data = "no"; }, kWait, "does not admit this member"},
       {"admitted", admit, kJoin},
       {"not committed", [&](Facts& f) { admit(f).committed = false; }, kWait}});
}

TEST(StartRules, AMemberResumesUnlessItHasStoppedForGood) {
  check(unchanged,
        {{"silence", unchanged, kResume},
         {"removed", [](Facts& f) { f.local.markers[marker::kRemoved]; }, kStop, "removed"},
         {"stopped", [](Facts& f) { f.local.markers[marker::kSecondCluster] = "why"; }, kStop,
          "why"}});
}

TEST(StartRules, AMemberIsALeftoverIfOtherClustersAnswerForTheVotersInItsLog) {
  check([](Facts& f) { f.local.phase = Phase::kBeforeServing; },
        {{"silence", unchanged, kResume},
         {"one foreign host", [](Facts& f) { f.answer(2).cluster = kForeign; }, kResume},
         {"two foreign hosts", &Facts::answer_as_foreigners, kStop, "belongs to cluster 4e"},
         {"an applicant has no cluster",
          [](Facts& f) {
            f.answer(2).cluster = kForeign;
            f.answer_as_applicant(3);
          },
          kResume},
         {"a lone founder must stop instead",
          [](Facts& f) {
            f.answer_as_foreigners();
            f.reports[2].configuration = configuration_of({2});
            f.reports[2].configuration_index = Index{};
          },
          kResume},
         {"stale flags",
          [](Facts& f) {
            f.answer_as_foreigners();
            f.local.configuration = configuration_of({1, 4, 5});
          },
          kResume},
         {"flags that name no peer",
          [](Facts& f) {
            f.answer_as_foreigners();
            f.config.members = {};
          },
          kStop, "start its peers"},
         {"learners",
          [](Facts& f) {
            f.answer_as_foreigners();
            f.local.configuration.voters = {kSelf};
            f.local.configuration.learners = {NodeId{2}, NodeId{3}};
          },
          kResume},
         {"a log under repair",
          [](Facts& f) {
            f.answer_as_foreigners();
            f.local.configuration = {};
          },
          kResume}});
}

TEST(StartRules, AMemberThatIsAloneInItsLogComparesItselfWithItsFlags) {
  check(
      [](Facts& f) {
        f.local.phase = Phase::kBeforeServing;
        f.local.configuration = configuration_of({1});
        f.answer_as_foreigners();
      },
      {{"other clusters", unchanged, kStop, "remove that peer from --initial-cluster"},
       {"restored alone", [](Facts& f) { f.local.markers[marker::kRestoredAlone]; }, kResume}});
}

TEST(StartRules, ForceActsOnlyWithoutAMajority) {
  check([](Facts& f) { f.flags.force_new_cluster = true; },
        {{"silence", unchanged, kForce},
         {"foreign hosts", &Facts::answer_as_foreigners, kForce},
         {"a majority", [](Facts& f) { f.answer(2); }, kStop, "abandon them, stop them first"},
         {"a cluster that was founded again",
          [](Facts& f) { f.answer(2).incarnation = Incarnation{9}; }, kStop, "stop them first"},
         {"another member was forced", [](Facts& f) { f.answer_as_forced(2); }, kStop,
          "already continues"},
         {"no store", [](Facts& f) { f.local.force_obstacle = "why"; }, kStop, "why"},
         {"used up", [](Facts& f) { f.local.markers[marker::kIgnoreForce]; }, kResume}});
}

// A copy of member 1 starts with --force-new-cluster on host 9, and member 2 answers.
void forced_copy(Facts& f) {
  f.flags.force_new_cluster = f.config.advertises_urls = true;
  f.config.advertised = f.config.listen_peers = {address_of(9)};
  f.answer(2);
}

TEST(StartRules, ForceMakesACopyIndependentIfItsOriginalAnswers) {
  check(forced_copy, {{"the original answers", [](Facts& f) { f.answer(1); }, kForce},
                      {"the original is down", unchanged, kStop, "quorate snapshot extract"},
                      {"no store",
                       [](Facts& f) {
                         f.answer(1);
                         f.local.force_obstacle = "why";
                       },
                       kStop, "why"}});
}

TEST(StartRules, AForcedMemberTakesTheAdvertisedUrlUnlessItListensAtItsOldOne) {
  Facts facts;
  forced_copy(facts);
  facts.reports.clear();
  EXPECT_THAT(facts.decision().new_addresses, testing::ElementsAre(address_of(9)));
  facts.config.listen_peers = {address_of(1)};
  EXPECT_THAT(facts.decision().new_addresses, testing::IsEmpty());
}

TEST(StartRules, ADamagedStoreIsSetAsideOnlyIfAGoodOneIsKnown) {
  check(
      [](Facts& f) {
        f.local.store.condition.files = StoreCondition::Files::kCorrupt;
        f.local.store.snapshot = {Index{10}, Term{2}};
      },
      {{"silence", unchanged, kResume, "no other member reports an intact store"},
       {"its own snapshot", [](Facts& f) { f.local.store.has_own_copy = true; }, kRepair},
       {"one intact member", [](Facts& f) { f.answer(3); }, kRepair},
       {"a faulty member", [](Facts& f) { f.answer(3).is_intact = false; }, kResume},
       {"a short log", [](Facts& f) { f.answer(3).last.index = Index{9}; }, kResume},
       {"an old log", [](Facts& f) { f.answer(3).last.term = Term{1}; }, kResume},
       {"a stranger", [](Facts& f) { f.answer(3).incarnation = Incarnation{9}; }, kResume},
       {"no room",
        [](Facts& f) {
          f.answer(3);
          f.local.store.obstacle = "no room";
        },
        kResume, "no room"}});
}

TEST(StartRules, AnOutvotedStoreIsNeverUsedAgain) {
  check([](Facts& f) { f.local.store.condition.agreement = StoreCondition::Agreement::kOutvoted; },
        {{"one intact member", [](Facts& f) { f.answer(3); }, kRepair},
         {"silence", unchanged, kWait, "no other member reports an intact store"},
         {"no room", [](Facts& f) { f.local.store.obstacle = "no room"; }, kStop, "no room"}});
}

TEST(StartRules, OnlyATrustedMemberCanExcludeThisOne) {
  check([](Facts& f) { f.local.phase = Phase::kBeforeServing; },
        {{"silence", unchanged, kResume},
         {"excluded", [](Facts& f) { f.answer_as_forced(2); }, kStop, "was forced to continue",
          kLasts},
         {"another incarnation",
          [](Facts& f) { f.answer_as_forced(2).incarnation = Incarnation{9}; }, kResume},
         {"interrupted", [](Facts& f) { f.answer(2).excluded_nodes = {kSelf}; }, kResume},
         {"overruled",
          [](Facts& f) {
            f.answer_as_forced(2);
            f.local.markers[marker::overruled(NodeId{2})];
          },
          kResume}});
}

TEST(StartRules, ALoneFounderStopsForAClusterWithAMemberAtItsPeerUrl) {
  const auto mistyped_add = [](Facts& f) {
    f.answer(2);
    f.config.self = NodeId{7};
  };
  const auto first_start = [](Facts& f) {
    f.config.is_first_start = true;
    f.local.phase = Phase::kBeforeServing;
  };
  check(called_founder,
        {{"a lost disk", [](Facts& f) { f.answer(2).known_nodes = {kSelf}; }, kStop,
          "may have lost its data", kLasts},
         {"a wrong enlargement", [](Facts& f) { f.answer(2); }, kStop, "bootstrapped by mistake",
          kLasts},
         {"no member at its URL", [](Facts& f) { f.answer_without_self(2); }, kResume},
         {"a mistyped member add", mistyped_add, kResume},
         {"added, but founds",
          [&](Facts& f) {
            mistyped_add(f);
            first_start(f);
          },
          kStop, "meant to join", kLasts},
         {"callers get time", first_start, kWait},
         {"callers have had time",
          [&](Facts& f) {
            first_start(f);
            f.local.open_for = std::chrono::seconds{2};
          },
          kResume}});
}

TEST(StartRules, AMemberWithoutALeaderLeavesOnlyAfterALaterCommittedConfiguration) {
  check(leaderless,
        {{"silence", unchanged, kResume},
         {"removed", [](Facts& f) { f.answer_without_self(2); }, kLeave},
         {"not later", [](Facts& f) { f.answer_without_self(2).configuration_index = Index{5}; },
          kResume},
         {"not committed", [](Facts& f) { f.answer_without_self(2).committed = false; }, kResume},
         {"a stranger", [](Facts& f) { f.answer_without_self(2).incarnation = Incarnation{9}; },
          kResume},
         {"an overruled exclusion",
          [](Facts& f) {
            f.answer_as_forced(2);
            f.local.markers[marker::overruled(NodeId{2})];
          },
          kResume},
         {"a leftover", &Facts::answer_as_foreigners, kStop, "belongs to cluster 4e"},
         {"a silent host may be of its own cluster",
          [](Facts& f) {
            f.answer_as_foreigners();
            f.local.configuration = configuration_of({1, 2, 3, 4});
          },
          kResume}});
}

// Every majority contains a voter that knew of the addition of this member.
TEST(StartRules, AMemberThatKnowsNoConfigurationLeavesOnlyIfAMajorityAgrees) {
  check(
      [](Facts& f) {
        leaderless(f);
        f.local.configuration = {};
        f.answer_without_self(2);
      },
      {{"one voter", unchanged, kResume},
       {"both voters", [](Facts& f) { f.answer_without_self(3); }, kLeave},
       {"no voter", [](Facts& f) { f.answer_without_self(3).sender = NodeId{9}; }, kResume},
       {"an older one", [](Facts& f) { f.answer_without_self(3).configuration_index = Index{4}; },
        kResume},
       {"not committed", [](Facts& f) { f.answer_without_self(3).committed = false; }, kResume},
       {"a later one has it", [](Facts& f) { f.answer(3).configuration_index = Index{7}; },
        kResume}});
}

}  // namespace
}  // namespace quorate::server
