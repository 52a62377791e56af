// Encodes the response to a range, a put, a deletion or a transaction while it reads the pairs. So
// a large result is in memory only once.
#pragma once

#include <cstddef>

#include "base/result.h"
#include "quorate/raft/bytes.h"
#include "server/proto/header.pb.h"
#include "server/store/response.h"

namespace quorate::server {

// Returns an upper bound for the size of the encoded response. Requires: its readers have found all
// their keys.
std::size_t max_encoded_size(const kv::Response& response);
// Does the same without the unread pairs.
std::size_t max_size_without_unread(const kv::Response& response);
// Does the same for the pairs that one reader has found.
std::size_t max_encoded_size(const kv::RangeReader& reader);

// Appends the response to `out`, and reads `piece_bytes` at a
// time. Fails if the storage engine fails. Requires: `out` has room for max_encoded_size().
Result<void> encode_read(const etcdserverpb::ResponseHeader& header,
                         const kv::StoreOutcome& outcome, std::size_t piece_bytes,
                         BytesBuilder& out);

}  // namespace quorate::server
