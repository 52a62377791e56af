#include "server/auth/audit_log.h"

#include <fmt/format.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string_view>
#include <tuple>
#include <utility>

#include "base/text.h"
#include "server/grpc/request_type.h"
#include "server/grpc/status.h"
#include "server/grpc/typed_handlers.h"

namespace quorate::server {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::MessageFactory;

// These limits keep a client without permission from writing much to the log.
constexpr std::size_t kMaxRefusedRequestBytes = 1000;
constexpr int kMaxUncheckedStringBytes = 200;
constexpr int kMaxStringBytes = 16 << 10;
constexpr int kMaxNumbersInList = 16;
// A longer request for keys is not parsed if it lacks a required login.
constexpr std::size_t kMaxAnonymousRequestBytes = std::size_t{16} << 10U;
// After this many records of a stream, requests that lack a required login are only counted.
constexpr std::uint64_t kMaxAnonymousRecords = 3;

// The records omit the fields with these names, because they can contain secrets or be large.
constexpr std::array<std::string_view, 5> kHidden{"value", "password", "hashedPassword", "token",
                                                  "blob"};

std::string shortened(const std::string& text) {
  return text.size() > kMaxRefusedRequestBytes ? text.substr(0, kMaxRefusedRequestBytes) + "..."
                                               : text;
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

// Returns the string field with this name, or an empty string if the message has none.
std::string string_field(const Message& message, const std::string& name) {
  const FieldDescriptor* const field = message.GetDescriptor()->FindFieldByName(name);
  return field != nullptr ? message.GetReflection()->GetString(message, field) : std::string{};
}

// Removes the fields that no record may contain. Appends the message and its nested messages to
// `all`.
void redact(Message& message, std::vector<const Message*>& all) {
  all.push_back(&message);
  const auto& reflection = *message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    if (std::ranges::contains(kHidden, field->name())) {
      reflection.ClearField(&message, field);
    } else if (field->is_packable()) {
      while (reflection.FieldSize(message, field) > kMaxNumbersInList) {
        reflection.RemoveLast(&message, field);
      }
    } else if (field->message_type() != nullptr && field->is_repeated()) {
      for (int i = 0; i < reflection.FieldSize(message, field); ++i) {
        redact(*reflection.MutableRepeatedMessage(&message, field, i), all);
      }
    } else if (field->message_type() != nullptr) {
      redact(*reflection.MutableMessage(&message, field), all);
    }
  }
}

// Returns the request in protobuf's text format.
std::string text_of_request(const Message& request, bool shortens_strings) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  printer.SetHideUnknownFields(true);
  printer.SetTruncateStringFieldLongerThan(shortens_strings ? kMaxUncheckedStringBytes
                                                            : kMaxStringBytes);
  std::string text;
  std::ignore = printer.PrintToString(request, &text);
  if (text.empty()) {
    return "{}";
  }
  text.pop_back();  // removes the last space
  return text;
}

}  // namespace

// A method whose calls are recorded.
struct AuditLog::RecordedMethod {
  rpc::Method method;
  const Message& empty_request;
  bool records_all = false;  // if false, only requests for audited keys are recorded
};

// Observes one call, and writes a record when the call ends. A stream also gets a record for each
// request, because it may deliver keys for a long time before it ends.
class AuditLog::RecordedCall final : public rpc::Handler {
 public:
  RecordedCall(AuditLog& log, const RecordedMethod& method, rpc::Call& call)
      : log_(log),
        method_(method),
        call_(call),
        inner_(method.method.begin(call)),
        peer_(call.peer()) {
    // The port rejects a large request from an unauthenticated caller before it has arrived.
    call.on_end([this](rpc::Code code) {
      if (!has_message_ &&
          (code == rpc::Code::kUnauthenticated || code == rpc::Code::kInvalidArgument)) {
        write("an unread request", rpc::name_of(code));
      }
    });
  }

  void on_message(std::string_view bytes) override {
    has_message_ = true;
    // While authentication is disabled, only the client's certificate can name a user.
    const bool needs_user = log_.tokens_.enabled();
    user_ = needs_user ? log_.tokens_.identify(call_.metadata()).user : call_.metadata().user;
    const bool is_anonymous = needs_user && user_.empty();
    const std::unique_ptr<Message> request{method_.empty_request.New()};
    if (is_anonymous && records_ >= kMaxAnonymousRecords) {
      skip_request();
    } else if (is_anonymous && !method_.records_all && bytes.size() > kMaxAnonymousRequestBytes) {
      record(fmt::format("an unread request of {} bytes", bytes.size()));
    } else if (rpc::decode(bytes, *request)) {
      std::vector<const Message*> parts;
      redact(*request, parts);
      const auto is_audited = [this](const Message* part) { return names_audited_key(*part); };
      if (method_.records_all || std::ranges::any_of(parts, is_audited)) {
        // A stream is recorded before the server has checked the permission.
        std::string text = text_of_request(*request, is_anonymous || method_.method.client_streams);
        record(is_anonymous ? shortened(text) : std::move(text));
      }
    }
    inner_->on_message(bytes);
  }
  void on_half_close() override { inner_->on_half_close(); }

 private:
  // Returns whether the message accesses an audited key. Does not examine nested messages.
  [[nodiscard]] bool names_audited_key(const Message& message) const {
    const std::vector<std::string>& prefixes = log_.settings_.key_prefixes;
    const auto& type = *message.GetDescriptor();
    // This flag of LeaseTimeToLive lists the keys of the lease, which may be audited ones.
    if (const FieldDescriptor* const keys = type.FindFieldByName("keys")) {
      return message.GetReflection()->GetBool(message, keys);
    }
    // A lock or an election reads all keys that begin with its name and a slash.
    if (method_.method.audit == rpc::AuditRule::kAuditLock &&
        type.FindFieldByName("name") != nullptr) {
      const std::string name = string_field(message, "name");
      if (overlaps(name + '/', name + '0', prefixes)) {
        return true;
      }
    }
    if (type.FindFieldByName("prefix") != nullptr) {  // Console.Usage
      const std::string prefix = string_field(message, "prefix");
      return overlaps(prefix, end_of_prefix(prefix), prefixes);
    }
    return overlaps(string_field(message, "key"), string_field(message, "range_end"), prefixes);
  }

  // Counts a request, which the server refuses anyway. The end of the stream records the number.
  void skip_request() {
    if (++skipped_ == 1) {
      call_.on_end([this](rpc::Code /*code*/) {
        write(fmt::format("{} more requests without a login", skipped_), "Requested");
      });
    }
  }

  void record(std::string text) {
    ++records_;
    if (method_.method.client_streams) {
      write(text, "Requested");
      return;
    }
    if (method_.method.server_streams) {
      write(shortened(text), "Requested");
    }
    call_.on_end([this, text = std::move(text)](rpc::Code code) {
      // Shortens the request only if the server has rejected it. Other failed calls, such as one
      // that the client has abandoned, may still take effect, so they are logged in full.
      if (code == rpc::Code::kUnauthenticated || code == rpc::Code::kPermissionDenied ||
          code == rpc::Code::kInvalidArgument) {
        write(shortened(text), rpc::name_of(code));
      } else {
        write(text, rpc::name_of(code));
      }
    });
  }

  void write(std::string_view request, std::string_view result) const {
    log_.settings_.write({method_.method.name(), user_, peer_, request, result});
  }

  AuditLog& log_;
  const RecordedMethod& method_;
  rpc::Call& call_;
  const std::unique_ptr<rpc::Handler> inner_;
  const std::string peer_;
  std::string user_;
  bool has_message_ = false;
  std::uint64_t records_ = 0;
  std::uint64_t skipped_ = 0;
};

void AuditLog::observe(rpc::Router& router) {
  if (!settings_.write) {
    return;
  }
  const bool has_prefixes = !settings_.key_prefixes.empty();
  router.intercept([&](const rpc::Method& method) -> rpc::Method::Begin {
    using enum rpc::AuditRule;
    if (method.audit == kNoAudit || (method.audit != kAuditAlways && !has_prefixes)) {
      return method.begin;
    }
    const Message& empty_request = *MessageFactory::generated_factory()->GetPrototype(
        rpc::descriptor_of(method.path).input_type());
    const bool records_all = method.audit == kAuditAlways || method.audit == kAuditAnyKey;
    const RecordedMethod recorded{method, empty_request, records_all};
    return [this, recorded](rpc::Call& call) {
      return std::make_unique<RecordedCall>(*this, recorded, call);
    };
  });
}

}  // namespace quorate::server
