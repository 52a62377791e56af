// Tests the order of pipelined commands, and batches whose commands have different outcomes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "simulated_nodes.h"

#include "base/prefix_machine.h"

namespace quorate {
namespace {

using namespace std::chrono_literals;
using simenv::Registers;
using ::testing::Each;
using ::testing::ElementsAre;

// Fails at a command that contains `poison`, after it has applied the earlier ones.
class PoisonedRegisters final : public Registers, public PrefixMachine {
 public:
  using Registers::Registers;
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    const auto poison = std::ranges::find_if(batch, [](const Command& command) {
      return command.payload.find("poison") != std::string_view::npos;
    });
    QUORATE_RETURN_IF_ERROR(Registers::apply({batch.begin(), poison}, position, results));
    if (poison != batch.end()) {
      return invalid("poison");
    }
    return {};
  }
  // Applies two commands at a time, so that a batch needs several calls.
  Result<std::size_t> apply_prefix(std::span<const Command> batch,
                                   const PositionAfter& position_after,
                                   std::vector<Result<std::string>>& results) override {
    const std::size_t count = std::min<std::size_t>(batch.size(), 2);
    QUORATE_RETURN_IF_ERROR(apply(batch.first(count), position_after(count), results));
    return count;
  }
};

class NodeBatches : public quorate::testing::SimulatedNodes {
 protected:
  explicit NodeBatches(Options core = core_options()) : SimulatedNodes(core) {}
  void SetUp() override {
    put_until_done("other", "1");
    world.run_for(1s);
  }
  std::unique_ptr<Registers> make_registers(env::Env& env,
                                            Registers::Persistence persistence) override {
    return std::make_unique<PoisonedRegisters>(env.files(), std::move(persistence));
  }

  // Proposes a command that appends `text` to the value of the key `a`.
  void append(std::size_t i, const std::string& text) {
    const auto answer = answers_.emplace_back(std::make_shared<std::optional<Outcome>>());
    node(i).propose(kGroup, Registers::command(sim::Act::kAppend, "a", text).text(),
                    RequestRoute::kThroughLeader,
                    [answer](const Outcome& outcome) { *answer = outcome; });
  }
  // Appends consecutive numbers for a while, without waiting for their outcomes.
  void pipeline(std::size_t i, Duration length) {
    for (const Instant end = world.now() + length; world.now() < end; world.run_for(100us)) {
      const std::string number = std::to_string(answers_.size()) + ";";
      append(i, number);
      pipelined_ += number;
    }
  }
  std::vector<OutcomeStatus> statuses() {
    std::vector<OutcomeStatus> all;
    for (const Answer& answer : answers_) {
      all.push_back(status_in(answer));
    }
    return all;
  }

  std::vector<Answer> answers_;
  std::string pipelined_;
};

TEST_F(NodeBatches, HandoversNeitherRefuseNorReorderPipelinedCommands) {
  for (std::size_t round = 0; round < 2 * kCount; ++round) {
    const std::size_t from = leader();
    const std::size_t to = round < kCount ? other_than(from) : other_than(other_than(from));
    pipeline(0, 5ms);
    node(from).transfer(kGroup, NodeId{to + 1}, [](const Outcome&) {});
    pipeline(0, 40ms);
    world.run_for(100ms);
    ASSERT_EQ(leader(), to);
  }
  EXPECT_THAT(statuses(), Each(OutcomeStatus::kDone));
  EXPECT_EQ(get(0, "a"), pipelined_);
}

TEST_F(NodeBatches, ALeaderThatStopsCostsNoPipelinedCommand) {
  for (std::size_t round = 0; round < 4; ++round) {
    const std::size_t stopped = leader();
    const std::size_t client =
        round % 2 == 0 ? other_than(stopped) : other_than(other_than(stopped));
    pipeline(client, 5ms);
    node(stopped).stop([&] { world.after(1us, [&] { machine(stopped).kill(); }); });
    pipeline(client, 40ms);
    ASSERT_THAT(statuses(), Each(OutcomeStatus::kDone));
    ASSERT_FALSE(up(stopped));
    start(stopped);
    world.run_for(1s);
  }
  EXPECT_EQ(get(0, "a"), pipelined_);
}

TEST_F(NodeBatches, ATransferThatFailsNeitherRefusesNorReordersPipelinedCommands) {
  const std::size_t first = leader();
  const std::size_t client = other_than(first);
  machine(third(first, client)).pause();
  node(first).transfer(kGroup, NodeId{third(first, client) + 1}, [](const Outcome&) {});
  pipeline(client, core_options().transfer_timeout + 50ms);
  EXPECT_THAT(statuses(), Each(OutcomeStatus::kDone));
  EXPECT_EQ(get(client, "a"), pipelined_);
  machine(third(first, client)).resume();
}

TEST_F(NodeBatches, AfterASilentFailureTheNewLeaderTakesCommandsAtOnce) {
  const std::size_t first = leader();
  const std::array others{other_than(first), third(first, other_than(first))};
  machine(first).pause();
  std::optional<std::size_t> elected;
  while (!elected) {
    for (const std::size_t i : others) {
      append(i, "x");
      elected = is_leader(i) ? i : elected;
    }
    world.run_for(5ms);
  }
  const Instant began = world.now();
  append(*elected, "y");
  EXPECT_EQ(status_in(answers_.back()), OutcomeStatus::kDone);
  EXPECT_LT(world.now() - began, 50ms);
  machine(first).resume();
}

TEST_F(NodeBatches, ACommandForASilentLeaderEndsAtTheElectionAndIsNotRepeated) {
  const std::size_t first = leader();
  machine(first).pause();
  const std::array others{other_than(first), third(first, other_than(first))};
  for (const std::size_t i : others) {
    append(i, "x");
  }
  ASSERT_TRUE(world.run_until([&] { return leader() != first; }, kWaitTimeout));
  const Instant elected = world.now();
  EXPECT_THAT(statuses(), Each(OutcomeStatus::kUnknown));
  EXPECT_LT(world.now() - elected, 50ms);
  machine(first).resume();
  EXPECT_EQ(get(first, "a"), "");
}

TEST_F(NodeBatches, AStateMachineThatFailsInTheMiddleOfABatchLeavesTheRestUnknown) {
  const std::size_t first = leader();
  for (const char* text : {"a", "!rejected", "c", "poison", "e"}) {
    append(first, text);
  }
  EXPECT_THAT(statuses(),
              ElementsAre(OutcomeStatus::kDone, OutcomeStatus::kRefused, OutcomeStatus::kUnknown,
                          OutcomeStatus::kUnknown, OutcomeStatus::kUnknown));
  for (std::size_t place = 0; place < answers_.size(); ++place) {
    EXPECT_EQ((*answers_[place])->position.index, (*answers_[0])->position.index + place);
  }
}

// Each append has one entry, and a leader sends the next one only after the answer.
class OneEntryAtATime : public NodeBatches {
 protected:
  static Options slow_replication() {
    Options core = core_options();
    core.max_append_bytes = 1;
    core.max_inflight_messages = 1;
    return core;
  }
  OneEntryAtATime() : NodeBatches(slow_replication()) {}
};

TEST_F(OneEntryAtATime, ANewLeaderKeepsOnlyTheBeginningOfABatch) {
  const std::size_t first = leader();
  const std::string letters = "abcdef";
  for (const char letter : letters) {
    append(first, {letter});
  }
  ASSERT_EQ(status_in(answers_.front()), OutcomeStatus::kDone);
  machine(first).pause();
  world.run_for(2s);
  for (std::size_t i = 0; i < letters.size(); ++i) {
    ASSERT_EQ(status_in(put(other_than(first), "b", "1", RequestRoute::kThroughLeader)),
              OutcomeStatus::kDone);
  }
  machine(first).resume();
  const std::string kept = get(other_than(first), "a");
  ASSERT_LT(kept.size(), letters.size());
  EXPECT_EQ(kept, letters.substr(0, kept.size()));
  std::vector<OutcomeStatus> expected(kept.size(), OutcomeStatus::kDone);
  expected.resize(letters.size(), OutcomeStatus::kRefused);
  EXPECT_EQ(statuses(), expected);
}

// The leader has room for two uncommitted commands of 1,000 bytes.
class SmallLog : public NodeBatches {
 protected:
  static Options small_log() {
    Options core = core_options();
    core.max_uncommitted_bytes = 2500;
    return core;
  }
  SmallLog() : NodeBatches(small_log()) {}
};

TEST_F(SmallLog, AFullLogRefusesTheRestOfABatch) {
  const std::size_t first = leader();
  std::string expected;
  for (const std::size_t i : {first, other_than(first)}) {
    answers_.clear();
    for (const char letter : {'a', 'b', 'c', 'd'}) {
      append(i, std::string(1000, letter));
    }
    EXPECT_THAT(statuses(), ElementsAre(OutcomeStatus::kDone, OutcomeStatus::kDone,
                                        OutcomeStatus::kRefused, OutcomeStatus::kRefused));
    EXPECT_EQ((*answers_.back())->refusal, Refusal::kBusy);
    expected += std::string(1000, 'a') + std::string(1000, 'b');
    EXPECT_EQ(get(i, "a"), expected);
  }
}

}  // namespace
}  // namespace quorate
