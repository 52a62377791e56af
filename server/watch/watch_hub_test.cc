#include "server/watch/watch_hub.h"

#include "server/calls/service_fixture_test.h"
#include "server/services/services.h"
#include "tests/support/immediate_env.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

class WatchHubTest : public ServiceTest {
 protected:
  WatchHubTest() {
    context.settings.watches.checks_invariants = true;
    add_watch_service(router, context, hub);
    hub.begin(backend.store());
  }

  struct Stream {
    Stream(const rpc::Router& router, const std::string& token) : call(token) {
      handler = router.find("/etcdserverpb.Watch/Watch")->begin(call);
    }
    void create(const std::string& key, const std::string& range_end = {}, std::int64_t id = 0,
                bool prev_kv = false) {
      pb::WatchRequest request;
      request.mutable_create_request()->set_prev_kv(prev_kv);
      request.mutable_create_request()->set_key(key);
      request.mutable_create_request()->set_range_end(range_end);
      request.mutable_create_request()->set_watch_id(id);
      handler->on_message(rpc::encode(request).text());
    }
    void create_from(std::int64_t revision) {
      pb::WatchRequest request;
      request.mutable_create_request()->set_key("k");
      request.mutable_create_request()->set_start_revision(revision);
      handler->on_message(rpc::encode(request).text());
    }
    void cancel(std::int64_t id) {
      pb::WatchRequest request;
      request.mutable_cancel_request()->set_watch_id(id);
      handler->on_message(rpc::encode(request).text());
    }
    // Returns the response with this number, starting from 0.
    pb::WatchResponse answer(std::size_t number) const {
      pb::WatchResponse response;
      EXPECT_LT(number, call.sent().size());
      EXPECT_TRUE(number < call.sent().size() && rpc::decode(call.sent()[number].text(), response));
      return response;
    }
    TestCall call;
    std::unique_ptr<rpc::Handler> handler;
  };

  void settle() {
    for (int i = 0; i < 6; ++i) {
      env.turn();
    }
  }
  // Logs in two users: ann with the token t1 may read the key k, and root with t2 may read
  // everything.
  void let_ann_read() {
    backend.tell([this](kv::AppliedBatch& applied) { hub.applied(applied); });
    propose(kv::UserAddRequest{"ann", "", true});
    propose(kv::RoleAddRequest{"reader"});
    propose(kv::RoleGrantPermissionRequest{"reader", true, kv::PermissionKind::kRead, "k", ""});
    propose(kv::UserGrantRoleRequest{"ann", "reader"});
    enable_auth();
    let_in("ann", "t1");
    let_in(std::string{kv::kRoot}, "t2");
  }
  static void expect_refused(const pb::WatchResponse& answer, const std::string& reason) {
    EXPECT_TRUE(answer.created() && answer.canceled());
    EXPECT_EQ(answer.watch_id(), -1);
    EXPECT_EQ(answer.cancel_reason(), reason);
  }

  SteppedEnv env;
  ImmediateEnv at_once;
  env::Worker reader{at_once};
  WatchHub hub{env, context, reader};
};

TEST_F(WatchHubTest, AWatchThatIsCanceledAtOnceIsReportedAsCreatedFirst) {
  Stream stream{router, {}};
  stream.create("k");
  stream.cancel(0);
  settle();
  ASSERT_EQ(stream.call.sent().size(), 2U);
  EXPECT_TRUE(stream.answer(0).created());
  EXPECT_FALSE(stream.answer(0).canceled());
  EXPECT_TRUE(stream.answer(1).canceled());
}

// The Java client jetcd opens a stream for each watch, and closes only its own side.
TEST_F(WatchHubTest, AStreamEndsWhenItsClientHasClosedItsSideAndNoWatchIsLeft) {
  const rpc::Status cancelled{rpc::Code::kCancelled, "etcdserver: watch canceled"};
  Stream stream{router, {}};
  stream.create("k");
  settle();
  stream.cancel(0);
  stream.handler->on_half_close();
  settle();
  EXPECT_TRUE(stream.answer(1).canceled());
  EXPECT_EQ(stream.call.answered<pb::WatchResponse>().status, cancelled);

  Stream refused{router, {}};
  refused.create("b", "a");
  refused.handler->on_half_close();
  env.turn();
  EXPECT_FALSE(refused.call.is_finished()) << "it was not told why";
  settle();
  expect_refused(refused.answer(0), status_of(fault::kWatchRangeEmpty).message);
  EXPECT_TRUE(refused.call.answered<pb::WatchResponse>().status.ok());
}

TEST_F(WatchHubTest, WatchesContinueAfterTheClientHasClosedItsSide) {
  backend.tell([this](kv::AppliedBatch& applied) { hub.applied(applied); });
  Stream stream{router, {}};
  stream.create("k");
  stream.handler->on_half_close();
  settle();
  propose(kv::PutRequest{"k", "v"});
  settle();
  EXPECT_EQ(stream.answer(1).events_size(), 1);
  EXPECT_FALSE(stream.call.is_finished());
}

TEST_F(WatchHubTest, ANegativeRevisionIsRefused) {
  propose(kv::PutRequest{"k", "v"});
  for (const int revision : {-1, -3}) {
    Stream stream{router, {}};
    stream.create_from(revision);
    settle();
    ASSERT_EQ(stream.call.sent().size(), 1U);
    expect_refused(stream.answer(0), "etcdserver: mvcc: required revision has been compacted");
  }
}

// The range end "\0" means all keys from the first one on.
TEST_F(WatchHubTest, PermissionForOneKeyDoesNotCoverTheKeysAfterIt) {
  let_ann_read();
  Stream stream{router, "t1"};
  stream.create("k", std::string(1, '\0'));
  settle();
  expect_refused(stream.answer(0), reason_of(status_of(kv::StoreRefusal::kPermissionDenied)));
}

TEST_F(WatchHubTest, ALargeRevisionIsSentInFragments) {
  const std::string large(1'000'000, 'v');
  kv::TxnRequest txn;
  for (const char* key : {"a", "b", "c"}) {
    txn.success.push_back({kv::PutRequest{key, large}});
  }
  propose(txn);
  propose(kv::PutRequest{"d", "v"});
  Stream stream{router, {}};
  pb::WatchRequest request;
  request.mutable_create_request()->set_key("a");
  request.mutable_create_request()->set_range_end("e");
  request.mutable_create_request()->set_start_revision(2);
  request.mutable_create_request()->set_fragment(true);
  stream.handler->on_message(rpc::encode(request).text());
  settle();
  ASSERT_EQ(stream.call.sent().size(), 5U);
  EXPECT_TRUE(stream.answer(1).fragment() && stream.answer(2).fragment());
  EXPECT_FALSE(stream.answer(3).fragment() || stream.answer(4).fragment());
}

TEST_F(WatchHubTest, AWatchWithoutAStartRevisionReceivesNoEarlierChanges) {
  propose(kv::PutRequest{"k", "old"});
  Stream stream{router, {}};
  stream.create("k");
  settle();
  EXPECT_EQ(stream.call.sent().size(), 1U);
  EXPECT_TRUE(stream.answer(0).created());
}

TEST_F(WatchHubTest, IdenticalResponsesAreEncodedOnlyOnce) {
  backend.tell([this](kv::AppliedBatch& applied) { hub.applied(applied); });
  std::vector<std::unique_ptr<Stream>> streams;
  for (int i = 0; i < 5; ++i) {
    streams.push_back(std::make_unique<Stream>(router, ""));
  }
  streams[0]->create("k");
  streams[1]->create("k");
  streams[2]->create("k", {}, 7);
  streams[3]->create("k", {}, 7, true);
  streams[4]->create("j", "l", 7, true);
  settle();
  propose(kv::PutRequest{"k", "old"});
  propose(kv::TxnRequest{{}, {{kv::PutRequest{"j", "new"}}, {kv::PutRequest{"k", "new"}}}, {}});
  settle();
  const auto bytes = [&](int i) { return streams[i]->call.sent().at(2).text().data(); };
  EXPECT_EQ(bytes(0), bytes(1));
  EXPECT_EQ(streams[1]->answer(2).watch_id(), 0);
  EXPECT_EQ(streams[2]->answer(2).watch_id(), 7);
  EXPECT_FALSE(streams[2]->answer(2).events(0).has_prev_kv());
  EXPECT_EQ(streams[3]->answer(2).events(0).prev_kv().value(), "old");
  EXPECT_EQ(streams[3]->answer(2).events_size(), 1);
  EXPECT_EQ(streams[4]->answer(2).events_size(), 2);
}

TEST_F(WatchHubTest, InvalidRequestsAreRefusedInOrder) {
  Stream stream{router, {}};
  stream.create("k", {}, 7);
  stream.create("b", "a");
  stream.create("k", {}, 7);
  settle();
  EXPECT_TRUE(stream.answer(0).created() && !stream.answer(0).canceled());
  expect_refused(stream.answer(1), "mvcc: watcher range is empty");
  expect_refused(stream.answer(2), "mvcc: duplicate watch ID provided on the WatchStream");
}

// Clients match responses to requests by their order, even if there is no leader for a long time.
TEST_F(WatchHubTest, RequestsBeforeTheStoreIsReadyAreAnsweredInOrder) {
  backend.start_without_leader();
  Stream stream{router, {}};
  stream.create("k", {}, 7);
  stream.create("b", "a");
  settle();
  stream.create("l", {}, 8);
  settle();
  EXPECT_TRUE(stream.call.sent().empty());
  backend.recover();
  settle();
  EXPECT_EQ(stream.answer(0).watch_id(), 7);
  expect_refused(stream.answer(1), "mvcc: watcher range is empty");
  EXPECT_EQ(stream.answer(2).watch_id(), 8);
}

TEST_F(WatchHubTest, ThousandsOfWaitingRequestsAreHandledInSeveralTurnsAndInOrder) {
  backend.start_without_leader();
  Stream stream{router, {}};
  for (int i = 0; i < 2'500; ++i) {
    stream.create("k");
  }
  env.turn();
  backend.recover();
  env.turn();  // the hub reads the store once more, successfully
  env.turn();
  EXPECT_EQ(hub.sizes().watches, 1'000U);
  stream.create("k", {}, 7'000);
  settle();
  settle();
  ASSERT_EQ(stream.call.sent().size(), 2'501U);
  EXPECT_EQ(stream.answer(2'499).watch_id(), 2'499);
  EXPECT_EQ(stream.answer(2'500).watch_id(), 7'000);
}

TEST_F(WatchHubTest, RequestsToABusyMemberAreAnsweredLaterAndInOrder) {
  Stream stream{router, {}};
  stream.create("k", {}, 7);
  settle();
  backend.be_busy();
  stream.create("l", {}, 8);
  stream.create("b", "a");
  settle();
  EXPECT_EQ(stream.call.sent().size(), 1U);
  backend.recover();
  stream.create("m", {}, 9);
  env.pass(std::chrono::seconds{1});
  settle();
  ASSERT_EQ(stream.call.sent().size(), 4U);
  EXPECT_TRUE(stream.answer(1).watch_id() == 8 && !stream.answer(1).canceled());
  expect_refused(stream.answer(2), "mvcc: watcher range is empty");
  EXPECT_EQ(stream.answer(3).watch_id(), 9);
}

// If only the watch is canceled, clients renew their token and watch again. If the whole stream
// ended, they would give up.
TEST_F(WatchHubTest, AnInvalidTokenEndsTheWatchAndNotTheStream) {
  kv::AppliedBatch enabled;
  enabled.auth_enabled = true;
  tokens.applied(enabled);
  Stream stream{router, "old"};
  stream.create("k");
  settle();
  expect_refused(stream.answer(0), reason_of(status_of(fault::kInvalidToken)));
  EXPECT_FALSE(stream.call.is_finished());
}

// A client may use one stream for all its watches, for months.
TEST_F(WatchHubTest, AStreamSurvivesChangesOfTheAuthRulesAndItsTokenIsCheckedForEachWatch) {
  enable_auth();
  let_in(std::string{kv::kRoot}, "t1");
  const std::int64_t revision = backend.store().auth().revision();

  Stream stream{router, "t1"};
  stream.create("a");
  settle();
  EXPECT_TRUE(stream.answer(0).created() && !stream.answer(0).canceled());
  propose(kv::RoleAddRequest{"another"});
  ASSERT_GT(backend.store().auth().revision(), revision);
  stream.create("b");
  settle();
  EXPECT_TRUE(stream.answer(1).created() && !stream.answer(1).canceled())
      << stream.answer(1).cancel_reason();
  now += std::chrono::minutes{6};
  stream.create("c");
  settle();
  expect_refused(stream.answer(2), reason_of(status_of(fault::kInvalidToken)));
  EXPECT_EQ(hub.sizes().watches, 2U);
}

// A busy hub may handle changes from before and after the revocation in one turn.
TEST_F(WatchHubTest, AClientReceivesNoChangesFromAfterItLostItsReadPermission) {
  let_ann_read();
  Stream anns{router, "t1"};
  Stream roots{router, "t2"};
  anns.create("k");
  roots.create("k");
  settle();
  propose(kv::PutRequest{"k", "for all"});
  propose(kv::UserRevokeRoleRequest{"ann", "reader"});
  propose(kv::PutRequest{"k", "not for ann"});
  settle();
  ASSERT_EQ(anns.call.sent().size(), 3U);
  EXPECT_EQ(anns.answer(1).events(0).kv().value(), "for all");
  EXPECT_EQ(anns.answer(2).cancel_reason(),
            reason_of(status_of(kv::StoreRefusal::kPermissionDenied)));
  ASSERT_EQ(roots.call.sent().size(), 3U);
  EXPECT_EQ(roots.answer(2).events(0).kv().value(), "not for ann");
}

TEST_F(WatchHubTest, NoEventsAreSentWhileABusyMemberCannotCheckPermissions) {
  let_ann_read();
  Stream anns{router, "t1"};
  Stream roots{router, "t2"};
  anns.create("k");
  roots.create("k");
  settle();
  backend.be_busy();
  propose(kv::UserRevokeRoleRequest{"ann", "reader"});
  propose(kv::PutRequest{"k", "not for ann"});
  settle();
  EXPECT_EQ(anns.call.sent().size() + roots.call.sent().size(), 2U);
  backend.recover();
  env.pass(std::chrono::seconds{1});
  settle();
  ASSERT_EQ(anns.call.sent().size(), 2U);
  EXPECT_EQ(anns.answer(1).cancel_reason(),
            reason_of(status_of(kv::StoreRefusal::kPermissionDenied)));
  ASSERT_EQ(roots.call.sent().size(), 2U);
  EXPECT_EQ(roots.answer(1).events(0).kv().value(), "not for ann");
}

TEST_F(WatchHubTest, AFailedStoreEndsTheStreamsWithAnErrorThatSendsClientsToAnotherMember) {
  let_ann_read();
  Stream roots{router, "t2"};
  roots.create("k");
  settle();
  backend.lose_store();
  propose(kv::UserRevokeRoleRequest{"ann", "reader"});
  propose(kv::PutRequest{"k", "for nobody"});
  settle();
  EXPECT_EQ(roots.call.sent().size(), 1U);
  EXPECT_EQ(roots.call.answered<pb::WatchResponse>().status, status_of(fault::kStoreFailed));

  Stream late{router, "t2"};
  late.create("k");
  settle();
  EXPECT_EQ(late.call.sent().size(), 0U) << "a refused watch would not be created elsewhere";
  EXPECT_EQ(late.call.answered<pb::WatchResponse>().status, status_of(fault::kStoreFailed));
}

TEST_F(WatchHubTest, AWatchReceivesNoProgressBeforeItsStart) {
  backend.tell([this](kv::AppliedBatch& applied) { hub.applied(applied); });
  Stream stream{router, {}};
  pb::WatchRequest request;
  request.mutable_create_request()->set_key("k");
  request.mutable_create_request()->set_start_revision(3);
  request.mutable_create_request()->set_progress_notify(true);
  stream.handler->on_message(rpc::encode(request).text());
  request.mutable_progress_request();
  stream.handler->on_message(rpc::encode(request).text());
  settle();
  env.pass(std::chrono::hours{1});
  settle();
  ASSERT_EQ(stream.call.sent().size(), 1U);

  propose(kv::PutRequest{"k", "v"});
  env.pass(std::chrono::hours{1});
  settle();
  ASSERT_EQ(stream.call.sent().size(), 3U) << "the requested and the periodic notification";
  EXPECT_EQ(stream.answer(1).header().revision(), 2);
  EXPECT_EQ(stream.answer(2).header().revision(), 2);
}

class ColdPreviousValues : public WatchHubTest {
 protected:
  // Replaces the value of k twice. Only the first of the previous values is not cached.
  ColdPreviousValues() {
    propose(kv::PutRequest{"k", "1"});
    backend.tell([this](kv::AppliedBatch& applied) { hub.applied(applied); });
    hub.begin(backend.store());
    stream.create("k", {}, 0, /*prev_kv=*/true);
    settle();
    backend.set_cold(true);
    propose(kv::PutRequest{"k", "2"});
    propose(kv::PutRequest{"k", "3"});
  }
  void finish_reads() {
    env.run_helpers();
    settle();
  }

  Stream stream{router, {}};
};

TEST_F(ColdPreviousValues, DelayLaterEventsButNoWritesAndSurviveACompaction) {
  propose(kv::CompactRequest{4});
  ASSERT_TRUE(backend.store().clean(100).has_value());
  settle();
  ASSERT_EQ(stream.call.sent().size(), 1U);
  finish_reads();
  ASSERT_EQ(stream.call.sent().size(), 3U);
  EXPECT_EQ(stream.answer(1).events(0).prev_kv().value(), "1");
  EXPECT_EQ(stream.answer(2).events(0).prev_kv().value(), "2");
  EXPECT_EQ(hub.sizes().pending, 0U);
}

// Kubernetes waits for such a notification before it answers a list from its cache.
TEST_F(ColdPreviousValues, DelayAProgressNotificationUntilItCoversAllAnsweredWrites) {
  pb::WatchRequest request;
  request.mutable_progress_request();
  stream.handler->on_message(rpc::encode(request).text());
  settle();
  finish_reads();
  ASSERT_EQ(stream.call.sent().size(), 4U);
  EXPECT_EQ(stream.answer(3).events_size(), 0);
  EXPECT_EQ(stream.answer(3).header().revision(), 4);
}

TEST_F(ColdPreviousValues, DoNotMergeProgressRequestsForDifferentRevisions) {
  pb::WatchRequest request;
  request.mutable_progress_request();
  stream.handler->on_message(rpc::encode(request).text());
  propose(kv::PutRequest{"k", std::string(10'000, 'v')});
  env.run_helpers();
  propose(kv::PutRequest{"k", "after a value that is too large for RecentValues"});
  stream.handler->on_message(rpc::encode(request).text());
  settle();
  ASSERT_EQ(stream.call.sent().size(), 5U);
  EXPECT_EQ(stream.answer(4).header().revision(), 5);
  finish_reads();
  ASSERT_EQ(stream.call.sent().size(), 7U);
  EXPECT_EQ(stream.answer(6).events_size(), 0);
  EXPECT_EQ(stream.answer(6).header().revision(), 6);
}

TEST_F(ColdPreviousValues, AreNotSkippedBecauseAnotherWatchStartsAtANewerRevision) {
  Stream other{router, {}};
  other.create("k");
  settle();
  finish_reads();
  EXPECT_EQ(stream.call.sent().size(), 3U);
  ASSERT_EQ(other.call.sent().size(), 1U);
  EXPECT_EQ(other.answer(0).header().revision(), 4);
}

TEST_F(ColdPreviousValues, OfSeveralBatchesAreReadSideBySide) {
  backend.set_cold(false);
  const std::string large(10'000, 'v');
  propose(kv::PutRequest{"k", large});
  backend.set_cold(true);
  propose(kv::PutRequest{"k", "4"});
  EXPECT_EQ(env.run_helpers(), 2);
}

TEST_F(ColdPreviousValues, ComeFromTheHistoryIfTheyDoNotFitIntoTheQueue) {
  context.settings.watches.max_pending_bytes = 0;
  finish_reads();
  std::string previous;
  for (std::size_t i = 1; i < stream.call.sent().size(); ++i) {
    const pb::WatchResponse response = stream.answer(i);
    for (const auto& event : response.events()) {
      previous += event.prev_kv().value();
    }
  }
  EXPECT_EQ(previous, "12");
  EXPECT_EQ(stream.call.sent().size(), 2U) << "a read of the history sends both events at once";
}

TEST_F(ColdPreviousValues, CountInTheQueueBeforeTheyAreRead) {
  finish_reads();
  const std::string large(10'000, 'v');
  const std::vector<std::string> keys{"a", "b", "c", "d"};
  for (const std::string& key : keys) {
    propose(kv::PutRequest{key, large});
  }
  Stream other{router, {}};
  other.create("a", "e", 0, /*prev_kv=*/true);
  settle();
  context.settings.watches.max_pending_bytes = 25'000;
  backend.set_cold(true);
  for (const std::string& key : keys) {
    propose(kv::PutRequest{key, "small"});
  }
  EXPECT_EQ(env.run_helpers(), 2) << "only two previous values fit into the queue";
  settle();
  std::vector<std::string> received;
  for (std::size_t i = 1; i < other.call.sent().size(); ++i) {
    const pb::WatchResponse response = other.answer(i);
    for (const auto& event : response.events()) {
      EXPECT_EQ(event.prev_kv().value(), large);
      received.push_back(event.kv().key());
    }
  }
  EXPECT_EQ(received, keys);
}

TEST_F(ColdPreviousValues, ReleaseTheWaitingBatchesOverSeveralTurns) {
  for (int i = 0; i < 100; ++i) {
    propose(kv::PutRequest{"k", "v"});
  }
  settle();
  env.run_helpers();
  env.turn();
  EXPECT_EQ(stream.call.sent().size(), 1 + context.settings.watches.waiting_tasks_per_turn);
  settle();
  EXPECT_EQ(stream.call.sent().size(), 103U);
}

TEST_F(WatchHubTest, ALargeBatchForManyWatchesReachesEachOfThemOnce) {
  backend.tell([this](kv::AppliedBatch& applied) { hub.applied(applied); });
  constexpr std::size_t kWatches = 400;
  Stream stream{router, {}};
  for (std::size_t i = 0; i < kWatches; ++i) {
    stream.create("k", "l");
  }
  settle();
  // The first batch needs too many comparisons for one turn, and the second one too many bytes.
  for (const auto& [count, value] :
       {std::pair{300, std::string{}}, std::pair{2, std::string(5000, 'v')}}) {
    std::deque<std::string> keys;
    kv::TxnRequest transaction;
    for (int i = 0; i < count; ++i) {
      transaction.success.push_back(
          {kv::PutRequest{keys.emplace_back("k" + std::to_string(i)), value}});
    }
    const std::size_t before = stream.call.sent().size();
    propose(transaction);
    env.set_clock_step(std::chrono::milliseconds{1});
    env.turn();
    EXPECT_LT(stream.call.sent().size(), before + kWatches / 2);
    env.set_clock_step({});
    settle();
    ASSERT_EQ(stream.call.sent().size(), before + kWatches);
    for (std::size_t i = 0; i < kWatches; ++i) {
      const pb::WatchResponse response = stream.answer(before + i);
      ASSERT_EQ(response.watch_id(), static_cast<std::int64_t>(i));
      ASSERT_EQ(response.events_size(), count);
    }
  }
}

TEST_F(WatchHubTest, TheWatchesOfAClosedStreamAreRemovedOverSeveralTurns) {
  Stream stream{router, {}};
  for (int i = 0; i < 2500; ++i) {
    stream.create("k");
  }
  settle();
  stream.handler.reset();
  env.turn();
  EXPECT_GT(hub.sizes().watches, 1000U);
  settle();
  EXPECT_EQ(hub.sizes().watches, 0U);
  EXPECT_EQ(hub.sizes().streams, 0U);
}

TEST_F(WatchHubTest, LongKeysReduceThePermittedNumberOfWatches) {
  SteppedEnv own_env;
  context.settings.watches.max_watches = 10;
  WatchHub small{own_env, context, reader};
  TestCall call{""};
  const auto stream = small.open(call.reply());
  pb::WatchRequest request;
  request.mutable_create_request()->set_key(std::string(1000, 'k'));
  for (int i = 0; i < 10; ++i) {
    small.handle_request(stream, {}, request);
    own_env.turn();
  }
  EXPECT_EQ(small.sizes().watches, 3U);
}

}  // namespace
}  // namespace quorate::server
