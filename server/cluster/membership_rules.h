// The rules of etcd for membership changes, in etcd's order:
//
//     check the health of the quorum  ->  check the request  ->  compute the new configuration
//
// The leader applies them to the configuration that is in effect. The functions have no side
// effects.
//
// A new voter is first added as a learner. The leader promotes it when it has caught up
// (runtime/common/members.h). So a new member that never starts does not endanger the quorum.
// Clients and these rules treat the new member as a voter from the beginning. If its vote does not
// enlarge the quorum, as from two voters to three, it becomes a voter immediately.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "env/actor.h"
#include "quorate/raft/configuration.h"
#include "quorate/raft/status.h"
#include "quorate/types.h"
#include "runtime/common/members.h"
#include "runtime/peers/peer_requests.h"
#include "server/api/client_errors.h"
#include "server/api/settings.h"
#include "server/cluster/member_attributes.h"
#include "server/proto/cluster.pb.h"
#include "wire/encoder.h"

namespace quorate::server {

// The leader's response to a membership change: a status, and the members after the change.
struct MemberChangeResponse {
  std::uint32_t code = 0;
  std::string message;
  std::string members;  // an encoded MemberListResponse
};

// A request to the leader to change the members (runtime/peers/peer_requests.h).
struct MemberChange {
  using Response = MemberChangeResponse;
  static constexpr std::uint64_t kKind = kMemberChange;
  static constexpr bool kRepeatable = false;

  enum class ChangeKind : std::uint8_t {
    kAdd,
    kAddLearner,
    kRemove,
    kUpdate,
    kPromote,
    // The leader requests the last two kinds for a member with an empty directory (--self-heal).
    kJoin,     // adds it, unless an operator has removed the member at its peer URLs
    kReplace,  // gives it the place of the member at its peer URLs
  };
  ChangeKind kind = ChangeKind::kAdd;
  NodeId id;
  std::vector<std::string> peer_urls;  // of the new or updated member
  friend bool operator==(const MemberChange&, const MemberChange&) = default;
};

constexpr std::uint8_t last_of(MemberChange::ChangeKind) { return 6; }

void layout(auto& io, Is<MemberChange> auto& v) {
  io("kind", v.kind);
  io("id", v.id);
  io("peer_urls", v.peer_urls);
}
void layout(auto& io, Is<MemberChangeResponse> auto& v) {
  io("code", v.code);
  io("message", v.message);
  io("members", v.members);
}

// What the leader knows about the members, besides the configuration.
struct LeaderView {
  NodeId self;               // the leader
  std::set<NodeId> started;  // members that have published their name
  // How long each reachable member has been connected to the leader.
  std::map<NodeId, Duration> reached_for;
  std::map<NodeId, Index> match;  // the match index of each member
  Index last;                     // the last index of the leader's log
  std::vector<Departure> departures;
  std::int64_t date = 0;  // seconds since 1970
};

struct ChangeDecision {
  std::optional<Fault> fault;
  Configuration target;  // only valid without a fault
};
ChangeDecision decide_change(const MemberChange& change, const Configuration& now,
                             const LeaderView& leader_view, const ServiceSettings& settings);

// Returns the departure that the leader must store before it makes this change, if there is one.
std::optional<Departure> departure_for(const MemberChange& change, const Configuration& now,
                                       const LeaderView& leader_view);

// Returns the addresses in peer URLs, in the order of etcd. Fails if there is none, or if one does
// not have the form `http://host:port` or `https://host:port`.
Result<std::vector<env::Address>> addresses_of(std::vector<std::string> peer_urls);
// Returns the peer URLs of a member. With TLS, they begin with `https://`.
std::vector<std::string> urls_of(const Location& location, bool with_tls);
// Returns the location of a member with these addresses. Requires: there is at least one.
Location location_of(NodeId id, std::vector<env::Address> addresses);
// Returns the member that has exactly these addresses, in any order, or null.
const Location* find_member_at(const Members& members, const std::vector<env::Address>& addresses);

// Returns the learners that are not promoted automatically.
std::vector<NodeId> permanent_learners(const Configuration& configuration, const Members& members);

}  // namespace quorate::server
