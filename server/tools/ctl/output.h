// Prints responses in the formats of --write-out: simple, fields, JSON, protobuf or table.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <google/protobuf/message.h>

#include "server/proto/header.pb.h"
#include "server/proto/mvcc.pb.h"

namespace quorate::ctl {

enum class Format : std::uint8_t { kSimple, kFields, kJson, kProtobuf, kTable };

// A response in several formats. If the function of a format is empty, the response cannot be
// printed in this format. JSON and protobuf need no function: show() creates them from `message`.
struct ResponseView {
  const google::protobuf::Message* message = nullptr;
  std::function<std::string()> simple;
  std::function<std::string()> fields;
  std::function<std::string()> json;  // only if it differs from the JSON of `message`
  std::function<std::string()> table;
};

class CommandOutput {
 public:
  Format format = Format::kSimple;
  bool as_hex = false;
  bool values_only = false;

  // Prints the response. Throws CommandError if the response does not support `format`.
  void show(const ResponseView& view) const;
  // Prints the text unchanged, and flushes the output.
  void write(std::string_view text) const;

  [[nodiscard]] std::string pair(const mvccpb::KeyValue& pair) const;
};

std::string_view name_of(Format format);

// Returns `"Name" : value` and a newline.
std::string field(std::string_view name, std::uint64_t value);
std::string field(std::string_view name, std::int64_t value);
std::string field(std::string_view name, bool value);
// Returns `"Name" : value` and a newline. field_text() quotes the value, and field_word() does not.
std::string field_word(std::string_view name, std::string_view value);
std::string field_text(std::string_view name, std::string_view value);
std::string header_fields(const etcdserverpb::ResponseHeader& header);
std::string pair_fields(std::string_view prefix, const mvccpb::KeyValue& pair);

// Returns the message as etcdctl's JSON, with the field names of the .proto files, numbers as
// numbers, and bytes as base64. Omits default values, and uses Go's names for the fields of a
// oneof.
std::string json_of(const google::protobuf::Message& message);
std::string json_text(std::string_view text);
// Returns the JSON of a header without its braces, for responses that contain its fields directly.
std::string json_header_members(const etcdserverpb::ResponseHeader& header);

using Row = std::vector<std::string>;
std::string comma_lines(const std::vector<Row>& rows);
// Returns a table with borders, and with a centered head in capitals. The columns whose index is in
// `texts` are aligned left, all others right.
std::string table_of(const Row& head, const std::vector<Row>& rows,
                     const std::set<std::size_t>& texts = {});

}  // namespace quorate::ctl
