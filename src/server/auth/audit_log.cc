#include "server/auth/audit_log.h"

#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "server/grpc/status.h"

namespace quorate::server {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::DescriptorPool;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::MessageFactory;
using google::protobuf::Reflection;
using google::protobuf::TextFormat;

// The records omit the fields with these names, because they can contain secrets or be large.
constexpr std::array<std::string_view, 5> kHidden{"password", "hashedPassword", "token", "value",
                                                  "blob"};

// Returns whether the method is for operators, and either changes something or reads the whole
// store.
bool is_command(std::string_view path) {
  constexpr std::array<std::string_view, 9> kQueries{"/AuthStatus", "/UserGet",  "/UserList",
                                                     "/RoleGet",    "/RoleList", "/MemberList",
                                                     "/Status",     "/Hash",     "/HashKV"};
  const std::string_view method = path.substr(path.rfind('/'));
  const bool is_for_operators =
      path.find(".Auth/") != path.npos || path.find(".Cluster/") != path.npos ||
      path.find(".Maintenance/") != path.npos || method == "/Compact" || method == "/MoveLeader";
  return is_for_operators && std::ranges::find(kQueries, method) == kQueries.end();
}

bool accesses_keys(std::string_view path) {
  return path.find(".KV/") != path.npos || path.find(".Watch/") != path.npos ||
         path.find(".Election/") != path.npos || path.find(".Lock/") != path.npos ||
         path.ends_with("/ListKeys") || path.ends_with("/KeyHistory");
}

// Returns whether the method deletes keys that its request does not name.
bool revokes_lease(std::string_view path) { return path.ends_with("/LeaseRevoke"); }

// Returns the type of a method's requests. An example of a path is `/etcdserverpb.Auth/UserAdd`.
const Message& request_type(std::string path) {
  path.erase(0, 1);
  std::ranges::replace(path, '/', '.');
  const auto* method = DescriptorPool::generated_pool()->FindMethodByName(path);
  QUORATE_ASSERT(method != nullptr);
  return *MessageFactory::generated_factory()->GetPrototype(method->input_type());
}

// Returns how many values the field has in this message.
int count_values(const Message& message, const FieldDescriptor& field) {
  const Reflection& reflection = *message.GetReflection();
  return field.is_repeated() ? reflection.FieldSize(message, &field)
                             : static_cast<int>(reflection.HasField(message, &field));
}

const Message& inner_message(const Message& message, const FieldDescriptor& field, int index) {
  const Reflection& reflection = *message.GetReflection();
  return field.is_repeated() ? reflection.GetRepeatedMessage(message, &field, index)
                             : reflection.GetMessage(message, &field);
}

bool is_plain_character(char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; }

// Appends the fields of a message in protobuf's text format, each followed by a space. Omits the
// fields in kHidden.
void append_fields(std::string& text, const Message& message) {
  std::vector<const FieldDescriptor*> fields;
  message.GetReflection()->ListFields(message, &fields);
  std::string value;
  for (const FieldDescriptor* const each : fields) {
    const FieldDescriptor& field = *each;
    if (std::ranges::find(kHidden, field.name()) != kHidden.end()) {
      continue;
    }
    // Most fields are plain keys, for which protobuf's printer would be slow.
    if (field.cpp_type() == FieldDescriptor::CPPTYPE_STRING && !field.is_repeated()) {
      const std::string& bytes =
          message.GetReflection()->GetStringReference(message, &field, &value);
      if (std::ranges::all_of(bytes, is_plain_character)) {
        text.append(field.name()).append(": \"").append(bytes).append("\" ");
        continue;
      }
    }
    for (int i = 0; i < count_values(message, field); ++i) {
      text += field.name();
      if (field.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
        text += " { ";
        append_fields(text, inner_message(message, field, i));
        text += "} ";
      } else {
        static const TextFormat::Printer kPrinter;
        kPrinter.PrintFieldValueToString(message, &field, field.is_repeated() ? i : -1, &value);
        text.append(": ").append(value).append(" ");
      }
    }
  }
}

std::string describe(const Message& request) {
  std::string text;
  append_fields(text, request);
  if (text.empty()) {
    return "{}";
  }
  text.pop_back();
  return text;
}

// Shortens the text of a request, so that a client without permission cannot write much to the log.
void shorten(std::string& request) {
  constexpr std::size_t kLongest = 1000;
  if (request.size() > kLongest) {
    request.replace(kLongest, request.npos, "...");
  }
}

// Returns whether the range from `key` to `end` contains a key with one of the prefixes.
bool overlaps(std::string_view key, std::string_view end,
              const std::vector<std::string>& prefixes) {
  return std::ranges::any_of(prefixes, [&](std::string_view prefix) {
    // An empty `key` with an `end` is valid in a watch. The range then begins at the first key.
    return (!key.empty() && key.starts_with(prefix)) ||
           (!end.empty() && key <= prefix && (end > prefix || end == std::string_view{"\0", 1}));
  });
}

// Returns whether a range in the message, or in a message within it, contains a key with one of the
// prefixes.
bool has_audited_key(const Message& message, const std::vector<std::string>& prefixes) {
  const Descriptor& type = *message.GetDescriptor();
  std::string_view key;
  std::string_view end;
  std::string unused;  // protobuf needs this buffer only for strings of type Cord
  for (int number = 0; number < type.field_count(); ++number) {
    const FieldDescriptor& field = *type.field(number);
    const std::string_view field_name = field.name();
    if (field.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
      for (int i = count_values(message, field) - 1; i >= 0; --i) {
        if (has_audited_key(inner_message(message, field, i), prefixes)) {
          return true;
        }
      }
    } else if (field_name == "key" || field_name == "range_end") {
      (field_name == "key" ? key : end) =
          message.GetReflection()->GetStringReference(message, &field, &unused);
    } else if (field_name == "name") {
      // A lock or an election reads all keys that begin with its name and a slash.
      const std::string name = message.GetReflection()->GetString(message, &field);
      if (overlaps(name + '/', name + '0', prefixes)) {
        return true;
      }
    }
  }
  return overlaps(key, end, prefixes);
}

}  // namespace

// Observes one call, and writes a record when the call ends. If the client sends a stream, writes a
// record for each of its messages instead.
class AuditLog::RecordedCall final : public rpc::Handler {
 public:
  // If `records_all` is false, only requests for audited keys are recorded.
  RecordedCall(AuditLog& log, const rpc::Method& method, const Message& type, bool records_all,
               rpc::Call& call)
      : log_(log),
        method_(method),
        type_(type),
        records_all_(records_all),
        call_(call),
        inner_(method.begin(call)) {}

  void on_message(std::string_view bytes) override {
    const std::unique_ptr<Message> request{type_.New()};
    if (request->ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
        (records_all_ || has_audited_key(*request, log_.settings_.key_prefixes))) {
      record(*request);
    }
    inner_->on_message(bytes);
  }
  void on_half_close() override { inner_->on_half_close(); }

 private:
  void record(const Message& request) {
    // While authentication is disabled, only the client's certificate can name a user.
    const bool needs_user = log_.tokens_.enabled();
    AuditRecord record{
        .method = method_.path.substr(method_.path.find('.') + 1),
        .user = needs_user ? log_.tokens_.identify(call_.metadata()).user : call_.metadata().user,
        .peer = call_.peer(),
        .request = describe(request),
        .result = "Requested"};
    if (method_.client_streams || (needs_user && record.user.empty())) {
      shorten(record.request);
    }
    if (method_.client_streams) {
      return log_.settings_.write(record);
    }
    call_.on_end([&log = log_, record = std::move(record)](rpc::Code code) mutable {
      // Shortens the request only if the server has rejected it. Other failed calls, such as one
      // that the client has abandoned, may still take effect, so they are logged in full.
      if (code == rpc::Code::kUnauthenticated || code == rpc::Code::kPermissionDenied ||
          code == rpc::Code::kInvalidArgument) {
        shorten(record.request);
      }
      record.result = rpc::name_of(code);
      log.settings_.write(record);
    });
  }

  AuditLog& log_;
  const rpc::Method& method_;
  const Message& type_;
  const bool records_all_;
  rpc::Call& call_;
  const std::unique_ptr<rpc::Handler> inner_;
};

void AuditLog::observe(rpc::Router& router) {
  if (!settings_.write) {
    return;
  }
  const bool has_prefixes = !settings_.key_prefixes.empty();
  router.intercept([&](rpc::Method method) -> rpc::Method::Begin {
    const bool records_all =
        is_command(method.path) || (has_prefixes && revokes_lease(method.path));
    if (!records_all && !(has_prefixes && accesses_keys(method.path))) {
      return method.begin;
    }
    const Message& type = request_type(method.path);
    return [this, method = std::move(method), &type, records_all](rpc::Call& call) {
      return std::make_unique<RecordedCall>(*this, method, type, records_all, call);
    };
  });
}

}  // namespace quorate::server
