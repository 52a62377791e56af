// Encodes key-value pairs and events as fields of protobuf messages. The bytes are those that the
// generated classes would write, but the values are not first copied into such a class.
#pragma once

#include <cstddef>
#include <string_view>

#include "quorate/raft/bytes.h"
#include "server/store/key_value.h"

namespace quorate::server {

// These functions append the field with the number `field`, whose type is mvccpb.KeyValue or
// mvccpb.Event. Requires: `out` has room for it, and `field` is less than 16.
void append_pair(int field, const kv::KeyValue& pair, BytesBuilder& out);
void append_event(int field, const kv::ChangeEvent& event, bool with_previous, BytesBuilder& out);

// The maximum size of the tag and the length that append_key() writes in front of a key.
inline constexpr std::size_t kMaxKeyOverhead = 6;
// Appends a field of the type `bytes`. Requires: `out` has room, and `field` is less than 16.
void append_key(int field, std::string_view key, BytesBuilder& out);

}  // namespace quorate::server
