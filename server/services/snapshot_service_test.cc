#include "server/services/snapshot_service.h"

#include <gmock/gmock.h>

#include "server/calls/service_fixture_test.h"
#include "server/proto/maintenance.pb.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

class SnapshotServiceTest : public ServiceTest {
 protected:
  SnapshotServiceTest() : streams(env, context) { add_snapshot_service(router, context, streams); }

  void put(const std::string& key, std::size_t bytes) {
    const std::string value(bytes, 'v');
    kv::PutRequest request;
    request.key = key;
    request.value = value;
    backend.propose({{}, request}, [](const rpc::Status&, const kv::StoreOutcome&) {});
  }
  // Takes a snapshot, and returns all messages that the client received.
  std::vector<pb::SnapshotResponse> snapshot(const std::string& token = {}) {
    TestCall call{token};
    const auto handler = router.find("/etcdserverpb.Maintenance/Snapshot")->begin(call);
    handler->on_message("");
    for (int turns = 0; turns < 1000 && !call.is_finished(); ++turns) {
      env.turn();
    }
    status = call.answered<pb::SnapshotResponse>().status;
    std::vector<pb::SnapshotResponse> responses;
    for (const Bytes& each : call.sent()) {
      EXPECT_TRUE(rpc::decode(each.text(), responses.emplace_back()));
    }
    return responses;
  }
  // Sends as much as the clients accept, and then lets the time pass.
  void wait(Duration time) {
    for (int turns = 0; turns < 200; ++turns) {
      env.turn();
    }
    env.pass(time);
    env.turn();
  }

  SteppedEnv env;
  SnapshotStreams streams;
  rpc::Status status;
};

TEST_F(SnapshotServiceTest, IsSentInPiecesFollowedByItsHash) {
  for (int i = 0; i < 30; ++i) {
    put("k" + std::to_string(i), 10'000);
  }
  const auto responses = snapshot();
  ASSERT_TRUE(status.ok()) << status.message;
  ASSERT_GT(responses.size(), 9U);
  std::string all;
  for (std::size_t i = 0; i + 1 < responses.size(); ++i) {
    EXPECT_LE(responses[i].blob().size(), 32U << 10U);
    all += responses[i].blob();
    EXPECT_EQ(responses[i].version(), "3.5.21");
    EXPECT_EQ(responses[i].remaining_bytes() == 0, i + 2 == responses.size());
  }
  EXPECT_EQ(all.size() % 512, 0U);
  Sha256 digest;
  digest.add(all);
  EXPECT_EQ(responses.back().blob(), digest.finish());
  EXPECT_EQ(responses.back().remaining_bytes(), 0U);
  EXPECT_EQ(responses.front().blob().size() + responses.front().remaining_bytes(), all.size());
}

TEST_F(SnapshotServiceTest, ASlowClientReceivesNoMorePieces) {
  put("one record, and more than may wait", std::size_t{4} << 20U);
  for (int i = 0; i < 400; ++i) {
    put("k" + std::to_string(i), 10'000);
  }
  TestCall call{""};
  call.read_slowly();
  const auto handler = router.find("/etcdserverpb.Maintenance/Snapshot")->begin(call);
  handler->on_message("");
  for (int turns = 0; turns < 1000; ++turns) {
    env.turn();
  }
  EXPECT_FALSE(call.is_finished());
  const auto bytes = [&call] {
    std::size_t sum = 0;
    for (const Bytes& message : call.sent()) {
      sum += message.size();
    }
    return sum;
  };
  EXPECT_LT(bytes(), std::size_t{2} << 20U);
  call.read_all();
  while (!call.is_finished()) {
    env.turn();
    call.read_all();
  }
  EXPECT_GT(bytes(), std::size_t{3} << 20U);
}

TEST_F(SnapshotServiceTest, ACompactionDoesNotChangeTheSnapshotOfASlowClient) {
  for (int i = 0; i < 40; ++i) {
    put("k" + std::to_string(i), 100'000);
  }
  const std::string digest = snapshot().back().blob();
  TestCall call{""};
  call.read_slowly();
  const auto handler = router.find("/etcdserverpb.Maintenance/Snapshot")->begin(call);
  handler->on_message("");
  wait(std::chrono::seconds{40});
  propose(kv::DeleteRangeRequest{"k", "l"});
  propose(kv::CompactRequest{backend.store().keys().revision()});
  while (backend.store().clean(100).value()) {
  }
  ASSERT_EQ(backend.store().keys().tally().cleaned, 40U);
  ASSERT_FALSE(call.is_finished());
  while (!call.is_finished()) {
    call.read_all();
    wait(std::chrono::seconds{40});
  }
  pb::SnapshotResponse last;
  ASSERT_TRUE(rpc::decode(call.sent().back().text(), last));
  EXPECT_TRUE(last.blob() == digest);
}

TEST_F(SnapshotServiceTest, PausesForTheWritesOfClientsButOnlyAsLongAsItHasRead) {
  put("k", 100);
  backend.slow_transfers(std::chrono::hours{1});
  TestCall call{{}};
  const auto handler = router.find("/etcdserverpb.Maintenance/Snapshot")->begin(call);
  handler->on_message("");
  env.set_clock_step(std::chrono::seconds{1});
  env.turn();  // the first read takes a second, and the turn ends a second later
  env.set_clock_step(Duration{0});
  env.pass(-Duration{1});  // just before the end of the pause
  wait(Duration{0});
  EXPECT_FALSE(call.is_finished());
  wait(Duration{1});
  wait(Duration{0});
  EXPECT_TRUE(call.answered<pb::SnapshotResponse>().status.ok());
}

TEST_F(SnapshotServiceTest, AStreamWhoseClientStopsReadingCountsAsStalled) {
  put("large", std::size_t{2} << 20U);
  TestCall call{""};
  call.read_slowly();
  const auto handler = router.find("/etcdserverpb.Maintenance/Snapshot")->begin(call);
  handler->on_message("");
  wait(Duration{0});
  EXPECT_EQ(env.alarm(), kNever) << "the actor polls the client";
  EXPECT_TRUE(call.is_stalled());
}

TEST_F(SnapshotServiceTest, NothingIsSentToAClientThatHasLeft) {
  put("k", 10);
  {
    TestCall call{""};
    const auto handler = router.find("/etcdserverpb.Maintenance/Snapshot")->begin(call);
    handler->on_message("");
    call.hang_up();
    env.turn();
    env.turn();
    env.turn();
    EXPECT_TRUE(call.sent().empty());
  }
}

TEST_F(SnapshotServiceTest, IsRefusedWhileTooManyOthersAreSent) {
  context.settings.backups.streams = 1;
  TestCall slow{""};
  slow.crowd();
  router.find("/etcdserverpb.Maintenance/Snapshot")->begin(slow)->on_message("");
  EXPECT_TRUE(snapshot().empty());
  EXPECT_EQ(status.code, rpc::Code::kResourceExhausted);
  slow.hang_up();
  env.turn();
  EXPECT_FALSE(snapshot().empty());
}

}  // namespace
}  // namespace quorate::server
