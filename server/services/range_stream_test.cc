#include "server/services/services.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>

#include "server/calls/service_fixture_test.h"
#include "server/proto/kv.pb.h"
#include "tests/support/immediate_env.h"

namespace quorate::server {
namespace {

class RangeStreamTest : public ServiceTest {
 protected:
  RangeStreamTest() {
    add_kv_service(router, context, long_reads);
    add_range_stream(router, context, worker);
    request.set_key("k");
    request.set_range_end("l");
  }
  // Puts the keys k0, k1, and so on.
  void put_keys(int count, std::size_t value_bytes) {
    for (int i = 0; i < count; ++i) {
      propose(kv::PutRequest{"k" + std::to_string(i), std::string(value_bytes, 'v')});
    }
  }
  // Begins the call, which sends parts until they fill the room of the call.
  [[nodiscard]] std::unique_ptr<rpc::Handler> begin(TestCall& stream) {
    stream.read_slowly();
    auto handler = router.find("/etcdserverpb.KV/RangeStream")->begin(stream);
    handler->on_message(rpc::encode(request).text());
    return handler;
  }
  static void read_rest(TestCall& stream) {
    for (int i = 0; i < 20; ++i) {
      stream.read_all();
    }
  }
  // Replaces all keys with a single other one, and compacts the history.
  void delete_and_compact() {
    propose(kv::DeleteRangeRequest{"k", "l"});
    propose(kv::PutRequest{"other", ""});
    propose(kv::CompactRequest{backend.store().keys().revision()});
  }
  std::size_t keys_after_cleaning() {
    while (*backend.store().clean(1000)) {
    }
    return backend.store().keys().index().size();
  }
  std::string whole_range() {
    return call<pb::RangeResponse>("/etcdserverpb.KV/Range", request).response.SerializeAsString();
  }
  static rpc::Status end_of(const TestCall& stream) {
    return stream.answered<pb::RangeStreamResponse>().status;
  }
  static std::string merged_parts(const TestCall& stream) {
    EXPECT_TRUE(end_of(stream).ok());
    pb::RangeResponse merged;
    for (const Bytes& bytes : stream.sent()) {
      EXPECT_FALSE(merged.has_header() || merged.more() || merged.count() != 0);
      pb::RangeStreamResponse part;
      EXPECT_TRUE(rpc::decode(bytes.text(), part));
      EXPECT_TRUE(merged.kvs().empty() || !part.range_response().kvs().empty())
          << "the header must come with the last pair";
      merged.MergeFrom(part.range_response());
    }
    return merged.SerializeAsString();
  }

  static constexpr std::size_t kPart = std::size_t{1} << 20U;
  pb::RangeRequest request;
  ImmediateEnv at_once;
  env::Worker worker{at_once};
};

TEST_F(RangeStreamTest, ThePartsTogetherEqualTheResponseOfRange) {
  put_keys(2500, 1);
  put_keys(3, kPart);
  const pb::RangeRequest all = request;
  for (const char* fields :
       {"", "limit: -1", "limit: 1", "limit: 1000", "limit: 1024", "limit: 2048", "limit: 1500",
        "limit: 2500", "limit: 9999", "keys_only: true", "keys_only: true limit: 1000",
        "keys_only: true revision: 2001", "count_only: true", "revision: 1200", "revision: -1",
        "sort_order: ASCEND", "key: 'k1' range_end: ''", "key: 'kz'"}) {
    request = all;
    ASSERT_TRUE(google::protobuf::TextFormat::MergeFromString(fields, &request));
    TestCall stream{""};
    const auto handler = begin(stream);
    read_rest(stream);
    EXPECT_TRUE(merged_parts(stream) == whole_range()) << fields;
  }
}

TEST_F(RangeStreamTest, AllPartsBelongToOneRevision) {
  put_keys(3, kPart);
  const std::string before = whole_range();
  TestCall stream{""};
  const auto handler = begin(stream);
  ASSERT_EQ(stream.sent().size(), 1U);
  put_keys(5, 1);
  read_rest(stream);
  EXPECT_TRUE(merged_parts(stream) == before);
}

TEST_F(RangeStreamTest, TheStreamWaitsForASlowClient) {
  put_keys(4, kPart);
  TestCall stream{""};
  stream.crowd();
  const auto handler = begin(stream);
  EXPECT_EQ(stream.sent().size(), 0U);
  stream.leave_room();
  EXPECT_EQ(stream.sent().size(), 1U);
  read_rest(stream);
  EXPECT_TRUE(merged_parts(stream) == whole_range());
}

TEST_F(RangeStreamTest, APartWithAHugeValueWaitsForItsPermit) {
  put_keys(2, kPart);
  const auto memory = std::make_shared<rpc::MessageMemory>(
      rpc::MessageLimits{.ordinary_bytes = 1000, .large_memory = kPart});
  rpc::Permit other = memory->responses(kPart).try_acquire({}, kPart);
  TestCall stream{"", memory};
  const auto handler = begin(stream);
  EXPECT_EQ(stream.sent().size(), 0U);
  other.reset();
  read_rest(stream);
  EXPECT_TRUE(merged_parts(stream) == whole_range());
}

TEST_F(RangeStreamTest, TheStreamStopsWhenItsClientLeaves) {
  put_keys(3, kPart);
  TestCall stream{""};
  auto handler = begin(stream);
  stream.hang_up();
  handler.reset();
  read_rest(stream);
  EXPECT_EQ(stream.sent().size(), 1U);
}

TEST_F(RangeStreamTest, AWaitingStreamLetsACompactionFreeTheIndexAndThenFails) {
  put_keys(2500, 1000);
  TestCall stream{""};
  const auto handler = begin(stream);
  ASSERT_FALSE(stream.is_finished());
  delete_and_compact();
  EXPECT_EQ(keys_after_cleaning(), 1U);
  read_rest(stream);
  EXPECT_EQ(end_of(stream), status_of(kv::StoreRefusal::kCompacted));
}

TEST_F(RangeStreamTest, ACompactionUpToItsRevisionDoesNotChangeAStream) {
  put_keys(2500, 1);
  put_keys(2500, 1000);
  request.set_limit(2400);
  const std::int64_t revision = backend.store().keys().revision();
  const std::string before = whole_range();
  TestCall stream{""};
  const auto handler = begin(stream);
  propose(kv::DeleteRangeRequest{"k2", "k3"});
  propose(kv::PutRequest{"k9new", ""});
  propose(kv::CompactRequest{revision});
  keys_after_cleaning();
  read_rest(stream);
  EXPECT_TRUE(merged_parts(stream) == before);
}

TEST_F(RangeStreamTest, ASlowClientIsNotStalled) {
  put_keys(4, kPart);
  TestCall stream{""};
  const auto handler = begin(stream);
  EXPECT_FALSE(stream.is_stalled());
}

TEST_F(RangeStreamTest, EachPartNeedsPermission) {
  put_keys(3, kPart);
  TestCall stream{""};
  const auto handler = begin(stream);
  enable_auth();
  read_rest(stream);
  EXPECT_EQ(stream.sent().size(), 1U);
  EXPECT_EQ(end_of(stream), status_of(kv::StoreRefusal::kUserEmpty));
}

TEST_F(RangeStreamTest, TheAuditLogRecordsTheStream) {
  std::vector<std::string> results;
  AuditLog log{tokens,
               {{"k1"}, [&](const AuditRecord& record) { results.emplace_back(record.result); }}};
  log.observe(router);
  TestCall stream{""};
  const auto handler = begin(stream);
  EXPECT_THAT(results, testing::ElementsAre("Requested", "OK"));
}

}  // namespace
}  // namespace quorate::server
