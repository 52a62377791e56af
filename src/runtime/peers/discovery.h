// Requests the members of a cluster from other nodes, before this node joins the cluster. A new
// member finds its id in the answers, next to its address. A node that has lost its disk learns
// that it was a member before (rule 13).
//
// The request is sent instead of a handshake. The answer may be outdated. Of two answers, the one
// with the larger `configuration_index` is newer.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/identity.h"
#include "base/result.h"
#include "base/time.h"
#include "env/env.h"
#include "quorate/raft/bytes.h"
#include "quorate/raft/configuration.h"
#include "quorate/types.h"
#include "raft/using_raft.h"

namespace quorate {

// A node's answer to a discovery request. It contains the members of a group, and all nodes that
// the sender knows.
//
//     request = version group data
//     report  = version cluster sender configuration_index committed configuration known_nodes...
//               term data incarnation excluded_nodes... last_index last_term is_intact
//
// The version is one byte, 1. All other numbers are varints. A configuration is its size and the
// bytes of Configuration::encode(). A request for group 0 concerns only the node itself. The report
// then has no configuration, and the size of the configuration is 0. `data` is a size and bytes,
// which only the programs on both sides interpret (RuntimeOptions::answer_discovery_data).
struct DiscoveryReport {
  ClusterId cluster;
  NodeId sender;
  Index configuration_index;  // the index of the configuration's entry
  bool committed = false;     // the entry is committed, so the configuration cannot be rolled back
  Configuration configuration;
  std::vector<NodeId> known_nodes;  // all nodes whose incarnation the sender knows
  Term term;                        // 0 until the sender takes part in an election of the group
  std::string data;
  Incarnation incarnation;             // of the sender
  std::vector<NodeId> excluded_nodes;  // the known nodes that force_new_cluster() has removed
  LogPosition last;                    // of the sender's log
  bool is_intact = false;              // the replica runs, and knows of no fault in its state

  friend bool operator==(const DiscoveryReport&, const DiscoveryReport&) = default;
};

struct DiscoveryRequest {
  GroupId group;
  std::string data;
};

std::string encode_discovery_request(GroupId group, const std::string& data = {});
Result<DiscoveryRequest> decode_discovery_request(const Bytes& question);
std::string encode(const DiscoveryReport& report);
Result<DiscoveryReport> decode_discovery_report(const Bytes& bytes);

struct DiscoveryAnswer {
  env::Address address;
  Result<DiscoveryReport> report;
};
// How long a node waits for answers at its first start. If the first DNS server is down, a DNS
// lookup alone takes five seconds, or ten with a search domain.
inline constexpr Duration kDiscoveryTimeout = std::chrono::seconds{12};

// Sends the request to all addresses in parallel, and repeats unanswered attempts to connect.
class Discovery {
 public:
  using OnAnswers = std::function<void(std::vector<DiscoveryAnswer>)>;

  // Calls `done` on the event loop when each address has answered or refused, or after `timeout`.
  // `done` must not destroy this object.
  Discovery(env::Env& env, const std::vector<env::Address>& addresses, GroupId group,
            Duration timeout, env::StreamLayer layer, OnAnswers done, const std::string& data = {});
  Discovery(const Discovery&) = delete;
  Discovery& operator=(const Discovery&) = delete;
  // Cancels the requests.
  ~Discovery();

 private:
  class Request;
  void work();

  env::Env& env_;
  const Instant deadline_;
  const env::StreamLayer layer_;
  Instant next_dial_ = Instant::min();
  OnAnswers done_;  // empty after its call
  std::vector<std::unique_ptr<Request>> requests_;
  std::unique_ptr<env::Actor> actor_;
};

// Runs a Discovery, and waits for its answers. Actors must not call this function.
std::vector<DiscoveryAnswer> request_reports(env::Env& env,
                                             const std::vector<env::Address>& addresses,
                                             GroupId group, Duration timeout,
                                             const env::StreamLayer& layer = {});

// Returns the first answer of a node in this cluster that knows `node`, or null.
const DiscoveryAnswer* find_answer_that_knows(NodeId node, ClusterId cluster,
                                              const std::vector<DiscoveryAnswer>& answers);

}  // namespace quorate
