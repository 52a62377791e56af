// Tests snapshots and hashes that a MemoryMachine computes in a forked child process.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <future>
#include <stdexcept>
#include <string>
#include <vector>

#include "env/posix/files.h"
#include "env/posix/system.h"
#include "machine/forked_call.h"
#include "quorate/typed.h"
#include "tests/support/api_fixture.h"
#include "wire/checksum.h"

namespace quorate {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

constexpr int kWaits = 1000;

// A command that adds `amount`. It is so long that the state counts as a large one.
std::string large_command(int amount = kWaits) {
  return std::to_string(amount) + std::string(2U << 20U, ' ');
}

struct ForkingTally : testing::Tally {
  [[nodiscard]] bool may_fork() const override { return true; }
};

// A counter. From the sum kWaits on, save() waits until the test opens the gate for writing and
// closes it again. The gate is a FIFO. If it does not exist, save() does not wait.
class Gated : public ForkingTally {
 public:
  explicit Gated(std::string gate) : gate_(std::move(gate)) {}
  [[nodiscard]] std::string save() const override {
    const int gate = total() >= kWaits ? ::open(gate_.c_str(), O_RDONLY | O_CLOEXEC) : -1;
    if (gate >= 0) {
      char none = 0;
      (void)!::read(gate, &none, 1);
      ::close(gate);
    }
    return Tally::save();
  }

 private:
  std::string gate_;
};

// A counter that knows its hash without save().
class GatedWithHash : public Gated {
 public:
  using Gated::Gated;
  std::uint64_t hash() override { return static_cast<std::uint64_t>(total()); }
};

class MemoryMachineTest : public testing::ApiTest {
 protected:
  MemoryMachineTest() : gate_(directory_ / "gate") { EXPECT_EQ(::mkfifo(gate_.c_str(), 0600), 0); }

  template <typename Machine = Gated>
  void start(Start how, std::uint64_t compare_every) {
    members_ = members_.empty() ? std::vector{new_member(1)} : members_;
    NodeOptions options = options_of(members_[0], how);
    options.compare_every = compare_every;
    options.snapshot_after_bytes = snapshot_after_bytes_;
    auto opened = Node::open(options, [this](GroupId) { return std::make_unique<Machine>(gate_); });
    ASSERT_TRUE(opened.has_value()) << opened.error().message;
    nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
    wait_until_leader();
  }
  // Waits until the node leads. It must not poll: under AddressSanitizer, each request makes the
  // process larger. The MemoryMachine would then think that its state is large, and fork too early.
  void wait_until_leader() {
    const auto leads = std::make_shared<std::promise<bool>>();
    node(1).group().read_until([leads](const Outcome& outcome, const StateMachine*) {
      leads->set_value(outcome.done());
      return true;
    });
    ASSERT_TRUE(leads->get_future().get());
  }
  // Waits until save() runs. It continues when the caller closes the returned descriptor.
  env::Descriptor hold_save() {
    env::Descriptor gate{::open(gate_.c_str(), O_WRONLY | O_CLOEXEC)};
    ::unlink(gate_.c_str());
    return gate;
  }
  void expect_command_during_save() {
    const env::Descriptor gate = hold_save();
    const auto outcome = node(1).group().propose("1");
    EXPECT_EQ(outcome.wait_for(30s), std::future_status::ready) << "it waits for save()";
  }
  // Returns how often the node has done this work: `pause`, `snapshot` or `hash`.
  double times_done(const std::string& work) {
    const auto samples = node(1).metric_values().get();
    const std::string name = "quorate_" + work + "_duration_seconds_count";
    const auto found = std::ranges::find(samples.value(), name, &MetricValue::name);
    return found != samples.value().end() ? found->value : 0;
  }
  bool wait_until_done_once(const std::string& work) {
    const auto end = env::read_clock() + 30s;
    while (times_done(work) == 0 && env::read_clock() < end) {
    }
    return times_done(work) > 0;
  }

  std::string gate_;
  std::uint64_t snapshot_after_bytes_ = 0;
};

TEST_F(MemoryMachineTest, CommandsAreExecutedWhileASnapshotIsTaken) {
  start(Start::kNewCluster, 0);
  ASSERT_TRUE(at_the_leader([](Group group) { return group.propose(large_command()); }).done());
  auto snapshot = node(1).group().snapshot();
  expect_command_during_save();
  EXPECT_TRUE(snapshot.get().done());
  EXPECT_THAT(node(1).metrics().get().value(),
              HasSubstr("quorate_snapshot_duration_seconds_count{node=\"1\"} 1\n"));
  stop(1);
  // If the snapshot contained the later command, the node would execute this command twice.
  start(Start::kRestart, 0);
  EXPECT_EQ(total(1), kWaits + 1);
}

TEST_F(MemoryMachineTest, AStateCountsAsLargeIfTheProcessHasGrown) {
  start(Start::kNewCluster, 0);
  ASSERT_TRUE(
      at_the_leader([](Group group) { return group.propose(std::to_string(kWaits)); }).done());
  // Stands for the memory that a short command has added to the state.
  constexpr std::size_t kSize = std::size_t{200} << 20U;
  void* const memory =
      ::mmap(nullptr, kSize, PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
  auto snapshot = node(1).group().snapshot();
  expect_command_during_save();
  EXPECT_TRUE(snapshot.get().done());
  ::munmap(memory, kSize);
}

TEST_F(MemoryMachineTest, CommandsAreExecutedWhileTheStateIsCompared) {
  start(Start::kNewCluster, 1);
  ASSERT_TRUE(at_the_leader([](Group group) { return group.propose(large_command()); }).done());
  expect_command_during_save();
  EXPECT_EQ(total(1), kWaits + 1);
  EXPECT_TRUE(wait_until_done_once("hash"));
}

// The next two tests check that a node does not fork while its previous child process exists.
TEST_F(MemoryMachineTest, AComparisonIsSkippedWhileASnapshotIsTaken) {
  constexpr int kCompareEvery = 16;
  start(Start::kNewCluster, kCompareEvery);
  const auto pass_a_comparison = [this] {
    for (int i = 0; i < kCompareEvery; ++i) {
      ASSERT_TRUE(node(1).group().propose("1").get().done());
    }
  };
  ASSERT_TRUE(at_the_leader([](Group group) { return group.propose(large_command(1)); }).done());
  pass_a_comparison();
  ASSERT_TRUE(wait_until_done_once("hash"));
  ASSERT_TRUE(node(1).group().propose(large_command()).get().done());
  auto snapshot = node(1).group().snapshot();
  const env::Descriptor gate = hold_save();
  pass_a_comparison();
  EXPECT_EQ(times_done("pause"), 2);  // the first comparison and the snapshot
}

TEST_F(MemoryMachineTest, ARequestedSnapshotWaitsUntilTheComparisonHasEnded) {
  start(Start::kNewCluster, 1);
  ASSERT_TRUE(at_the_leader([](Group group) { return group.propose(large_command()); }).done());
  env::Descriptor gate = hold_save();
  const double pauses = times_done("pause");
  auto snapshot = node(1).group().snapshot();
  ASSERT_TRUE(node(1).group().propose("1").get().done());
  EXPECT_EQ(times_done("pause"), pauses);
  gate = env::Descriptor{};
  EXPECT_TRUE(snapshot.get().done());
}

TEST_F(MemoryMachineTest, AHashThatNeedsNoChildProcessIsAlsoComputedDuringASnapshot) {
  start<GatedWithHash>(Start::kNewCluster, 1);
  ASSERT_TRUE(at_the_leader([](Group group) { return group.propose(large_command()); }).done());
  const auto compare_five_times = [this] {
    const double wanted = times_done("hash") + 5;
    const auto end = env::read_clock() + 30s;
    while (times_done("hash") < wanted && env::read_clock() < end) {
      ASSERT_TRUE(node(1).group().propose("1").get().done());
    }
    EXPECT_GE(times_done("hash"), wanted);
  };
  compare_five_times();  // the first child process finds out that hash() does not call save()
  auto snapshot = node(1).group().snapshot();
  const env::Descriptor gate = hold_save();
  compare_five_times();
}

TEST_F(MemoryMachineTest, AComparisonAfterEachCommandDoesNotPreventSnapshots) {
  snapshot_after_bytes_ = 1U << 20U;
  start(Start::kNewCluster, 1);
  ASSERT_TRUE(at_the_leader([](Group group) { return group.propose(large_command()); }).done());
  hold_save();  // lets the comparison finish
  EXPECT_TRUE(wait_until_done_once("snapshot"));
}

// Otherwise, a node could not restart until the child process of its predecessor has ended.
TEST_F(MemoryMachineTest, AChildProcessDoesNotKeepTheLockOfAKilledNode) {
  const std::string lock = directory_ / "lock";
  const pid_t node = ::fork();
  if (node == 0) {
    // The lock must not get descriptor 3, because the child replaces this one with its socket.
    const env::Descriptor first{::dup(STDERR_FILENO)};
    env::PosixFiles files;
    const auto held = files.lock(lock);
    Gated machine{gate_};
    std::vector<Result<std::string>> results;
    const std::string payload = large_command();
    const Command command{Index{1}, Term{1}, payload};
    static_cast<void>(machine.apply({&command, 1}, {}, results));
    static_cast<void>(machine.snapshot(directory_).value()());
    ::raise(SIGKILL);
  }
  const env::Descriptor gate = hold_save();
  ::kill(node, SIGKILL);
  ::waitpid(node, nullptr, 0);
  env::PosixFiles files;
  EXPECT_TRUE(files.lock(lock).has_value());
}

void make_large(MemoryMachine& machine) {
  std::vector<Result<std::string>> results;
  const std::string payload = large_command();
  const Command command{Index{1}, Term{1}, payload};
  ASSERT_TRUE(machine.apply({&command, 1}, {}, results).has_value());
}

// Its save() fails in a child process.
struct SavesOnlyInItsOwnProcess : ForkingTally {
  [[nodiscard]] std::string save() const override {
    return ::getpid() == process ? Tally::save() : throw std::runtime_error{"another process"};
  }
  [[nodiscard]] bool may_fork() const override { return allows_forks; }

  pid_t process = ::getpid();
  bool allows_forks = true;
};

TEST_F(MemoryMachineTest, AMachineThatForbidsForksIsSavedAndHashedInItsOwnProcess) {
  SavesOnlyInItsOwnProcess machine;
  machine.allows_forks = false;
  make_large(machine);
  EXPECT_FALSE(machine.begin_hash());
  EXPECT_TRUE(machine.snapshot(directory_).value()().has_value());
}

TEST_F(MemoryMachineTest, AMachineDoesNotForkByDefault) {
  testing::Tally machine;
  make_large(machine);
  EXPECT_FALSE(machine.begin_hash());
}

TEST_F(MemoryMachineTest, AfterThreeFailedChildrenTheStateIsSavedInItsOwnProcess) {
  SavesOnlyInItsOwnProcess machine;
  make_large(machine);
  for (const bool succeeds : {false, false, false, true}) {
    EXPECT_EQ(machine.snapshot(directory_).value()().has_value(), succeeds);
  }
}

TEST_F(MemoryMachineTest, AHashThatDoesNotCallSaveIsComputedWithoutAFork) {
  struct Hashed : ForkingTally {
    std::uint64_t hash() override { return static_cast<std::uint64_t>(total()) + 1; }
  };
  Hashed machine;
  make_large(machine);
  const auto first = machine.begin_hash();
  ASSERT_TRUE(first);
  EXPECT_EQ(first(), machine.hash());
  EXPECT_FALSE(machine.begin_hash());
}

TEST_F(MemoryMachineTest, ADamagedStateIsNotRestored) {
  for (const std::string& payload : {std::to_string(kWaits), large_command()}) {
    ForkingTally machine;
    std::vector<Result<std::string>> results;
    const Command command{Index{1}, Term{1}, payload};
    ASSERT_TRUE(machine.apply({&command, 1}, {}, results).has_value());
    ASSERT_TRUE(machine.snapshot(directory_).value()().has_value());
    EXPECT_TRUE(machine.restore(directory_, {}).has_value());
    std::ofstream{directory_ / "state"} << kWaits + 1;
    const Result<void> restored = machine.restore(directory_, {});
    ASSERT_FALSE(restored.has_value());
    EXPECT_EQ(restored.error().code, ErrorCode::kCorrupt);
  }
}

// A line of a typed state. The encoder fails at a line with the text "unsavable".
struct Line {
  auto fields() {
    return text != "unsavable" ? std::tie(text) : throw std::runtime_error{"an unsavable line"};
  }
  std::string text;
};
struct AddLines {
  std::size_t count = 0;
  std::string text;
};
struct Lines {
  using Commands = quorate::Commands<AddLines>;
  void apply(const AddLines& add) { lines.insert(lines.end(), add.count, Line{add.text}); }
  static bool may_fork() { return true; }
  std::vector<Line> lines;
};

void add_lines(MemoryMachine& machine, std::size_t count, const std::string& text) {
  std::vector<Result<std::string>> results;
  const std::string payload = encode_command<Lines>(AddLines{count, text});
  const Command command{Index{1}, Term{1}, payload};
  ASSERT_TRUE(machine.apply({&command, 1}, {}, results).has_value());
}

// Returns a typed state machine with 3.5 MB, which forks for its snapshots and hashes.
std::unique_ptr<MemoryMachine> large_typed_machine() {
  auto machine = typed_machine<Lines>();
  add_lines(*machine, 3500, std::string(1000, 'x'));
  machine->hash();  // records the size of the state
  return machine;
}

TEST_F(MemoryMachineTest, ATypedStateOfManyPiecesIsSavedAndHashedCompletely) {
  const auto machine = large_typed_machine();
  const std::string saved = machine->save();
  EXPECT_GT(saved.size(), 3'500'000U);
  EXPECT_EQ(machine->hash(), wire::checksum_of(saved));
  EXPECT_EQ(machine->begin_hash()(), wire::checksum_of(saved));
  ASSERT_TRUE(machine->snapshot(directory_).value()().has_value());
  const auto restored = typed_machine<Lines>();
  ASSERT_TRUE(restored->restore(directory_, {}).has_value());
  EXPECT_TRUE(restored->save() == saved);
}

TEST_F(MemoryMachineTest, ALargeTypedStateIsSavedWithoutAForkByDefault) {
  struct Text {
    using Commands [[maybe_unused]] = quorate::Commands<AddLines>;
    void apply(const AddLines& add) { text += add.text; }
    std::string text;
  };
  const auto machine = typed_machine<Text>();
  add_lines(*machine, 1, large_command());
  EXPECT_FALSE(machine->begin_hash());
  ASSERT_TRUE(machine->snapshot(directory_).value()().has_value());
  const auto restored = typed_machine<Text>();
  ASSERT_TRUE(restored->restore(directory_, {}).has_value());
  EXPECT_TRUE(restored->save() == machine->save());
}

// The encoding fails at the last line. By then, the earlier lines must be in the file.
TEST_F(MemoryMachineTest, ATypedStateIsWrittenWhileItIsEncoded) {
  const auto machine = large_typed_machine();
  add_lines(*machine, 1, "unsavable");
  EXPECT_FALSE(machine->snapshot(directory_).value()().has_value());
  EXPECT_GT(std::filesystem::file_size(std::string{directory_ / "state"}), 3'000'000U);
}

TEST(ForkedCallTest, ACallThatThrowsAfterItsFirstPiecesFails) {
  const std::string large(5U << 19U, 'x');
  const auto call = ForkedCall::begin(
      [&large](const ForkedCall::Send& send) {
        send(large);
        send("");
        send("end");
        throw std::runtime_error{"no paper"};
      },
      60s);
  ASSERT_TRUE(call.has_value()) << call.error().message;
  std::string received;
  const auto done = call.value()->finish([&received](std::string_view piece) {
    received += piece;
    return Result<void>{};
  });
  EXPECT_TRUE(received == large + "end");
  ASSERT_FALSE(done.has_value());
  EXPECT_THAT(done.error().message, HasSubstr("no paper"));
}

TEST(ForkedCallTest, ACallThatDoesNotReturnFails) {
  for (const bool sends_a_piece : {false, true}) {
    const auto call = ForkedCall::begin(
        [sends_a_piece](const ForkedCall::Send& send) {
          if (sends_a_piece) {
            send("piece");
          }
          for (;;) {
            ::pause();
          }
        },
        1s);
    ASSERT_TRUE(call.has_value()) << call.error().message;
    const auto done = call.value()->finish([](std::string_view) { return Result<void>{}; });
    ASSERT_FALSE(done.has_value());
    EXPECT_THAT(done.error().message, HasSubstr("sent nothing for 1 s"));
  }
}

}  // namespace
}  // namespace quorate
