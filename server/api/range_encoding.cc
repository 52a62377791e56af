#include "server/api/range_encoding.h"

#include <tuple>
#include <utility>

#include "base/assert.h"
#include "server/api/etcd_conversion.h"
#include "server/proto/kv.pb.h"

namespace quorate::server {
namespace {

// The maximum size in bytes of an encoded pair without its key and value. It is also the maximum
// size of the encoded response without its pairs.
constexpr std::size_t kMaxEncodingOverhead = 96;

}  // namespace

// Encodes the answer as several messages of the same type, one after the other. Protobuf readers
// merge them into one.
std::optional<Bytes> encode_range(const pb::ResponseHeader& header, kv::RangeResponse response,
                                  std::size_t max_bytes) {
  QUORATE_ASSERT(response.unread == nullptr);
  std::size_t room = kMaxEncodingOverhead;
  for (const kv::KeyValue& pair : response.kvs) {
    room += kMaxEncodingOverhead + pair.key.size() + pair.value.size();
  }
  BytesBuilder encoded{room};
  const auto append = [&](const pb::RangeResponse& part) {
    const std::size_t size = part.ByteSizeLong();
    const bool fits = encoded.size() + size <= max_bytes;
    if (fits) {
      std::uint8_t* at = reinterpret_cast<std::uint8_t*>(encoded.extend(size).data());
      std::ignore = part.SerializeWithCachedSizesToArray(at);
    }
    return fits;
  };
  pb::RangeResponse part;
  *part.mutable_header() = header;
  bool fits = append(part);
  part.clear_header();
  for (kv::KeyValue& pair : response.kvs) {
    part.clear_kvs();
    fill(*part.add_kvs(), std::exchange(pair, {}));
    fits = fits && append(part);
  }
  part.clear_kvs();
  part.set_more(response.more);
  part.set_count(response.count);
  fits = fits && append(part);
  return fits ? std::optional{encoded.finish()} : std::nullopt;
}

}  // namespace quorate::server
