// Encodes the response to a range one pair at a time, so that large values are not in memory twice.
#pragma once

#include <cstddef>
#include <optional>

#include "quorate/bytes.h"
#include "server/proto/header.pb.h"
#include "server/store/response.h"

namespace quorate::server {

// Returns the encoded etcdserverpb::RangeResponse, or nothing if it is longer than `max_bytes`
// bytes. Frees each pair as soon as it is encoded.
std::optional<Bytes> encode_range(const etcdserverpb::ResponseHeader& header,
                                  kv::RangeResponse response, std::size_t max_bytes);

}  // namespace quorate::server
