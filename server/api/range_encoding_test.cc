#include "server/api/range_encoding.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "server/api/etcd_conversion.h"
#include "server/grpc/typed_handlers.h"

namespace quorate::server {
namespace {

std::string by_message(const pb::ResponseHeader& header, const kv::RangeResponse& response) {
  pb::RangeResponse message;
  *message.mutable_header() = header;
  fill(message, response);
  return std::string{rpc::encode(message).text()};
}

// These sizes and numbers are on both sides of the limits at which a varint needs one more byte.
TEST(RangeEncoding, IsTheSameAsThatOfTheMessage) {
  pb::ResponseHeader header;
  kv::RangeResponse response;
  EXPECT_EQ(encode_range(header, response, SIZE_MAX)->text(), by_message(header, response));
  header.set_cluster_id(UINT64_MAX);
  header.set_revision(128);
  for (const std::size_t size : {0, 1, 127, 128, 16383, 16384, 300'000}) {
    for (const std::int64_t number :
         {INT64_MIN, INT64_C(-1), INT64_C(0), INT64_C(127), INT64_MAX}) {
      response.kvs.push_back({Bytes::copy_of(std::string(size % 1000, 'k')), number, 128, number,
                              Bytes::copy_of(std::string(size, '\0')), number});
      response.more = !response.more;
      response.count = number;
      EXPECT_TRUE(encode_range(header, response, SIZE_MAX)->text() == by_message(header, response))
          << size << " bytes, " << number;
    }
  }
}

}  // namespace
}  // namespace quorate::server
