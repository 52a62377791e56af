#include "server/auth/audit_log.h"

#include <absl/strings/escaping.h>
#include <fmt/format.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "base/varint.h"
#include "server/grpc/status.h"

namespace quorate::server {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::DescriptorPool;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::MessageFactory;

// The description of a request. Up to 128 bytes need no allocation.
using RequestText = fmt::basic_memory_buffer<char, 128>;

// The records omit the fields with these names, because they can contain secrets or be large.
constexpr std::array<std::string_view, 5> kHidden{"value", "password", "hashedPassword", "token",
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

bool uses_lock(std::string_view path) {
  return path.find(".Election/") != path.npos || path.find(".Lock/") != path.npos;
}

bool accesses_keys(std::string_view path) {
  return path.find(".KV/") != path.npos || path.find(".Watch/") != path.npos || uses_lock(path) ||
         path.ends_with("/ListKeys") || path.ends_with("/KeyHistory") ||
         path.ends_with("/LeaseTimeToLive");
}

// Returns whether the method deletes keys that its request does not name.
bool revokes_lease(std::string_view path) { return path.ends_with("/LeaseRevoke"); }

// Returns the type of a method's requests. An example of a path is `/etcdserverpb.Auth/UserAdd`.
const Descriptor& request_type(std::string path) {
  path.erase(0, 1);
  std::ranges::replace(path, '/', '.');
  const auto* method = DescriptorPool::generated_pool()->FindMethodByName(path);
  QUORATE_ASSERT(method != nullptr);
  return *method->input_type();
}

// Appends strings to the text.
template <class... Parts>
void append(RequestText& text, const Parts&... parts) {
  const std::size_t begin = text.size();
  text.resize((begin + ... + std::string_view{parts}.size()));
  char* out = text.data() + begin;
  const auto put = [&out](std::string_view part) {
    std::memcpy(out, part.data(), part.size());
    out += part.size();
  };
  (put(parts), ...);
}

// Returns the beginning of a text, so that a client without permission cannot write much to the
// log.
[[gnu::noinline]] RequestText shortened(const RequestText& text) {
  constexpr std::size_t kLongest = 1000;
  RequestText beginning;
  append(beginning, std::string_view{text.data(), std::min(text.size(), kLongest)},
         text.size() > kLongest ? "..." : "");
  return beginning;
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

bool needs_escapes(std::string_view bytes) {
  static constexpr auto kNeedsEscape = [] {
    std::array<bool, 256> table{};
    for (std::size_t c = 0; c < table.size(); ++c) {
      table[c] = c < ' ' || c > '~' || c == '"' || c == '\\';
    }
    return table;
  }();
  bool found = false;
#pragma GCC unroll 8
  for (const char c : bytes) {
    found |= kNeedsEscape[static_cast<unsigned char>(c)];
  }
  return found;
}

std::string text_of_number(const FieldDescriptor& field, std::uint64_t number) {
  if (field.type() == FieldDescriptor::TYPE_BOOL) {
    return number != 0 ? "true" : "false";
  }
  if (field.type() == FieldDescriptor::TYPE_ENUM) {
    const auto* value = field.enum_type()->FindValueByNumber(static_cast<int>(number));
    return value != nullptr ? value->name() : std::to_string(static_cast<int>(number));
  }
  return field.type() == FieldDescriptor::TYPE_UINT64
             ? std::to_string(number)
             : std::to_string(static_cast<std::int64_t>(number));
}

}  // namespace

// A method whose calls are recorded.
struct AuditLog::RecordedMethod {
  rpc::Method method;
  std::string name;  // such as `Auth/UserAdd`
  const Descriptor& request_type;
  bool records_all = false;  // if false, only requests for audited keys are recorded
  bool uses_lock = false;
};

// Describes a request in protobuf's text format, and checks whether it accesses an audited key. It
// reads the encoded request, which is much faster than protobuf's parser and reflection.
class AuditLog::RequestReader {
 public:
  RequestReader(const RecordedMethod& method, const std::vector<std::string>& prefixes,
                RequestText& text)
      : method_(method), prefixes_(prefixes), text_(text) {}

  // Sets the text, and returns whether the request accesses an audited key. Returns nullopt if the
  // request is invalid.
  std::optional<bool> read(std::string_view bytes) {
    if (!read_message(bytes, method_.request_type, 0) && !parse_and_read(bytes)) {
      return std::nullopt;
    }
    if (text_.size() == 0) {
      append(text_, "{}");
    } else {
      text_.resize(text_.size() - 1);  // removes the last space
    }
    return has_audited_key_;
  }

 private:
  static constexpr int kMaxDepth = 100;         // the limit of protobuf's parser
  static constexpr int kMaxListedNumbers = 16;  // the text omits further elements of lists
  // A watch is recorded before its permission is checked, so the text has only the beginning of its
  // keys.
  static constexpr std::size_t kLongestKeyOfWatch = 200;
  // Protobuf's wire types. Requests have no fields of other wire types.
  static constexpr std::uint64_t kVarint = 0;
  static constexpr std::uint64_t kLengthAndBytes = 2;

  struct KeyFields {
    std::string_view key;
    std::string_view end;
    std::string_view name;  // of a lock or an election
  };

  // Reads the request again after protobuf has parsed and serialized it, because a non-canonical
  // encoding could hide a key. Returns false if the request is invalid.
  [[gnu::noinline]] bool parse_and_read(std::string_view bytes) {
    const Descriptor& type = method_.request_type;
    const std::unique_ptr<Message> request{
        MessageFactory::generated_factory()->GetPrototype(&type)->New()};
    if (!request->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      return false;
    }
    request->DiscardUnknownFields();
    is_parsed_ = true;
    text_.clear();
    has_audited_key_ = false;
    listed_numbers_ = 0;
    // A request that cannot be read completely counts as audited.
    const bool is_complete = read_message(request->SerializeAsString(), type, 0);
    has_audited_key_ = has_audited_key_ || !is_complete;
    return true;
  }

  // Appends each field to the text, followed by a space. Returns false if the encoding is not
  // canonical: it has an unknown field, fields out of order, a duplicate of a singular field, or
  // two fields of a oneof.
  bool read_message(std::string_view bytes, const Descriptor& type, int depth) {
    KeyFields keys;
    int lowest = 0;  // the lowest permitted number of the next field
    bool has_oneof = false;
    while (!bytes.empty()) {
      const std::uint64_t tag = take_varint(bytes).value_or(0);
      const std::optional<std::uint64_t> number = take_varint(bytes);  // a value or a length
      const FieldDescriptor* const field =
          tag <= INT32_MAX ? type.FindFieldByNumber(static_cast<int>(tag >> 3U)) : nullptr;
      if (!number || field == nullptr || field->number() < lowest ||
          (field->containing_oneof() != nullptr && std::exchange(has_oneof, true))) {
        return false;
      }
      lowest = field->number() + (field->is_repeated() ? 0 : 1);
      if (tag % 8 == kVarint && FieldDescriptor::IsTypePackable(field->type())) {
        add_number(*field, *number);
      } else if (tag % 8 == kLengthAndBytes && *number <= bytes.size() &&
                 read_bytes(*field, bytes.substr(0, *number), keys, depth)) {
        bytes.remove_prefix(*number);
      } else {
        return false;
      }
    }
    has_audited_key_ = has_audited_key_ || overlaps(keys.key, keys.end, prefixes_);
    if (method_.uses_lock && type.FindFieldByName("name") != nullptr) {
      // A lock or an election reads all keys that begin with its name and a slash.
      const std::string name{keys.name};
      has_audited_key_ |= overlaps(name + '/', name + '0', prefixes_);
    }
    return true;
  }

  // Reads a field that contains a message, a string, or a list of numbers.
  bool read_bytes(const FieldDescriptor& field, std::string_view bytes, KeyFields& keys,
                  int depth) {
    const FieldDescriptor::Type type = field.type();
    if (type == FieldDescriptor::TYPE_MESSAGE) {
      append(text_, field.name(), " { ");
      const bool is_canonical =
          depth < kMaxDepth && read_message(bytes, *field.message_type(), depth + 1);
      append(text_, "} ");
      return is_canonical;
    }
    if (type == FieldDescriptor::TYPE_BYTES || type == FieldDescriptor::TYPE_STRING) {
      add_string(field.name(), bytes, keys);
      // Only protobuf's parser checks whether a string is valid UTF-8.
      return is_parsed_ || type == FieldDescriptor::TYPE_BYTES || !needs_escapes(bytes);
    }
    while (const auto number = field.is_repeated() ? take_varint(bytes) : std::nullopt) {
      add_number(field, *number);
    }
    return field.is_repeated() && bytes.empty();
  }

  [[gnu::noinline]] void add_number(const FieldDescriptor& field, std::uint64_t number) {
    // This flag of LeaseTimeToLive lists the keys of the lease, which may be audited ones.
    has_audited_key_ = has_audited_key_ || (field.name() == "keys" && number != 0);
    if (!field.is_repeated() || ++listed_numbers_ <= kMaxListedNumbers) {
      append(text_, field.name(), ": ", text_of_number(field, number), " ");
    } else if (listed_numbers_ == kMaxListedNumbers + 1) {
      append(text_, "... ");
    }
  }

  void add_string(std::string_view name, std::string_view bytes, KeyFields& keys) {
    if (name == "key") {
      keys.key = bytes;
    } else if (name == "range_end") {
      keys.end = bytes;
    } else if (name == "name") {
      keys.name = bytes;
    } else if (std::ranges::find(kHidden, name) != kHidden.end()) {
      return;
    }
    const bool is_cut = method_.method.client_streams && bytes.size() > kLongestKeyOfWatch;
    bytes = is_cut ? bytes.substr(0, kLongestKeyOfWatch) : bytes;
    if (needs_escapes(bytes)) {
      append(text_, name, ": \"", absl::CEscape({bytes.data(), bytes.size()}), "\" ");
    } else {
      append(text_, name, ": \"", bytes, "\" ");
    }
    if (is_cut) {
      text_.resize(text_.size() - 1);
      append(text_, "... ");
    }
  }

  const RecordedMethod& method_;
  const std::vector<std::string>& prefixes_;
  RequestText& text_;
  bool is_parsed_ = false;  // protobuf has accepted the request
  bool has_audited_key_ = false;
  int listed_numbers_ = 0;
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
        peer_(call.peer()) {}

  // The attribute `flatten` saves about 250 instructions for each request (`./dev bench audit`).
  // Rarely used functions have `noinline`, so that they are not copied into this function.
  [[gnu::flatten]] void on_message(std::string_view bytes) override {
    const auto is_audited =
        RequestReader{method_, log_.settings_.key_prefixes, request_}.read(bytes);
    if (!is_audited || !(method_.records_all || *is_audited) || !record()) {
      request_ = RequestText{};  // frees the memory
    }
    inner_->on_message(bytes);
  }
  void on_half_close() override { inner_->on_half_close(); }

  // Reuses the memory of ended calls. With many concurrent calls, an allocation needs about 190
  // instructions, which is a seventh of the cost of a record.
  static void* operator new(std::size_t size) {
    if (spare_.empty()) {
      return ::operator new(size);
    }
    void* const memory = spare_.back().release();
    spare_.pop_back();
    return memory;
  }
  static void operator delete(void* memory) {
    Memory owned{memory};
    if (spare_.size() < kMaxSpare) {
      spare_.push_back(std::move(owned));
    }
  }

 private:
  struct Free {
    void operator()(void* memory) const { ::operator delete(memory); }
  };
  using Memory = std::unique_ptr<void, Free>;
  static constexpr std::size_t kMaxSpare = 256;
  static inline thread_local std::vector<Memory> spare_;

  // Returns whether a record will be written when the call ends.
  bool record() {
    // While authentication is disabled, only the client's certificate can name a user.
    const bool needs_user = log_.tokens_.enabled();
    if (needs_user) {
      user_ = log_.tokens_.identify(call_.metadata()).user;
    } else if (user_ != call_.metadata().user) {
      user_ = call_.metadata().user;
    }
    if (needs_user && user_.empty()) {
      request_ = shortened(request_);
    }
    if (method_.method.client_streams) {
      write(request_, "Requested");
      return false;
    }
    if (method_.method.server_streams) {
      write(shortened(request_), "Requested");  // the server has not checked the permission yet
    }
    call_.on_end([this](rpc::Code code) {
      // Shortens the request only if the server has rejected it. Other failed calls, such as one
      // that the client has abandoned, may still take effect, so they are logged in full.
      if (code == rpc::Code::kUnauthenticated || code == rpc::Code::kPermissionDenied ||
          code == rpc::Code::kInvalidArgument) {
        return write(shortened(request_), rpc::name_of(code));
      }
      write(request_, rpc::name_of(code));
    });
    return true;
  }

  void write(const RequestText& request, std::string_view result) const {
    log_.settings_.write({method_.name, user_, peer_, {request.data(), request.size()}, result});
  }

  AuditLog& log_;
  const RecordedMethod& method_;
  rpc::Call& call_;
  const std::unique_ptr<rpc::Handler> inner_;
  const std::string peer_;
  std::string user_;
  RequestText request_;
};

void AuditLog::observe(rpc::Router& router) {
  if (!settings_.write) {
    return;
  }
  const bool has_prefixes = !settings_.key_prefixes.empty();
  router.intercept([&](const rpc::Method& method) -> rpc::Method::Begin {
    const bool records_all =
        is_command(method.path) || (has_prefixes && revokes_lease(method.path));
    if (!records_all && !(has_prefixes && accesses_keys(method.path))) {
      return method.begin;
    }
    const RecordedMethod recorded{method, method.path.substr(method.path.find('.') + 1),
                                  request_type(method.path), records_all, uses_lock(method.path)};
    return [this, recorded](rpc::Call& call) {
      return std::make_unique<RecordedCall>(*this, recorded, call);
    };
  });
}

}  // namespace quorate::server
