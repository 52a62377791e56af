// Tests what the backend decides by itself. lab/sim/server tests it with the runtime.
#include "server/cluster/cluster_backend.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "server/auth/credentials.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

using testing::ElementsAre;

ClusterBackend::BackendSettings settings() {
  ClusterBackend::BackendSettings settings;
  settings.cluster = ClusterId{9};
  settings.self = NodeId{7};
  return settings;
}

// A backend without a runtime, which refuses all requests that pass its own checks.
class ClusterBackendTest : public testing::Test {
 protected:
  rpc::Status propose(const kv::StoreCommand& command) {
    rpc::Status answer{rpc::Code::kUnknown, "was not answered"};
    backend.propose(command, [&answer](const rpc::Status& status, const kv::StoreOutcome&) {
      answer = status;
    });
    return answer;
  }

  SteppedEnv env;
  env::Executor loop{env, "loop"};
  ClusterBackend backend{env, loop, settings()};
};

TEST_F(ClusterBackendTest, ReasonsForAFailedStoreAreLoggedOnceASecond) {
  std::vector<std::string> log;
  ClusterBackend::BackendSettings logging_settings = settings();
  logging_settings.on_event = [&](const NodeEvent& event) { log.push_back(event.text); };
  ClusterBackend logging_backend{env, loop, std::move(logging_settings)};
  const auto fail = [&] {
    EXPECT_EQ(logging_backend.report_store_failure({ErrorCode::kIo, "rot in a file"}),
              status_of(fault::kStoreFailed));
  };
  fail();
  fail();
  EXPECT_THAT(log, ElementsAre("the store has failed: rot in a file"));
  env.pass(std::chrono::seconds{1});
  fail();
  EXPECT_EQ(log.size(), 2U);
}

// After a restart, a member applies many commands again.
TEST_F(ClusterBackendTest, ACommandIsAcceptedHoweverManyOthersMustBeAppliedBefore) {
  RuntimeObserver& observer = backend;
  observer.on_progress(kStoreGroup, Index{1'000'000}, Index{1});
  EXPECT_EQ(propose({{}, kv::CompactRequest{1}}), status_of(fault::kStopped));
}

TEST_F(ClusterBackendTest, TransfersPauseForAsLongAsALeadersEntriesTake) {
  RuntimeObserver& observer = backend;
  const std::vector<Entry> entries{{Term{1}, Index{5}, EntryKind::kCommand, {}}};
  observer.on_leader_entries(kStoreGroup, entries);
  env.pass(std::chrono::milliseconds{20});
  observer.on_progress(kStoreGroup, Index{5}, Index{5});
  EXPECT_EQ(observer.pause_after_transfer(TransferRate::kBytesPerWrite),
            std::chrono::milliseconds{20});
}

TEST_F(ClusterBackendTest, AClientLearnsAtOnceThatTheDiskIsFull) {
  const kv::StoreCommand command{{}, kv::CompactRequest{1}};
  RuntimeObserver& observer = backend;
  RuntimeEvent event{.message = "the disk", .kind = NodeEvent::Kind::kDiskFull};
  observer.on_runtime_event(event);
  EXPECT_EQ(rpc::describe(propose(command)), "Unavailable: the disk of this member is full");
  EXPECT_EQ(propose({server_caller(), kv::CompactRequest{1}}), status_of(fault::kStopped));
  event.kind = NodeEvent::Kind::kDiskHasSpace;
  observer.on_runtime_event(event);
  EXPECT_EQ(propose(command), status_of(fault::kStopped));
  backend.condition().store_is_full = true;
  EXPECT_EQ(propose(command), status_of(fault::kDiskFull));
}

TEST_F(ClusterBackendTest, OnlyCommandsOfClientsHaveASizeLimit) {
  const std::string large(settings().max_command_bytes, 'x');
  EXPECT_EQ(propose({{}, kv::RoleAddRequest{large}}), status_of(fault::kRequestTooLarge));
  EXPECT_EQ(propose({server_caller(), kv::RoleAddRequest{large}}), status_of(fault::kStopped));
}

TEST_F(ClusterBackendTest, AnErrorShowsWhetherARequestMayHaveTakenEffect) {
  EXPECT_TRUE(status_of(done_at({})).ok());
  EXPECT_EQ(status_of(unknown("")), status_of(fault::kTimedOut));
  EXPECT_EQ(status_of(refused(Refusal::kSuperseded, "")), status_of(fault::kLeaderChanged));
  EXPECT_EQ(status_of(refused(Refusal::kTransferring, "")), status_of(fault::kNoLeader));
  EXPECT_EQ(status_of(refused(Refusal::kShutDown, "")), status_of(fault::kStopped));
}

}  // namespace
}  // namespace quorate::server
