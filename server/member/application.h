// With --self-heal, a member with an empty data directory applies for a place in its cluster. It
// sends its application to the other members as the data of a discovery request, and repeats this
// until their reports permit a start. ADR 31 explains why this is safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/identity.h"
#include "quorate/types.h"
#include "server/config/serve_options.h"

namespace quorate::server {

struct Application {
  NodeId id;           // random, so no member has ever voted under this id
  ClusterId founding;  // the cluster that the applicant's flags would found, or 0
  std::uint64_t token_hash = 0;
  std::vector<std::string> peer_urls;

  friend bool operator==(const Application&, const Application&) = default;
};

std::string encode(const Application& application);
std::optional<Application> decode_application(const std::string& data);
// Returns the hash of --initial-cluster-token.
std::uint64_t token_hash_of(const ServeOptions& options);

}  // namespace quorate::server
