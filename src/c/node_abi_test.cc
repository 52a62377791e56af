// Tests what the C tests (tests/packages/c) cannot test: callbacks that throw C++ exceptions,
// outdated handles, and cancelled threads.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <pthread.h>

#include <array>
#include <atomic>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "c/foreign_machine.h"
#include "quorate/c.h"
#include "tests/support/api_fixture.h"

namespace quorate::abi {
namespace {

using ::testing::HasSubstr;

int open_rude(void* context, std::uint64_t /*group*/, void** machine, quorate_sink /*position*/) {
  *machine = context;
  return 0;
}
int apply_rude(void* machine, const quorate_command* /*commands*/, std::size_t count,
               const void* /*position*/, std::size_t /*size*/, quorate_sink results) {
  auto& tried = *static_cast<std::vector<quorate_sink>*>(machine);
  for (const quorate_sink kept : tried) {
    EXPECT_EQ(quorate_put(kept, "late", 4), QUORATE_BAD_HANDLE);
  }
  tried.push_back(results);
  for (std::size_t i = 0; i < count; ++i) {
    EXPECT_EQ(quorate_put(results, "done", 4), QUORATE_OK);
  }
  return 0;
}
int snapshot_rude(void* /*machine*/, const char* /*folder*/, void** /*begun*/, quorate_sink) {
  return 0;
}
int finish_rude(void* /*machine*/, void* /*begun*/, const char* /*folder*/, quorate_sink) {
  throw std::runtime_error("no");
}
int restore_rude(void* /*machine*/, const char* /*folder*/, const void* /*position*/,
                 std::size_t /*size*/, quorate_sink) {
  return 0;
}
void close_rude(void* /*machine*/) { throw std::runtime_error("never"); }
int query_rude(void* /*machine*/, void* /*context*/, quorate_sink) {
  throw std::runtime_error("ask somebody else");
}

// Returns a state machine whose functions throw exceptions where this is permitted. `sinks`
// collects the sinks of all calls of apply().
quorate_machine rude_machine(std::vector<quorate_sink>& sinks) {
  quorate_machine machine{};
  machine.version = QUORATE_ABI_VERSION;
  machine.size = sizeof machine;
  machine.context = &sinks;
  machine.open = open_rude;
  machine.apply = apply_rude;
  machine.snapshot = snapshot_rude;
  machine.finish_snapshot = finish_rude;
  machine.restore = restore_rude;
  machine.close = close_rude;
  machine.machine_version = 2;
  return machine;
}

TEST(ForeignMachine, MayThrowWhenItIsClosedOrASnapshotIsDropped) {
  std::vector<quorate_sink> sinks;
  ForeignMachine machine{rude_machine(sinks), GroupId{1}};
  ASSERT_TRUE(machine.open().has_value());
  EXPECT_TRUE(machine.snapshot("nowhere").has_value());
}

TEST(ForeignMachine, RefusesTheSinkOfAnEarlierCall) {
  std::vector<quorate_sink> sinks;
  quorate_machine functions = rude_machine(sinks);
  functions.close = nullptr;
  ForeignMachine machine{functions, GroupId{1}};
  ASSERT_TRUE(machine.open().has_value());
  const std::vector<Command> batch(1);
  for (int i = 0; i < 3; ++i) {
    std::vector<Result<std::string>> results;
    ASSERT_TRUE(machine.apply(batch, "", results).has_value());
    ASSERT_EQ(results.size(), 1U);
    EXPECT_EQ(results[0].value(), "done");
  }
}

TEST(ForeignMachine, CanRejectACommand) {
  std::vector<quorate_sink> sinks;
  quorate_machine functions = rude_machine(sinks);
  functions.apply = [](void* /*machine*/, const quorate_command* /*commands*/,
                       std::size_t /*count*/, const void* /*position*/, std::size_t /*size*/,
                       quorate_sink results) {
    EXPECT_EQ(quorate_reject(results, nullptr), QUORATE_INVALID);
    return static_cast<int>(quorate_reject(results, "not today"));
  };
  functions.close = nullptr;
  ForeignMachine machine{functions, GroupId{1}};
  ASSERT_TRUE(machine.open().has_value());
  std::vector<Result<std::string>> results;
  ASSERT_TRUE(machine.apply(std::vector<Command>(1), "", results).has_value());
  ASSERT_EQ(results.size(), 1U);
  EXPECT_EQ(results[0].error().message, "not today");
}

class NodeAbiTest : public quorate::testing::ApiTest {
 protected:
  // Opens a node that is the only member of its cluster.
  quorate_node open_rude_node() {
    const quorate_machine machine = rude_machine(sinks_);
    const std::string directory = (directory_ / "1").string();
    const std::string address = new_member(1).address;
    const quorate_member member{1, address.c_str()};
    quorate_node_config config;
    EXPECT_EQ(quorate_node_config_init(&config), QUORATE_OK);
    config.directory = directory.c_str();
    config.address = address.c_str();
    config.members = &member;
    config.member_count = 1;
    config.start = QUORATE_START_NEW;
    config.machine = &machine;
    quorate_node node{};
    EXPECT_EQ(quorate_node_open(&config, &node, &error_), QUORATE_OK) << error_.message;
    return node;
  }

  std::vector<quorate_sink> sinks_;
  quorate_error error_{};
};

TEST_F(NodeAbiTest, AQueryThatThrowsReturnsAnError) {
  const quorate_node node = open_rude_node();
  EXPECT_EQ(quorate_node_read(node, 1, QUORATE_READ_LOCAL, query_rude, nullptr, nullptr, &error_),
            QUORATE_INVALID);
  EXPECT_THAT(error_.message, HasSubstr("query() threw: ask somebody else"));
  EXPECT_EQ(quorate_node_close(node, &error_), QUORATE_OK);
}

TEST_F(NodeAbiTest, AResultIsValidUntilItsCallerFreesIt) {
  const quorate_node node = open_rude_node();
  std::array<quorate_outcome*, 2> outcomes{};
  for (quorate_outcome*& outcome : outcomes) {
    while (quorate_node_propose(node, 1, "1", 1, &outcome, &error_) != QUORATE_OK) {
      std::this_thread::yield();  // there is no leader yet
    }
  }
  EXPECT_EQ(quorate_node_close(node, &error_), QUORATE_OK);
  EXPECT_LT(outcomes[0]->index, outcomes[1]->index);
  for (quorate_outcome* const outcome : outcomes) {
    EXPECT_EQ((std::string{outcome->result, outcome->result + outcome->result_size}), "done");
    quorate_outcome_free(outcome);
  }
}

TEST_F(NodeAbiTest, ACommandCanRequireAVersion) {
  const quorate_node node = open_rude_node();
  while (quorate_node_propose(node, 1, "1", 1, nullptr, &error_) != QUORATE_OK) {
    std::this_thread::yield();  // there is no leader yet
  }
  EXPECT_EQ(quorate_node_propose_versioned(node, 1, 3, "1", 1, nullptr, &error_),
            QUORATE_NEEDS_UPGRADE);
  EXPECT_THAT(error_.message, HasSubstr("n1 has version 2"));
  EXPECT_EQ(quorate_node_propose_versioned(node, 1, 1, "1", 1, nullptr, &error_), QUORATE_OK);
  quorate_group_status* status = nullptr;
  ASSERT_EQ(quorate_node_status(node, 1, &status, &error_), QUORATE_OK);
  EXPECT_EQ(status->version, 1U);
  EXPECT_EQ(status->available_version, 2U);
  quorate_group_status_free(status);
  EXPECT_EQ(quorate_node_close(node, &error_), QUORATE_OK);
}

// A cancellation unwinds the stack like an exception. It must wait until the library has returned.
TEST_F(NodeAbiTest, ACancelledThreadEndsAfterItsCall) {
  struct Cancelled {
    quorate_node node;
    std::atomic<bool> cancelled{false};
    std::atomic<quorate_status> proposed{QUORATE_INVALID};
  } shared{open_rude_node()};
  const auto propose = [](void* context) -> void* {
    auto& own = *static_cast<Cancelled*>(context);
    own.cancelled.wait(false);
    own.proposed = quorate_node_propose(own.node, 1, "1", 1, nullptr, nullptr);
    ::pthread_testcancel();
    return nullptr;
  };
  pthread_t thread{};
  ASSERT_EQ(::pthread_create(&thread, nullptr, propose, &shared), 0);
  ASSERT_EQ(::pthread_cancel(thread), 0);
  shared.cancelled = true;
  shared.cancelled.notify_all();
  void* ended = nullptr;
  ASSERT_EQ(::pthread_join(thread, &ended), 0);
  EXPECT_EQ(ended, PTHREAD_CANCELED);
  EXPECT_NE(shared.proposed, QUORATE_INVALID);
  EXPECT_EQ(quorate_node_close(shared.node, &error_), QUORATE_OK);
}

}  // namespace
}  // namespace quorate::abi
