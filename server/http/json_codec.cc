#include "server/http/json_codec.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver_util.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/text.h"

namespace quorate::http {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

// The maximum depth of nested objects. Transactions need far fewer, and protobuf allows 100.
constexpr std::size_t kMaxDepth = 64;
// An error repeats at most this many bytes of the client's text.
constexpr std::size_t kMaxQuote = 200;

const FieldDescriptor* field_of(const Descriptor& type, const std::string& name) {
  for (int i = 0; i < type.field_count(); ++i) {
    if (type.field(i)->name() == name || type.field(i)->json_name() == name) {
      return type.field(i);
    }
  }
  return nullptr;
}

// Returns the beginning of a text in ASCII, because the response must be valid UTF-8.
std::string excerpt_of(std::string_view text) {
  std::string excerpt{text.substr(0, kMaxQuote)};
  std::ranges::replace_if(excerpt, [](char c) { return static_cast<unsigned char>(c) > '~'; }, '?');
  return excerpt;
}

// Fills a message from the events of the JSON parser. Each function returns false to stop the
// parser.
class MessageBuilder final : public nlohmann::json::json_sax_t {
 public:
  MessageBuilder(Message& root, std::size_t max_values) : root_(root), max_values_(max_values) {}

  [[nodiscard]] const std::string& error() const { return error_; }

  bool start_object(std::size_t /*size*/) override {
    if (levels_.empty()) {
      return enter({.message = &root_});
    }
    if (!begin_single_value()) {
      return false;
    }
    if (field() == nullptr) {
      return enter({});
    }
    if (field()->message_type() == nullptr) {
      return fail_at_field("must not be an object");
    }
    return enter({.message = field()->is_repeated()
                                 ? reflection().AddMessage(message(), field())
                                 : reflection().MutableMessage(message(), field())});
  }
  bool key(std::string& name) override {
    if (message() != nullptr) {
      levels_.back().field = field_of(*message()->GetDescriptor(), name);
    }
    return true;
  }
  bool start_array(std::size_t /*size*/) override {
    if (!begin_value()) {
      return false;
    }
    if (field() != nullptr && (!field()->is_repeated() || levels_.back().is_list)) {
      return fail_at_field("must not be a list");
    }
    return enter({.message = message(), .field = field(), .is_list = true});
  }
  bool end_object() override { return leave(); }
  bool end_array() override { return leave(); }

  bool null() override { return begin_value(); }
  bool boolean(bool value) override {
    return begin_single_value() && (field() == nullptr || store_boolean(value));
  }
  bool string(std::string& text) override {
    return begin_single_value() && (field() == nullptr || store_string(std::move(text)));
  }
  bool number_integer(std::int64_t value) override { return number(std::to_string(value)); }
  bool number_unsigned(std::uint64_t value) override { return number(std::to_string(value)); }
  // Accepts whole numbers such as 30.0, as far as a double represents them exactly.
  bool number_float(double value, const std::string& text) override {
    const bool is_whole = std::trunc(value) == value && std::abs(value) < 0x1p53;
    return is_whole ? number_integer(static_cast<std::int64_t>(value)) : number(text);
  }
  bool binary(binary_t& /*value*/) override { return false; }  // occurs only in other formats
  bool parse_error(std::size_t /*position*/, const std::string& /*token*/,
                   const nlohmann::json::exception& why) override {
    const std::string_view text = why.what();
    return fail(excerpt_of(text.substr(text.find(' ') + 1)));  // omits the name of the exception
  }

 private:
  // An open object or list. Its next value belongs to `field` of `message`. If the field is
  // unknown, `field` is null, and the value is ignored.
  struct Level {
    Message* message = nullptr;
    const FieldDescriptor* field = nullptr;
    bool is_list = false;
  };
  template <class Value>
  using Setter = void (Reflection::*)(Message*, const FieldDescriptor*, Value) const;

  [[nodiscard]] Message* message() const { return levels_.back().message; }
  [[nodiscard]] const FieldDescriptor* field() const { return levels_.back().field; }
  [[nodiscard]] const Reflection& reflection() const { return *message()->GetReflection(); }

  bool fail(std::string why) {
    error_ = std::move(why);
    return false;
  }
  bool fail_at_field(const std::string& why) {
    return fail(fmt::format("`{}` {}", field()->name(), why));
  }
  bool fail_for_type() {
    return fail_at_field(fmt::format("must have the type {}", field()->type_name()));
  }

  bool enter(const Level& level) {
    if (levels_.size() == kMaxDepth) {
      return fail("the objects are nested too deeply");
    }
    levels_.push_back(level);
    return true;
  }
  bool leave() {
    levels_.pop_back();
    return true;
  }

  bool begin_value() {
    if (levels_.empty()) {
      return fail("it is not an object");
    }
    if (++values_ > max_values_) {
      return fail(fmt::format("it has more than {} values; split the request", max_values_));
    }
    return true;
  }
  // Begins a value that is neither a list nor null.
  bool begin_single_value() {
    if (!begin_value()) {
      return false;
    }
    if (field() == nullptr) {
      return true;
    }
    if (field()->is_repeated() && !levels_.back().is_list) {
      return fail_at_field("must be a list");
    }
    const auto* const oneof = field()->real_containing_oneof();
    if (oneof != nullptr && reflection().HasOneof(*message(), oneof)) {
      return fail_at_field(fmt::format(
          "must not follow `{}`", reflection().GetOneofFieldDescriptor(*message(), oneof)->name()));
    }
    return true;
  }

  bool number(const std::string& digits) {
    return begin_single_value() && (field() == nullptr || store_integer(digits));
  }

  // Sets the field, or appends to it if it is a list. Fails without a value.
  template <class Value>
  bool store(std::optional<Value> value, Setter<Value> set, Setter<Value> add) {
    if (!value) {
      return fail_for_type();
    }
    const Setter<Value> setter = field()->is_repeated() ? add : set;
    (reflection().*setter)(message(), field(), std::move(*value));
    return true;
  }

  bool store_boolean(bool value) {
    if (field()->type() != FieldDescriptor::TYPE_BOOL) {
      return fail_for_type();
    }
    return store<bool>(value, &Reflection::SetBool, &Reflection::AddBool);
  }

  // Requests have no other types of numbers than these.
  bool store_integer(std::string_view digits) {
    switch (field()->cpp_type()) {
      case FieldDescriptor::CPPTYPE_INT64:
        return store(parse_integer<std::int64_t>(digits), &Reflection::SetInt64,
                     &Reflection::AddInt64);
      case FieldDescriptor::CPPTYPE_UINT64:
        return store(parse_integer<std::uint64_t>(digits), &Reflection::SetUInt64,
                     &Reflection::AddUInt64);
      case FieldDescriptor::CPPTYPE_UINT32:
        return store(parse_integer<std::uint32_t>(digits), &Reflection::SetUInt32,
                     &Reflection::AddUInt32);
      case FieldDescriptor::CPPTYPE_ENUM:
        return store(parse_integer<int>(digits), &Reflection::SetEnumValue,
                     &Reflection::AddEnumValue);
      default:
        return fail_for_type();
    }
  }

  bool store_string(std::string text) {
    if (const auto* const type = field()->enum_type()) {
      const auto* const value = type->FindValueByName(text);
      if (value == nullptr) {
        return fail(
            fmt::format("unknown value \"{}\" for enum {}", excerpt_of(text), type->full_name()));
      }
      return store<int>(value->number(), &Reflection::SetEnumValue, &Reflection::AddEnumValue);
    }
    if (field()->cpp_type() != FieldDescriptor::CPPTYPE_STRING) {
      return store_integer(text);
    }
    if (field()->type() == FieldDescriptor::TYPE_BYTES) {
      const std::string base64 = std::exchange(text, {});
      if (!is_strict_base64(base64) || !absl::Base64Unescape(base64, &text)) {
        return fail_at_field("is not base64 (the standard alphabet, with padding)");
      }
    }
    return store<std::string>(std::move(text), &Reflection::SetString, &Reflection::AddString);
  }

  Message& root_;
  const std::size_t max_values_;
  std::size_t values_ = 0;
  std::vector<Level> levels_;
  std::string error_;
};

bool is_base64_char(char c) {
  return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '+' || c == '/';
}

}  // namespace

bool is_strict_base64(std::string_view text) {
  if (text.size() % 4 != 0) {
    return false;
  }
  const std::size_t padding = text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0;
  return std::ranges::all_of(text.substr(0, text.size() - padding), is_base64_char);
}

Result<void> parse_json(std::string_view text, Message& into, std::size_t max_values) {
  MessageBuilder builder{into, max_values};
  if (!nlohmann::json::sax_parse(text, &builder)) {
    return invalid(fmt::format("the JSON text is invalid: {}", builder.error()));
  }
  return {};
}

std::string print_json(std::string_view encoded, const Message& form) {
  namespace protobuf = google::protobuf;
  const std::unique_ptr<protobuf::util::TypeResolver> types{
      protobuf::util::NewTypeResolverForDescriptorPool("types",
                                                       protobuf::DescriptorPool::generated_pool())};
  protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string text;
  text.reserve(encoded.size() + encoded.size() / 2);  // base64 adds a third
  protobuf::io::ArrayInputStream in{encoded.data(), static_cast<int>(encoded.size())};
  protobuf::io::StringOutputStream out{&text};
  const auto status = protobuf::util::BinaryToJsonStream(
      types.get(), fmt::format("types/{}", form.GetTypeName()), &in, &out, options);
  QUORATE_ASSERT(status.ok());
  return text;
}

void JsonSplitter::add(std::string_view bytes) {
  if (!is_malformed_) {
    buffer_ += bytes;
  }
}

// Continues to scan the buffer. Returns true when it has reached the end of an object.
bool JsonSplitter::scan() {
  for (; scanned_ < buffer_.size(); ++scanned_) {
    const char c = buffer_[scanned_];
    if (in_string_) {
      in_string_ = escaped_ || c != '"';
      escaped_ = !escaped_ && c == '\\';
    } else if (c == '"') {
      in_string_ = true;
    } else if (c == '\n' || c == '\r' || c == '\t') {
      buffer_[scanned_] = ' ';  // after an error, the parser would slowly escape each of these
    } else if (c == '{' || c == '[') {
      ++depth_;
    } else if ((c == '}' || c == ']') && --depth_ == 0) {
      ++scanned_;
      return true;
    }
  }
  return false;
}

std::optional<std::string> JsonSplitter::next() {
  if (scanned_ == 0) {
    const std::size_t first = buffer_.find_first_not_of(" \t\r\n");
    buffer_.erase(0, first);
    is_malformed_ = is_malformed_ || (!buffer_.empty() && buffer_[0] != '{');
  }
  if (is_malformed_) {
    return std::nullopt;
  }
  const bool whole = scan();
  if (scanned_ > max_size_) {
    is_malformed_ = too_long_ = true;
    return std::nullopt;
  }
  if (!whole) {
    return std::nullopt;
  }
  std::string object = buffer_.substr(0, scanned_);
  buffer_.erase(0, scanned_);
  scanned_ = 0;
  return object;
}

}  // namespace quorate::http
