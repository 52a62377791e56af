#include "server/api/pair_encoding.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/api/etcd_conversion.h"
#include "server/proto/watch.pb.h"

namespace quorate::server {
namespace {

TEST(PairEncoding, WritesTheSameBytesAsProtobuf) {
  const Bytes key = Bytes::copy_of(std::string_view{"key"});
  const std::vector<kv::KeyValue> pairs{
      {},
      {.key = key, .mod_revision = 7, .value = {}},
      {key, 1, 128, INT64_MAX, Bytes::copy_of(std::string(20'000, 'v')), -1}};
  for (const kv::KeyValue& pair : pairs) {
    for (const bool is_put : {false, true}) {
      for (const bool with_previous : {false, true}) {
        pb::WatchResponse expected;
        mvccpb::Event& message = *expected.add_events();
        message.set_type(is_put ? mvccpb::Event::PUT : mvccpb::Event::DELETE);
        fill(*message.mutable_kv(), pair);
        if (with_previous) {
          fill(*message.mutable_prev_kv(), pairs.back());
        }
        const kv::EventKind kind = is_put ? kv::EventKind::kPut : kv::EventKind::kDelete;
        BytesBuilder out{expected.ByteSizeLong()};
        append_event(pb::WatchResponse::kEventsFieldNumber, {kind, {}, pair, {}, pairs.back()},
                     with_previous, out);
        EXPECT_TRUE(out.text() == expected.SerializeAsString());
      }
    }
  }
}

}  // namespace
}  // namespace quorate::server
