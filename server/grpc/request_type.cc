#include "server/grpc/request_type.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <cstdint>
#include <tuple>

#include "base/assert.h"

namespace quorate::rpc {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::internal::WireFormatLite;
using google::protobuf::io::CodedInputStream;

// Subtracts the fields of a message from `remaining`. Returns false if there are too many, or if
// the message is malformed.
bool count_fields(CodedInputStream& input, const Descriptor& type, std::int64_t& remaining) {
  while (const std::uint32_t tag = input.ReadTag()) {
    const auto* const field = type.FindFieldByNumber(WireFormatLite::GetTagFieldNumber(tag));
    const auto wire_type = WireFormatLite::GetTagWireType(tag);
    const bool has_length =
        field != nullptr && wire_type == WireFormatLite::WIRETYPE_LENGTH_DELIMITED;
    const int begin = input.CurrentPosition();
    if (has_length && field->message_type() != nullptr) {
      const auto outer_limit = input.ReadLengthAndPushLimit();
      if (!input.IncrementRecursionDepth() ||
          !count_fields(input, *field->message_type(), remaining)) {
        return false;
      }
      std::ignore = input.DecrementRecursionDepthAndPopLimit(outer_limit);
    } else if (!WireFormatLite::SkipField(&input, tag)) {
      return false;
    }
    const bool has_elements =
        (has_length && field->is_packable()) || wire_type == WireFormatLite::WIRETYPE_START_GROUP;
    remaining -= has_elements ? input.CurrentPosition() - begin : 1;
    if (remaining < 0) {
      return false;
    }
  }
  return input.ConsumedEntireMessage();
}

}  // namespace

const google::protobuf::MethodDescriptor& descriptor_of(std::string_view path) {
  std::string name{path.substr(1)};
  std::ranges::replace(name, '/', '.');
  const auto* method = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
  QUORATE_ASSERT(method != nullptr, "no file in server/proto defines " + name);
  return *method;
}

bool has_at_most_fields(std::string_view message, const Descriptor& type, std::size_t limit) {
  CodedInputStream input{reinterpret_cast<const std::uint8_t*>(message.data()),
                         static_cast<int>(message.size())};
  auto remaining = static_cast<std::int64_t>(limit);
  return count_fields(input, type, remaining);
}

}  // namespace quorate::rpc
