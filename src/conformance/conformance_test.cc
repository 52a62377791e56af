// The conformance suite must accept correct state machines, and report the violated check for
// each faulty one.
#include "quorate/conformance.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>
#include <stdexcept>

#include "quorate/memory_machine.h"
#include "quorate/session.h"

namespace quorate::conformance {
namespace {

using ::testing::Contains;
using ::testing::IsEmpty;

std::vector<std::string> names_of(const std::vector<Failure>& failures) {
  std::vector<std::string> names;
  for (const Failure& failure : failures) {
    names.push_back(failure.check);
    EXPECT_FALSE(describe(failure).empty());
  }
  return names;
}

class ConformanceTest : public ::testing::Test {
 protected:
  ConformanceTest()
      : scratch_(std::filesystem::temp_directory_path() /
                 ("quorate-conformance-" +
                  std::string{::testing::UnitTest::GetInstance()->current_test_info()->name()} +
                  std::to_string(::getpid()))) {
    std::filesystem::create_directories(scratch_);
  }
  ~ConformanceTest() override { std::filesystem::remove_all(scratch_); }

  template <class Machine>
  std::vector<std::string> failures_of() {
    return names_of(check_state_machine(
        {[](const std::string& folder) { return std::make_unique<Machine>(folder); },
         {"1", "20", "-3", "7", "100"},
         scratch_.string()}));
  }

  std::filesystem::path scratch_;
};

// ---- Machines

std::int64_t number_in(std::string_view text) {
  std::int64_t number = 0;
  std::istringstream{std::string{text}} >> number;
  return number;
}

// A correct state machine that keeps its state in memory.
class Sum : public MemoryMachine {
 public:
  explicit Sum(const std::string& /*folder*/) {}
  std::string execute(std::string_view command) override {
    total_ += number_in(command);
    return std::to_string(total_);
  }
  [[nodiscard]] std::string save() const override { return std::to_string(total_); }
  Result<void> load(std::string_view saved) override {
    total_ = number_in(saved);
    return {};
  }

 protected:
  std::int64_t total_ = 0;
};

// A correct state machine that stores the sum and the position of the last batch in one file.
class DurableSum : public StateMachine {
 public:
  explicit DurableSum(std::string folder) : folder_(std::move(folder)) {}

  Result<std::string> open() override {
    read(folder_);
    return position_;
  }
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    for (const Command& command : batch) {
      total_ += number_in(command.payload);
      results.push_back(std::to_string(total_));
    }
    position_ = position;
    write(folder_);
    return {};
  }
  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    return FinishSnapshot{[total = total_, folder] {
      std::ofstream{folder + "/sum"} << total << "\n";
      return Result<void>{};
    }};
  }
  Result<void> restore(const std::string& folder, std::string_view position) override {
    read(folder);
    position_ = position;
    write(folder_);
    return {};
  }
  Result<std::string> persisted() override { return position_; }
  std::uint64_t hash() override { return static_cast<std::uint64_t>(total_) * 7 + 1; }

 protected:
  virtual void write(const std::string& folder) {
    std::ofstream{folder + "/new"} << total_ << "\n" << position_;
    std::filesystem::rename(folder + "/new", folder + "/sum");
  }
  void read(const std::string& folder) {
    std::ifstream file{folder + "/sum"};
    file >> total_ >> std::ws;
    std::getline(file, position_);
  }

  std::string folder_;
  std::int64_t total_ = 0;
  std::string position_;
};

TEST_F(ConformanceTest, CorrectStateMachinesPass) {
  EXPECT_THAT(failures_of<Sum>(), IsEmpty());
  EXPECT_THAT(failures_of<DurableSum>(), IsEmpty());
}

// These commands are so long that a MemoryMachine takes its snapshots in a forked child process.
TEST_F(ConformanceTest, ALargeStateInMemoryPasses) {
  struct ForkingSum : Sum {
    using Sum::Sum;
    [[nodiscard]] bool may_fork() const override { return true; }
  };
  const std::string spaces(1U << 20U, ' ');
  EXPECT_THAT(names_of(check_state_machine(
                  {[](const std::string& folder) { return std::make_unique<ForkingSum>(folder); },
                   {"1" + spaces, "20" + spaces, "-3" + spaces, "7" + spaces},
                   scratch_.string()})),
              IsEmpty());
}

TEST_F(ConformanceTest, ReportsAStateMachineThatIsNotDeterministic) {
  struct Chance : Sum {
    using Sum::Sum;
    std::string execute(std::string_view command) override {
      static int calls = 0;
      return Sum::execute(command) + "/" + std::to_string(++calls);
    }
  };
  EXPECT_THAT(failures_of<Chance>(), Contains("is-deterministic"));
}

TEST_F(ConformanceTest, ReportsAMissingResult) {
  struct Silent : DurableSum {
    using DurableSum::DurableSum;
    Result<void> apply(std::span<const Command> batch, std::string_view position,
                       std::vector<Result<std::string>>& results) override {
      auto applied = DurableSum::apply(batch, position, results);
      if (results.size() > 1) {
        results.pop_back();
      }
      return applied;
    }
  };
  EXPECT_THAT(failures_of<Silent>(), Contains("answers-each-command"));
}

TEST_F(ConformanceTest, ReportsAStateThatDependsOnTheBatches) {
  struct Batches : DurableSum {
    using DurableSum::DurableSum;
    Result<void> apply(std::span<const Command> batch, std::string_view position,
                       std::vector<Result<std::string>>& results) override {
      total_ += batch.empty() ? 0 : 1;
      return DurableSum::apply(batch, position, results);
    }
  };
  EXPECT_EQ(failures_of<Batches>().front(), "batches-do-not-matter");
}

TEST_F(ConformanceTest, ReportsAnExceptionForAnInvalidCommand) {
  struct Strict : Sum {
    using Sum::Sum;
    std::string execute(std::string_view command) override {
      if (command.empty() || (command[0] != '-' && (command[0] < '0' || command[0] > '9'))) {
        throw std::invalid_argument("no number");
      }
      return Sum::execute(command);
    }
  };
  EXPECT_EQ(failures_of<Strict>(), std::vector<std::string>{"answers-nonsense"});
}

TEST_F(ConformanceTest, ReportsAnIncompleteSnapshot) {
  struct Forgetful : Sum {
    using Sum::Sum;
    [[nodiscard]] std::string save() const override { return std::to_string(total_ / 2); }
  };
  EXPECT_THAT(failures_of<Forgetful>(), Contains("snapshot-restores"));
}

TEST_F(ConformanceTest, ReportsASnapshotThatContainsLaterCommands) {
  struct Late : DurableSum {
    using DurableSum::DurableSum;
    Result<FinishSnapshot> snapshot(const std::string& folder) override {
      return FinishSnapshot{[this, folder] {
        std::ofstream{folder + "/sum"} << total_ << "\n";
        return Result<void>{};
      }};
    }
  };
  EXPECT_EQ(failures_of<Late>(), std::vector<std::string>{"snapshot-is-of-its-moment"});
}

TEST_F(ConformanceTest, ReportsARestoreThatKeepsThePreviousState) {
  struct Adding : Sum {
    using Sum::Sum;
    Result<void> load(std::string_view saved) override {
      total_ += number_in(saved);
      return {};
    }
  };
  EXPECT_EQ(failures_of<Adding>(), std::vector<std::string>{"restore-replaces"});
}

TEST_F(ConformanceTest, ReportsAConstantHash) {
  struct Blind : DurableSum {
    using DurableSum::DurableSum;
    std::uint64_t hash() override { return 42; }
  };
  EXPECT_EQ(failures_of<Blind>(), std::vector<std::string>{"hash-tells-states-apart"});
}

TEST_F(ConformanceTest, ReportsAStateThatDoesNotMatchItsPosition) {
  struct Apart : DurableSum {  // stores the new position with the old sum
    using DurableSum::DurableSum;
    void write(const std::string& folder) override {
      std::ofstream{folder + "/sum"} << before_ << "\n" << position_;
      before_ = total_;
    }
    std::int64_t before_ = 0;
  };
  EXPECT_THAT(failures_of<Apart>(), Contains("position-goes-with-the-state"));
}

TEST_F(ConformanceTest, ReportsAFlushWithoutEffect) {
  struct Lazy : DurableSum {
    using DurableSum::DurableSum;
    void write(const std::string& /*folder*/) override {}
  };
  EXPECT_EQ(failures_of<Lazy>(), std::vector<std::string>{"flush-keeps-the-state"});
}

TEST_F(ConformanceTest, ReportsAStateMachineThatIgnoresEmptyBatches) {
  struct Hasty : DurableSum {
    using DurableSum::DurableSum;
    Result<void> apply(std::span<const Command> batch, std::string_view position,
                       std::vector<Result<std::string>>& results) override {
      return batch.empty() ? Result<void>{} : DurableSum::apply(batch, position, results);
    }
  };
  EXPECT_EQ(failures_of<Hasty>(), std::vector<std::string>{"empty-batch-has-a-position"});
}

TEST_F(ConformanceTest, ReportsANewStateMachineThatIsNotEmpty) {
  struct Full : DurableSum {
    using DurableSum::DurableSum;
    Result<std::string> open() override { return std::string{"position 9000"}; }
  };
  EXPECT_THAT(failures_of<Full>(), Contains("opens-empty"));
}

TEST_F(ConformanceTest, ReportsExceptions) {
  struct Broken : Sum {
    using Sum::Sum;
    [[nodiscard]] std::string save() const override { throw std::runtime_error("no paper"); }
  };
  EXPECT_THAT(failures_of<Broken>(), Contains("does-not-throw"));
  EXPECT_THAT(names_of(check_state_machine({})), Contains("the-suite-itself"));
}

}  // namespace
}  // namespace quorate::conformance
