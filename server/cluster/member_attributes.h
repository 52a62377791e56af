// The attributes that each member publishes in the store: its name, its client URLs, and its
// version. The Raft configuration contains the ids and the peer URLs of the members.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "quorate/raft/status.h"
#include "quorate/types.h"
#include "raft/using_raft.h"
#include "server/proto/cluster.pb.h"
#include "server/store/cluster_settings.h"

namespace quorate::server {

struct MemberAttributes {
  std::string name;
  std::vector<std::string> client_urls;
  kv::ClusterSettings::MinorVersion version{};
  friend bool operator==(const MemberAttributes&, const MemberAttributes&) = default;
};

// Returns the name of the setting that contains the attributes of a member. encode() returns the
// value of this setting.
std::string attributes_fact(NodeId member);
std::string encode(const MemberAttributes& attributes);
// Returns empty attributes if the member has not published any, or if they cannot be decoded.
MemberAttributes attributes_of(const kv::ClusterSettings& settings, NodeId member);

// Returns the members that have started. A member publishes its name when it starts.
std::set<NodeId> started_members(const kv::ClusterSettings& settings);

// Records that a member leaves the cluster. The leader stores this before it changes the
// configuration, so the member may still be there if the change has failed.
struct Departure {
  NodeId id;
  bool by_operator = false;            // otherwise, the member has lost its data, and is replaced
  std::int64_t date = 0;               // seconds since 1970
  std::vector<std::string> addresses;  // of its peer URLs
};

// These functions return the name and the value of the setting that contains a departure.
std::string departure_fact(NodeId member);
std::string encode(const Departure& departure);
std::vector<Departure> departures_in(const kv::ClusterSettings& settings);

// Returns the members of the configuration as clients see them, sorted by id. During a change,
// these are the members of the new configuration. With TLS between members, their peer URLs begin
// with `https://`.
std::vector<etcdserverpb::Member> members_of(const Status& status,
                                             const kv::ClusterSettings& settings,
                                             bool peers_use_tls);

}  // namespace quorate::server
