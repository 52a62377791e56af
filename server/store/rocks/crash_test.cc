// Kills a process with SIGKILL while it uses a store on RocksDB, and checks what remains.
//
// The seed determines the commands. A child process executes them, flushes the store, removes
// obsolete changes, creates and installs snapshots, and compacts its log, until the test kills it.
// Then the test opens the store and executes the commands that the store has lost. The log must
// still contain them, and the result must be the same as without a crash.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "server/store/differential_test.h"
#include "server/store/memory_engine.h"
#include "server/store/rocks/rocks_fixture_test.h"

extern char** environ;

namespace quorate::kv {
namespace {

namespace fs = std::filesystem;

constexpr const char* kFolder = "QUORATE_CRASH_FOLDER";
constexpr const char* kSeed = "QUORATE_CRASH_SEED";
constexpr const char* kRounds = "QUORATE_CRASH_ROUNDS";
constexpr std::size_t kCommands = 300;

std::vector<std::string> commands_of(std::uint64_t seed) {
  Requests requests{seed};
  ReferenceStore reference;
  std::vector<std::string> commands;
  while (commands.size() < kCommands) {
    const StoreCommand command = requests.command(reference);
    commands.push_back(encode(command));
    reference.apply(command);
  }
  return commands;
}

// Executes the commands in [from, to) and stores `to` as the position.
bool do_commands(Store& store, const std::vector<std::string>& commands, std::size_t from,
                 std::size_t to) {
  std::vector<std::string_view> batch;
  for (std::size_t i = from; i < to; ++i) {
    batch.push_back(commands[i]);
  }
  std::vector<StoreOutcome> outcomes;
  return store.execute_batch(batch, std::to_string(to), outcomes).has_value();
}

// Returns how many commands compaction has removed from the front of the log. The log itself is not
// stored, because the seed determines it.
std::size_t cut_off(const std::string& folder) {
  std::size_t count = 0;
  std::ifstream{folder + "/cut"} >> count;
  return count;
}
void cut_log(const std::string& folder, std::size_t count) {
  std::ofstream{folder + "/cut.new"} << count;
  fs::rename(folder + "/cut.new", folder + "/cut");
}

// Uses the store until the test kills the process. Writes one byte to the parent before and after
// each long operation, so that the test can choose the moment.
class Child {
 public:
  Child(std::string folder, std::uint64_t seed)
      : folder_(std::move(folder)),
        commands_(commands_of(seed)),
        random_(seed),
        store_(std::make_unique<SliceFlushingEngine>(folder_ + "/map", kTinyBuffers), nullptr,
               kCommandVersion, kTinySlices) {}

  bool run() {
    const auto position = store_.open();
    if (!position) {
      return false;
    }
    at_ = number_of(position.value());
    bool fine = at_ >= cut_off(folder_);
    while (fine) {
      const std::size_t to = std::min(at_ + 1 + random_.below(5), kCommands);
      fine = do_commands(store_, commands_, at_, to) && store_.clean(random_.below(10)).has_value();
      at_ = to;
      report();
      if (random_.one_in(8)) {
        fine = fine && store_.flush().has_value();
        report();
      }
      if (random_.one_in(4)) {
        const auto persisted = store_.persisted();
        fine = fine && persisted;
        cut_log(folder_, fine ? number_of(persisted.value()) : 0);
        report();
      }
      if (random_.one_in(20) || at_ == kCommands) {
        fine = fine && go_back();
      }
    }
    return false;
  }

 private:
  // Creates a snapshot, executes more commands, and restores the snapshot.
  bool go_back() {
    const std::string snapshot = folder_ + "/snapshot";
    fs::remove_all(snapshot);
    fs::create_directory(snapshot);
    const std::size_t then = at_ == kCommands ? 0 : at_;
    if (then == 0) {
      // Begins again with an empty store, so that the child never runs out of commands.
      return restart_from_nothing();
    }
    auto finish = store_.snapshot(snapshot);
    report();
    const std::size_t to = std::min(at_ + 3, kCommands);
    const bool fine = finish && do_commands(store_, commands_, at_, to) &&
                      finish.value()().has_value() &&
                      store_.restore(snapshot, std::to_string(then)).has_value();
    report();
    at_ = then;
    return fine;
  }
  bool restart_from_nothing() {
    const std::string empty = folder_ + "/empty";
    fs::remove_all(empty);
    fs::remove_all(folder_ + "/nothing");
    fs::create_directory(empty);
    RocksEngine nothing{folder_ + "/nothing", kTinyBuffers};
    const auto finish = nothing.open() ? nothing.checkpoint(empty) : invalid("it does not open");
    if (!finish || !finish.value()()) {
      return false;
    }
    report();
    at_ = 0;
    cut_log(folder_, 0);
    return store_.restore(empty, "0").has_value();
  }
  static void report() {
    const char byte = '.';
    if (::write(STDOUT_FILENO, &byte, 1) != 1) {
      ::raise(SIGKILL);
    }
  }

  std::string folder_;
  std::vector<std::string> commands_;
  Random random_;
  std::size_t at_ = 0;
  Store store_;
};

// NoCommandIsLostWhenTheProcessIsKilled runs this test in a child process.
TEST(RocksCrash, DISABLED_Child) {
  const char* folder = ::getenv(kFolder);
  ASSERT_NE(folder, nullptr);
  EXPECT_TRUE(Child(folder, number_from(kSeed, 1)).run());
}

// Starts a child, which writes a byte to a pipe after each step. Kills it after `steps` bytes.
// Returns how many bytes it has written.
std::size_t kill_after(const std::string& folder, std::uint64_t seed, std::size_t steps) {
  int ends[2];
  EXPECT_EQ(::pipe2(ends, O_CLOEXEC), 0);
  ::setenv(kFolder, folder.c_str(), 1);
  ::setenv(kSeed, std::to_string(seed).c_str(), 1);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  std::string program = "crash";
  std::string filter = "--gtest_filter=RocksCrash.DISABLED_Child";
  std::string disabled = "--gtest_also_run_disabled_tests";
  std::string brief = "--gtest_brief=1";
  char* arguments[] = {program.data(), filter.data(), disabled.data(), brief.data(), nullptr};
  pid_t child = 0;
  EXPECT_EQ(::posix_spawn(&child, "/proc/self/exe", &actions, nullptr, arguments, environ), 0);
  ::posix_spawn_file_actions_destroy(&actions);
  ::close(ends[1]);
  std::size_t seen = 0;
  for (char byte = 0; seen < steps && ::read(ends[0], &byte, 1) == 1;) {
    seen += byte == '.' ? 1U : 0U;
  }
  ::kill(child, SIGKILL);
  ::close(ends[0]);
  int status = 0;
  ::waitpid(child, &status, 0);
  EXPECT_TRUE(WIFSIGNALED(status)) << "the child ended by itself: something failed in it";
  return seen;
}

std::uint64_t hash_from_nothing(const std::vector<std::string>& commands) {
  ImageFiles none;
  none.read = [](const std::string& path) { return Error{ErrorCode::kNotFound, path}; };
  Store store{std::make_unique<MemoryEngine>(std::move(none), "image")};
  EXPECT_TRUE(store.open().has_value());
  EXPECT_TRUE(do_commands(store, commands, 0, commands.size()));
  return hash_all(store.view().value()).value();
}

// Executes the commands that the store has lost, and compares the result with a store that executed
// all of them. Returns true if the store had kept any commands.
bool meet(const std::string& home, std::uint64_t seed) {
  Store store{std::make_unique<SliceFlushingEngine>(home + "/map", kTinyBuffers)};
  const auto position = store.open();
  EXPECT_TRUE(position.has_value()) << (position.has_value() ? "" : position.error().message);
  if (!position) {
    return false;
  }
  const std::vector<std::string> commands = commands_of(seed);
  const std::size_t at = number_of(position.value());
  EXPECT_GE(at, cut_off(home)) << "the log has lost commands that the map lacks";
  EXPECT_TRUE(do_commands(store, commands, at, commands.size()));
  EXPECT_EQ(hash_all(store.view().value()).value(), hash_from_nothing(commands));
  return at > 0;
}

TEST(RocksCrash, NoCommandIsLostWhenTheProcessIsKilled) {
  const std::uint64_t rounds = number_from(kRounds, 50);
  const std::uint64_t first = number_from("QUORATE_CRASH_FIRST", 1);
  std::string folder = (fs::temp_directory_path() / "quorate-crash-XXXXXX").string();
  ASSERT_NE(::mkdtemp(folder.data()), nullptr);
  std::size_t kept = 0;
  for (std::uint64_t seed = first; seed < first + rounds && !::testing::Test::HasFailure();
       ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    const std::string home = folder + "/" + std::to_string(seed);
    fs::create_directory(home);
    Random random{seed};
    // The second child starts with the files that the first one left.
    for (int life = 0; life < 2; ++life) {
      EXPECT_GT(kill_after(home, seed, 1 + random.below(150)), 0U);
    }
    kept += meet(home, seed) ? 1 : 0;
    fs::remove_all(home);
  }
  fs::remove_all(folder);
  EXPECT_GT(kept, rounds / 4) << "hardly anything was flushed before the kill";
  EXPECT_GT(SliceFlushingEngine::unfinished_deletions, 0);
}

}  // namespace
}  // namespace quorate::kv
