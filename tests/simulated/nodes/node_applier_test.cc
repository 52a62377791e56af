#include "runtime/workers/applier.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/prefix_machine.h"
#include "env/posix/files.h"
#include "runtime/workers/applied_state.h"
#include "tests/support/immediate_env.h"

namespace quorate {
namespace {

// Executes at most two commands in each call, and records them with their position.
class TwoAtATime final : public StateMachine, public PrefixMachine {
 public:
  explicit TwoAtATime(std::vector<std::string>& steps) : steps_(steps) {}

  Result<std::size_t> apply_prefix(std::span<const Command> batch,
                                   const PositionAfter& position_after,
                                   std::vector<Result<std::string>>& results) override {
    const std::size_t count = std::min<std::size_t>(batch.size(), 2);
    QUORATE_RETURN_IF_ERROR(apply(batch.first(count), position_after(count), results));
    return count;
  }
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    std::string& step = steps_.emplace_back();
    for (const Command& command : batch) {
      step += command.payload;
      results.emplace_back(std::string{command.payload});
    }
    const SnapshotMeta at = decode_applied_state(position).value();
    step += " at " + describe(at.last) + ", configuration " +
            std::to_string(at.configuration_index.value());
    return {};
  }
  Result<std::string> open() override { return std::string{}; }
  Result<FinishSnapshot> snapshot(const std::string& /*folder*/) override {
    return invalid("unused");
  }
  Result<void> restore(const std::string& /*folder*/, std::string_view /*position*/) override {
    return invalid("unused");
  }

 private:
  std::vector<std::string>& steps_;
};

struct IgnoringDriver final : DriverMailbox {
  void post(DriverTask /*task*/) override {}
  void post_all(std::vector<DriverTask>& /*tasks*/) override {}
};

TEST(Applier, EachPrefixOfABatchGetsItsOwnPositionAndIsAnsweredBeforeTheNext) {
  std::vector<std::string> steps;
  ApplyBatch batch;
  const auto add = [&](EntryKind kind, Bytes payload) {
    const std::uint64_t number = batch.entries.size() + 1;
    batch.entries.push_back({Term{number}, Index{number}, kind, std::move(payload)});
  };
  const auto add_commands = [&](std::string_view letters) {
    for (const char& letter : letters) {
      add(EntryKind::kCommand, Bytes::copy_of(std::string_view{&letter, 1}));
      CommandBatch& due = batch.due.emplace_back();
      due.add({}, {[&](const Outcome& outcome) { steps.push_back(outcome.result); }, {}});
      due.set_position(batch.entries.back().position());
    }
  };
  add_commands("abc");
  add(EntryKind::kConfiguration, Configuration{{NodeId{1}}, {}, {}, {}}.encode());
  add_commands("def");
  add(EntryKind::kEmpty, {});

  server::ImmediateEnv env;
  env::PosixFiles files;
  wal::SnapshotStore snapshots{files, "unused"};
  IgnoringDriver driver;
  Applier applier{env, snapshots, {}, {}, driver, nullptr};
  applier.add_group(GroupId{1}, {std::make_unique<TwoAtATime>(steps), {}});
  applier.put({GroupId{1}, std::move(batch)});
  EXPECT_THAT(steps, ::testing::ElementsAre(
                         "ab at 2/2, configuration 0", "a", "b", "c at 3/3, configuration 0", "c",
                         "de at 6/6, configuration 4", "d", "e", "f at 8/8, configuration 4", "f"));
}

}  // namespace
}  // namespace quorate
