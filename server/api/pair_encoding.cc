#include "server/api/pair_encoding.h"

#include <cstdint>
#include <string_view>

#include "server/proto/mvcc.pb.h"
#include "wire/writer.h"

namespace quorate::server {
namespace {

enum class WireType : std::uint8_t { kVarint = 0, kLengthDelimited = 2 };

void write_tag(auto& out, int field, WireType type) {
  out.byte(static_cast<std::uint8_t>(field * 8 + static_cast<int>(type)));
}

// Like protobuf, these two functions omit default values.
void write_number(auto& out, int field, std::int64_t value) {
  if (value != 0) {
    write_tag(out, field, WireType::kVarint);
    out.number(static_cast<std::uint64_t>(value));
  }
}

void write_bytes(auto& out, int field, std::string_view value) {
  if (!value.empty()) {
    write_tag(out, field, WireType::kLengthDelimited);
    out.number(value.size());
    out.raw(value);
  }
}

// Calls `write_content` twice: to count the bytes of a nested message, and to write them.
void write_message(auto& out, int field, const auto& write_content) {
  wire::SizeCounter size;
  write_content(size);
  write_tag(out, field, WireType::kLengthDelimited);
  out.number(size.position());
  write_content(out);
}

void write_pair(auto& out, int field, const kv::KeyValue& pair) {
  using Message = mvccpb::KeyValue;
  write_message(out, field, [&pair](auto& content) {
    write_bytes(content, Message::kKeyFieldNumber, pair.key.text());
    write_number(content, Message::kCreateRevisionFieldNumber, pair.create_revision);
    write_number(content, Message::kModRevisionFieldNumber, pair.mod_revision);
    write_number(content, Message::kVersionFieldNumber, pair.version);
    write_bytes(content, Message::kValueFieldNumber, pair.value.text());
    write_number(content, Message::kLeaseFieldNumber, pair.lease);
  });
}

}  // namespace

void append_pair(int field, const kv::KeyValue& pair, BytesBuilder& out) {
  wire::WriterTo writer{out};
  write_pair(writer, field, pair);
}

void append_event(int field, const kv::ChangeEvent& event, bool with_previous, BytesBuilder& out) {
  using Message = mvccpb::Event;
  wire::WriterTo writer{out};
  write_message(writer, field, [&](auto& content) {
    const bool is_put = event.kind == kv::EventKind::kPut;
    write_number(content, Message::kTypeFieldNumber, is_put ? Message::PUT : Message::DELETE);
    write_pair(content, Message::kKvFieldNumber, event.kv);
    if (with_previous && event.previous) {
      write_pair(content, Message::kPrevKvFieldNumber, *event.previous);
    }
  });
}

void append_key(int field, std::string_view key, BytesBuilder& out) {
  wire::WriterTo writer{out};
  write_bytes(writer, field, key);
}

}  // namespace quorate::server
