#include "server/services/services.h"

#include "server/calls/service_fixture_test.h"
#include "server/proto/kv.pb.h"
#include "tests/support/immediate_env.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

class KvServiceTest : public ServiceTest {
 protected:
  KvServiceTest() { add_kv_service(router, context, long_reads); }

  auto put(const std::string& key, const std::string& value) {
    pb::PutRequest request;
    request.set_key(key);
    request.set_value(value);
    return call<pb::PutResponse>("/etcdserverpb.KV/Put", request);
  }
  auto range(const pb::RangeRequest& request) {
    return call<pb::RangeResponse>("/etcdserverpb.KV/Range", request);
  }
  auto get(const std::string& key) {
    pb::RangeRequest request;
    request.set_key(key);
    return range(request);
  }
};

// A follower's read waits for the leader's confirmation, and the auth rules can change meanwhile.
TEST_F(KvServiceTest, AReadUsesTheAuthRulesOfTheMomentWhenItIsExecuted) {
  put("k", "v");
  enable_auth();
  const std::string root{kv::kRoot};
  let_in(root, "t");
  pb::RangeRequest one;
  one.set_key("k");
  pb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = one;
  const auto range_status = [&] {
    return call<pb::RangeResponse>("/etcdserverpb.KV/Range", one, "t").status;
  };
  const auto txn_status = [&] {
    return call<pb::TxnResponse>("/etcdserverpb.KV/Txn", txn, "t").status;
  };
  backend.before_looking([this] { change_rules(); });
  EXPECT_TRUE(range_status().ok());
  backend.before_looking([this] { change_rules(); });
  EXPECT_TRUE(txn_status().ok());
  const auto shut_out = [&] {
    change_rules();
    let_in(root, "");
  };
  backend.before_looking(shut_out);
  EXPECT_EQ(range_status(), status_of(fault::kInvalidToken));
  let_in(root, "t");
  backend.before_looking(shut_out);
  EXPECT_EQ(txn_status(), status_of(fault::kInvalidToken));
}

// A member that lags behind proposes a command with an outdated auth revision. When this member
// receives the refusal, it has applied the current rules.
TEST_F(KvServiceTest, APutWithAnOutdatedAuthRevisionIsProposedAgain) {
  enable_auth();
  const std::string root{kv::kRoot};
  let_in(root, "t");
  propose(kv::UserAddRequest{"ann", "", true});  // `tokens` does not know this change yet
  backend.tell([this](kv::AppliedBatch& applied) { tokens.applied(applied); });
  pb::PutRequest request;
  request.set_key("k");
  request.set_value("v");
  const auto put_as = [&](const std::string& token) {
    return call<pb::PutResponse>("/etcdserverpb.KV/Put", request, token).status;
  };
  EXPECT_EQ(put_as("t"), rpc::Status{});
  EXPECT_EQ(backend.store().keys().revision(), 2);
  propose(kv::UserAddRequest{"bob", "", true});
  let_in(root, "");
  let_in("ann", "a");
  EXPECT_EQ(put_as("t"), status_of(fault::kInvalidToken));
  EXPECT_EQ(put_as("a"), status_of(kv::StoreRefusal::kPermissionDenied));
}

TEST_F(KvServiceTest, AnInvalidRequestIsRefusedBeforeItIsLogged) {
  EXPECT_EQ(put("", "x").status, status_of(kv::StoreRefusal::kEmptyKey));
  EXPECT_EQ(get("").status, status_of(kv::StoreRefusal::kEmptyKey));
  pb::TxnRequest twice;
  for (int i = 0; i < 2; ++i) {
    twice.add_success()->mutable_request_put()->set_key("k");
  }
  EXPECT_EQ(call<pb::TxnResponse>("/etcdserverpb.KV/Txn", twice).status,
            status_of(kv::StoreRefusal::kDuplicateKey));
  pb::TxnRequest nothing;
  nothing.add_failure()->mutable_request_txn()->add_success();
  EXPECT_EQ(call<pb::TxnResponse>("/etcdserverpb.KV/Txn", nothing).status,
            status_of(kv::StoreRefusal::kKeyNotFound));
  pb::TxnRequest many;
  for (std::size_t i = 0; i <= context.settings.max_txn_ops; ++i) {
    many.add_success()->mutable_request_range()->set_key("k");
  }
  EXPECT_EQ(call<pb::TxnResponse>("/etcdserverpb.KV/Txn", many).status,
            status_of(kv::StoreRefusal::kTooManyOperations));
  EXPECT_EQ(backend.proposals(), 0);
}

TEST_F(KvServiceTest, AFailureOfTheStoreIsReportedToClientsAndLogged) {
  EXPECT_TRUE(put("a", "1").status.ok());
  backend.break_disk();
  const rpc::Status failed{rpc::Code::kUnavailable,
                           "this member's store has failed; its log says why"};
  EXPECT_EQ(get("a").status, failed);
  EXPECT_EQ(put("a", "2").status, failed);
  EXPECT_EQ(backend.failure(), "the disk is broken");
}

TEST_F(KvServiceTest, WithoutALeaderSerializableReadsAreServed) {
  EXPECT_TRUE(put("a", "1").status.ok());
  backend.fail_with(fault::kNoLeader);
  EXPECT_EQ(put("a", "2").status, status_of(fault::kNoLeader));
  EXPECT_EQ(get("a").status, status_of(fault::kNoLeader));
  pb::RangeRequest old;
  old.set_key("a");
  old.set_serializable(true);
  EXPECT_EQ(range(old).response.kvs(0).value(), "1");
}

// A member that is cut off has old data. In this data, a client could see a lock that it has lost.
TEST_F(KvServiceTest, ATransactionReadsOldDataOnlyIfAllItsRangesAllowThat) {
  backend.fail_with(fault::kNoLeader);
  pb::TxnRequest request;
  const auto status = [&] { return call<pb::TxnResponse>("/etcdserverpb.KV/Txn", request).status; };
  request.add_compare()->set_key("lock");
  EXPECT_EQ(status(), status_of(fault::kNoLeader));
  pb::RangeRequest& range = *request.add_success()->mutable_request_range();
  range.set_key("a");
  range.set_serializable(true);
  EXPECT_TRUE(status().ok());
  pb::TxnRequest& nested = *request.add_failure()->mutable_request_txn();
  nested.add_compare()->set_key("lock");
  EXPECT_EQ(status(), status_of(fault::kNoLeader));
  *nested.add_success()->mutable_request_range() = range;
  EXPECT_TRUE(status().ok());
  nested.mutable_success(0)->mutable_request_range()->set_serializable(false);
  EXPECT_EQ(status(), status_of(fault::kNoLeader));
}

TEST_F(KvServiceTest, AReadWaitsUntilTheClientHasRoom) {
  ASSERT_TRUE(put("a", "old").status.ok());
  pb::TxnRequest txn;
  txn.add_success()->mutable_request_range()->set_key("a");
  TestCall ranging{{}};
  TestCall reading{{}};
  ranging.crowd();
  reading.crowd();
  const auto range = router.find("/etcdserverpb.KV/Range")->begin(ranging);
  range->on_message(rpc::encode(txn.success(0).request_range()).text());
  const auto read = router.find("/etcdserverpb.KV/Txn")->begin(reading);
  read->on_message(rpc::encode(txn).text());
  ASSERT_TRUE(put("a", "new").status.ok());
  EXPECT_FALSE(ranging.is_finished() || reading.is_finished());
  ranging.leave_room();
  reading.leave_room();
  EXPECT_EQ(ranging.answered<pb::RangeResponse>().response.kvs(0).value(), "new");
  const auto response = reading.answered<pb::TxnResponse>().response;
  EXPECT_EQ(response.responses(0).response_range().kvs(0).value(), "new");
}

TEST_F(KvServiceTest, ATransactionThatOnlyReadsIsNotLogged) {
  pb::TxnRequest request;
  request.add_success()->mutable_request_range()->set_key("a");
  EXPECT_TRUE(call<pb::TxnResponse>("/etcdserverpb.KV/Txn", request).status.ok());
  EXPECT_EQ(backend.proposals(), 0);
}

TEST_F(KvServiceTest, APhysicalCompactionDeletesAllObsoleteData) {
  for (int i = 0; i < 20; ++i) {
    EXPECT_TRUE(put("a", std::to_string(i)).status.ok());
  }
  pb::CompactionRequest request;
  request.set_revision(20);
  request.set_physical(true);
  const auto call_it = [&] {
    return call<pb::CompactionResponse>("/etcdserverpb.KV/Compact", request).status;
  };
  EXPECT_TRUE(call_it().ok());
  EXPECT_GE(backend.store().keys().cleaned().main, 20);
  EXPECT_EQ(call_it(), status_of(kv::StoreRefusal::kCompacted));
}

TEST_F(KvServiceTest, ARangeAboveTheMessageLimitIsRefused) {
  ASSERT_TRUE(put("a", std::string(300'000, 'a')).status.ok());
  const auto status_with_limit = [this](std::size_t limit) {
    pb::RangeRequest request;
    request.set_key("a");
    TestCall call{""};
    call.limit_messages(limit);
    router.find("/etcdserverpb.KV/Range")->begin(call)->on_message(rpc::encode(request).text());
    return call.answered<pb::RangeResponse>().status;
  };
  EXPECT_TRUE(status_with_limit(300'100).ok());
  EXPECT_EQ(status_with_limit(300'000), rpc::answer_too_large(300'000));
}

TEST_F(KvServiceTest, TheWorkerReadsALongRangeFromAView) {
  SteppedEnv env;
  LongReads worker{env, context};
  rpc::Router with_worker;
  add_kv_service(with_worker, context, worker);
  constexpr int kMany = 200;
  for (int i = 0; i < kMany; ++i) {
    ASSERT_TRUE(put("k" + std::to_string(1000 + i), "old").status.ok());
  }
  pb::RangeRequest request;
  request.set_key("k");
  request.set_range_end("l");
  TestCall held{{}};
  const auto handler = with_worker.find("/etcdserverpb.KV/Range")->begin(held);
  handler->on_message(rpc::encode(request).text());
  EXPECT_EQ(held.answered<pb::RangeResponse>().status.code, rpc::Code::kUnknown)
      << "the applier has read it itself";
  ASSERT_TRUE(put("k1000", "new").status.ok());
  env.turn();
  const auto found = held.answered<pb::RangeResponse>();
  ASSERT_TRUE(found.status.ok()) << found.status.message;
  EXPECT_EQ(found.response.kvs_size(), kMany);
  EXPECT_EQ(found.response.kvs(0).value(), "old");
  EXPECT_EQ(found.response.header().revision(), kMany + 1);
  // A short range is answered before the worker runs.
  request.set_limit(3);
  TestCall quick{{}};
  const auto short_handler = with_worker.find("/etcdserverpb.KV/Range")->begin(quick);
  short_handler->on_message(rpc::encode(request).text());
  EXPECT_EQ(quick.answered<pb::RangeResponse>().response.kvs_size(), 3);
}

TEST_F(KvServiceTest, TheWorkerReadsLargeValues) {
  SteppedEnv env;
  LongReads worker{env, context};
  rpc::Router with_worker;
  add_kv_service(with_worker, context, worker);
  for (const char* key : {"a", "b", "c"}) {
    ASSERT_TRUE(put(key, std::string(200'000, *key)).status.ok());
  }
  pb::RangeRequest request;
  request.set_key("a");
  request.set_range_end("z");
  TestCall held{{}};
  const auto handler = with_worker.find("/etcdserverpb.KV/Range")->begin(held);
  handler->on_message(rpc::encode(request).text());
  EXPECT_EQ(held.answered<pb::RangeResponse>().status.code, rpc::Code::kUnknown)
      << "the applier has read it itself";
  env.turn();
  const auto found = held.answered<pb::RangeResponse>();
  ASSERT_EQ(found.response.kvs_size(), 3);
  EXPECT_EQ(found.response.kvs(2).value(), std::string(200'000, 'c'));
}

TEST_F(KvServiceTest, ALongRangeIsNotReadIfTheClientHasLeft) {
  SteppedEnv env;
  LongReads worker{env, context};
  rpc::Router with_worker;
  add_kv_service(with_worker, context, worker);
  ASSERT_TRUE(put("a", std::string(300'000, 'a')).status.ok());
  pb::RangeRequest request;
  request.set_key("a");
  TestCall held{{}};
  const auto handler = with_worker.find("/etcdserverpb.KV/Range")->begin(held);
  handler->on_message(rpc::encode(request).text());
  held.hang_up();
  env.run_helpers();
  env.turn();
  EXPECT_FALSE(held.is_finished());
}

TEST_F(KvServiceTest, TheWorkerReadsTheLargeResultsOfATransaction) {
  SteppedEnv env;
  LongReads worker{env, context};
  rpc::Router with_worker;
  add_kv_service(with_worker, context, worker);
  for (const char* key : {"a", "b", "c"}) {
    ASSERT_TRUE(put(key, std::string(200'000, *key)).status.ok());
  }
  pb::TxnRequest reading;
  pb::RangeRequest& range = *reading.add_success()->mutable_request_range();
  range.set_key("a");
  range.set_range_end("z");
  pb::TxnRequest nesting;
  *nesting.add_success()->mutable_request_txn() = reading;
  nesting.add_success()->mutable_request_put()->set_key("a");
  TestCall read{{}};
  const auto reader = with_worker.find("/etcdserverpb.KV/Txn")->begin(read);
  reader->on_message(rpc::encode(reading).text());
  TestCall written{{}};
  const auto writer = with_worker.find("/etcdserverpb.KV/Txn")->begin(written);
  writer->on_message(rpc::encode(nesting).text());
  EXPECT_FALSE(read.is_finished() || written.is_finished()) << "the applier has read it";
  pb::CompactionRequest compaction;
  compaction.set_revision(5);
  compaction.set_physical(true);
  ASSERT_TRUE(call<pb::CompactionResponse>("/etcdserverpb.KV/Compact", compaction).status.ok());
  for (int i = 0; i < 4; ++i) {  // the worker runs one function in each call
    env.turn();
  }
  const auto before = read.answered<pb::TxnResponse>().response;
  EXPECT_EQ(before.header().revision(), 4);
  EXPECT_EQ(before.responses(0).response_range().kvs(0).value().size(), 200'000U);
  const auto after = written.answered<pb::TxnResponse>().response;
  const auto& nested = after.responses(0).response_txn().responses(0).response_range();
  EXPECT_EQ(nested.header().revision(), 4);
  ASSERT_EQ(nested.kvs_size(), 3);
  EXPECT_EQ(nested.kvs(0).value().size(), 200'000U);
  EXPECT_EQ(after.responses(1).response_put().header().revision(), 5);
}

TEST_F(KvServiceTest, TheWorkerCountsALongRange) {
  SteppedEnv env;
  LongReads worker{env, context};
  rpc::Router with_worker;
  add_kv_service(with_worker, context, worker);
  for (int i = 0; i < 2000; ++i) {
    propose(kv::PutRequest{"k" + std::to_string(i), ""});
  }
  pb::RangeRequest request;
  request.set_key("k");
  request.set_range_end("l");
  request.set_count_only(true);
  TestCall held{{}};
  with_worker.find("/etcdserverpb.KV/Range")->begin(held)->on_message(rpc::encode(request).text());
  EXPECT_FALSE(held.is_finished());
  propose(kv::DeleteRangeRequest{"k", "l"});
  env.turn();
  EXPECT_EQ(held.answered<pb::RangeResponse>().response.count(), 2000);
}

// The memory for responses is enough for one value of the key `large`, and one read may wait.
class ColdReads : public KvServiceTest {
 protected:
  ColdReads() {
    add_kv_service(with_worker, context, worker);
    put("a", "old a");
    put("b", "old b");
    backend.set_cold(true);
  }
  template <class Request>
  std::unique_ptr<TestCall> begin(const std::string& method, const Request& request) {
    auto call = std::make_unique<TestCall>("");
    with_worker.find("/etcdserverpb.KV/" + method)
        ->begin(*call)
        ->on_message(rpc::encode(request).text());
    EXPECT_FALSE(call->is_finished());
    return call;
  }
  std::unique_ptr<TestCall> begin_get(const std::string& key) {
    pb::RangeRequest request;
    request.set_key(key);
    return begin("Range", request);
  }

  SteppedEnv env;
  LongReads worker{env, context};
  rpc::Router with_worker;
};

TEST_F(ColdReads, RunSideBySideAndReturnTheValuesOfTheirRevision) {
  const auto first = begin_get("a");
  const auto second = begin_get("b");
  ASSERT_TRUE(put("a", "new a").status.ok());
  propose(kv::CompactRequest{backend.store().keys().revision()});
  ASSERT_TRUE(backend.store().clean(100).has_value());
  EXPECT_EQ(env.run_helpers(), 2) << "each read has its own actor, which is not that of long reads";
  const auto found = first->answered<pb::RangeResponse>().response;
  ASSERT_EQ(found.kvs_size(), 1);
  EXPECT_EQ(found.kvs(0).value(), "old a");
  EXPECT_EQ(found.count(), 1);
  EXPECT_EQ(found.header().revision(), 3);
  EXPECT_EQ(second->answered<pb::RangeResponse>().response.kvs(0).value(), "old b");
}

TEST_F(ColdReads, OfAPreviousValueDelayOnlyTheResponseOfTheirOwnWrite) {
  pb::PutRequest request;
  request.set_key("a");
  request.set_prev_kv(true);
  const auto write = begin("Put", request);
  EXPECT_EQ(put("a", "later").response.header().revision(), 5);
  env.run_helpers();
  EXPECT_EQ(write->answered<pb::PutResponse>().response.prev_kv().value(), "old a");
}

TEST_F(ColdReads, OfComparedValuesAreLeftToTheWorkerIfTheTransactionOnlyReads) {
  pb::TxnRequest request;
  pb::Compare& compare = *request.add_compare();
  compare.set_key("a");
  compare.set_target(pb::Compare::VALUE);
  compare.set_value("old a");
  const auto txn = begin("Txn", request);
  ASSERT_TRUE(put("a", "new a").status.ok());
  for (int turns = 0; turns < 10; ++turns) {
    env.turn();
  }
  EXPECT_TRUE(txn->answered<pb::TxnResponse>().response.succeeded());
}

TEST_F(ColdReads, WaitUntilTheClientHasRoom) {
  const auto read = begin_get("a");
  read->crowd();
  env.run_helpers();
  EXPECT_FALSE(read->is_finished());
}

class LargeResponses : public KvServiceTest {
 protected:
  LargeResponses() {
    add_kv_service(limited, context, worker);
    put("large", std::string(600'000, 'v'));
    put("small", std::string(300'000, 'v'));
  }
  // The call keeps its response in memory until it is destroyed.
  std::unique_ptr<TestCall> read(const std::string& key, bool writes = false) {
    pb::TxnRequest request;
    request.add_success()->mutable_request_range()->set_key(key);
    if (writes) {
      request.add_success()->mutable_request_put()->set_key("other");
    }
    auto call = std::make_unique<TestCall>("", memory);
    call->read_slowly();
    limited.find("/etcdserverpb.KV/Txn")->begin(*call)->on_message(rpc::encode(request).text());
    run();
    return call;
  }
  std::unique_ptr<TestCall> begin_list(const std::string& first, const std::string& end,
                                       rpc::ConnectionId connection) {
    pb::RangeRequest request;
    request.set_key(first);
    request.set_range_end(end);
    auto call = std::make_unique<TestCall>("", memory);
    call->set_connection(connection);
    limited.find("/etcdserverpb.KV/Range")->begin(*call)->on_message(rpc::encode(request).text());
    return call;
  }
  void run() {
    env.run_helpers();
    env.turn();
    env.run_helpers();
  }
  // Compacts a deletion of all keys, and returns how many of them the index still has.
  std::size_t keys_after_a_compaction() {
    propose(kv::DeleteRangeRequest{"a", "z"});
    propose(kv::CompactRequest{put("z", "").response.header().revision()});
    while (*backend.store().clean(1000)) {
    }
    return backend.store().keys().index().size() - 1;
  }
  static rpc::Status end_of(const std::unique_ptr<TestCall>& call) {
    return call->answered<pb::TxnResponse>().status;
  }

  SteppedEnv env;
  LongReads worker{env, context};
  rpc::Router limited;
  const std::shared_ptr<rpc::MessageMemory> memory =
      std::make_shared<rpc::MessageMemory>(rpc::MessageLimits{
          .ordinary_bytes = 400'000, .large_memory = 1'000'000, .memory_with_index = 2'000'000});
};

TEST_F(LargeResponses, WaitUntilEarlierOnesAreSent) {
  auto first = read("large");
  const auto second = read("large");
  EXPECT_TRUE(end_of(first).ok());
  EXPECT_TRUE(end_of(read("small")).ok());
  EXPECT_FALSE(second->is_finished());
  first.reset();
  run();
  EXPECT_TRUE(end_of(second).ok());
}

TEST_F(LargeResponses, FailIfTheyDoNotFitBesideTheIndex) {
  memory->set_index_bytes(1'500'000);
  EXPECT_EQ(end_of(read("large")), rpc::answer_too_large(500'000));
  memory->set_index_bytes(3'000'000);
  EXPECT_TRUE(end_of(read("small")).ok());
}

TEST_F(LargeResponses, OfABurstAllWait) {
  std::vector<std::unique_ptr<TestCall>> calls;
  for (int i = 0; i < 100; ++i) {
    calls.push_back(read("large", /*writes=*/i % 10 == 0));
  }
  EXPECT_EQ(memory->waiting_responses(), 99U);
  for (auto& call : calls) {
    ASSERT_TRUE(end_of(call).ok());
    call.reset();
    run();
  }
}

TEST_F(LargeResponses, DoNotDelayTheSmallListOfAnotherConnection) {
  for (int i = 0; i < 100; ++i) {
    put("x" + std::to_string(i), "v");
  }
  const auto large = begin_list("large", "", 1);
  const auto small = begin_list("x", "y", 2);
  ASSERT_FALSE(small->is_finished()) << "the list is too long for the applier";
  env.turn();
  env.turn();
  EXPECT_EQ(small->answered<pb::RangeResponse>().response.kvs_size(), 100);
  EXPECT_FALSE(large->is_finished());
  EXPECT_EQ(env.run_helpers(), 1);
  EXPECT_TRUE(large->is_finished());
}

TEST_F(LargeResponses, AndColdReadsHaveSeparateThreads) {
  std::vector<std::unique_ptr<TestCall>> large;
  const auto roomy =
      std::make_shared<rpc::MessageMemory>(rpc::MessageLimits{.ordinary_bytes = 400'000});
  pb::RangeRequest request;
  request.set_key("large");
  for (int i = 0; i < 20; ++i) {
    TestCall& call = *large.emplace_back(std::make_unique<TestCall>("", roomy));
    limited.find("/etcdserverpb.KV/Range")->begin(call)->on_message(rpc::encode(request).text());
    env.turn();
  }
  EXPECT_EQ(env.run_helpers(), context.settings.long_reads.large_readers);
}

TEST_F(LargeResponses, ATransactionThatOnlyReadsLeavesTheWriteQueue) {
  EXPECT_TRUE(read("missing")->is_readmitted);
  EXPECT_FALSE(read("missing", /*writes=*/true)->is_readmitted);
}

TEST_F(LargeResponses, ATransactionStaysParsedOnlyWithAPermit) {
  rpc::MemoryQueue& ordinary = memory->responses(1);
  rpc::Permit first = ordinary.try_acquire({100}, memory->limits().ordinary_memory / 2);
  const rpc::Permit second = ordinary.try_acquire({101}, memory->limits().ordinary_memory / 2);
  const auto waiting = read("large");
  EXPECT_EQ(ordinary.waiting(), 1U);
  first.reset();
  run();
  EXPECT_TRUE(end_of(waiting).ok());
}

TEST_F(LargeResponses, OfDifferentConnectionsAreReadInTurns) {
  std::vector<std::unique_ptr<TestCall>> calls;
  for (const rpc::ConnectionId connection : {1U, 1U, 1U, 2U}) {
    calls.push_back(begin_list("large", "", connection));
  }
  run();
  run();
  EXPECT_TRUE(calls[0]->is_finished() && calls[3]->is_finished());
  EXPECT_FALSE(calls[1]->is_finished());
}

TEST_F(LargeResponses, ToReadsDoNotPinTheIndexWhileTheyWait) {
  auto first = read("large");
  const auto second = read("large");
  EXPECT_EQ(keys_after_a_compaction(), 0U);
  first.reset();
  run();
  EXPECT_TRUE(end_of(second).ok());
}

TEST_F(LargeResponses, ToWritesPinTheIndexOnlyUntilTheyExpire) {
  const auto first = read("large");
  const auto write = read("large", /*writes=*/true);
  EXPECT_GT(keys_after_a_compaction(), 0U);
  env.pass(4 * memory->limits().stall_timeout);
  run();
  EXPECT_EQ(end_of(write), rpc::response_expired());
  write->hang_up();
  EXPECT_EQ(keys_after_a_compaction(), 0U);
}

TEST_F(LargeResponses, ToAWriteWaitForTheirClientButNotForever) {
  pb::PutRequest request;
  request.set_key("small");
  request.set_ignore_value(true);
  request.set_prev_kv(true);
  TestCall slow{""};
  TestCall stalled{""};
  for (TestCall* call : {&slow, &stalled}) {
    call->crowd();
    limited.find("/etcdserverpb.KV/Put")->begin(*call)->on_message(rpc::encode(request).text());
    env.run_helpers();
    env.turn();
    EXPECT_FALSE(call->is_finished());
  }
  slow.leave_room();
  env.turn();
  const auto previous = slow.answered<pb::PutResponse>().response.prev_kv();
  EXPECT_EQ(previous.value().size(), 300'000U);
  EXPECT_EQ(previous.version(), 1);
  env.pass(4 * memory->limits().stall_timeout);
  run();
  EXPECT_TRUE(slow.answered<pb::PutResponse>().status.ok());
  EXPECT_EQ(stalled.answered<pb::PutResponse>().status, rpc::response_expired());
}

TEST_F(LargeResponses, ToADeletionAreReadByTheWorkerEvenAfterACompaction) {
  pb::DeleteRangeRequest request;
  request.set_key("a");
  request.set_range_end("z");
  request.set_prev_kv(true);
  TestCall call{""};
  limited.find("/etcdserverpb.KV/DeleteRange")
      ->begin(call)
      ->on_message(rpc::encode(request).text());
  EXPECT_FALSE(call.is_finished()) << "the applier has read the values";
  propose(kv::CompactRequest{put("large", "new").response.header().revision()});
  EXPECT_FALSE(backend.store().clean(100).value());
  env.turn();
  const auto response = call.answered<pb::DeleteRangeResponse>().response;
  EXPECT_EQ(response.deleted(), 2);
  ASSERT_EQ(response.prev_kvs_size(), 2);
  EXPECT_EQ(response.prev_kvs(0).value().size(), 600'000U);
  EXPECT_EQ(response.prev_kvs(1).key(), "small");
}

TEST_F(LargeResponses, TheWorkerComparesLargeValuesAsTheyWereAndServesRangesMeanwhile) {
  pb::TxnRequest request;
  for (int i = 0; i < 100; ++i) {  // more than a writing transaction may compare
    pb::Compare& compare = *request.add_compare();
    compare.set_key("a");
    compare.set_range_end("z");
    compare.set_target(pb::Compare::VALUE);
    compare.set_result(pb::Compare::GREATER);
    compare.set_value("u");
  }
  request.add_success()->mutable_request_range()->set_key("large");
  TestCall call{""};
  limited.find("/etcdserverpb.KV/Txn")->begin(call)->on_message(rpc::encode(request).text());
  put("large", "a");
  EXPECT_TRUE(end_of(read("small")).ok());
  EXPECT_FALSE(call.is_finished());
  for (int i = 0; i < 200; ++i) {
    env.turn();
  }
  const auto response = call.answered<pb::TxnResponse>().response;
  ASSERT_TRUE(response.succeeded());
  EXPECT_EQ(response.responses(0).response_range().kvs(0).value().size(), 600'000U);
}

TEST_F(LargeResponses, ToTheWritesOfASlowClientDoNotPileUp) {
  put("k", std::string(10'000, 'v'));
  pb::TxnRequest request;
  request.add_success()->mutable_request_range()->set_key("k");
  request.add_success()->mutable_request_put()->set_key("other");
  TestCall call{""};
  call.crowd();
  limited.find("/etcdserverpb.KV/Txn")->begin(call)->on_message(rpc::encode(request).text());
  env.run_helpers();
  env.turn();
  EXPECT_FALSE(call.is_finished());
  call.leave_room();
  env.turn();
  EXPECT_GT(call.answered<pb::TxnResponse>().response.ByteSizeLong(), 10'000U);
}

}  // namespace
}  // namespace quorate::server
