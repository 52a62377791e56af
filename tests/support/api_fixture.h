// A test fixture that runs nodes on loopback through the public API. Their state machine is a
// counter.
#pragma once

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "env/posix/free_port_test.h"
#include "quorate/memory_machine.h"
#include "quorate/node.h"

namespace quorate::testing {

// A state machine that adds numbers. It rejects the command `reject`, and throws another exception
// at the command `throw`.
class Tally : public MemoryMachine {
 public:
  [[nodiscard]] std::int64_t total() const { return total_; }
  std::string execute(std::string_view command) override {
    if (command == "throw") {
      throw std::runtime_error("no such number");
    }
    if (command == "reject") {
      throw Rejected("not a number");
    }
    total_ += std::stoll(std::string{command});
    return std::to_string(total_);
  }
  [[nodiscard]] std::string save() const override { return std::to_string(total_); }
  Result<void> load(std::string_view saved) override {
    total_ = std::stoll(std::string{saved});
    return {};
  }

 private:
  std::int64_t total_ = 0;
};

// Blocks the state machine of a group in a query, until this object is destroyed.
class BlockedMachine {
 public:
  explicit BlockedMachine(const Group& group) {
    const auto entered = std::make_shared<std::promise<void>>();
    const auto block = [entered, released = release_.get_future().share()](const StateMachine&) {
      entered->set_value();
      released.wait();
      return true;
    };
    static_cast<void>(group.read(block, ReadKind::kLocal));
    entered->get_future().wait();
  }

 private:
  std::promise<void> release_;  // its destructor ends the wait
};

class ApiTest : public ::testing::Test {
 protected:
  ApiTest() {
    const auto* info = ::testing::UnitTest::GetInstance()->current_test_info();
    directory_ = std::filesystem::temp_directory_path() /
                 (std::string{"quorate-api-"} + info->name() + "-" + std::to_string(::getpid()));
    std::filesystem::remove_all(directory_);
    std::filesystem::create_directories(directory_);
  }
  ~ApiTest() override {
    nodes_.clear();
    std::filesystem::remove_all(directory_);
  }

  void begin_cluster(std::size_t size) {
    for (std::size_t id = 1; id <= size; ++id) {
      members_.push_back(new_member(id));
    }
    for (const Member& member : members_) {
      start(member, Start::kNewCluster);
    }
  }
  static Member new_member(std::uint64_t id) {
    return {NodeId{id}, "127.0.0.1:" + std::to_string(free_port())};
  }
  NodeOptions options_of(const Member& member, Start start) {
    NodeOptions options;
    options.directory = (directory_ / std::to_string(member.id.value())).string();
    options.address = member.address;
    options.members = members_;
    options.start = start;
    options.segment_bytes = 1U << 20U;
    options.tls = tls_;
    options.forward = forwards_;
    return options;
  }
  static Result<Node> open(const NodeOptions& options) {
    return Node::open(options, [](GroupId) { return std::make_unique<Tally>(); });
  }
  void start(const Member& member, Start how) {
    auto opened = open(options_of(member, how));
    ASSERT_TRUE(opened.has_value()) << opened.error().message;
    nodes_.insert_or_assign(member.id, std::move(opened.value()));
  }
  Node& node(std::uint64_t id) { return nodes_.at(NodeId{id}); }
  void stop(std::uint64_t id) { nodes_.erase(NodeId{id}); }

  // Sends a request to one node after the other until one accepts it, as a client does.
  template <class Ask>
  Outcome at_the_leader(Ask ask) {
    for (;;) {
      for (auto& [id, node] : nodes_) {
        Outcome outcome = ask(node.group()).get();
        const bool elsewhere = outcome.status == OutcomeStatus::kRefused &&
                               outcome.refusal != Refusal::kInvalid &&
                               outcome.refusal != Refusal::kRejected;
        if (!elsewhere) {
          return outcome;
        }
      }
      std::this_thread::yield();
    }
  }
  Outcome add(int amount) {
    for (;;) {  // a command fails without any effect if a new leader replaces its entry
      Outcome outcome =
          at_the_leader([&](Group group) { return group.propose(std::to_string(amount)); });
      if (outcome.refusal != Refusal::kSuperseded) {
        return outcome;
      }
    }
  }
  // Waits until node `id` leads and all other members have its whole log. Transfers the leadership
  // to this node if necessary.
  void await_all_met(std::uint64_t id) {
    for (bool met = false; !met; std::this_thread::yield()) {
      const GroupStatus status = node(id).group().status().get().value();
      if (status.role != Role::kLeader) {
        at_the_leader([&](Group group) { return group.transfer(NodeId{id}); });
        continue;
      }
      met = status.peers.size() + 1 >= members_.size() &&
            std::ranges::all_of(
                status.peers, [&](const PeerProgress& peer) { return peer.match == status.last; });
    }
  }
  // Makes node `id` the leader, and raises the election timeout, so that no pause causes an
  // election.
  void pin_leader(std::uint64_t id) {
    const auto set_election_timeout = [&](std::chrono::milliseconds timeout) {
      for (auto& [each, node] : nodes_) {
        EXPECT_TRUE(node.group().set_options({.election_timeout = timeout}).get().done());
      }
    };
    const auto follows = [id](auto& each) {
      return each.second.group().status().get().value().leader == NodeId{id};
    };
    do {
      set_election_timeout(std::chrono::milliseconds{250});
      await_all_met(id);
      set_election_timeout(std::chrono::minutes{10});
    } while (!std::ranges::all_of(nodes_, follows));
  }
  std::int64_t total(std::uint64_t id) {
    for (;;) {
      const auto result =
          node(id).group().read([](const Tally& tally) { return tally.total(); }).get();
      if (result) {
        return *result;
      }
      std::this_thread::yield();
    }
  }

  std::filesystem::path directory_;
  TlsFiles tls_;
  bool forwards_ = false;
  std::vector<Member> members_;
  std::map<NodeId, Node> nodes_;
};

}  // namespace quorate::testing
