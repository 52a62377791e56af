// A fixture for the tests of the Raft driver and its parts. It replaces the other nodes and the
// other actors, and records what they receive.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "runtime/driver/raft_driver.h"
#include "tests/support/stepped_env.h"

namespace quorate::driver_test {

inline constexpr GroupId kOne{1};
inline constexpr GroupId kTwo{2};
inline constexpr NodeId kMe{1};
inline constexpr NodeId kOther{2};
inline constexpr NodeId kAnother{3};

struct FakePeers final : DriverPeers {
  struct Frame {
    NodeId to;
    Channel channel;
    PeerMessage message;
  };
  bool send(NodeId to, Channel channel, FrameBody body) override {
    if (!is_connected || (channel == Channel::kLog && !is_log_connected)) {
      return false;
    }
    std::vector<PeerMessage> messages;
    EXPECT_TRUE(decode(body.joined(), messages));
    for (PeerMessage& message : messages) {
      sent.push_back({to, channel, std::move(message)});
    }
    return true;
  }
  void set_addresses(const Members& /*members*/) override {}
  void retire_peer(NodeId node) override { retired.push_back(node); }
  // Returns the last message. Throws if there is none, or if it has another type.
  template <class Type>
  Type last() const {
    return std::get<Type>(sent.at(sent.size() - 1).message);
  }

  bool is_connected = true;
  bool is_log_connected = true;
  std::vector<Frame> sent;
  std::vector<NodeId> retired;
};

struct FakeWorkers final : DriverWorkers {
  void post_all(DriverTurn& turn) override { writes = std::exchange(turn.writes, {}); }
  void post_to_reader(DiskReaderTask task) override { reader.push_back(std::move(task)); }
  void post_to_snapshotter(SnapshotterTask task) override {
    snapshotter.push_back(std::move(task));
  }
  void interrupt_transfers(NodeId /*peer*/) override {}
  [[nodiscard]] std::size_t applier_backlog(GroupId /*group*/) const override { return backlog; }

  std::vector<wal::GroupWrite> writes;  // of the last turn
  std::vector<DiskReaderTask> reader;
  std::vector<SnapshotterTask> snapshotter;
  std::size_t backlog = 0;
};

class DriverFixture : public ::testing::Test {
 protected:
  DriverFixture() {
    inbox_.set_actor(*actor_);
    turn_.env = &env_;
  }

  static Configuration three_voters() { return {{kMe, kOther, kAnother}, {}, {}, {}}; }
  static std::shared_ptr<Replica> make_replica(GroupId group) {
    Options options;
    options.id = kMe;
    return std::make_shared<Replica>(
        group, *Raft::create(options, InitialState::new_group(three_voters()), Instant{}),
        std::make_shared<FlightRecorder>(), nullptr);
  }
  // Adds a replica that follows the leader kOther in term 1.
  Replica& add_follower(GroupId group) {
    Replica& replica = groups_.add(make_replica(group));
    groups_.add_event(replica, Received{{kOther, kMe, Term{1}, Append{}}});
    run_replicas();
    return replica;
  }
  // Runs the scheduled replicas, and returns their groups.
  std::vector<GroupId> run_replicas() {
    std::vector<GroupId> groups;
    groups_.run_scheduled([&](Replica& replica) {
      replica.turn(turn_);
      groups.push_back(replica.id());
    });
    return groups;
  }
  // Takes the only task from the inbox.
  template <class Task>
  Task take_posted() {
    std::vector<DriverTask> tasks;
    inbox_.take(tasks);
    EXPECT_EQ(tasks.size(), 1U);
    return std::get<Task>(std::move(tasks.at(0)));
  }
  // Returns a callback that adds its outcome to `outcomes_`.
  Done record() {
    return [this](Outcome outcome) { outcomes_.push_back(std::move(outcome)); };
  }
  // Posts a command for the group kOne. Returns false if the inbox is full.
  bool post_command(std::string_view command, Done done,
                    RequestRoute route = RequestRoute::kThroughLeader) {
    Proposal proposal{std::move(done), env_.now(), env_.now() + std::chrono::seconds{5}};
    return inbox_.post_command({kOne, route}, command, proposal);
  }

  server::SteppedEnv env_;
  std::unique_ptr<env::Actor> actor_ = env_.start_actor("loop", [] {});
  DriverLimits limits_;  // of the inbox
  DriverInbox inbox_{limits_};
  FakePeers network_;
  FakeWorkers workers_;
  DriverContext context_{
      env_, inbox_, network_, workers_, nullptr, kMe, false, std::chrono::seconds{1}, {}};
  DriverTurn turn_;
  DriverState state_;
  GroupTable groups_{context_, turn_};
  PeerTracker peers_{context_, groups_};
  RepairCoordinator repairs_{context_, turn_, state_, groups_, peers_};
  RequestGate gate_{state_, groups_, repairs_};
  RetryQueue retries_{context_, turn_};
  RequestForwarder forwarder_{context_, turn_, state_, groups_, retries_, 100};
  std::vector<Outcome> outcomes_;
};

inline auto IsRefused(Refusal why) {
  return ::testing::AllOf(::testing::Field(&Outcome::status, OutcomeStatus::kRefused),
                          ::testing::Field(&Outcome::refusal, why));
}
inline auto HasStatus(OutcomeStatus status) { return ::testing::Field(&Outcome::status, status); }

}  // namespace quorate::driver_test
