// Creates etcdctl's JSON of any protobuf message. The descriptor of the message lists its fields.

#include <fmt/format.h>

#include <absl/strings/escaping.h>
#include <array>
#include <cctype>
#include <cstdio>

#include "server/tools/ctl/output.h"

namespace quorate::ctl {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

// Converts a name such as `target_union` to `TargetUnion`.
std::string go_name(std::string_view name) {
  std::string out;
  bool is_first = true;
  for (const char c : name) {
    if (c == '_') {
      is_first = true;
    } else {
      out += is_first ? static_cast<char>(std::toupper(static_cast<unsigned char>(c))) : c;
      is_first = false;
    }
  }
  return out;
}

// Returns one value of a field as JSON. `index` is -1 if the field is not repeated.
std::string json_value(const Message& message, const FieldDescriptor& field, int index) {
  const Reflection& read = *message.GetReflection();
  const bool one = index < 0;
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      return std::to_string(one ? read.GetInt32(message, &field)
                                : read.GetRepeatedInt32(message, &field, index));
    case FieldDescriptor::CPPTYPE_INT64:
      return std::to_string(one ? read.GetInt64(message, &field)
                                : read.GetRepeatedInt64(message, &field, index));
    case FieldDescriptor::CPPTYPE_UINT32:
      return std::to_string(one ? read.GetUInt32(message, &field)
                                : read.GetRepeatedUInt32(message, &field, index));
    case FieldDescriptor::CPPTYPE_UINT64:
      return std::to_string(one ? read.GetUInt64(message, &field)
                                : read.GetRepeatedUInt64(message, &field, index));
    case FieldDescriptor::CPPTYPE_ENUM:
      return std::to_string(one ? read.GetEnumValue(message, &field)
                                : read.GetRepeatedEnumValue(message, &field, index));
    case FieldDescriptor::CPPTYPE_BOOL:
      return (one ? read.GetBool(message, &field) : read.GetRepeatedBool(message, &field, index))
                 ? "true"
                 : "false";
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return json_of(one ? read.GetMessage(message, &field)
                         : read.GetRepeatedMessage(message, &field, index));
    case FieldDescriptor::CPPTYPE_STRING: {
      const std::string text =
          one ? read.GetString(message, &field) : read.GetRepeatedString(message, &field, index);
      return field.type() == FieldDescriptor::TYPE_BYTES
                 ? fmt::format("\"{}\"", absl::Base64Escape(text))
                 : json_text(text);
    }
    default:
      return "null";  // floating point, which etcd's messages do not contain
  }
}

std::string json_member(const Message& message, const FieldDescriptor& field) {
  const Reflection& read = *message.GetReflection();
  const std::string_view name = field.name();
  if (!field.is_repeated()) {
    const std::string value = json_value(message, field, -1);
    if (field.real_containing_oneof() != nullptr) {
      return fmt::format("\"{}\":{{\"{}\":{}}}", go_name(field.containing_oneof()->name()), name,
                         value);
    }
    return fmt::format("\"{}\":{}", name, value);
  }
  std::string out = fmt::format("\"{}\":[", name);
  for (int i = 0; i < read.FieldSize(message, &field); ++i) {
    out += (i == 0 ? "" : ",") + json_value(message, field, i);
  }
  return out + "]";
}

}  // namespace

std::string json_of(const Message& message) {
  const Reflection& read = *message.GetReflection();
  const google::protobuf::Descriptor& description = *message.GetDescriptor();
  std::string out{"{"};
  for (int i = 0; i < description.field_count(); ++i) {
    const FieldDescriptor& field = *description.field(i);
    const bool is_there =
        field.is_repeated() ? read.FieldSize(message, &field) > 0 : read.HasField(message, &field);
    if (is_there) {
      out += (out.size() > 1 ? "," : "") + json_member(message, field);
    }
  }
  return out + "}";
}

// Escapes the same characters as Go's JSON encoder, which include `<`, `>` and `&`.
std::string json_text(std::string_view text) {
  std::string out{'"'};
  for (const char c : text) {
    if (c == '"' || c == '\\') {
      out += {'\\', c};
    } else if (c == '\n') {
      out += "\\n";
    } else if (c == '\r') {
      out += "\\r";
    } else if (c == '\t') {
      out += "\\t";
    } else if (static_cast<unsigned char>(c) < 0x20 || c == '<' || c == '>' || c == '&') {
      std::array<char, 8> escaped{};
      std::snprintf(escaped.data(), escaped.size(), "\\u%04x", static_cast<unsigned>(c));
      out += escaped.data();
    } else {
      out += c;
    }
  }
  return out + '"';
}

std::string json_header_members(const etcdserverpb::ResponseHeader& header) {
  const std::string all = json_of(header);
  return all.substr(1, all.size() - 2);
}

}  // namespace quorate::ctl
