#include "server/watch/watch_hub.h"

#include <gtest/gtest.h>

#include <deque>

#include <numeric>
#include <string>
#include <vector>

#include "server/calls/service_fixture_test.h"
#include "tests/support/immediate_env.h"
#include "tests/support/stepped_env.h"

namespace quorate::server {
namespace {

class WatchWakesTest : public ServiceTest {
 protected:
  WatchWakesTest() {
    context.settings.watches.checks_invariants = true;
    context.settings.watches.max_pending_bytes = 1'000;
    backend.tell([this](kv::AppliedBatch& applied) { hub.applied(applied); });
    hub.begin(backend.store());
  }
  void put(const std::string& key) {
    kv::PutRequest request;
    request.key = key;
    backend.propose({{}, request}, [](const rpc::Status& status, const kv::StoreOutcome&) {
      EXPECT_TRUE(status.ok());
    });
  }
  WatchStreamId watch(TestCall& call, const std::string& key, std::int64_t from = 0) {
    const auto stream = hub.open(call.reply());
    pb::WatchRequest request;
    request.mutable_create_request()->set_key(key);
    request.mutable_create_request()->set_start_revision(from);
    hub.handle_request(stream, {}, request);
    env.turn();  // the hub checks whether the store is ready
    env.turn();  // the hub requests a snapshot
    env.turn();  // the hub receives the snapshot
    env.turn();  // the hub receives the history
    return stream;
  }
  // Changes a key while the client has no room for data, so that its watch misses the change.
  void miss_one(TestCall& call) {
    call.crowd();
    put("a");
    env.turn();
    call.leave_room();
  }
  static pb::WatchResponse last_of(const TestCall& call) {
    pb::WatchResponse response;
    EXPECT_TRUE(!call.sent().empty() && rpc::decode(call.sent().back().text(), response));
    return response;
  }

  SteppedEnv env;
  ImmediateEnv at_once;
  env::Worker reader{at_once};
  WatchHub hub{env, context, reader};
};

TEST_F(WatchWakesTest, ChangesDoNotWakeTheHubWhileNoStreamIsOpen) {
  put("a");
  EXPECT_EQ(env.wakes(), 0);
  TestCall call{""};
  const auto stream = watch(call, "a");
  const int before = env.wakes();
  put("a");
  EXPECT_EQ(env.wakes(), before + 1);
  env.turn();
  hub.close(stream);
  env.turn();
  const int after = env.wakes();
  put("a");
  EXPECT_EQ(env.wakes(), after);
}

TEST_F(WatchWakesTest, AnEventIsPendingUntilTheHubHasSentIt) {
  put("a");
  EXPECT_EQ(hub.sizes().pending, 0U);  // the store sends no events while no stream is open
  TestCall call{""};
  const auto stream = watch(call, "a");
  put("a");
  put("a");
  EXPECT_EQ(hub.sizes().pending, 2U);
  env.turn();
  EXPECT_EQ(hub.sizes().pending, 0U);
  hub.close(stream);
  env.turn();
}

TEST_F(WatchWakesTest, AWatchStartsAfterTheChangesFromBeforeItsStream) {
  for (int life = 0; life < 2; ++life) {
    put("a");
    put("a");
    const std::int64_t before = backend.store().keys().revision();
    TestCall call{""};
    const auto stream = watch(call, "a");
    EXPECT_TRUE(last_of(call).created());
    EXPECT_EQ(last_of(call).header().revision(), before);
    put("a");
    env.turn();
    ASSERT_EQ(last_of(call).events_size(), 1);
    EXPECT_EQ(last_of(call).events(0).kv().mod_revision(), before + 1);
    hub.close(stream);
    env.turn();
  }
}

TEST_F(WatchWakesTest, AWatchOfASlowClientCatchesUpWhenTheClientHasRoom) {
  TestCall call{""};
  const auto stream = watch(call, "a");
  env.turn();  // the watch becomes live
  call.crowd();
  put("a");
  put("a");
  env.turn();
  EXPECT_EQ(call.sent().size(), 1U);
  call.leave_room();
  env.turn();  // the hub requests a snapshot
  env.turn();  // the hub reads history
  env.turn();
  EXPECT_EQ(last_of(call).events_size(), 2);
  hub.close(stream);
  env.turn();
}

TEST_F(WatchWakesTest, OnlyTheWatchesOfItsKeysFallBehindALargeDeletion) {
  context.settings.watches.comparisons_per_turn = 5;
  for (const char* key : {"b", "c", "d", "e", "f", "g"}) {
    put(key);
  }
  TestCall outside{""};
  TestCall inside{""};
  const auto streams = {watch(outside, "a"), watch(inside, "g")};
  backend.propose({{}, kv::DeleteRangeRequest{.key = "b", .range_end = "z"}}, [](auto&&...) {});
  put("a");
  env.turn();
  EXPECT_EQ(last_of(outside).events_size(), 1);
  EXPECT_EQ(last_of(inside).events_size(), 0);
  env.turn();  // the hub receives a snapshot
  env.turn();  // the hub receives the history
  env.turn();
  EXPECT_EQ(last_of(inside).events_size(), 1);
  for (const auto stream : streams) {
    hub.close(stream);
  }
  env.turn();
}

TEST_F(WatchWakesTest, AWatchCatchesUpAfterTheMemberWasBusy) {
  TestCall call{""};
  const auto stream = watch(call, "a");
  miss_one(call);
  backend.be_busy();
  env.turn();  // the hub requests a snapshot
  env.turn();  // the hub reads history
  env.turn();
  EXPECT_EQ(call.sent().size(), 1U);
  backend.recover();
  env.pass(std::chrono::seconds{1});
  env.turn();
  env.turn();
  env.turn();
  EXPECT_EQ(last_of(call).events_size(), 1);
  hub.close(stream);
  env.turn();
}

// Hundreds of clients may reconnect together. Each would otherwise read the changes of all keys.
TEST_F(WatchWakesTest, AWatchOfAnUnchangedKeyReadsNoHistory) {
  put("a");
  put("b");
  TestCall call{""};
  const auto stream = watch(call, "a", 3);
  EXPECT_EQ(hub.sizes().behind, 0U);
  TestCall another{""};
  const auto other = watch(another, "a", 2);
  EXPECT_EQ(last_of(another).events_size(), 1);
  put("a");
  env.turn();
  for (const TestCall* each : {&call, &another}) {
    ASSERT_EQ(last_of(*each).events_size(), 1);
    EXPECT_EQ(last_of(*each).events(0).kv().mod_revision(), 4);
  }
  EXPECT_EQ(call.sent().size(), 2U);
  hub.close(stream);
  hub.close(other);
  env.turn();
}

TEST_F(WatchWakesTest, AHubThatCannotKeepUpLimitsItsMemoryAndLosesNoEvents) {
  TestCall call{""};
  const auto stream = watch(call, "a");
  std::vector<std::int64_t> revisions;
  std::size_t read = 1;
  const auto read_on = [&] {
    for (int i = 0; i < 9; ++i) {
      env.turn();
    }
    for (; read < call.sent().size(); ++read) {
      pb::WatchResponse response;
      ASSERT_TRUE(rpc::decode(call.sent()[read].text(), response));
      for (const auto& event : response.events()) {
        revisions.push_back(event.kv().mod_revision());
      }
    }
  };
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 100; ++i) {
      put("a");
    }
    EXPECT_LT(hub.sizes().pending, 20U);
    env.turn();  // the store sends batches again, while the watch reads the missed ones
    put("a");
    read_on();
    EXPECT_EQ(hub.sizes().pending, 0U);
    EXPECT_EQ(hub.sizes().behind, 0U);
  }
  std::vector<std::int64_t> all(303);
  std::iota(all.begin(), all.end(), 2);
  EXPECT_EQ(revisions, all);
  hub.close(stream);
  env.turn();
}

TEST_F(WatchWakesTest, AProgressResponseWithoutWatchesHasTheRevisionOfTheStore) {
  put("a");
  TestCall call{""};
  const auto stream = hub.open(call.reply());
  pb::WatchRequest request;
  request.mutable_progress_request();
  hub.handle_request(stream, {}, request);
  env.turn();  // the hub checks whether the store is ready
  env.turn();
  EXPECT_EQ(last_of(call).header().revision(), backend.store().keys().revision());
}

TEST_F(WatchWakesTest, TheWatchesOfAStalledClientLetTheHubSleep) {
  TestCall call{""};
  const auto stream = watch(call, "a");
  call.crowd();
  put("a");
  env.turn();
  env.pass(std::chrono::seconds{10});
  env.turn();
  EXPECT_GT(env.alarm(), env.now() + std::chrono::seconds{10});
  EXPECT_EQ(hub.sizes().behind, 1U);
  EXPECT_FALSE(call.is_stalled()) << "a watch gets backpressure, and does not end";
  call.leave_room();
  for (int i = 0; i < 4; ++i) {
    env.turn();
  }
  put("a");
  env.turn();
  EXPECT_EQ(call.sent().size(), 3U);
  call.crowd();
  put("a");
  env.turn();
  hub.close(stream);
  EXPECT_EQ(hub.sizes().behind, 0U);
}

TEST_F(WatchWakesTest, ABatchWithTooManyEventsPausesOnlyTheWatchesOfItsKeys) {
  constexpr std::size_t kCount = 320;
  for (std::size_t i = 0; i < kCount; ++i) {
    put("a" + std::to_string(i));
  }
  TestCall call{""};
  const auto stream = watch(call, "other");
  pb::WatchRequest request;
  request.mutable_create_request()->set_key("a");
  request.mutable_create_request()->set_range_end("b");
  for (std::size_t i = 0; i < kCount; ++i) {
    hub.handle_request(stream, {}, request);
  }
  env.turn();
  env.turn();
  call.crowd();
  propose(kv::DeleteRangeRequest{.key = "a", .range_end = "b"});
  env.turn();
  EXPECT_EQ(hub.sizes().behind, kCount);
  call.leave_room();
  env.turn();
  EXPECT_EQ(hub.sizes().events, kCount * kCount);
}

TEST_F(WatchWakesTest, ManyWatchesThatCatchUpSendOnlyWhatTheirClientReads) {
  context.settings.watches.round_bytes = 25'000;
  propose(kv::PutRequest{"a", std::string(10'000, 'v')});
  TestCall call{"", std::make_shared<rpc::MessageMemory>(rpc::MessageLimits{.call_bytes = 25'000})};
  call.read_slowly();
  const auto stream = hub.open(call.reply());
  pb::WatchRequest request;
  request.mutable_create_request()->set_key("a");
  request.mutable_create_request()->set_start_revision(1);
  for (int i = 0; i < 30; ++i) {
    hub.handle_request(stream, {}, request);
  }
  for (std::uint64_t round = 1; round <= 10; ++round) {
    for (int i = 0; i < 9; ++i) {
      env.turn();
    }
    EXPECT_EQ(hub.sizes().events, 3 * round);
    call.read_all();
  }
}

// Has room for the permit of one large revision.
std::shared_ptr<rpc::MessageMemory> scarce_memory() {
  return std::make_shared<rpc::MessageMemory>(
      rpc::MessageLimits{.ordinary_bytes = 2000, .large_memory = 8000, .call_bytes = 1000});
}

TEST_F(WatchWakesTest, WatchersShareThePermitOfAnEventAndWaitIfThereIsNone) {
  const auto memory = std::make_shared<rpc::MessageMemory>(
      rpc::MessageLimits{.small_bytes = 1000, .ordinary_memory = 8000});
  std::deque<TestCall> clients;
  for (int i = 0; i < 5; ++i) {
    watch(clients.emplace_back("", memory), "a");
    clients.back().read_slowly();
  }
  const auto events_after_some_turns = [&] {
    for (int i = 0; i < 9; ++i) {
      env.run_helpers();
      env.turn();
    }
    return hub.sizes().events;
  };
  propose(kv::PutRequest{"a", std::string(5000, 'v')});
  EXPECT_EQ(events_after_some_turns(), 5U);
  propose(kv::PutRequest{"a", std::string(5000, 'w')});
  EXPECT_EQ(events_after_some_turns(), 5U);
  EXPECT_EQ(memory->waiting_responses(), 5U);
  for (std::uint64_t events = 6; events <= 10; ++events) {
    std::ranges::for_each(clients, &TestCall::read_all);
    EXPECT_GE(events_after_some_turns(), events);
  }
}

// Deletes ten values of 1,000 bytes under a watch with `prev_kv`.
class LargeRevisionTest : public WatchWakesTest {
 protected:
  explicit LargeRevisionTest(
      std::shared_ptr<rpc::MessageMemory> shared = std::make_shared<rpc::MessageMemory>())
      : memory(std::move(shared)) {}

  void delete_under_watch() {
    for (int i = 0; i < 10; ++i) {
      propose(kv::PutRequest{"a" + std::to_string(i), std::string(1000, 'v')});
    }
    pb::WatchRequest request;
    request.mutable_create_request()->set_key("a");
    request.mutable_create_request()->set_range_end("b");
    request.mutable_create_request()->set_prev_kv(true);
    client_stream = watch(client, "other");
    hub.handle_request(client_stream, {}, request);
    env.turn();
    env.turn();
    propose(kv::DeleteRangeRequest{.key = "a", .range_end = "b"});
    env.run_helpers();
    env.turn();
    EXPECT_EQ(hub.sizes().events, 0U) << "the event loop has encoded the events";
    env.turn();
    env.turn();
  }

  const std::shared_ptr<rpc::MessageMemory> memory;
  TestCall client{"", memory};
  WatchStreamId client_stream = 0;
};

TEST_F(LargeRevisionTest, IsReadInPiecesAndSentInOneResponse) {
  context.settings.watches.previous = {.bytes = 3000, .records_per_read = 3};
  backend.set_cold(true);
  delete_under_watch();
  const pb::WatchResponse response = last_of(client);
  ASSERT_EQ(response.events_size(), 10);
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(response.events(i).prev_kv().key(), "a" + std::to_string(i));
  }
}

TEST_F(LargeRevisionTest, CancelsOnlyItsWatchIfItExceedsTheLargestResponse) {
  context.settings.watches.recent_batch_bytes = 5000;
  client.limit_messages(9000);
  delete_under_watch();
  EXPECT_TRUE(last_of(client).canceled());
  EXPECT_EQ(hub.sizes().events, 0U);
  EXPECT_EQ(hub.sizes().watches, 1U);
}

// The test decides when the worker reads the history.
using SteppedReaderTest = ServiceTest;

TEST_F(SteppedReaderTest, AChunkKeepsItsMemoryWhileItIsReadEvenIfItsClientHasLeft) {
  const auto memory = scarce_memory();
  propose(kv::PutRequest{"a", std::string(5000, 'v')});
  SteppedEnv hub_env;
  SteppedEnv reader_env;
  env::Worker reader{reader_env};
  TestCall client{"", memory};
  WatchHub hub{hub_env, context, reader};
  hub.begin(backend.store());
  const auto has_free_memory_after_some_turns = [&] {
    for (int i = 0; i < 9; ++i) {
      hub_env.turn();
    }
    return memory->responses(8000).try_acquire({}, 8000) != nullptr;
  };
  pb::WatchRequest request;
  request.mutable_create_request()->set_key("a");
  request.mutable_create_request()->set_start_revision(1);
  const WatchStreamId stream = hub.open(client.reply());
  hub.handle_request(stream, {}, request);
  ASSERT_TRUE(has_free_memory_after_some_turns());
  reader_env.turn();  // the worker finds that the chunk is large
  ASSERT_FALSE(has_free_memory_after_some_turns());
  hub.close(stream);
  EXPECT_FALSE(has_free_memory_after_some_turns());
  reader_env.turn();
  EXPECT_TRUE(has_free_memory_after_some_turns());
}

// One client is receiving a deletion that fills the memory for large chunks. Another one wants it.
class FullMemoryTest : public LargeRevisionTest {
 protected:
  FullMemoryTest() : LargeRevisionTest(scarce_memory()) {
    context.settings.watches.recent_batch_bytes = 5000;
    waiter.set_connection(1);  // otherwise it would wait because of the limit per connection
    client.read_slowly();
    delete_under_watch();
    run_hub();
    EXPECT_EQ(hub.sizes().events, 10U);
    pb::WatchRequest request;
    request.mutable_create_request()->set_key("a");
    request.mutable_create_request()->set_range_end("b");
    request.mutable_create_request()->set_prev_kv(true);
    request.mutable_create_request()->set_start_revision(backend.store().keys().revision());
    hub.handle_request(hub.open(waiter.reply()), {}, request);
    run_hub();
    EXPECT_EQ(hub.sizes().events, 10U) << "the second watch has not waited";
  }
  void run_hub() {
    for (int i = 0; i < 9; ++i) {
      env.turn();
    }
  }

  TestCall waiter{"", memory};
};

TEST_F(FullMemoryTest, ALargeRevisionWaitsUntilTheEarlierOneIsReceived) {
  client.read_all();
  run_hub();
  EXPECT_EQ(last_of(waiter).events_size(), 10);
}

TEST_F(FullMemoryTest, AClientThatDisconnectsFreesTheMemory) {
  client.hang_up();
  hub.close(client_stream);
  run_hub();
  EXPECT_EQ(last_of(waiter).events_size(), 10);
}

TEST_F(FullMemoryTest, AWaitingWatchLearnsThatItsRevisionWasCompacted) {
  put("other");
  const std::int64_t revision = backend.store().keys().revision();
  propose(kv::CompactRequest{.revision = revision});
  client.read_all();
  run_hub();
  EXPECT_TRUE(last_of(waiter).canceled());
  EXPECT_EQ(last_of(waiter).compact_revision(), revision);
}

TEST_F(FullMemoryTest, AWaitingWatchWhoseClientBecomesSlowKeepsNoMemory) {
  waiter.crowd();
  client.read_all();
  run_hub();
  EXPECT_TRUE(memory->responses(8000).try_acquire({}, 8000));
  waiter.leave_room();
  run_hub();
  EXPECT_EQ(last_of(waiter).events_size(), 10);
}

TEST_F(FullMemoryTest, ASmallRevisionDoesNotWait) {
  TestCall other{"", memory};
  watch(other, "a0", backend.store().keys().revision());
  EXPECT_EQ(last_of(other).events_size(), 1);
}

}  // namespace
}  // namespace quorate::server
