// Tests what the users of the library see of a slow leader: events, metrics, priorities and many
// groups. lab/sim/runtime/sick_members_test.cc checks the pace under each sickness.
#include <gmock/gmock.h>

#include "library_cluster.h"
#include "node/metrics.h"

namespace quorate::simenv {
namespace {

class SlowLeaders : public ::testing::Test {
 protected:
  // Starts three nodes with this many groups. Node 1 has the highest priority, and leads them all.
  void start(std::uint64_t groups = 1) {
    cluster_.emplace(1, [this, groups](NodeId id, NodeOptions& options, env::Files& files) {
      options.members[0].priority = 1;
      options.groups.clear();
      for (std::uint64_t group = 1; group <= groups; ++group) {
        options.groups.emplace_back(group);
      }
      options.on_event = [this, id](const NodeEvent& event) { record(id, event); };
      return [&files](GroupId) { return std::make_unique<Registers>(files); };
    });
    cluster_->run_until([&] { return led_by(kPreferred) == groups; });
    cluster_->world.run_for(1s);
    elections_ = 0;
  }
  // Writes to all groups at this node, once in each interval.
  void write_for(Duration length, NodeId at = NodeId{2}, Duration interval = 50ms) {
    World& world = cluster_->world;
    for (const Instant end = world.now() + length; world.now() < end; world.run_for(interval)) {
      for (const auto& [group, leader] : leaders_) {
        static_cast<void>(cluster_->node(at).group(group).propose(
            Registers::command(sim::Act::kPut, "k", "value").text()));
      }
    }
  }
  std::size_t led_by(NodeId id) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(leaders_, [id](const auto& each) { return each.second == id; }));
  }
  Machine& machine(NodeId id) { return cluster_->machine(id); }

  static constexpr NodeId kPreferred{1};
  std::map<GroupId, NodeId> leaders_;
  std::size_t elections_ = 0;
  std::map<NodeId, std::vector<NodeEvent>> sick_events_;
  std::optional<LibraryCluster> cluster_;

 private:
  void record(NodeId id, const NodeEvent& event) {
    if (event.kind == NodeEvent::Kind::kLeaderReady) {
      leaders_[event.group] = id;
      ++elections_;
    } else if (event.kind == NodeEvent::Kind::kSlowLeader) {
      sick_events_[id].push_back(event);
    }
  }
};

TEST_F(SlowLeaders, EachNodeNamesTheMemberAndTheEvidence) {
  start();
  machine(kPreferred).set_sickness(Sickness::kSlowDisk);
  write_for(3s);
  ASSERT_EQ(sick_events_.size(), 3U);
  for (const auto& [id, events] : sick_events_) {
    ASSERT_EQ(events.size(), 1U);
    EXPECT_EQ(events[0].node, kPreferred);
    EXPECT_THAT(events[0].text,
                ::testing::ContainsRegex("member n1, symptom disk, delay [0-9]+ ms, "
                                         "delay-without-it [0-9]+ ms"));
    EXPECT_THAT(metrics_text(id, cluster_->node(id).publisher(), {}, {}),
                ::testing::HasSubstr(R"(member="1",symptom="disk"} 1)"));
  }
}

TEST_F(SlowLeaders, APriorityBringsTheLeadershipBackMoreAndMoreRarely) {
  start();
  machine(kPreferred).set_sickness(Sickness::kSlowDisk);
  write_for(70s, NodeId{2}, 200ms);
  EXPECT_EQ(elections_, 1U);
  write_for(6min, NodeId{2}, 200ms);
  EXPECT_EQ(elections_, 5U) << "it returns after 75 s and after 150 s more, and hands over again";
  EXPECT_EQ(led_by(kPreferred), 0U);
  machine(kPreferred).set_sickness(Sickness::kNone);
  write_for(3min, NodeId{2}, 200ms);
  EXPECT_EQ(led_by(kPreferred), 1U);
}

// Each pause causes an ordinary election, so the backoff of slow leaders never begins.
TEST_F(SlowLeaders, APriorityDoesNotKeepPullingTheLeadershipToAMemberThatLosesIt) {
  start();
  const auto pause_whenever_it_leads = [this](Duration length) {
    for (const Instant end = cluster_->world.now() + length; cluster_->world.now() < end;) {
      if (led_by(kPreferred) == 1) {
        machine(kPreferred).pause();
      }
      write_for(1s, NodeId{2}, 200ms);
      machine(kPreferred).resume();
    }
  };
  pause_whenever_it_leads(10min);
  elections_ = 0;
  pause_whenever_it_leads(10min);
  EXPECT_LE(elections_, 10U);
  write_for(6min, NodeId{2}, 1s);
  EXPECT_EQ(led_by(kPreferred), 1U);
}

TEST_F(SlowLeaders, DistanceAloneDoesNotOverruleAPriority) {
  start();
  Network& network = cluster_->world.network();
  for (const NodeId other : {NodeId{2}, NodeId{3}}) {
    network.link(machine(kPreferred), machine(other)).latency = {50ms, 55ms};
    network.link(machine(other), machine(kPreferred)).latency = {50ms, 55ms};
  }
  write_for(30s, kPreferred);
  write_for(30s, NodeId{2});
  EXPECT_EQ(elections_, 0U);
}

TEST_F(SlowLeaders, EachHangingDiskIsReplacedAsFastAsTheFirst) {
  start();
  for (int i = 0; i < 8; ++i) {
    const NodeId leader = leaders_[kFirstGroup];
    machine(leader).hang_disk(true);
    write_for(1300ms, leader);
    ASSERT_NE(leaders_[kFirstGroup], leader) << i;
    machine(leader).hang_disk(false);
    write_for(500ms);
  }
}

TEST_F(SlowLeaders, AnIdleGroupWritesNothing) {
  start();
  cluster_->world.run_for(5s);
  machine(kPreferred).set_sickness(Sickness::kStarved);
  const std::uint64_t before = machine(NodeId{2}).disk().hash();
  cluster_->world.run_for(1min);
  EXPECT_EQ(machine(NodeId{2}).disk().hash(), before);
  EXPECT_EQ(elections_, 0U);
}

// Tests for all groups at once would need more than this link carries, and would fail.
TEST_F(SlowLeaders, ManyGroupsMoveWithinSecondsAndShareTheirTests) {
  start(300);
  Network& network = cluster_->world.network();
  network.link(machine(NodeId{2}), machine(NodeId{3})).bytes_per_us = 5;
  network.link(machine(NodeId{3}), machine(NodeId{2})).bytes_per_us = 5;
  machine(kPreferred).set_sickness(Sickness::kSlowDisk);
  write_for(5s, kPreferred, 250ms);
  EXPECT_EQ(led_by(kPreferred), 0U);
  EXPECT_EQ(elections_, 300U);
}

}  // namespace
}  // namespace quorate::simenv
