#include "quorate/raft/codec.h"

#include <array>
#include <utility>
#include <variant>
#include <vector>

#include "base/assert.h"
#include "wire/checksum.h"
#include "wire/schema.h"

namespace quorate::raft {
namespace {

using wire::checksum_of;
using wire::Decoder;
using wire::Encoder;
using wire::kTypeNumber;
using wire::SizeCounter;
using wire::Writer;
using wire::WriterTo;

constexpr std::size_t kTypes = std::variant_size_v<MessageBody>;

template <std::size_t... Is>
constexpr std::array<std::uint8_t, kTypes> type_numbers(std::index_sequence<Is...> /*all*/) {
  return {kTypeNumber<std::variant_alternative_t<Is, MessageBody>>...};
}

// The type number of each alternative of MessageBody.
constexpr auto kTypeNumbers = type_numbers(std::make_index_sequence<kTypes>{});

constexpr bool each_type_has_a_number_of_its_own() {
  for (std::size_t i = 0; i < kTypes; ++i) {
    for (std::size_t j = 0; j < i; ++j) {
      if (kTypeNumbers[i] == kTypeNumbers[j]) {
        return false;
      }
    }
    if (kTypeNumbers[i] == 0) {
      return false;
    }
  }
  return true;
}
static_assert(each_type_has_a_number_of_its_own());

// Encodes the number of entries, but not the entries.
template <class Sink>
class HeadEncoder : public Encoder<Sink> {
 public:
  using Encoder<Sink>::Encoder;
  void operator()(const char* name, const auto& value) { Encoder<Sink>::operator()(name, value); }
  void operator()(const char* /*name*/, const std::vector<Entry>& entries) {
    this->sink().number(entries.size());
  }
};

template <template <class> class SomeEncoder = Encoder, class Sink>
void encode_message(const Message& message, Sink& sink) {
  sink.byte(kMessageVersion);
  sink.byte(kTypeNumbers[message.body.index()]);
  SomeEncoder<Sink> encoder{sink};
  encoder("from", message.from);
  encoder("to", message.to);
  encoder("term", message.term);
  std::visit([&encoder](const auto& body) { layout(encoder, body); }, message.body);
}

template <class Body>
MessageBody decode_body(Decoder& decoder) {
  decoder.name(Body::kName);
  Body body;
  layout(decoder, body);
  decoder.expect_end();
  return body;
}

template <std::size_t... Is>
constexpr auto body_decoders(std::index_sequence<Is...> /*all*/) {
  return std::array{&decode_body<std::variant_alternative_t<Is, MessageBody>>...};
}
constexpr auto kBodyDecoders = body_decoders(std::make_index_sequence<kTypes>{});

void decode_body(std::uint8_t type, Decoder& decoder, MessageBody& body) {
  for (std::size_t i = 0; i < kTypes; ++i) {
    if (kTypeNumbers[i] == type) {
      body = kBodyDecoders[i](decoder);
      return;
    }
  }
  decoder.fail("type " + std::to_string(type) + " is unknown; sent by a newer Quorate?");
}

}  // namespace

void encode(const Message& message, std::string& out) {
  if (const auto* rejected = std::get_if<AppendRejected>(&message.body)) {
    QUORATE_ASSERT(rejected->runs.size() <= AppendRejected::kMaxRuns);
  }
  Writer writer{out};
  encode_message(message, writer);
}

std::size_t encoded_size(const Message& message) {
  SizeCounter counter;
  encode_message(message, counter);
  return counter.position();
}

Result<Message> decode(const Bytes& in) {
  Decoder decoder{in, "message"};
  if (const std::uint8_t version = decoder.byte(); version != kMessageVersion) {
    decoder.fail("version " + std::to_string(version) + "; this build reads " +
                 std::to_string(kMessageVersion));
  }
  const std::uint8_t type = decoder.byte();
  Message message;
  decoder("from", message.from);
  decoder("to", message.to);
  decoder("term", message.term);
  if (!decoder.failed()) {
    decode_body(type, decoder, message.body);
  }
  if (decoder.failed()) {
    return decoder.error();
  }
  return message;
}

void encode_head(const Message& message, std::string& out) {
  Writer writer{out};
  encode_message<HeadEncoder>(message, writer);
}

std::size_t head_size(const Message& message) {
  SizeCounter counter;
  encode_message<HeadEncoder>(message, counter);
  return counter.position();
}

void encode(const Entry& entry, std::string& out) { wire::append(out, entry); }

std::size_t encoded_size(const Entry& entry) {
  SizeCounter counter;
  Encoder{counter}("entry", entry);
  return counter.position();
}

Bytes encode(std::span<const Entry> entries) {
  std::size_t size = 0;
  for (const Entry& entry : entries) {
    size += encoded_size(entry);
  }
  BytesBuilder out{size};
  WriterTo writer{out};
  Encoder encoder{writer};
  for (const Entry& entry : entries) {
    encoder("entry", entry);
  }
  return out.finish();
}

Result<Entry> decode_entry(const Bytes& in) {
  Decoder decoder{in, "log"};
  Entry entry;
  decoder("entry", entry);
  decoder.expect_end();
  if (decoder.failed()) {
    return decoder.error();
  }
  return entry;
}

}  // namespace quorate::raft
