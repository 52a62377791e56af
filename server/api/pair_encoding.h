// Encodes key-value pairs and events as fields of protobuf messages. The bytes are those that the
// generated classes would write, but the values are not first copied into such a class.
#pragma once

#include "quorate/bytes.h"
#include "server/store/key_value.h"

namespace quorate::server {

// These functions append the field with the number `field`, whose type is mvccpb.KeyValue or
// mvccpb.Event. Requires: `out` has room for it, and `field` is less than 16.
void append_pair(int field, const kv::KeyValue& pair, BytesBuilder& out);
void append_event(int field, const kv::ChangeEvent& event, bool with_previous, BytesBuilder& out);

}  // namespace quorate::server
