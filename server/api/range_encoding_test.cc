#include "server/api/range_encoding.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "server/api/etcd_conversion.h"
#include "server/grpc/typed_handlers.h"
#include "server/store/store_fixture_test.h"

namespace quorate::server {
namespace {

template <class Message>
Message encode_and_decode(const pb::ResponseHeader& header, const kv::StoreOutcome& outcome) {
  for (kv::RangeReader* reader : kv::unread_ranges(outcome.response)) {
    while (!reader->has_found_all()) {
      reader->find();
    }
  }
  BytesBuilder out{max_encoded_size(outcome.response)};
  EXPECT_TRUE(encode_read(header, outcome, /*piece_bytes=*/1000, out).has_value());
  Message message;
  EXPECT_TRUE(rpc::decode(out.text(), message));
  return message;
}

TEST(RangeEncoding, ATransactionWithTheLongestNumbersFitsAndEqualsItsMessage) {
  pb::TxnResponse expected;
  expected.mutable_header()->set_cluster_id(UINT64_MAX);
  expected.mutable_header()->set_member_id(UINT64_MAX);
  expected.mutable_header()->set_raft_term(UINT64_MAX);
  expected.mutable_header()->set_revision(-1);
  const Bytes text = Bytes::copy_of(std::string(300'000, 'x'));
  const kv::KeyValue pair{text, -1, -1, -1, text, -1};
  const kv::TxnResponse nested{0, true, {{kv::RangeResponse{-1, {20, pair}, true, -1}}}};
  const kv::TxnResponse txn{
      -1, true, {{kv::PutResponse{-1, pair}}, {nested}, {kv::DeleteRangeResponse{-1, -1, {pair}}}}};
  fill(expected, txn);
  const auto decoded = encode_and_decode<pb::TxnResponse>(expected.header(), {.response = txn});
  EXPECT_TRUE(decoded.SerializeAsString() == expected.SerializeAsString());
}

TEST(RangeEncoding, AnUnreadRangeSeesOnlyTheEarlierWritesOfItsTransaction) {
  kv::StoreFixture fixture;
  for (int i = 0; i < 1100; ++i) {
    fixture.put("k" + std::to_string(i), "old");
  }
  fixture.put("y", "old");
  kv::TxnRequest request;
  request.success = {{kv::PutRequest{"x", "earlier"}},
                     {kv::StoreFixture::all()},
                     {kv::PutRequest{"y", "later"}},
                     {kv::PutRequest{"z", "later"}}};
  const kv::StoreOutcome outcome = fixture.apply(request);
  ASSERT_NE(outcome.view, nullptr);
  const auto range = encode_and_decode<pb::TxnResponse>({}, outcome).responses(1).response_range();
  ASSERT_EQ(range.kvs_size(), 1102);
  EXPECT_EQ(range.count(), 1102);
  EXPECT_EQ(range.kvs(1100).value(), "earlier");
  EXPECT_EQ(range.kvs(1101).value(), "old");
}

}  // namespace
}  // namespace quorate::server
