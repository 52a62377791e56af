// Tests three nodes in one process, with real threads, files and TCP connections.
#include "runtime/runtime.h"
#include "runtime/workers/applied_state.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <unistd.h>
#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "env/posix/env.h"
#include "env/posix/free_port_test.h"
#include "lab/sim/runtime/registers.h"
#include "wire/checksum.h"

namespace quorate {
namespace {

using simenv::Registers;

constexpr GroupId kGroup{1};
const std::vector<NodeId> kThree = {NodeId{1}, NodeId{2}, NodeId{3}};

// Records the events of all nodes, and prints them if the test fails.
class EventRecorder final : public RuntimeObserver {
 public:
  void on_state_change(GroupId group, const BasicStatus& at, StateChange what) override {
    note("group " + std::to_string(group.value()) + " " + describe(at) + ": " + describe(what));
  }
  void on_runtime_event(const RuntimeEvent& event) override {
    if (!event.is_progress()) {
      note(event.text());
    }
  }
  void note(const std::string& text) {
    const std::scoped_lock hold{mutex_};
    text_ += text + "\n";
  }
  std::string text() {
    const std::scoped_lock hold{mutex_};
    return text_;
  }

 private:
  std::mutex mutex_;
  std::string text_;
};

// Changes a byte of `what` in a file in the folder. Returns false if no file contains this text.
bool flip_a_byte_of(const std::filesystem::path& folder, const std::string& what) {
  for (const auto& entry : std::filesystem::directory_iterator(folder)) {
    std::fstream file{entry.path(), std::ios::in | std::ios::out | std::ios::binary};
    const std::string bytes{std::istreambuf_iterator<char>{file}, {}};
    if (const auto at = bytes.find(what); at != std::string::npos) {
      file.clear();
      file.seekp(static_cast<std::streamoff>(at + what.size() / 2));
      file.put('!');
      return file.good();
    }
  }
  return false;
}

// Returns the content of all files below a folder.
std::map<std::string, std::string> files_in(const std::filesystem::path& folder) {
  std::map<std::string, std::string> found;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(folder)) {
    if (entry.is_regular_file()) {
      std::ifstream file{entry.path(), std::ios::binary};
      found[entry.path()] = std::string{std::istreambuf_iterator<char>{file}, {}};
    }
  }
  return found;
}

class NodeTest : public ::testing::Test {
 protected:
  NodeTest() {
    const auto* info = ::testing::UnitTest::GetInstance()->current_test_info();
    directory_ = std::filesystem::temp_directory_path() /
                 (std::string{"quorate-node-"} + info->name() + "-" + std::to_string(getpid()));
    std::filesystem::remove_all(directory_);
    std::filesystem::create_directories(directory_);
    for (const NodeId id : kThree) {
      members_.set({id, {"127.0.0.1", testing::free_port()}, false});
    }
  }
  ~NodeTest() override {
    nodes_.clear();
    std::filesystem::remove_all(directory_);
    if (HasFailure()) {
      std::fputs(recorder_.text().c_str(), stderr);
    }
  }

  RuntimeOptions options_of(NodeId id) {
    RuntimeOptions options;
    options.cluster = ClusterId{7};
    options.id = id;
    options.directory = (directory_ / std::to_string(id.value())).string();
    options.create = true;
    options.log.segment_bytes = 1U << 20U;
    options.listen = members_.find(id)->address;
    for (const Location& member : members_.all()) {
      options.contacts[member.id] = member.address;
    }
    options.core.compaction_tail = 10;
    return options;
  }
  void start(NodeId id) {
    auto node = Runtime::open(
        env_, options_of(id), [this](GroupId) { return std::make_unique<Registers>(env_.files()); },
        &recorder_);
    ASSERT_TRUE(node.has_value()) << node.error().message;
    nodes_[id] = std::move(node.value());
  }
  void crash(NodeId id) { nodes_.erase(id); }
  void begin_cluster() {
    for (const NodeId id : kThree) {
      start(id);
      const Outcome created = wait([&](Done done) { nodes_[id]->create(kGroup, members_, done); });
      ASSERT_EQ(created.status, OutcomeStatus::kDone) << describe(created);
    }
  }

  // Calls `ask` with a callback, and returns the outcome that the callback receives.
  template <class Request>
  Outcome wait(Request ask) {
    auto promise = std::make_shared<std::promise<Outcome>>();
    auto future = promise->get_future();
    ask([promise](Outcome outcome) { promise->set_value(std::move(outcome)); });
    return future.get();
  }
  // Sends a command to one node after the other until one of them accepts it.
  Outcome put(const std::string& key, const std::string& value) {
    return propose(Registers::command(sim::Act::kPut, key, value));
  }
  Outcome propose(const Bytes& command) {
    for (std::size_t tries = 0;; ++tries) {
      const NodeId id = kThree[tries % kThree.size()];
      if (!nodes_.contains(id)) {
        continue;
      }
      const Outcome outcome = wait([&](Done done) {
        nodes_[id]->propose(kGroup, command, RequestRoute::kThisMember, std::move(done));
      });
      if (outcome.status != OutcomeStatus::kRefused) {
        return outcome;
      }
      std::this_thread::yield();
    }
  }
  std::pair<Outcome, std::string> get(NodeId id, ReadKind kind, const std::string& key) {
    auto promise = std::make_shared<std::promise<std::pair<Outcome, std::string>>>();
    auto future = promise->get_future();
    nodes_[id]->read(
        kGroup, kind, RequestRoute::kThisMember,
        [promise, key](const Outcome& outcome, StateMachine* machine) {
          promise->set_value({outcome, machine != nullptr
                                           ? dynamic_cast<Registers*>(machine)->get(key)
                                           : std::string{}});
        });
    return future.get();
  }
  // Reads the key at this node, linearizably, and repeats this until it succeeds.
  std::string read(NodeId id, const std::string& key) {
    for (;;) {
      const auto [outcome, value] = get(id, ReadKind::kLinearizable, key);
      if (outcome.status == OutcomeStatus::kDone) {
        return value;
      }
      std::this_thread::yield();
    }
  }
  // Writes a large value, stops all nodes, and corrupts this value in the log of node 1.
  void write_what_rots() {
    const std::string value(1000, 'R');
    put("a", value);
    EXPECT_EQ(read(NodeId{1}, "a"), value);  // separates the two values into two batches
    put("b", "after it");
    EXPECT_EQ(read(NodeId{1}, "b"), "after it");
    nodes_.clear();
    ASSERT_TRUE(flip_a_byte_of(directory_ / "1" / "log", value));
  }

  std::filesystem::path directory_;
  env::PosixEnv env_;
  EventRecorder recorder_;
  Members members_;
  std::map<NodeId, std::unique_ptr<Runtime>> nodes_;
};

// The logs of the other nodes begin directly after the corrupt entry. So they know its term, but
// have the entry only in their snapshots.
TEST_F(NodeTest, ASnapshotReplacesACorruptEntryThatOthersHaveCompacted) {
  begin_cluster();
  const Index is_corrupt = put("a", std::string(1000, 'R')).position.index;
  Index last = is_corrupt;
  while (last.value() < is_corrupt.value() + options_of(NodeId{1}).core.compaction_tail) {
    last = put("b", "after it").position.index;
  }
  for (const NodeId id : kThree) {
    EXPECT_EQ(read(id, "b"), "after it");
  }
  for (const NodeId id : {NodeId{2}, NodeId{3}}) {
    const auto made = wait([&](Done done) { nodes_[id]->snapshot(kGroup, std::move(done)); });
    EXPECT_EQ(made.position.index, last);
    EXPECT_EQ(read(id, "b"), "after it");  // after this read, the node compacts its log
  }
  nodes_.clear();
  ASSERT_TRUE(flip_a_byte_of(directory_ / "1" / "log", std::string(1000, 'R')));
  for (const NodeId id : kThree) {
    start(id);
  }
  EXPECT_EQ(read(NodeId{1}, "a"), std::string(1000, 'R'));
}

// Rule 11: corruption of durable data must not be mistaken for a torn write.
TEST_F(NodeTest, ASingleMemberWithACorruptEntryRefusesToStart) {
  start(NodeId{1});
  Members alone;
  alone.set(*members_.find(NodeId{1}));
  wait([&](Done done) { nodes_[NodeId{1}]->create(kGroup, alone, std::move(done)); });
  const Bytes command = Registers::command(sim::Act::kPut, "a", std::string(1000, 'R'));
  for (int writes = 0; writes < 2; ++writes) {
    Outcome outcome;
    while (outcome.status != OutcomeStatus::kDone) {
      outcome = wait([&](Done done) {
        nodes_[NodeId{1}]->propose(kGroup, command, RequestRoute::kThisMember, std::move(done));
      });
    }
  }
  nodes_.clear();
  ASSERT_TRUE(flip_a_byte_of(directory_ / "1" / "log", std::string(1000, 'R')));
  const auto node = Runtime::open(
      env_, options_of(NodeId{1}),
      [this](GroupId) { return std::make_unique<Registers>(env_.files()); }, &recorder_);
  ASSERT_FALSE(node.has_value());
  EXPECT_EQ(node.error().code, ErrorCode::kCorrupt);
  EXPECT_THAT(node.error().message, ::testing::HasSubstr("segment"));
}

// Opening the log repairs it. So the node must check the formats of all other files before.
TEST_F(NodeTest, ANewerFormatIsRefusedAndChangesNothingOnTheDisk) {
  start(NodeId{1});
  crash(NodeId{1});
  const std::filesystem::path home = options_of(NodeId{1}).directory;
  std::ofstream{home / "log" / "new-9"} << "unfinished";  // opening the log would delete this file
  const std::string heading = "quorate snapshot, version 2\n";
  std::ostringstream manifest;
  manifest << heading << "checksum " << std::hex << wire::checksum_of(heading) << "\n";
  const std::map<std::string, std::string> newer = {{"peers", "quorate peers 2\n"},
                                                    {"snapshots/1/30-4/manifest", manifest.str()}};
  for (const auto& [name, content] : newer) {
    std::filesystem::create_directories((home / name).parent_path());
    std::ofstream{home / name} << content;
    const auto before = files_in(home);
    const auto node = Runtime::open(
        env_, options_of(NodeId{1}),
        [this](GroupId) { return std::make_unique<Registers>(env_.files()); }, &recorder_);
    ASSERT_FALSE(node.has_value());
    EXPECT_THAT(node.error().message, ::testing::HasSubstr(name));
    EXPECT_THAT(node.error().message, ::testing::HasSubstr("version"));
    EXPECT_TRUE(files_in(home) == before) << name;
    std::filesystem::remove(home / name);
  }
}

// A state machine that is ahead of its log, and needs a while to open.
class Broken final : public Registers {
 public:
  using Registers::Registers;
  Result<std::string> open() override {
    const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds{600};
    while (std::chrono::steady_clock::now() < end) {  // longer than an election takes
      std::this_thread::yield();
    }
    return encode_applied_state({{Index{1000}, Term{1}}, {{NodeId{1}}, {}, {}, {}}, {}});
  }
};

class NodeWithABrokenGroup : public NodeTest {
 protected:
  // Creates a group whose only member is node 1.
  void create_alone(GroupId group) {
    Members alone;
    alone.set(*members_.find(NodeId{1}));
    const auto created =
        wait([&](Done done) { nodes_[NodeId{1}]->create(group, alone, std::move(done)); });
    ASSERT_EQ(created.status, OutcomeStatus::kDone) << describe(created);
  }
  // Checks that no group starts if the state machine of group 2 is ahead of its log. The whole
  // directory may then be an older copy.
  void expect_that_nothing_begins() {
    const auto said = recorder_.text();
    const auto machines = [this](GroupId group) -> std::unique_ptr<StateMachine> {
      return group == GroupId{2} ? std::make_unique<Broken>(env_.files())
                                 : std::make_unique<Registers>(env_.files());
    };
    const auto node = Runtime::open(env_, options_of(NodeId{1}), machines, &recorder_);
    ASSERT_FALSE(node.has_value());
    EXPECT_THAT(node.error().message, ::testing::HasSubstr("but the log ends"));
    EXPECT_EQ(recorder_.text(), said) << "somebody has begun";
  }
};

// If group 1 could start first, it would elect its node as the leader, and be interrupted.
TEST_F(NodeWithABrokenGroup, NoGroupStartsIfAnotherOneCannotStart) {
  start(NodeId{1});
  create_alone(GroupId{1});
  create_alone(GroupId{2});
  crash(NodeId{1});
  for (int i = 0; i < 3; ++i) {
    expect_that_nothing_begins();
  }
}

// If the repair could begin first, it might end before the node has opened the second group.
TEST_F(NodeWithABrokenGroup, NoRepairBeginsIfAnotherGroupCannotStart) {
  begin_cluster();
  create_alone(GroupId{2});
  write_what_rots();
  expect_that_nothing_begins();
}

}  // namespace
}  // namespace quorate
