#include "server/auth/audit_log.h"

#include <google/protobuf/message.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string_view>
#include <utility>

#include "server/grpc/status.h"

namespace quorate::server {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::DescriptorPool;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::MessageFactory;

// Names of fields that can contain secrets or much data.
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

// Decodes the request of a method, such as `/etcdserverpb.Auth/UserAdd`. Returns null if the method
// or the request is invalid.
std::unique_ptr<Message> decode_request(std::string path, std::string_view bytes) {
  path.erase(0, 1);
  std::ranges::replace(path, '/', '.');
  const auto* method = DescriptorPool::generated_pool()->FindMethodByName(path);
  if (method == nullptr) {
    return nullptr;
  }
  const Message* type = MessageFactory::generated_factory()->GetPrototype(method->input_type());
  std::unique_ptr<Message> request{type->New()};
  const bool is_valid = request->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  return is_valid ? std::move(request) : nullptr;
}

// Calls `visit` with this message and all messages in it.
template <class Visit>
void for_each_message(Message& message, const Visit& visit) {
  visit(message);
  const auto* reflection = message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection->ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    if (field->cpp_type() != FieldDescriptor::CPPTYPE_MESSAGE) {
      continue;
    }
    if (!field->is_repeated()) {
      for_each_message(*reflection->MutableMessage(&message, field), visit);
      continue;
    }
    for (int i = 0; i < reflection->FieldSize(message, field); ++i) {
      for_each_message(*reflection->MutableRepeatedMessage(&message, field, i), visit);
    }
  }
}

void remove_secrets(Message& request) {
  for_each_message(request, [](Message& message) {
    for (const std::string_view name : kHidden) {
      if (const auto* field = message.GetDescriptor()->FindFieldByName(std::string{name})) {
        message.GetReflection()->ClearField(&message, field);
      }
    }
  });
}

std::string text_in(const Message& message, const char* name) {
  const FieldDescriptor* field = message.GetDescriptor()->FindFieldByName(name);
  return field != nullptr && field->cpp_type() == FieldDescriptor::CPPTYPE_STRING
             ? message.GetReflection()->GetString(message, field)
             : std::string{};
}

}  // namespace

// Observes one call, and writes a record when the call ends. If the client sends a stream, writes a
// record for each of its messages instead.
class AuditLog::RecordedCall final : public rpc::Handler {
 public:
  RecordedCall(AuditLog& log, const rpc::Method& method, rpc::Call& call)
      : log_(log), path_(method.path), is_stream_(method.client_streams), call_(call) {
    const std::size_t service = path_.find('.') + 1;
    record_->method = path_.substr(service);
    record_->peer = call.peer();
    if (!is_stream_) {
      call.on_end([&log, record = record_](rpc::Code code) {
        if (!record->request.empty()) {
          record->result = rpc::name_of(code);
          log.settings_.write(*record);
        }
      });
    }
    inner_ = method.begin(call);
  }

  void on_message(std::string_view bytes) override {
    describe(bytes);
    if (is_stream_ && !record_->request.empty()) {
      record_->result = rpc::name_of(rpc::Code::kOk);
      log_.settings_.write(*record_);
    }
    inner_->on_message(bytes);
  }
  void on_half_close() override { inner_->on_half_close(); }

 private:
  void describe(std::string_view bytes) {
    record_->request.clear();
    const std::unique_ptr<Message> request = decode_request(path_, bytes);
    const bool is_recorded = request != nullptr && (is_command(path_) || revokes_lease(path_) ||
                                                    log_.has_audited_key(*request));
    if (!is_recorded) {
      return;
    }
    record_->user = log_.tokens_.identify(call_.metadata()).user;
    remove_secrets(*request);
    record_->request = request->ShortDebugString();
    if (record_->request.empty()) {
      record_->request = "{}";
    }
  }

  AuditLog& log_;
  const std::string path_;
  const bool is_stream_;
  rpc::Call& call_;
  std::shared_ptr<AuditRecord> record_ = std::make_shared<AuditRecord>();
  std::unique_ptr<rpc::Handler> inner_;
};

void AuditLog::observe(rpc::Router& router) {
  if (!settings_.write) {
    return;
  }
  router.intercept([this](const rpc::Method& method, rpc::Call& call) {
    const bool is_recorded =
        is_command(method.path) || (!settings_.key_prefixes.empty() &&
                                    (accesses_keys(method.path) || revokes_lease(method.path)));
    return is_recorded ? std::make_unique<RecordedCall>(*this, method, call) : method.begin(call);
  });
}

// Returns whether a range in the message contains a key with one of the prefixes.
bool AuditLog::has_audited_key(const Message& message) const {
  bool found = false;
  const std::unique_ptr<Message> copy{message.New()};
  copy->CopyFrom(message);
  for_each_message(*copy, [&](const Message& part) {
    // The keys of a lock or an election begin with its name and a slash.
    const std::string name = text_in(part, "name");
    const std::string key = name.empty() ? text_in(part, "key") : name + "/";
    const std::string end = text_in(part, "range_end");
    // A watch without a key, but with an end, begins at the first key.
    found = found || (!(key.empty() && end.empty()) &&
                      std::ranges::any_of(settings_.key_prefixes, [&](const auto& prefix) {
                        if (end.empty() || key.starts_with(prefix)) {
                          return key.starts_with(prefix);
                        }
                        return key < prefix && (end > prefix || end == std::string_view{"\0", 1});
                      }));
  });
  return found;
}

}  // namespace quorate::server
