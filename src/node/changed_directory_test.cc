// Tests a node whose directory is moved while it runs.
#include <gmock/gmock.h>

#include <cstdlib>
#include <filesystem>
#include <future>

#include "tests/support/api_fixture.h"

namespace quorate {
namespace {

using testing::ApiTest;
using ::testing::HasSubstr;

TEST_F(ApiTest, ANodeWhoseDirectoryIsSwappedStopsAndLeavesTheNewOneUnchanged) {
  namespace fs = std::filesystem;
  members_ = {new_member(1)};
  NodeOptions options = options_of(members_[0], Start::kNewCluster);
  std::promise<std::string> failure;
  options.on_event = [&failure](const NodeEvent& event) {
    if (event.kind == NodeEvent::Kind::kDiskFailed) {
      failure.set_value(event.text);
    }
  };
  auto opened = open(options);
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  add(1);
  fs::rename(directory_ / "1", directory_ / "moved");
  fs::create_directories(directory_ / "1/snapshots");
  static_cast<void>(node(1).group().snapshot().get());  // fails if the node has already stopped
  std::int64_t acknowledged = 1;
  while (node(1).group().propose("1").get().done()) {
    ++acknowledged;
  }
  EXPECT_THAT(failure.get_future().get(),
              HasSubstr((directory_ / "1").string() + " is no longer the directory"));
  stop(1);
  EXPECT_EQ(fs::remove_all(directory_ / "1"), 2U);  // the directory, and its empty folder
  fs::rename(directory_ / "moved", directory_ / "1");
  start(members_[0], Start::kRestart);
  EXPECT_EQ(total(1), acknowledged);
}

TEST_F(ApiTest, TheFolderOfASnapshotFollowsItsDirectoryButErrorsShowTheConfiguredPath) {
  class Mover final : public StateMachine {
   public:
    explicit Mover(std::filesystem::path parent) : parent_(std::move(parent)) {}
    Result<std::string> open() override { return std::string{}; }
    Result<void> apply(std::span<const Command> batch, std::string_view /*position*/,
                       std::vector<Result<std::string>>& results) override {
      results.resize(results.size() + batch.size(), std::string{});
      return {};
    }
    Result<void> restore(const std::string& /*folder*/, std::string_view /*position*/) override {
      return {};
    }
    Result<FinishSnapshot> snapshot(const std::string& folder) override {
      std::filesystem::rename(parent_ / "1", parent_ / "moved");
      const bool is_found = std::system(("test -d " + folder).c_str()) == 0;
      std::filesystem::rename(parent_ / "moved", parent_ / "1");
      return Error{ErrorCode::kIo, (is_found ? "a child finds " : "a child misses ") + folder};
    }

   private:
    const std::filesystem::path parent_;
  };
  members_ = {new_member(1)};
  auto opened = Node::open(options_of(members_[0], Start::kNewCluster),
                           [&](GroupId) { return std::make_unique<Mover>(directory_); });
  ASSERT_TRUE(opened.has_value()) << opened.error().message;
  nodes_.insert_or_assign(NodeId{1}, std::move(opened.value()));
  add(1);
  EXPECT_THAT(describe(node(1).group().snapshot().get()),
              HasSubstr("a child finds " + (directory_ / "1/snapshots/").string()));
}

}  // namespace
}  // namespace quorate
