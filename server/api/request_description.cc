#include "server/api/request_description.h"

#include <array>
#include <string_view>
#include <variant>

#include <fmt/format.h>

#include "base/text.h"

namespace quorate::server {
namespace {

// A longer key is cut off after this number of bytes.
constexpr std::size_t kMaxBytes = 200;

std::string quoted(std::string_view text) {
  std::string out = "\"";
  for (const char c : text.substr(0, kMaxBytes)) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') {
      out += {'\\', c};
    } else if (byte >= 0x20 && byte < 0x7f) {
      out += c;
    } else {
      out += "\\x" + hex_of_bytes({&c, 1});
    }
  }
  return out + (text.size() > kMaxBytes ? "...\"" : "\"");
}

// The names of the commands, in the order of kv::Request.
constexpr std::array<std::string_view, std::variant_size_v<kv::Request>> kNames{
    "put",
    "delete_range",
    "txn",
    "compaction",
    "lease_grant",
    "lease_revoke",
    "lease_checkpoint",
    "alarm",
    "auth_enable",
    "auth_disable",
    "authenticate",
    "auth_user_add",
    "auth_user_delete",
    "auth_user_change_password",
    "auth_user_grant_role",
    "auth_user_revoke_role",
    "auth_role_add",
    "auth_role_delete",
    "auth_role_grant_permission",
    "auth_role_revoke_permission",
    "cluster_version_set",
    "quota_set",
    "setting"};

// Returns the fields that may be logged, each followed by a space. For a transaction, these include
// the fields of its first operation.
template <class T>
std::string describe_fields(const T& request) {
  std::string text;
  if constexpr (requires { request.key; }) {
    text += fmt::format("key:{} ", quoted(request.key));
  }
  if constexpr (requires { request.range_end; }) {
    text +=
        request.range_end.empty() ? "" : fmt::format("range_end:{} ", quoted(request.range_end));
  }
  if constexpr (requires { request.value; }) {
    text += fmt::format("value_size:{} ", request.value.size());
  }
  if constexpr (requires { request.success; }) {
    text += fmt::format("operations:{} ", request.success.size() + request.failure.size());
    const auto& shown = request.success.empty() ? request.failure : request.success;
    if (!shown.empty()) {
      text +=
          std::visit([](const auto& first) { return describe_fields(first); }, shown[0].request);
    }
  }
  return text;
}

}  // namespace

std::string describe(const kv::RangeRequest& request) { return describe_fields(request); }

std::string describe(const kv::TxnRequest& request) { return describe_fields(request); }

std::string describe(const kv::StoreCommand& command) {
  return fmt::format(
      "{}:<{}>", kNames.at(command.request.index()),
      std::visit([](const auto& request) { return describe_fields(request); }, command.request));
}

}  // namespace quorate::server
