#include "server/member/membership_checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "runtime/common/members.h"

namespace quorate::server {
namespace {

using testing::HasSubstr;

constexpr NodeId kNewcomer{9};

// Returns the reply of a cluster with the members 1 and 2, to which 9 was added with two peer URLs.
DiscoveryReport cluster_of_three() {
  Members members;
  members.set({NodeId{1}, {"a", 1}, false});
  members.set({NodeId{2}, {"b", 1}, false});
  members.set({kNewcomer, {"c", 1}, true, {{"d", 1}}});
  DiscoveryReport report;
  report.cluster = ClusterId{77};
  report.configuration_index = Index{5};
  report.committed = true;
  report.configuration.voters = {NodeId{1}, NodeId{2}};
  report.configuration.learners = {kNewcomer};
  report.configuration.context = members.encode();
  return report;
}

class ServeJoin : public testing::Test {
 protected:
  ServeJoin() {
    config.advertised = {{"d", 1}, {"c", 1}};
    config.others = {{"http://a:1"}, {"http://b:1"}};
  }
  std::string refusal_of(const std::vector<DiscoveryAnswer>& answers) {
    const auto done = identify(options, config, answers);
    return done ? "" : done.error().message;
  }
  ServeOptions options;
  ServerConfig config;
};

TEST_F(ServeJoin, AMemberIsIdentifiedByItsPeerUrlsInAnyOrder) {
  ASSERT_EQ(refusal_of({{{"a", 1}, cluster_of_three()}}), "");
  EXPECT_EQ(config.self, kNewcomer);
  EXPECT_EQ(config.cluster, ClusterId{77});
  EXPECT_NE(config.members.find(NodeId{1}), nullptr);
}

TEST_F(ServeJoin, TheDataDirectoryOfAnotherClusterIsRefused) {
  options.data_dir = "/kept";
  config.cluster = ClusterId{5};
  const auto refusal = [&](const std::vector<DiscoveryAnswer>& answers) {
    const auto done = compare_clusters(options, config, answers);
    return done ? "" : done.error().message;
  };
  const DiscoveryAnswer silent{{"b", 1}, invalid("no answer")};
  const DiscoveryAnswer stranger{{"a", 1}, cluster_of_three()};
  DiscoveryReport own;
  own.cluster = ClusterId{5};
  EXPECT_THAT(refusal({stranger}), HasSubstr("a:1 of --initial-cluster is of cluster 4d"));
  EXPECT_THAT(refusal({stranger, stranger}), HasSubstr("is of cluster 4d"));
  EXPECT_EQ(refusal({silent, stranger}), "") << "two of three members can still be a majority";
  EXPECT_EQ(refusal({{{"a", 1}, DiscoveryReport{}}}), "") << "an applicant has no cluster";
  DiscoveryReport founder = cluster_of_three();
  founder.configuration_index = Index{};
  founder.configuration = {.voters = {NodeId{1}}};
  EXPECT_EQ(refusal({{{"a", 1}, founder}}), "") << "the lone founder must stop instead";
  EXPECT_EQ(refusal({stranger, {{"c", 1}, own}}), "") << "one reply from its own cluster is enough";
  EXPECT_EQ(refusal({silent}), "");
}

TEST_F(ServeJoin, TheLatestConfigurationCounts) {
  DiscoveryReport old = cluster_of_three();
  old.configuration_index = Index{4};
  old.configuration.context = Members{}.encode();
  EXPECT_EQ(refusal_of({{{"a", 1}, cluster_of_three()}, {{"b", 1}, old}}), "");
  EXPECT_EQ(refusal_of({{{"b", 1}, old}, {{"a", 1}, cluster_of_three()}}), "");
  EXPECT_THAT(refusal_of({{{"b", 1}, old}}), HasSubstr("add it first"));
}

TEST_F(ServeJoin, TheErrorContainsTheReasonsIfNoMemberReplies) {
  const Error why{ErrorCode::kIo, "Connection refused"};
  EXPECT_THAT(refusal_of({{{"a", 1}, why}}), HasSubstr("a:1: Connection refused"));
  EXPECT_EQ(refusal_of({{{"a", 1}, why}, {{"b", 1}, cluster_of_three()}}), "");
}

TEST_F(ServeJoin, AMemberThatWasNotAddedIsRefused) {
  config.advertised = {{"c", 1}};
  EXPECT_THAT(refusal_of({{{"a", 1}, cluster_of_three()}}), HasSubstr("unmatched member"));
}

TEST_F(ServeJoin, InitialClusterMustContainAllMembers) {
  config.others.pop_back();
  EXPECT_THAT(refusal_of({{{"a", 1}, cluster_of_three()}}), HasSubstr("member count is unequal"));
}

TEST_F(ServeJoin, AMemberThatHasLostItsDirectoryIsRefused) {
  DiscoveryReport report = cluster_of_three();
  report.known_nodes = {kNewcomer};
  EXPECT_THAT(refusal_of({{{"a", 1}, cluster_of_three()}, {{"b", 1}, report}}),
              HasSubstr("has taken part already"));
}

TEST_F(ServeJoin, MembersOfDifferentClustersAreRefused) {
  DiscoveryReport another = cluster_of_three();
  another.cluster = ClusterId{78};
  EXPECT_THAT(refusal_of({{{"a", 1}, cluster_of_three()}, {{"b", 1}, another}}),
              HasSubstr("different clusters"));
}

// Returns the status of member 3, whose latest configuration has this index.
Status status_at(Index configuration) {
  Status status;
  status.at.configuration_index = configuration;
  status.configuration.voters = {NodeId{1}, NodeId{3}};
  return status;
}

TEST_F(ServeJoin, OnlyALaterCommittedConfigurationProvesARemoval) {
  DiscoveryReport report = cluster_of_three();
  config.cluster = report.cluster;
  config.self = NodeId{3};
  EXPECT_TRUE(proves_removal({{{"a", 1}, report}}, config, status_at(Index{4})));
  EXPECT_FALSE(proves_removal({{{"a", 1}, report}}, config, status_at(Index{5})));
  // The initial configuration has index 0.
  EXPECT_TRUE(proves_removal({{{"a", 1}, report}}, config, status_at(Index{})));
  report.committed = false;
  EXPECT_FALSE(proves_removal({{{"a", 1}, report}}, config, status_at(Index{4})));
  report.committed = true;
  report.excluded_nodes = {config.self};
  EXPECT_FALSE(proves_removal({{{"a", 1}, report}}, config, status_at(Index{4})));
  config.self = NodeId{1};
  EXPECT_FALSE(proves_removal({{{"a", 1}, report}}, config, status_at(Index{4})));
}

// Member 4 joins. It has no configuration yet, or one from a snapshot that was taken before it was
// added.
class ServeJoinUnnamed : public ServeJoin {
 protected:
  ServeJoinUnnamed() {
    config.cluster = cluster_of_three().cluster;
    config.self = NodeId{4};
  }
  static DiscoveryAnswer reported_by(std::uint64_t member, std::uint64_t as_of = 5) {
    DiscoveryReport report = cluster_of_three();
    report.sender = NodeId{member};
    report.configuration_index = Index{as_of};
    return {{"a", 1}, report};
  }
  [[nodiscard]] bool shown_by(const std::vector<DiscoveryAnswer>& answers) const {
    const bool shown = proves_removal(answers, config, Status{});
    EXPECT_EQ(proves_removal(answers, config, status_at(Index{})), shown);
    EXPECT_EQ(proves_removal(answers, config, status_at(Index{5})), shown);
    return shown;
  }
};

TEST_F(ServeJoinUnnamed, MembersThatDoNotKnowItsAdditionProveNoRemoval) {
  EXPECT_FALSE(shown_by({}));
  EXPECT_FALSE(shown_by({reported_by(1)})) << "member 1 may not know the addition either";
  EXPECT_FALSE(shown_by({reported_by(1), reported_by(1)})) << "one is no majority";
  EXPECT_FALSE(shown_by({reported_by(1), reported_by(9)})) << "9 is no voter";
  EXPECT_FALSE(shown_by({reported_by(1), reported_by(2, 4)})) << "2 has an older configuration";
  DiscoveryAnswer knows = reported_by(9, 6);
  knows.report.value().configuration.learners = {config.self};
  EXPECT_FALSE(shown_by({reported_by(1), reported_by(2), knows}));
  DiscoveryAnswer may_forget = reported_by(2);
  may_forget.report.value().committed = false;
  EXPECT_FALSE(shown_by({reported_by(1), may_forget}));
}

// Every majority contains a voter that knew of the addition of member 4. If a majority now reports
// a configuration without member 4, the member was removed.
TEST_F(ServeJoinUnnamed, AMajorityWithTheSameLatestConfigurationProvesItsRemoval) {
  EXPECT_TRUE(shown_by({reported_by(1), reported_by(2)}));
  DiscoveryAnswer lags = reported_by(9, 4);
  lags.report.value().configuration.learners = {config.self};
  EXPECT_TRUE(shown_by({reported_by(1), reported_by(2), lags}));
}

}  // namespace
}  // namespace quorate::server
