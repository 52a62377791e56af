// The rules that decide how a member starts, and whether it may continue (ADRs 30 to 32). They are
// pure functions of the member's flags, its files, and the reports of other members. PeerSurvey
// collects these facts, and Member carries the decision out.
//
// These rules say which report proves what:
//
//   - This member is excluded if a trusted member was forced to continue without it.
//   - It is removed if a trusted member reports a later committed configuration without it. If its
//     own configuration lacks it too, a majority of the voters must report the same one.
//   - A good store exists if a trusted member reports an intact one, and a log that is long enough.
//   - The majority is not lost if enough nodes with this cluster's id answer at voters' addresses.
//     A known id with another incarnation does not count.
//   - This directory is a copy if this member's id answers before the peer port is open.
//   - A lone founder is a second cluster if a voter of another one lists the founder's peer URL.
//   - The directory is a leftover if other clusters answer for most other voters in its log. For
//     a member that is alone there, --initial-cluster names these voters.
//   - An empty member believes every report, because it has no data to lose.
//
// A trusted member is in this member's configuration, and has the incarnation that this member
// knows. Ids are no proof, because a cluster that is founded or restored again has the same ones.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "quorate/types.h"
#include "runtime/peers/discovery.h"
#include "runtime/peers/known_peer_incarnations.h"
#include "server/config/markers.h"
#include "server/config/serve_options.h"
#include "server/config/server_config.h"
#include "server/store/store_condition.h"

namespace quorate::server {

enum class Phase : std::uint8_t {
  kBeforeOpening,  // the member has not opened its log and its store
  kBeforeServing,  // the member takes part in Raft, but has not opened its client port
  kServing,
};

// The store before the member opens it (store_repair.h).
struct ClosedStore {
  StoreCondition condition;
  bool has_own_copy = false;  // the store is only damaged, and snapshot and log are verified
  LogPosition snapshot;       // a copy from another member must contain this entry
  std::string obstacle;       // why the store cannot be set aside; empty if it can
};

// The facts that a member knows without asking the others.
struct LocalState {
  Phase phase = Phase::kBeforeOpening;
  Markers markers;  // as they were when the member started
  KnownPeers known_peers;
  Configuration configuration;  // the latest one in the log; empty if it is not needed or not known
  Index configuration_index;
  ClosedStore store;
  std::string force_obstacle;  // why the files do not permit --force-new-cluster; empty if they do
  NodeId applicant;            // the id for which an empty member applies with --self-heal
  Duration open_for{0};        // the time since the member has opened its peer port
  bool is_leaderless = false;  // the member has had no leader or no place for some seconds
  // For an applicant, the members that others have reported. For an open member, the nodes whose
  // handshakes were refused.
  std::vector<env::Address> more_addresses;
};

struct PeerQuery {
  std::vector<env::Address> addresses;
  Duration timeout{0};
  GroupId group;
  std::string application = {};  // encoded; empty unless the member is an applicant
};

struct Decision {
  enum class Action : std::uint8_t {
    kWait,    // ask again soon
    kFound,   // create the cluster of `config`
    kJoin,    // join the cluster of `config`
    kResume,  // continue with the files as they are
    kRepair,  // set the store aside, and get a new one
    kForce,   // remove all other members
    kStop,    // end with an error, and keep the files
    kLeave,   // end without an error, because the member was removed
  };

  Action action = Action::kResume;
  std::string reason = {};  // for kWait and kStop, and for kResume with a damaged store
  std::optional<ServerConfig> config = {};
  std::vector<env::Address> new_addresses = {};  // for kForce; empty if the member keeps its own
  bool is_second_cluster = false;                // the stop lasts until an operator overrules it
};

// Returns whether --force-new-cluster is set, and has not been used up.
bool wants_force(const ServeOptions& flags, const Markers& markers);

// Returns the request whose answers decide() needs. It may have no addresses.
PeerQuery plan_query(const ServeOptions& flags, const ServerConfig& config,
                     const LocalState& local);

Decision decide(const ServeOptions& flags, const ServerConfig& config, const LocalState& local,
                const std::vector<DiscoveryAnswer>& answers);

}  // namespace quorate::server
