#include <array>
#include <string>

#include <absl/strings/str_split.h>

#include "base/assert.h"
#include "server/grpc/request_type.h"
#include "server/http/json_gateway.h"

namespace quorate::http {
namespace {

constexpr std::array<std::string_view, 2> kPrefixes{"/v3/", "/v3beta/"};

}  // namespace

Gateway::Gateway(const rpc::Router& router) {
  auto* factory = google::protobuf::MessageFactory::generated_factory();
  for (const rpc::MethodRow& row : rpc::method_table()) {
    const auto& descriptor = rpc::descriptor_of(row.path);
    const Route route{row.path, router.find(row.path),
                      factory->GetPrototype(descriptor.input_type()),
                      factory->GetPrototype(descriptor.output_type())};
    for (const auto path : absl::StrSplit(std::string{row.json_routes}, ' ', absl::SkipEmpty{})) {
      const bool is_new = routes_.emplace(std::string{path}, route).second;
      QUORATE_ASSERT(is_new, "two methods have the route " + std::string{path});
    }
  }
}

bool Gateway::has_prefix(std::string_view path) {
  return path.starts_with(kPrefixes[0]) || path.starts_with(kPrefixes[1]);
}

const Route* Gateway::find(std::string_view path) const {
  for (const std::string_view prefix : kPrefixes) {
    if (path.starts_with(prefix)) {
      const auto found = routes_.find(path.substr(prefix.size()));
      return found == routes_.end() ? nullptr : &found->second;
    }
  }
  return nullptr;
}

}  // namespace quorate::http
