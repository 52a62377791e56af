#include "server/member/application.h"

#include "server/cluster/member_id.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::server {

static void layout(auto& io, Is<Application> auto& v) {
  io("id", v.id);
  io("founding", v.founding);
  io("token_hash", v.token_hash);
  io("peer_urls", v.peer_urls);
}

std::string encode(const Application& application) {
  std::string out;
  wire::append(out, application);
  return out;
}

std::optional<Application> decode_application(const std::string& data) {
  Application application;
  wire::Decoder in{std::string_view{data}, "application"};
  in("application", application);
  if (in.failed() || application.id == kNoNode) {
    return std::nullopt;
  }
  return application;
}

std::uint64_t token_hash_of(const ServeOptions& options) {
  return initial_member_id({}, options.initial_cluster_token).value();
}

}  // namespace quorate::server
