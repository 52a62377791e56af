#include "server/store/record_format.h"

#include <cstring>
#include <optional>

#include <fmt/format.h>

#include "base/assert.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::kv {
namespace {

constexpr std::size_t kMainBytes = 8;
constexpr std::size_t kSubBytes = 4;
constexpr std::size_t kKeyBytes = 1 + kMainBytes + kSubBytes;

constexpr std::uint8_t kTombstone = 0;
constexpr std::uint8_t kPut = 1;

void put_big_endian(char* to, std::uint64_t value, std::size_t bytes) {
  for (std::size_t i = bytes; i-- > 0; value >>= 8U) {
    to[i] = static_cast<char>(value & 0xffU);
  }
}

std::uint64_t big_endian(std::string_view from) {
  std::uint64_t value = 0;
  for (const char each : from) {
    value = value << 8U | static_cast<unsigned char>(each);
  }
  return value;
}

// Returns nullopt if the key does not belong to a change.
std::optional<Revision> revision_of(std::string_view key) {
  if (key.size() != kKeyBytes || key[0] != kChangeSpace) {
    return std::nullopt;
  }
  return Revision{static_cast<std::int64_t>(big_endian(key.substr(1, kMainBytes))),
                  static_cast<std::uint32_t>(big_endian(key.substr(1 + kMainBytes)))};
}

}  // namespace

std::string change_key(Revision revision) {
  std::string key(kKeyBytes, '\0');
  key[0] = kChangeSpace;
  put_big_endian(key.data() + 1, static_cast<std::uint64_t>(revision.main), kMainBytes);
  put_big_endian(key.data() + 1 + kMainBytes, revision.sub, kSubBytes);
  return key;
}

std::string page_key(Revision last) {
  std::string key = change_key(last);
  key[0] = kPageSpace;
  return key;
}

Bytes encode_change(const Change& change) {
  wire::ArrayWriter<1 + 6 * kMaxVarint> head;
  wire::Encoder out{head};
  head.byte(change.tombstone ? kTombstone : kPut);
  out("previous", change.previous.main);
  if (change.previous.main != 0) {
    out("previous_sub", change.previous.sub);
  }
  if (!change.tombstone) {
    out("create_revision", change.create_revision);
    out("version", change.version);
    out("lease", change.lease);
  }
  head.number(change.key.size());
  BytesBuilder builder{head.text().size() + change.key.size() + change.value.size()};
  builder.append(head.text());
  builder.append(change.key);
  builder.append(change.value);
  return builder.finish();
}

Result<Change> decode_change(std::string_view record) {
  wire::Decoder in{record, "change"};
  const std::uint8_t kind = in.byte();
  Change change;
  change.tombstone = kind == kTombstone;
  in("previous", change.previous.main);
  if (change.previous.main != 0) {
    in("previous_sub", change.previous.sub);
  }
  if (!change.tombstone) {
    in("create_revision", change.create_revision);
    in("version", change.version);
    in("lease", change.lease);
  }
  in("key", change.key);
  if (kind > kPut) {
    in.fail("its type is unknown");
  }
  if (in.failed()) {
    return corrupt(in.error().message);
  }
  change.value = in.rest();
  return change;
}

Result<StoredChange> decode_stored_change(std::string_view key, std::string_view record) {
  const auto revision = revision_of(key);
  if (!revision) {
    return corrupt("the store contains a change without a valid revision");
  }
  const auto change = decode_change(record);
  if (!change) {
    return corrupt(fmt::format("the change at revision {} is damaged: {}", describe(*revision),
                               change.error().message));
  }
  return StoredChange{*revision, *change};
}

KeyValue key_value_of(const Bytes& record, const Change& change, Revision revision) {
  QUORATE_ASSERT(change.key.size() + change.value.size() <= record.size());
  const std::size_t value_at = record.size() - change.value.size();
  const auto part = [&](std::size_t at, std::size_t size) {
    return size == 0 ? Bytes{} : record.part(at, size);
  };
  return {.key = part(value_at - change.key.size(), change.key.size()),
          .create_revision = change.create_revision,
          .mod_revision = revision.main,
          .version = change.version,
          .value = part(value_at, change.value.size()),
          .lease = change.lease};
}

std::uint64_t cost_of(std::size_t record_size) { return record_size + kKeyBytes; }

}  // namespace quorate::kv
